package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/client/runs"
	"convoy/data"
	"convoy/inspect"
	"convoy/inspect/folds"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/kernels"
)

// Limits of the view of mistakes.
const (
	maxExamined  = 10_000  // examples
	maxAnswers   = 1 << 22 // floats of the examples' answers
	maxMistakes  = 24
	maxClassRows = 100
	mistakeSide  = 160 // pixels; larger images are shown smaller
)

// An effort bounds an evaluation. One that would need more takes a sample of the examples.
type effort struct {
	macs  float64 // multiply-adds
	bytes int64   // of the shards, which it reads one after the other
}

// A running job soon has another checkpoint, and may need the same cores.
var whileRunning, atRest = effort{1e11, 256 << 20}, effort{1e12, 1 << 30}

// examples returns how many examples of a split the effort allows, for a network that needs macs for
// each.
func (e effort) examples(m data.Manifest, split string, macs float64) int {
	n := min(m.Len(split), maxExamined, maxAnswers/m.ForRecipe().Answers().Row(), int(min(e.macs/macs, maxExamined)))
	var all, largest int64
	for _, s := range m.Shards {
		if s.Split == split {
			all, largest = all+int64(s.Bytes), max(largest, int64(s.Bytes))
		}
	}
	if all > e.bytes { // each example of a sample may lie in another shard
		n = min(n, int(e.bytes/largest))
	}
	return max(1, n)
}

type mistakesView struct {
	Examination *examination
	Note        string // why it may be missing
}

// An examination shows where a checkpoint is wrong.
type examination struct {
	Step         int
	Split        string // for people
	Examples, Of int    // they differ in a sample
	HeldOut      bool   // the folds have made the predictions
	Thresholds   bool   // each class has one, and an average precision
	Figures      []figure
	Cautions     []runs.Caution
	Matrix       *matrix    // nil unless each image has one class
	Classes      []classRow // the weakest first
	AllClasses   int
	Mistakes     []mistake
	Errors       *numericErrors // replaces Classes and Mistakes for regression
	Notes        notice.List
	cards        []card   // of the mistakes
	names        []string // of all classes
}

type classRow struct {
	inspect.ClassScore
	Name string
}

type mistake struct {
	card
	Class               int    // that is wrongly predicted, or Missed
	Name                string // of the Class
	Missed              bool
	Probability, Margin float64
}

func (v *visit) mistakes() view {
	return v.ofJob(v.Query.Get("job"), func(d *jobView) {
		j, p := d.Run.JobStatus, v.page
		if !v.mayOpen(j, &d.Mistakes.Note) {
			return
		}
		if dataOf(j).Untested() {
			if d.Mistakes.Note = v.withoutHeldOut(j); d.Mistakes.Note != "" {
				return
			}
		}
		within := atRest
		if j.Phase.Running() {
			within = whileRunning
		}
		found, err := p.examinations.get(v.ctx, identity(j), [2]any{j.CheckpointSha256, within}, func(ctx context.Context, old *examination) (*examination, time.Duration, error) {
			found, err := p.painter.examine(ctx, runs.Only(ctx, p.reader, j.Job), j, within, old != nil && j.Phase.Running())
			return found, lifeOf(err), err
		})
		v.note(err)
		d.Mistakes.Examination = found
		if found != nil {
			d.Review = v.review(j, found.cards, found.names)
		}
		if errors.Is(err, errResting) {
			d.Mistakes.Note = "The mistakes will follow: finding them may take only a small share of this machine's time."
		}
	}, "examined", "corrections", "mistakes", "class names")
}

// heldOutScores returns the logits that the folds have given the labelled examples of a job.
func heldOutScores(ctx context.Context, c runs.Reader, j *api.JobStatus, m data.Manifest) ([][]float32, error) {
	held, err := runs.HeldOut(ctx, c, j, nil)
	switch {
	case err != nil:
		return nil, err
	case held == nil:
		return nil, errors.New("all images are in the job's folds, which have no result before it has finished")
	case len(held.Examples) != m.Labelled() || len(held.Classes) != m.Classes:
		return nil, errors.New("the held-out predictions belong to another data set: train again")
	}
	return lists.Map(held.Examples, func(e folds.Example) []float32 { return e.Logits }), nil
}

