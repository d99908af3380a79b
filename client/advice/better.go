package advice

import (
	"cmp"
	"slices"
	"strconv"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/target"
	"convoy/job"
	"convoy/job/reading"
	"convoy/nn/zoo"
)

// A Step is a command of coordinator, and what it is for.
type Step struct {
	What string
	Args []string
}

const (
	// A result is weak below weakScore.
	weakScore = 0.9
	// With fewer than fewPerClass training images in a class, a backbone has too little to learn from.
	fewPerClass = 100

	bestModel = "dinov2-small"
	fastModel = "mobilenet-v3-small"
)

// Better returns the step that is most likely to give a better model than the run in a folder, whose
// last evaluation is s. For a good result that is a faster one. It returns the zero Step if no step
// stands out.
func Better(f job.File, d job.Data, s *api.Scores, dir string) Step {
	m, _ := zoo.Find(f.Model)
	switch {
	case PhotosFromScratch(f, d):
		return Step{"start from pretrained weights, usually far more accurate", train(f, append(teacherOf(f), "--pretrained")...)}
	case !photos(d) || f.Weights.From == "" || f.Weights.Partial || f.Teacher.From != "":
		return Step{}
	case !weak(s) && m.Probe && d.Kind().Has(target.Probabilities):
		f.Data.Folds = 0
		return Step{"teach a far faster network, best with --unlabelled-data", train(f, "--model", fastModel, "--pretrained", "--teacher", dir)}
	case !weak(s):
		return Step{}
	case !m.Probe:
		return Step{"try a backbone that is usually more accurate, but predicts more slowly", train(f, "--model", bestModel, "--pretrained")}
	case d.Labelled() >= fewPerClass*d.Classes && slices.Contains(f.Weights.Freeze, gradient.Backbone):
		return Step{"train the backbone's last two blocks too", train(f, "--model", f.Model, "--pretrained", "--freeze", zoo.BeforeLastBlocks)}
	}
	return Step{"more images help most: see which " + wordsFor(d.Kind()).lacking + " need them, and whether labels are wrong", Mistakes(d.Kind(), dir).Args}
}

// MoreEffort returns the step that repeats a weak run with a higher effort, or the zero Step. flags
// describe the job f, which is not resolved. An effort would change little if f has its own length or rate.
func MoreEffort(f job.File, flags []string, s *api.Scores) Step {
	m, _ := zoo.Find(f.Model)
	ownRecipe := f.Gives("epochs") || f.Gives("optimizer.lr")
	if !weak(s) || ownRecipe || m.Probe || f.Effort >= job.MaxEffort {
		return Step{}
	}
	level := strconv.Itoa(max(2, f.Effort+1))
	return Step{"train longer, with a stronger recipe", slices.Concat([]string{"train"}, flags, []string{"--effort", level})}
}

// fewTestExamples is the size below which a test split's accuracy is uncertain by about three points or more.
const fewTestExamples = 400

// Folds returns the step that cross-validates a run whose test split is small, or the zero Step. path
// is the run's job file. isImported is data.IsImported, whose package the worker must not link.
func Folds(f job.File, d job.Data, path string, isImported func(dir string) bool) Step {
	small := d.Test < fewTestExamples && d.Labelled() > d.Test
	if !small || d.Folds > 0 || f.EarlyStop.Patience > 0 || f.Schedule.Start != (job.Start{}) || f.Teacher.From != "" {
		return Step{}
	}
	args := []string{"train", "--job", path, "--folds", "5"}
	if d.ValShare > 0 && !isImported(f.Data.Dir) {
		args = append(args, "--validation", "none")
	}
	return Step{"cross-validate on all images, " + wordsFor(d.Kind()).folds, args}
}

// Mistakes returns the step that evaluates a run in detail, and draws the worst mistakes.
func Mistakes(k target.Kind, dir string) Step {
	w := wordsFor(k)
	return Step{w.evaluate + ", and draw the worst mistakes", slices.Concat([]string{"model", "eval", dir}, w.evalFlags, []string{"--mistakes-picture", "mistakes.png"})}
}

// Predict returns the step that tries a run's model on an image.
func Predict(k target.Kind, model string) Step {
	return Step{wordsFor(k).predict + " your own image", []string{"model", "predict", model, "IMAGE"}}
}

// words are the parts of the steps that depend on the kind of target.
type words struct {
	lacking, folds, evaluate, predict string
	evalFlags                         []string
}

func wordsFor(k target.Kind) words {
	classes := words{lacking: "classes", folds: "calibrate, and find wrong labels", evaluate: "evaluate each class", predict: "classify"}
	return target.Choose(k, classes, classes, words{
		lacking: "values", folds: "and find wrong values", evaluate: "plot predicted against true values", predict: "predict the values of",
		evalFlags: []string{"--plot", "predicted.png"},
	})
}

// weak looks at the balanced accuracy too, because the classes that matter are often rare.
func weak(s *api.Scores) bool {
	if s == nil {
		return false
	}
	return slices.ContainsFunc([]string{s.Kind().Score(), job.MetricBalancedAccuracy}, func(metric string) bool {
		score, measured := s.Metric(metric)
		return measured && score < weakScore
	})
}

// teacherOf returns the flags that give another job the teacher of f, if it has one.
func teacherOf(f job.File) (flags []string) {
	if f.Teacher.From != "" {
		flags = append(flags, "--teacher", f.Teacher.From)
	}
	if f.Data.UnlabelledDir != "" {
		flags = append(flags, "--unlabelled-data", f.Data.UnlabelledDir)
	}
	return flags
}

// train returns the command of another job that reads, weighs and fits the images as f does.
func train(f job.File, flags ...string) []string {
	args := append([]string{"train", "--data", cmp.Or(f.Data.Dir, f.Data.Name)}, reading.Of(f.Data).Arguments()...)
	if f.Data.SkipBroken {
		args = append(args, "--skip-broken")
	}
	if !f.ClassWeights.IsZero() {
		args = append(args, "--class-weights", f.ClassWeights.String())
	}
	if f.Positive != "" {
		args = append(args, "--positive", f.Positive)
	}
	if f.Data.Folds > 0 {
		args = append(args, "--folds", strconv.Itoa(f.Data.Folds))
	}
	if f.Sampling == job.SamplingBalanced {
		args = append(args, "--sampling", f.Sampling)
	}
	if f.Input.Fit == job.FitPad && f.Weights.From != "" {
		args = append(args, "--fit", job.FitPad, "--set", "input.crop_pct=1")
	}
	return append(args, flags...)
}
