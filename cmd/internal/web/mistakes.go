package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"slices"
	"time"

	"convoy/api"
	"convoy/client/runs"
	"convoy/data"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/scoring"
)

// Limits of the view of mistakes.
const (
	maxMistakes  = 24
	maxClassRows = 100
	mistakeSide  = 160 // pixels; larger images are shown smaller
)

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
	Matrix       *matrix      // nil unless each image has one class
	WholeMatrix  template.URL // a picture, if Matrix has only a part
	ROC          *rocPlot     // nil if no class has a curve
	Classes      []classRow   // the weakest first
	AllClasses   int
	Mistakes     []mistake
	Errors       *numericErrors // replaces Classes and Mistakes for regression
	Notes        notice.List
	cards        []card   // of the mistakes
	names        []string // of all classes
}

type classRow struct {
	scoring.ClassScore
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
	}, "examined", "corrections", "mistakes", "plots", "class names")
}

// examine evaluates the model on the validation examples, or else the test examples. With pooled it evaluates
// the held-out predictions of the job's folds.
func (d *download) examine(ctx context.Context, c runs.Reader, j *api.JobStatus, within effort, pooled bool) (*examination, error) {
	t, m := d.model.Network, d.manifest
	x := &examination{Step: t.Step, Split: "test", Of: m.Test, HeldOut: pooled, Thresholds: t.Kind().Has(target.Thresholds), AllClasses: m.Classes}
	o := scoring.EvalOptions{Split: data.Test, Mistakes: maxMistakes}
	switch {
	case pooled:
		x.Split, x.Of, o.Split = "held-out", m.Labelled(), data.Train
	case m.Val > 0:
		x.Split, x.Of, o.Split = "validation", m.Val, data.Val
	}
	set, err := d.set(ctx, c)
	if err != nil {
		return nil, err
	}
	e, err := d.evaluate(ctx, c, j, set, o, within)
	if err != nil {
		return nil, err
	}
	x.Examples = e.Examples
	x.sumUp(e, t)
	if x.Examples == x.Of && !pooled && !d.isFinal(j) { // a sample lacks examples, and a result has its own cautions
		x.Cautions = runs.CautionsFor(runs.EvaluatedIn(j, t, e, x.Split))
	}
	images, err := scoring.Pictures(set, e.Mistakes, mistakeSide)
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
	return x, cmp.Or(x.addPlots(e, t), png.err)
}

// addMistakes gives each card the network's answer.
func (x *examination) addMistakes(e scoring.Evaluation, t *scoring.Network) {
	for i, wrong := range e.Mistakes {
		x.cards[i].Suggested = labelsOf(suggestion(t.Kind(), wrong, e.Mistakes), x.names)
		x.Mistakes = append(x.Mistakes, mistake{x.cards[i], wrong.Class, x.names[wrong.Class], wrong.Missed, wrong.Probability, wrong.Margin})
	}
}

// suggestion returns the labels with which the network would be right. A multi-label example may have
// several of the listed mistakes, and each of its cards suggests mending all of them.
func suggestion(k target.Kind, wrong scoring.Mistake, listed []scoring.Mistake) []int32 {
	if k.Has(target.Ranking) {
		return []int32{int32(wrong.Class)}
	}
	classes := slices.Clone(wrong.Labels)
	for _, m := range lists.Where(listed, func(m scoring.Mistake) bool { return m.Position == wrong.Position }) {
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
func (x *examination) sumUp(e scoring.Evaluation, t *scoring.Network) {
	names, scores := t.ClassNames(), e.Figures()
	x.Figures, x.Notes, x.names = figuresOf("", scores, measuredIn(scores)), e.Notes, names
	for _, s := range e.Worst(maxClassRows) {
		x.Classes = append(x.Classes, classRow{s, names[s.Class]})
	}
	x.Matrix = matrixOf(e.Confusion, names)
}
