// Package nextsteps prints the list "What next?" after a training, for `train` and for `job submit --out`.
//
// advised.go writes the commands that train again with a change. They keep the user's flags, which flags_file.go
// stores in a run's folder for a later --resume.
package nextsteps

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/data"
	"convoy/internal/evaluate/advice"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/prepare"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/target"
	"convoy/job"
)

// A Training is a finished run, or a finished job of a cluster.
type Training struct {
	Name     string               // the run's folder, or the job's ID
	Cluster  *OnCluster           // nil for a run
	Flags    *inputs.Job          // of the command
	Prepared resolve.ReferenceJob // the zero value if the run was resumed

	Data            runs.DataJSON
	ChoseNetwork    bool                      // the job's model was auto
	Scores          *api.Scores               // of the last validation, or else of the last test
	CrossValidation *runs.CrossValidationJSON // nil without folds
	Advice          string                    // if the network did not learn
	Cautions        []cautions.Caution
	HasThreshold    bool // the job has asked for a decision threshold
}

// OnCluster has what a cluster's job has in place of a run's folder.
type OnCluster struct {
	Record     job.File // the resolved job file
	Recipe     job.Recipe
	Model      string   // the downloaded file
	Connection []string // the flags that reach the cluster
}

// command returns the words of the command that trains another job in the same place.
func (t Training) command() []string {
	if t.Cluster != nil {
		return []string{"job", "submit"}
	}
	return []string{"train"}
}

// settings returns the resolved job file and the recipe.
func (t Training) settings() (job.File, job.Recipe, error) {
	if t.Cluster != nil {
		return t.Cluster.Record, t.Cluster.Recipe, nil
	}
	record, errFile := prepare.ReadJobFile(filepath.Join(t.Name, rundir.JobFile), nil)
	canonical, _ := runs.Open(t.Name).Recipe() // the result of a run that had finished before has it indented
	r, errRecipe := job.ParseRecipe(canonical)
	return record, r, cmp.Or(errFile, errRecipe)
}

func (t Training) hasCaution(kind string) bool {
	return slices.ContainsFunc(t.Cautions, func(c cautions.Caution) bool { return c.Kind == kind })
}

// isTrial reports whether max_steps has ended the job early. Its scores then say little about the whole job.
func (t Training) isTrial() bool { return t.hasCaution("cut_short") }

func (t Training) failed() bool { return t.isTrial() || cautions.FailedToLearn(t.Advice, t.Cautions) }

// improvements are the steps towards a better model or a surer result. Each may be the zero Step.
type improvements struct{ learn, compare, auto, longer, better, folds advice.Step }

func (t Training) improvements(ctx context.Context, record job.File, r job.Recipe) (s improvements) {
	if t.isTrial() {
		if a := newAdviser(ctx, t, record); a.typed != nil {
			s.learn = advice.Step{What: "train the whole job", Args: a.first([]advice.Change{{Without: []string{"max_steps"}}}).Args}
		}
		return s
	}
	record.Data.Dir = nearby(record.Data.Dir)
	s.compare = t.compareStep(record)
	name := platform.Operand(t.Name)
	a, scores := newAdviser(ctx, t, record), cmp.Or(t.CrossValidation.Scores(), t.Scores)
	if a.typed != nil && t.failed() {
		s.learn = a.first(advice.DefaultRate(*a.typed))
	}
	if !t.ChoseNetwork && !a.choseItsNetwork() {
		s.auto = a.first(advice.Auto(record, r.Data, scores))
	}
	if a.typed != nil {
		s.longer = a.first(advice.MoreEffort(*a.typed, scores))
	}
	s.better = a.first(advice.Better(record, r.Data, scores, name))
	if advice.LacksImages(record, r.Data, scores) {
		s.better = advice.MoreImages(t.Data.Kind(), name)
	}
	if t.Advice == "" && !prepare.StartsFromTrained(record) { // no fold could hold those images out
		again := []string{"train", "--job", filepath.Join(t.Name, rundir.JobFile)}
		if t.Cluster != nil {
			again = slices.Concat(a.command, a.withFolderArgument(a.arguments([]string{"data.validation"})))
		}
		s.folds = advice.Folds(record, r.Data, again, data.IsImported)
	}
	return s
}