// examine evaluates the model on one thread: on the validation examples, or else the test examples. If
// all examples are in folds, it evaluates their held-out predictions.
func (d *download) examine(ctx context.Context, c runs.Reader, j *api.JobStatus, within effort) (_ *examination, err error) {
	t, m := d.model.Trained, d.manifest
	x := &examination{Step: t.Step, Split: "test", HeldOut: m.Test == 0, Thresholds: t.Kind().Has(target.Thresholds), AllClasses: m.Classes}
	o := inspect.EvalOptions{Split: data.Test, AtOnce: inspect.SamplesAtOnce, Mistakes: maxMistakes}
	if m.Val > 0 {
		x.Split, o.Split = "validation", data.Val
	}
	if x.HeldOut {
		if o.Given, err = heldOutScores(ctx, c, j, m); err != nil {
			return nil, err
		}
		x.Split, x.Of, x.Examples = "held-out", len(o.Given), len(o.Given)
	} else {
		o.Most = within.examples(m, o.Split, float64(t.Net.MACs())*float64(t.Recipe.Views(t.Step).Len()))
		x.Of, x.Examples = m.Len(o.Split), o.Most
	}
	set, err := inspect.ShardByShard(ctx, m, c.Shard)
	if err != nil {
		return nil, err
	}
	if !m.Builtin() {
		set.UseNames(func() ([]byte, error) { return c.FileNames(ctx, t.Recipe.Data) })
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	e, err := t.Evaluate(ctx, pool, set, o)
	if err != nil {
		return nil, err
	}
	x.sumUp(e, t)
	images, err := inspect.Pictures(set, e.Mistakes, mistakeSide)
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	var png encoder
	for i, wrong := range e.Mistakes {
		x.cards = append(x.cards, card{
			Example: exampleID(t.Recipe.Data, wrong.Position), File: wrong.File, Image: png.url(images[i]),
			Title: cmp.Or(wrong.File, fmt.Sprintf("%s example %d", x.Split, wrong.Index)),
			Given: labelsOf(wrong.Labels, x.names),
		})
	}
	if !t.Kind().Has(target.Classes) {
		return x, cmp.Or(png.err, x.addErrors(e, t))
	}
	x.addMistakes(e, t)
	return x, png.err
}

// addMistakes gives each card the network's answer.
func (x *examination) addMistakes(e inspect.Evaluation, t *inspect.Trained) {
	for i, wrong := range e.Mistakes {
		x.cards[i].Suggested = labelsOf(suggestion(t.Kind(), wrong, e.Mistakes), x.names)
		x.Mistakes = append(x.Mistakes, mistake{x.cards[i], wrong.Class, x.names[wrong.Class], wrong.Missed, wrong.Probability, wrong.Margin})
	}
}

// suggestion returns the labels with which the network would be right. A multi-label example may have
// several of the listed mistakes, and each of its cards suggests mending all of them.
func suggestion(k target.Kind, wrong inspect.Mistake, listed []inspect.Mistake) []int32 {
	if k.Has(target.Ranking) {
		return []int32{int32(wrong.Class)}
	}
	classes := slices.Clone(wrong.Labels)
	for _, m := range lists.Where(listed, func(m inspect.Mistake) bool { return m.Position == wrong.Position }) {
		if m.Missed {
			classes = slices.DeleteFunc(classes, func(class int32) bool { return int(class) == m.Class })
		} else {
			classes = append(classes, int32(m.Class))
		}
	}
	slices.Sort(classes)
	return classes
}

// measuredIn returns the metrics of an evaluation, the leading one first. It leaves out the mean errors of
// several targets, whose units may differ.
func measuredIn(s *api.Scores) []string {
	metrics := []string{s.Leading()}
	for _, m := range s.Measured.Metrics {
		if m.Name != metrics[0] && len(s.Measured.Targets) <= 1 {
			metrics = append(metrics, m.Name)
		}
	}
	return metrics
}

// sumUp fills in the figures of all classes and of each.
func (x *examination) sumUp(e inspect.Evaluation, t *inspect.Trained) {
	names, scores := t.ClassNames(), e.Figures()
	x.Figures, x.Notes, x.names = figuresOf("", scores, measuredIn(scores)), e.Notes, names
	// A sample lacks examples that the set has, and the folds have an interval of their own.
	if x.Examples == x.Of && !x.HeldOut {
		x.Cautions = runs.CautionsFor(runs.Evaluated{
			Scores: scores, Examples: e.Examples, Split: x.Split, Recipe: t.Recipe, Name: func(class int) string { return names[class] },
		})
	}
	for _, s := range e.Worst(maxClassRows) {
		x.Classes = append(x.Classes, classRow{s, names[s.Class]})
	}
	x.Matrix = matrixOf(e.Confusion, names)
}
