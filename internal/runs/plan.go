package runs

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"convoy/digest"
	"convoy/internal/jobs/source"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/models"
)

// SweepPlan is the first file in a sweep's folder. With it, a sweep can be resumed even if it
// was killed before the log had it.
type SweepPlan struct {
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
	Data    DataJSON
}

func NewSweepPlan(s source.Sweep) (SweepPlan, error) {
	p := SweepPlan{Name: s.Name, Metric: s.Metric, Keys: s.Keys, Rungs: s.Rungs}
	identity := fmt.Append(nil, s.Metric, s.Rungs)
	for i, j := range s.Jobs {
		need, err := models.NeedWithCheckpoints(j.Recipe, j.File.Checkpoint.Every)
		if err != nil {
			return p, s.InTrial(i, err)
		}
		p.Need = p.Need.Max(need)
		if p.MinWorkers = max(p.MinWorkers, j.File.Workers.Min); j.File.Audit == 1 {
			p.MinWorkers = max(p.MinWorkers, 2)
		}
		p.Trials = append(p.Trials, plannedTrial{s.Trials[i].Values, string(j.File.YAML()), AboutSet(j.Set)})
		identity = append(identity, j.Recipe.Canonical()...)
	}
	p.RequestID = "sweep-" + digest.Of(identity).String()[:32]
	return p, nil
}

func ReadSweepPlan(dir string) (p SweepPlan, err error) {
	path := filepath.Join(dir, rundir.Plan)
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	if err == nil && (len(p.Trials) == 0 || slices.ContainsFunc(p.Trials, func(t plannedTrial) bool { return len(t.Values) != len(p.Keys) })) {
		err = errors.New("its trials are incomplete")
	}
	if err != nil {
		return p, failure.Usagef("%s: %w: restore the file, or start the sweep again with --sweep", platform.Quote(path), err)
	}
	return p, nil
}

func (p SweepPlan) ID() string { return job.SweepID(p.Name, p.RequestID) }

// Sweep returns the sweep that the plan in a folder was made from.
func (p SweepPlan) Sweep(dir string) (job.Sweep, error) {
	s := job.Sweep{Name: p.Name, Metric: p.Metric, Keys: p.Keys, Rungs: p.Rungs}
	for _, t := range p.Trials {
		f, err := job.Parse([]byte(t.JobFile), filepath.Join(dir, rundir.Plan))
		if err != nil {
			return s, failure.Usage(err)
		}
		s.Trials = append(s.Trials, job.Trial{Values: t.Values, File: f})
	}
	return s, nil
}

// Workers returns the default number of workers: one for each core, but fewer if there are few
// trials, or if a trial for each does not fit into memory. threads and memory are 0 if unknown.
func (p SweepPlan) Workers(cores, threads int, memory int64) int {
	n := cores / cmp.Or(threads, cores/len(p.Trials), 1)
	if each := p.Need.Together(1) - models.ProcessBytes; memory > 0 && each > 0 {
		n = min(n, int((memory-models.ProcessBytes)/each))
	}
	return max(n, p.MinWorkers, 1)
}

func TrialFolder(sweep string, number, trials int) string {
	return filepath.Join(sweep, job.TrialID("trial", number, trials))
}