// Print names the few steps that matter most: how to get a better model or a surer result, and how to try
// the model. Only a training that needs neither is told how to deploy its model. A trial, or a training
// that has failed to learn, is told first how to train, and never how to calibrate or deploy.
func (t Training) Print(ctx context.Context, out *cli.Printer) {
	var s improvements
	record, r, err := t.settings()
	if err == nil {
		s = t.improvements(ctx, record, r)
	}
	next, name, kind := cli.WhatNext(out), platform.Operand(t.Name), t.Data.Kind()
	model, exportName := t.Name, t.Name
	if t.Cluster != nil {
		model = t.Cluster.Model
		exportName = strings.TrimSuffix(model, filepath.Ext(model))
	}
	add := func(step advice.Step) {
		if step.Args != nil {
			next.Add(step.What, t.completed(step.Args)...)
		}
	}
	for _, step := range []advice.Step{s.learn, s.compare, s.auto, s.longer, s.better, s.folds} {
		add(step)
	}
	pooled := t.CrossValidation
	if mistakes := advice.Mistakes(kind, name); (t.Data.TestExamples > 0 || pooled != nil) && !slices.Equal(mistakes.Args, s.better.Args) {
		add(mistakes)
	}
	if pooled != nil && pooled.Suspects > 0 && t.Cluster == nil { // for a job, the command has named the table of suspects
		next.Add("review the labels that may be wrong", "job", "web", name)
	}
	predict := advice.Predict(kind, platform.Operand(model))
	next.Add(predict.What, predict.Args...)
	calibrate := []string{"model", "calibrate", name}
	if t.Cluster != nil {
		calibrate = append(calibrate, "--out", exportName+"-calibrated.safetensors")
	}
	canCalibrate := err == nil && scoring.HoldsOutEnoughToCalibrate(r.Data)
	switch {
	case t.hasCaution(cautions.LostThreshold): // its caution has the calibration that must come first
	case t.failed() || s.auto.Args != nil || s.longer.Args != nil || s.better.Args != nil:
	case canCalibrate && !kind.Has(target.Probabilities): // beside the folds, which calibrate only classifiers
		add(advice.Step{What: "mark out-of-distribution images", Args: calibrate})
	case s.folds.Args != nil:
	case t.HasThreshold, pooled != nil && pooled.Temperature != 0, !canCalibrate:
		next.Export(model, exportName, r.Data.Channels)
	default:
		add(advice.Step{What: "calibrate the probabilities, and mark out-of-distribution images", Args: calibrate})
	}
}

// completed adds to a command what it needs on a cluster. A job that it submits is followed until it ends.
func (t Training) completed(args []string) []string {
	if t.Cluster == nil {
		return args
	}
	if slices.Equal(args[:2], t.command()) {
		args = append(slices.Clone(args), "--watch")
	}
	return slices.Concat(args, t.Cluster.Connection)
}

// compareStep offers to compare the model with the run whose weights it started from. That needs test
// images which have trained neither.
func (t Training) compareStep(f job.File) advice.Step {
	old, hasUnseen := f.Weights.From, t.Data.TestExamples > 0 && !slices.ContainsFunc(t.Cautions, cautions.Caution.IsLeak)
	if !hasUnseen || old == "" || !runs.Resumable(old) || f.Data.Dir == "" {
		return advice.Step{}
	}
	return advice.Step{
		What: "see what it has gained and lost against the earlier run",
		Args: []string{"model", "compare", platform.Operand(nearby(old)), platform.Operand(t.Name), "--data", f.Data.Dir},
	}
}

// nearby returns a folder's path from the working directory, if it lies below that. It begins with
// a dot, or --data could take it for the name of a built-in set.
func nearby(dir string) string {
	here, _ := os.Getwd() // without it, Rel fails
	short, err := filepath.Rel(here, dir)
	if err != nil || !filepath.IsAbs(dir) || !filepath.IsLocal(short) || short == "." {
		return dir
	}
	return "." + string(filepath.Separator) + short
}
