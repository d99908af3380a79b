package advice

import (
	"slices"
	"strconv"

	"convoy/api"
	"convoy/gradient"
	"convoy/internal/jobfacts"
	"convoy/internal/target"
	"convoy/internal/zoo"
	"convoy/job"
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

	fastModel = "mobilenet-v3-small"
)

// A Change is advice to train a run's job again with other flags. It is only a proposal: the caller adds the
// user's own flags, and prints the command only if that resolves to another job.
type Change struct {
	What string
	// Without has the job keys, or groups of them, that the user's command must no longer set.
	Without []string
	Flags   []string
	// Longer says that the advice holds only if the changed job has more epochs.
	Longer bool
}

// learningRate is in Change.Without if the job gets another network, for which the user's rate was not chosen.
const learningRate = "optimizer.lr"

// Auto returns the change that lets the model auto choose the network, if a run on a folder is weak or has trained on
// photos from scratch. A student must stay small, and DINOv2 is the most accurate of auto's own candidates.
func Auto(f job.File, d job.Data, s *api.Scores) []Change {
	m, _ := zoo.Find(f.Model)
	mayGain := weak(s) || PhotosFromScratch(f, d)
	if !mayGain || f.Data.Dir == "" || f.Teacher.From != "" || m.Probe && f.Weights.From != "" {
		return nil
	}
	return []Change{{
		What:    "let Convoy choose the network, which is usually more accurate",
		Without: []string{"model", "input.resize", "input.pad", "epochs", "batch", "optimizer", "schedule", "stages"},
		Flags:   []string{"--model", jobfacts.AutoModel},
	}}
}

// Better returns the changes besides Auto that are most likely to give a better model than the run in a folder, whose
// last evaluation is s. For a good result that is a faster one. The first change that can be trained is the
// advice. Better returns none if no change stands out.
func Better(f job.File, d job.Data, s *api.Scores, dir string) []Change {
	m, _ := zoo.Find(f.Model)
	otherNetwork := []string{"model", learningRate}
	var pretrained []string // the user's own images need no flag
	if jobfacts.IsTeachingSet(d.Name) {
		pretrained = []string{"--pretrained"}
	}
	switch {
	case PhotosFromScratch(f, d) && f.Teacher.From != "":
		const what = "start from pretrained weights, usually far more accurate"
		return []Change{ // the user's model stays if it has pretrained weights
			{What: what, Without: []string{learningRate, "model.pretrained"}, Flags: pretrained},
			{What: what, Without: otherNetwork, Flags: append([]string{"--model", fastModel}, pretrained...)},
		}
	case !fineTunesOnPhotos(f, d):
	case !weak(s) && m.Probe && d.Kind().Has(target.Probabilities):
		return []Change{{
			What:    "teach a far faster network, best with --unlabelled-data",
			Without: append(otherNetwork, "data.folds"), Flags: slices.Concat([]string{"--model", fastModel}, pretrained, []string{"--teacher", dir}),
		}}
	case !weak(s), !m.Probe:
	case !LacksImages(f, d, s):
		return []Change{{What: "train the backbone's last two blocks too", Without: []string{"model.freeze"}, Flags: []string{"--freeze", zoo.DINOv2FreezeAllButLastTwoBlocks}}}
	}
	return nil
}

// fineTunesOnPhotos reports whether a job trains pretrained weights on photos, without a teacher.
func fineTunesOnPhotos(f job.File, d job.Data) bool {
	return photos(d) && f.Weights.From != "" && !f.Weights.Partial && f.Teacher.From == ""
}

// LacksImages reports whether a result is weak although the job has the best backbone, and training more of
// that backbone is not promising or has been tried.
func LacksImages(f job.File, d job.Data, s *api.Scores) bool {
	m, _ := zoo.Find(f.Model)
	mayUnfreeze := d.Labelled() >= fewPerClass*d.Classes && slices.Contains(f.Weights.Freeze, gradient.Backbone)
	return fineTunesOnPhotos(f, d) && weak(s) && m.Probe && !mayUnfreeze
}

// MoreImages is Mistakes for a run that LacksImages.
func MoreImages(k target.Kind, dir string) Step {
	return Step{"more images help most: see which " + wordsFor(k).lacking + " need them, and whether labels are wrong", Mistakes(k, dir).Args}
}

// MoreEffort returns the change that repeats a weak run with a higher effort, or none. f is the job as the user
// has typed it. An effort would change little if f has its own learning rate.
func MoreEffort(f job.File, s *api.Scores) []Change {
	m, _ := zoo.Find(f.Model)
	fixedInput := f.Model == jobfacts.AutoModel && f.Gives("input.resize") // auto spends its effort mostly on pixels
	if !weak(s) || f.Gives(learningRate) || m.Probe || fixedInput || f.Effort >= job.MaxEffort {
		return nil
	}
	change := Change{What: "train longer, with a stronger recipe", Without: []string{"effort"}, Longer: true}
	if f.Model == jobfacts.AutoModel {
		change.What = "spend more time on a more accurate model"
	}
	change.Flags = []string{"--effort", strconv.Itoa(max(2, f.Effort+1))}
	return []Change{change}
}

// fewTestExamples is the size below which a test split's accuracy is uncertain by about three points or more.
const fewTestExamples = 400

// Folds returns the step that cross-validates a run whose test split is small, or the zero Step. again
// is the command that repeats the run. isImported is data.IsImported, whose package the worker must not link.
func Folds(f job.File, d job.Data, again []string, isImported func(dir string) bool) Step {
	small := d.Test < fewTestExamples && d.Labelled() > d.Test
	dataAllows := d.Folds == 0 && d.Draws == 0
	followsEvaluations := f.EarlyStop.Patience > 0 || f.Schedule.EvaluatedMetric() != ""
	jobAllows := !followsEvaluations && f.Schedule.Start == (job.Start{}) && f.Teacher.From == ""
	if !small || !dataAllows || !jobAllows {
		return Step{}
	}
	args := slices.Concat(again, []string{"--folds", "5"})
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
