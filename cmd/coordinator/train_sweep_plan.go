package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"convoy/digest"
	"convoy/internal/cli"
	"convoy/internal/runs/rundir"
	"convoy/job"
	"convoy/models"
)

// sweepPlan is the first file in a sweep's folder. With it, a sweep can be resumed even if it
// was killed before the log had it.
type sweepPlan struct {
	RequestID    string
	Name, Metric string
	Keys         []string
	Rungs        []job.Rung
	Trials       []plannedTrial
	// The rest are the largest needs of any trial.
	Need       models.Need
	MinWorkers int
}

type plannedTrial struct {
	Values  []string
	JobFile string
	Data    dataJSON
}

func newSweepPlan(s resolvedSweep) (sweepPlan, error) {
	p := sweepPlan{Name: s.Name, Metric: s.Metric, Keys: s.Keys, Rungs: s.Rungs}
	identity := fmt.Append(nil, s.Metric, s.Rungs)
	for i, j := range s.jobs {
		need, err := models.NeedWithCheckpoints(j.recipe, j.file.Checkpoint.Every)
		if err != nil {
			return p, s.InTrial(i, err)
		}
		p.Need = p.Need.Max(need)
		if p.MinWorkers = max(p.MinWorkers, j.file.Workers.Min); j.file.Audit == 1 {
			p.MinWorkers = max(p.MinWorkers, 2)
		}
		p.Trials = append(p.Trials, plannedTrial{s.Trials[i].Values, string(j.file.YAML()), aboutSet(j.set)})
		identity = append(identity, j.recipe.Canonical()...)
	}
	p.RequestID = "sweep-" + digest.Of(identity).String()[:32]
	return p, nil
}

func readSweepPlan(dir string) (p sweepPlan, err error) {
	path := filepath.Join(dir, rundir.Plan)
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	if err == nil && (len(p.Trials) == 0 || slices.ContainsFunc(p.Trials, func(t plannedTrial) bool { return len(t.Values) != len(p.Keys) })) {
		err = errors.New("its trials are incomplete")
	}
	if err != nil {
		return p, cli.Usagef("%s: %w: restore the file, or start the sweep again with --sweep", cli.Quote(path), err)
	}
	return p, nil
}

func (p sweepPlan) id() string { return job.SweepID(p.Name, p.RequestID) }

// sweep returns the sweep that the plan in a folder was made from.
func (p sweepPlan) sweep(dir string) (job.Sweep, error) {
	s := job.Sweep{Name: p.Name, Metric: p.Metric, Keys: p.Keys, Rungs: p.Rungs}
	for _, t := range p.Trials {
		f, err := job.Parse([]byte(t.JobFile), filepath.Join(dir, rundir.Plan))
		if err != nil {
			return s, cli.Usage(err)
		}
		s.Trials = append(s.Trials, job.Trial{Values: t.Values, File: f})
	}
	return s, nil
}

// workers returns the default number of workers: one for each core, but fewer if there are few
// trials, or if a trial for each does not fit into memory. threads and memory are 0 if unknown.
func (p sweepPlan) workers(cores, threads int, memory int64) int {
	n := cores / cmp.Or(threads, cores/len(p.Trials), 1)
	if each := p.Need.Together(1) - models.ProcessBytes; memory > 0 && each > 0 {
		n = min(n, int((memory-models.ProcessBytes)/each))
	}
	return max(n, p.MinWorkers, 1)
}
