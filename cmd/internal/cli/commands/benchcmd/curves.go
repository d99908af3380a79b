package benchcmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/formats/rundir"
	"convoy/internal/lab"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/job"
	"convoy/train"
)

// curveFlags say how job files become runs.
type curveFlags struct {
	localSteps []int
	sets       []string
	folder     string // keeps the runs
}

// A subject is a run's folder, or a job that may not have one yet.
type subject struct {
	dir    string
	file   *job.File // nil: the folder was named, and is only read
	metric string    // of the goal
}

// curves returns the curve of each run and of each job with each number of local steps. It checks
// all of them before it trains any.
func (f curveFlags) curves(c *cobra.Command, args []string) (curves []lab.LearningCurve, err error) {
	var all []subject
	if len(args) == 0 {
		args = []string{onlyFlags}
	}
	for _, arg := range args {
		some, err := f.subjects(c, arg)
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	if !slices.ContainsFunc(all, func(s subject) bool { return s.file != nil }) && len(f.localSteps)+len(f.sets) > 0 {
		return nil, failure.Usagef("--local-steps and --set change job files, and a run keeps its settings: leave them out, or name the run's %s", rundir.JobFile)
	}
	if slices.ContainsFunc(all, func(s subject) bool { return s.metric != all[0].metric }) {
		return nil, failure.Usagef("--to-accuracy is an R² for regression, and an accuracy for classification: name jobs of only one of the two")
	}
	for _, s := range all {
		if slices.ContainsFunc(curves, func(known lab.LearningCurve) bool { return known.Run == s.dir }) {
			continue
		}
		if err := s.train(c); err != nil {
			return nil, err
		}
		curve, err := curveOf(c.Context(), s.dir)
		if err != nil {
			return nil, err
		}
		if n := len(curve.Accuracies); n < curve.Recipe.Epochs {
			cli.Note(c, fmt.Sprintf("%s has only %d of its %d epochs", platform.Quote(s.dir), n, curve.Recipe.Epochs))
		}
		curves = append(curves, curve)
	}
	return curves, nil
}

// onlyFlags stands for the job that has no file.
const onlyFlags = ""

// jobs returns the jobs of a file: one for each number of local steps. A job with a plan comes after the
// same job without one, which is the best for a single machine.
func (f curveFlags) jobs(path string) (all []job.File, err error) {
	for i := range max(1, len(f.localSteps)) {
		sets := f.sets
		if len(f.localSteps) > 0 {
			sets = append(slices.Clone(sets), fmt.Sprint("local_steps=", f.localSteps[i]))
		}
		file, err := inputs.ReadJob(path, sets)
		if err != nil {
			return nil, err
		}
		if file.PlanFor > 1 {
			alone := file
			alone.PlanFor = 0
			all = append(all, alone)
		}
		all = append(all, file)
	}
	return all, nil
}

// subjects returns what an argument names.
func (f curveFlags) subjects(c *cobra.Command, arg string) (all []subject, err error) {
	if info, err := os.Stat(arg); err == nil && info.IsDir() {
		if !rundir.IsRun(arg) || rundir.IsSweep(arg) {
			return nil, failure.Usagef("%s is not a run: name a folder that `train` made for one job, or a job file", platform.Quote(arg))
		}
		curve, err := curveOf(c.Context(), arg)
		return []subject{{dir: filepath.Clean(arg), metric: lab.GoalMetric(curve.Recipe)}}, err
	}
	files, err := f.jobs(arg)
	if err != nil {
		return nil, err
	}
	opener := inputs.Opener(c, nil)
	for _, file := range files {
		j, err := opener.Job(c.Context(), file)
		if err != nil {
			return nil, err
		}
		j.Close()
		opener.Notify = nil // the others would repeat them
		if err := lab.CheckRecipe(j.Recipe); err != nil {
			return nil, failure.Usagef("%s: %w", platform.Quote(cmp.Or(arg, j.File.Name)), err)
		}
		own := filepath.Join(f.folder, j.File.Name+"-"+j.Recipe.Hash().String()[:8])
		all = append(all, subject{cmp.Or(f.kept(c.Context(), j.Recipe), own), &file, lab.GoalMetric(j.Recipe)})
	}
	return all, nil
}

// kept returns the folder of the saved run of a recipe that has progressed furthest, or "".
func (f curveFlags) kept(ctx context.Context, r job.Recipe) (dir string) {
	entries, _ := os.ReadDir(f.folder) // without the folder there is no run
	var furthest uint64
	for _, e := range entries {
		path := filepath.Join(f.folder, e.Name())
		if !rundir.IsRun(path) || rundir.IsSweep(path) {
			continue
		}
		run := runs.Open(path)
		if recipe, err := run.Recipe(); err != nil || !bytes.Equal(recipe, r.Canonical()) {
			continue
		}
		s, err := run.Status(ctx)
		if usable := s.GetPhase() == api.Phase_PHASE_FINISHED || s.GetPhase() == api.Phase_PHASE_PAUSED; err == nil && usable && s.Step > furthest {
			dir, furthest = path, s.Step
		}
	}
	return dir
}

// train finishes a job's run. One that diverges has a curve too.
func (s subject) train(c *cobra.Command) (err error) {
	if s.file == nil {
		return nil
	}
	var epoch uint32
	o := train.Options{Events: func(e train.Event) {
		if step, ok := e.(train.Step); ok && step.Status.GetEpoch() > epoch {
			epoch = step.Status.GetEpoch()
			progress.Printf(c, "training %s: epoch %d of %d\n", platform.Quote(s.dir), epoch, step.Status.GetEpochs())
		}
	}}
	if rundir.IsRun(s.dir) {
		cli.Note(c, "reusing the run in "+platform.Quote(s.dir))
		_, err = train.Resume(c.Context(), s.dir, o)
	} else {
		o.Dir, o.Workers = s.dir, max(1, s.file.Workers.Min)
		_, err = train.Run(c.Context(), *s.file, o)
	}
	if errors.Is(err, train.ErrDiverged) {
		cli.Note(c, err.Error())
		return nil
	}
	return err
}

// curveOf reads a run. Validation examples decide if it has any.
func curveOf(ctx context.Context, dir string) (c lab.LearningCurve, err error) {
	run := runs.Open(dir)
	c.Run, c.Data = dir, run.Data
	recipe, err := run.Recipe()
	if err != nil {
		return c, err
	}
	if c.Recipe, err = job.ParseRecipe(recipe); err == nil {
		err = lab.CheckRecipe(c.Recipe)
	}
	if err != nil {
		return c, failure.Usagef("%s: %w", platform.Quote(dir), err)
	}
	epochs, err := run.History(ctx)
	for _, e := range epochs {
		reached, _ := e.Deciding().Metric(lab.GoalMetric(c.Recipe))
		c.Accuracies = append(c.Accuracies, reached)
	}
	return c, err
}
