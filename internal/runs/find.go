// Package runs reads what a job has done, from a cluster or from the folder of a run.
package runs

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/internal/cli"
	"convoy/internal/runs/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
	"convoy/job"
)

// runsDepth is how many levels below a folder runs are found.
const runsDepth = 3

// Outcome is what a job or a run has done so far.
type Outcome struct {
	Status *api.JobStatus
	Epochs []EpochJSON
	Folder string // with the ledger and the events of a run, or ""
}

func StatusesIn(list []Outcome) (all []*api.JobStatus) {
	for _, o := range list {
		all = append(all, o.Status)
	}
	return all
}

// runFinder collects the runs in and below folders.
type runFinder struct {
	c       *cobra.Command
	seen    map[[2]string]bool // by the real path of the home, and the trial
	runs    []Outcome
	damaged []error
}

// Find returns the runs in and below folders, oldest first. It reports damaged ones on
// stderr, and fails only if all are.
func Find(c *cobra.Command, folders ...string) ([]Outcome, error) {
	f := runFinder{c: c, seen: map[[2]string]bool{}}
	for _, dir := range folders {
		dir = filepath.Clean(dir)
		if trial, ok := trialAt(dir); ok {
			f.take(trial)
		} else if IsFolder(dir) {
			f.visit(dir, runsDepth)
		} else {
			return nil, failure.Usagef("%s is no folder: name the folder of a run, or one with runs in it", platform.Quote(dir))
		}
	}
	for _, err := range f.damaged {
		cli.Note(c, printable.Text(err.Error()))
	}
	if len(f.runs) == 0 && len(f.damaged) > 0 {
		return nil, failure.Usagef("no run in %s can be read: restore the files named above", platform.Command(folders...))
	}
	slices.SortStableFunc(f.runs, func(a, b Outcome) int {
		return cmp.Compare(a.Status.SubmittedUnixNanos, b.Status.SubmittedUnixNanos)
	})
	return f.runs, c.Context().Err()
}

func (f *runFinder) visit(dir string, depth int) {
	if rundir.IsSweep(dir) {
		trials, err := trialsIn(dir)
		for _, trial := range trials {
			f.take(trial)
		}
		if !f.failed(dir, err) { // else the folders of its trials may still be whole
			return
		}
	} else if MadeByTrain(dir) {
		folder, _ := rundir.OnlyJob(dir) // there is none before the job starts
		f.take(RunFiles{Dir: dir, Home: dir, Job: folder})
		return
	}
	if depth == 0 || f.c.Context().Err() != nil {
		return
	}
	entries, err := os.ReadDir(dir)
	f.failed(dir, err)
	for _, e := range entries {
		if below := filepath.Join(dir, e.Name()); !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") && IsFolder(below) {
			f.visit(below, depth-1)
		}
	}
}

// failed records err unless it is nil.
func (f *runFinder) failed(dir string, err error) bool {
	if err != nil {
		f.damaged = append(f.damaged, fmt.Errorf("%s is left out: %w", platform.Quote(dir), err))
	}
	return err != nil
}

// take reads a run, unless another path has led to it.
func (f *runFinder) take(run RunFiles) {
	home, err := filepath.Abs(run.Home)
	if err == nil {
		home, err = filepath.EvalSymlinks(home)
	}
	id := [2]string{home, filepath.Base(run.Job)}
	if f.failed(run.Dir, err) || f.seen[id] {
		return
	}
	f.seen[id] = true
	if o, err := run.Read(); !f.failed(run.Dir, err) {
		f.runs = append(f.runs, o)
	}
}

// RunFiles says where the files of a run are, or those of a sweep's trial.
type RunFiles struct {
	Dir   string // a trial has this folder only once its sweep has ended
	Home  string // the folder of the process that trains: dir, or the sweep's
	Job   string // the job's folder in home, or ""
	sweep string // the sweep's ID, or ""
	trial plannedTrial
}

// trialsIn returns the trials in the folder of a sweep.
func trialsIn(dir string) (trials []RunFiles, err error) {
	plan, err := ReadSweepPlan(dir)
	if err != nil {
		return nil, err
	}
	for i, t := range plan.Trials {
		trials = append(trials, RunFiles{
			Dir: TrialFolder(dir, i+1, len(plan.Trials)), Home: dir, sweep: plan.ID(), trial: t,
			Job: rundir.Job(dir, job.TrialID(plan.ID(), i+1, len(plan.Trials))),
		})
	}
	return trials, nil
}

// trialAt returns the trial that a clean path names, if it names one.
func trialAt(dir string) (RunFiles, bool) {
	trials, _ := trialsIn(filepath.Dir(dir)) // most folders are not in a sweep
	if i := slices.IndexFunc(trials, func(t RunFiles) bool { return t.Dir == dir }); i >= 0 {
		return trials[i], true
	}
	return RunFiles{}, false
}

func IsFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// MadeByTrain reports whether dir is a run, even a damaged one. A job.yaml is not enough,
// because users keep their own beside their runs.
func MadeByTrain(dir string) bool {
	has := func(name string) bool { return modified(filepath.Join(dir, name)) != 0 }
	return has(rundir.JobFile) && (has(rundir.Result) || has(rundir.Raft) || has(rundir.About)) || has(rundir.About) && has(rundir.Raft)
}

// modified returns when a file was written, in Unix nanoseconds; 0 if there is none.
func modified(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.ModTime().UnixNano()
}
