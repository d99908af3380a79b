package nextsteps

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/evaluate/advice"
	"convoy/internal/formats/rundir"
	"convoy/internal/job/reading"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/prepare/resolve"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/job"
)

// This file turns proposed changes of a job into commands. A command keeps the user's flags, and it is resolved
// before it is printed, so no advice is refused or trains the same model again.

// An adviser writes the commands that train the job of a finished run with a change.
type adviser struct {
	command   []string // the words before the flags, such as train
	record    job.File // the run's job.yaml
	precedent resolve.ReferenceJob
	flags     *inputs.Job // the user's; empty if they are unknown
	// typed is the job of those flags. It is nil if they are unknown, or if they name a run's job.yaml
	// whose own flags are unknown. The keys of that file are not the user's choices.
	typed *job.File
}

// newAdviser returns the adviser of a training whose resolved job file is record.
func newAdviser(ctx context.Context, t Training, record job.File) adviser {
	a := adviser{command: t.command(), record: record, precedent: t.Prepared, flags: chosenFlags(t.Flags)}
	if t.Prepared.ResolvedFile.Model == "" {
		a.precedent.ResolvedFile, a.flags = record, storedFlags(filepath.Join(t.Name, rundir.JobFile))
		if m, err := runs.Open(t.Name).Manifest(ctx); err == nil && m != nil { // without it, no job resolves
			a.precedent.Manifest = *m
		}
	}
	if a.flags == nil {
		a.flags, _ = inputs.ParseJob(nil) // no flags are always valid
	} else if f, err := a.readFlags(a.flags.Arguments()); err == nil && !f.Gives("record") && !f.Recorded() {
		a.typed = &f
	}
	return a
}

// first returns the step of the first change that gives another job which can be trained, or the zero Step.
func (a adviser) first(changes []advice.Change) advice.Step {
	for _, c := range changes {
		args := slices.Concat(a.arguments(c.Without), c.Flags)
		if !a.changesJob(args, c.Longer) {
			continue
		}
		if keys := a.leftOut(c); len(keys) > 0 {
			c.What += " (without your " + strings.Join(keys, ", ") + ", which would not suit that job)"
		}
		return advice.Step{What: c.What, Args: slices.Concat(a.command, a.withFolderArgument(args))}
	}
	return advice.Step{}
}

// withFolderArgument writes a command as the manual does: with FOLDER in place of --data FOLDER, and without a
// --model auto that is the default.
func (a adviser) withFolderArgument(args []string) []string {
	if i := slices.Index(args, "--model"); i >= 0 && args[i+1] == jobfacts.AutoModel {
		short := slices.Delete(slices.Clone(args), i, i+2)
		if f, err := a.readFlags(short); err == nil && f.Model == jobfacts.AutoModel {
			args = short
		}
	}
	i := slices.Index(args, "--data")
	if i < 0 || slices.Contains(args, "--data-dir") || inputs.FlagMeantFor(args[i+1]) != "" {
		return args
	}
	return slices.Concat([]string{platform.Operand(args[i+1])}, args[:i], args[i+2:])
}

// choseItsNetwork reports whether the user's model was auto.
func (a adviser) choseItsNetwork() bool { return a.typed != nil && a.typed.Model == jobfacts.AutoModel }

// leftOut returns the keys that the user has set, and that a change drops without setting them itself.
func (a adviser) leftOut(c advice.Change) []string {
	own, _ := inputs.ParseJob(c.Flags) // changesJob has parsed them
	inFile := lists.Map(a.settingsOfFile(), func(v job.Value) string { return strings.TrimSuffix(v.Key, ".name") })
	keys := lists.Where(slices.Concat(a.flags.Keys(), inFile), func(key string) bool {
		return inputs.IsAmong(key, c.Without) && !slices.Contains(own.Keys(), key)
	})
	slices.Sort(keys)
	return slices.Compact(keys)
}

// changesJob reports whether flags give a job that can be trained, and that differs from the run's. With longer,
// it must have more epochs.
func (a adviser) changesJob(args []string, longer bool) bool {
	was, errWas := a.readFlags(a.arguments(nil))
	changed, err := a.readFlags(args)
	if cmp.Or(errWas, err) != nil {
		return false
	}
	if changed.Model == jobfacts.AutoModel { // only the comparison would tell its recipe
		return was.Model != changed.Model || was.Effort != changed.Effort
	}
	after, err := a.precedent.ResolveSimilarJob(changed)
	if err != nil || changed.Weights.From != was.Weights.From {
		return err == nil
	}
	before, err := a.precedent.ResolveSimilarJob(was)
	return err == nil && after.Hash() != before.Hash() && (!longer || after.Epochs > before.Epochs)
}

