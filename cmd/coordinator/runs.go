package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/data"
	"convoy/internal/cli"
	"convoy/internal/runs/rundir"
	"convoy/job"
)

// runsDepth is how many levels below a folder runs are found.
const runsDepth = 3

// outcome is what a job or a run has done so far.
type outcome struct {
	status *api.JobStatus
	epochs []epochJSON
	folder string // with the ledger and the events of a run, or ""
}

func statusesIn(list []outcome) (all []*api.JobStatus) {
	for _, o := range list {
		all = append(all, o.status)
	}
	return all
}

// runFinder collects the runs in and below folders.
type runFinder struct {
	c       *cobra.Command
	seen    map[[2]string]bool // by the real path of the home, and the trial
	runs    []outcome
	damaged []error
}

// readRuns returns the runs in and below folders, oldest first. It reports damaged ones on
// stderr, and fails only if all are.
func readRuns(c *cobra.Command, folders ...string) ([]outcome, error) {
	f := runFinder{c: c, seen: map[[2]string]bool{}}
	for _, dir := range folders {
		dir = filepath.Clean(dir)
		if trial, ok := trialAt(dir); ok {
			f.take(trial)
		} else if isFolder(dir) {
			f.visit(dir, runsDepth)
		} else {
			return nil, cli.Usagef("%s is no folder: name the folder of a run, or one with runs in it", cli.Quote(dir))
		}
	}
	for _, err := range f.damaged {
		note(c, data.Printable(err.Error()))
	}
	if len(f.runs) == 0 && len(f.damaged) > 0 {
		return nil, cli.Usagef("no run in %s can be read: restore the files named above", cli.Command(folders...))
	}
	slices.SortStableFunc(f.runs, func(a, b outcome) int {
		return cmp.Compare(a.status.SubmittedUnixNanos, b.status.SubmittedUnixNanos)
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
	} else if madeByTrain(dir) {
		folder, _ := rundir.OnlyJob(dir) // there is none before the job starts
		f.take(runFiles{dir: dir, home: dir, job: folder})
		return
	}
	if depth == 0 || f.c.Context().Err() != nil {
		return
	}
	entries, err := os.ReadDir(dir)
	f.failed(dir, err)
	for _, e := range entries {
		if below := filepath.Join(dir, e.Name()); !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") && isFolder(below) {
			f.visit(below, depth-1)
		}
	}
}

// failed records err unless it is nil.
func (f *runFinder) failed(dir string, err error) bool {
	if err != nil {
		f.damaged = append(f.damaged, fmt.Errorf("%s is left out: %w", cli.Quote(dir), err))
	}
	return err != nil
}

// take reads a run, unless another path has led to it.
func (f *runFinder) take(run runFiles) {
	home, err := filepath.Abs(run.home)
	if err == nil {
		home, err = filepath.EvalSymlinks(home)
	}
	id := [2]string{home, filepath.Base(run.job)}
	if f.failed(run.dir, err) || f.seen[id] {
		return
	}
	f.seen[id] = true
	if o, err := run.read(); !f.failed(run.dir, err) {
		f.runs = append(f.runs, o)
	}
}

// runFiles says where the files of a run are, or those of a sweep's trial.
type runFiles struct {
	dir   string // a trial has this folder only once its sweep has ended
	home  string // the folder of the process that trains: dir, or the sweep's
	job   string // the job's folder in home, or ""
	sweep string // the sweep's ID, or ""
	trial plannedTrial
}

// trialsIn returns the trials in the folder of a sweep.
func trialsIn(dir string) (trials []runFiles, err error) {
	plan, err := readSweepPlan(dir)
	if err != nil {
		return nil, err
	}
	for i, t := range plan.Trials {
		trials = append(trials, runFiles{
			dir: trialFolder(dir, i+1, len(plan.Trials)), home: dir, sweep: plan.id(), trial: t,
			job: rundir.Job(dir, job.TrialID(plan.id(), i+1, len(plan.Trials))),
		})
	}
	return trials, nil
}

// trialAt returns the trial that a clean path names, if it names one.
func trialAt(dir string) (runFiles, bool) {
	trials, _ := trialsIn(filepath.Dir(dir)) // most folders are not in a sweep
	if i := slices.IndexFunc(trials, func(t runFiles) bool { return t.dir == dir }); i >= 0 {
		return trials[i], true
	}
	return runFiles{}, false
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// madeByTrain reports whether dir is a run, even a damaged one. A job.yaml is not enough,
// because users keep their own beside their runs.
func madeByTrain(dir string) bool {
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
