package runs

import (
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"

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
	Trials       []PlannedTrial
	// The rest are the largest needs of any trial.
	Need       models.Need
	MinWorkers int
}

// PlannedTrial is a trial with its complete job file.
type PlannedTrial struct {
	Values  []string
	JobFile string
	Data    DataJSON
}

// ReadSweepPlan reads the plan in a sweep's folder.
func ReadSweepPlan(dir string) (p SweepPlan, err error) {
	path := filepath.Join(dir, rundir.Plan)
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	if err == nil && (len(p.Trials) == 0 || slices.ContainsFunc(p.Trials, func(t PlannedTrial) bool { return len(t.Values) != len(p.Keys) })) {
		err = errors.New("its trials are incomplete")
	}
	if err != nil {
		return p, failure.Usagef("%s: %w: restore the file, or start the sweep again with --sweep", platform.Quote(path), err)
	}
	return p, nil
}

// ID returns the sweep's ID in its cluster.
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

// TrialFolder returns the folder of a trial. number counts from 1.
func TrialFolder(sweep string, number, trials int) string {
	return filepath.Join(sweep, job.TrialID("trial", number, trials))
}