// readFlags returns the job of some flags, with the defaults for the run's kind of data set.
func (a adviser) readFlags(args []string) (job.File, error) {
	flags, err := inputs.ParseJob(args)
	if err != nil {
		return job.File{}, err
	}
	f, err := flags.Read()
	if err != nil {
		return f, err
	}
	return a.precedent.OnSameData(f)
}

// arguments returns the flags of the run's job, without some keys. No flag can remove a key from a job file,
// so if the user's file has one of them, the flags spell its other keys out.
func (a adviser) arguments(without []string) []string {
	inFile := a.settingsOfFile()
	if a.typed != nil && !slices.ContainsFunc(inFile, func(v job.Value) bool { return inputs.IsAmong(v.Key, without) }) {
		return a.flags.Arguments(without...)
	}
	task, _ := inputs.ParseJob(flagsOfTask(a.record)) // these flags exist, and their values are parsed later
	args := task.Arguments(slices.Concat(without, a.flags.Keys())...)
	for _, v := range inFile {
		if !inputs.IsAmong(v.Key, without) && !slices.Contains(task.Keys(), v.Key) && !slices.Contains(keysOfTask, v.Key) {
			args = append(args, "--set", v.Key+"="+v.Value)
		}
	}
	return append(args, a.flags.Settings.Arguments(without...)...)
}

// settingsOfFile returns the keys that the user's own job file sets, with values that --set takes.
func (a adviser) settingsOfFile() (settings []job.Value) {
	if a.typed == nil || a.flags.File == "" {
		return nil
	}
	f := a.typed
	values := append(f.Values(), job.Value{Key: "effort", Value: strconv.Itoa(f.Effort)}, job.Value{Key: "plan_for", Value: strconv.Itoa(f.PlanFor)},
		job.Value{Key: "max_steps", Value: strconv.Itoa(f.MaxSteps)})
	for i, s := range job.Settings() {
		if v := &values[i]; s.Zero == nil && !strings.HasPrefix(v.Value, "[") { // a list
			v.Value = "[" + v.Value + "]"
		}
	}
	return lists.Where(values, func(v job.Value) bool { return f.Gives(v.Key) && !f.Overridden(v.Key) })
}

// keysOfTask are those that flagsOfTask sets under another name, as --data sets data.dir.
var keysOfTask = []string{"data.name", "data.dir", "model.name", "model.weights", "model.pretrained"}

// flagsOfTask returns the flags of a job with the network of a run's record f, which reads, weighs and fits
// the images in the same way. It leaves the other settings to the defaults.
func flagsOfTask(f job.File) []string {
	args := append([]string{"--data", cmp.Or(f.Data.Dir, f.Data.Name)}, reading.Of(f.Data).Arguments()...)
	add := func(used bool, flag ...string) {
		if used {
			args = append(args, flag...)
		}
	}
	pin, teaching := resolve.PinOf(f.Model), jobfacts.IsTeachingSet(f.Data.Name)
	pinned := f.Weights.From != "" && f.Weights.From == pin
	add(f.Model != job.Listed, "--model", f.Model)
	add(pinned && teaching, "--pretrained")
	add(f.Weights.From == "" && !teaching && (pin != "" || f.Model == job.Listed), "--pretrained=false")
	add(f.Weights.From != "" && !pinned, "--weights", f.Weights.From)
	add(f.Teacher.From != "", "--teacher", f.Teacher.From)
	add(f.Data.UnlabelledDir != "", "--unlabelled-data", f.Data.UnlabelledDir)
	add(f.Data.SkipBroken, "--skip-broken")
	add(!f.ClassWeights.IsZero(), "--class-weights", f.ClassWeights.String())
	add(f.Positive != "", "--positive", f.Positive)
	add(f.Data.Folds > 0, "--folds", strconv.Itoa(f.Data.Folds))
	add(f.Sampling == job.SamplingBalanced, "--sampling", f.Sampling)
	add(f.Input.Fit == job.FitPad && f.Weights.From != "", "--fit", job.FitPad, "--set", "input.crop_pct=1")
	return args
}
