package web

import (
	"cmp"
	"context"
	"fmt"
	"html/template"
	"time"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/internal/text"
)

// An examination shows how good a checkpoint is on one split, and where it is wrong.
type examination struct {
	Step           int
	Examples, Of   int  // they differ in a sample
	Corrected      bool // labels that were corrected after the run count
	Thresholds     bool // each class has one, and an average precision
	Figures        []figure
	AboutIntervals string
	Cautions       []cautions.Caution // nil for a sample, and for the job's result, which has its own
	Threshold      *threshold         // nil unless the model has a decision threshold
	Matrix         *matrix            // nil unless each image has one class
	WholeMatrix    template.URL       // a picture, if Matrix has only a part
	ROC            *rocPlot           // nil if no class has a curve, and if there is a PositiveROC
	PositiveROC    *positiveROC       // nil without a positive class
	Classes        []classRow         // the weakest first
	AllClasses     int
	Mistakes       []mistake
	Errors         *numericErrors // replaces Classes and Mistakes for regression
	Notes          notice.List

	epoch       int      // from 1, in which the checkpoint was saved
	withinEpoch bool     // that has further training steps
	split       string   // cautions.TestSplit, cautions.ValidationSplit or cautions.PooledSplit
	final       bool     // the job has recorded the figures of these answers as its result
	cards       []card   // of the mistakes
	names       []string // of all classes
}

type classRow struct {
	scoring.ClassScore
	Name string
}

// HeldOut reports whether the folds have made the predictions.
func (x *examination) HeldOut() bool { return x.split == cautions.PooledSplit }

// Scope says which examples were examined, such as "all 200 test examples".
func (x *examination) Scope() string {
	return scope(x.Examples, x.Of, x.split) + text.If(x.Corrected, ", with the corrections since the run")
}

func scope(examples, of int, split string) string {
	share := cmp.Or(text.If(examples < of, fmt.Sprintf("a sample of %d of the", examples)), "all")
	return fmt.Sprintf("%s %d %s examples", share, of, splitWord(split))
}

func splitWord(split string) string {
	return cmp.Or(text.If(split == cautions.PooledSplit, "held-out"), split)
}

// A subject says what an examination evaluates.
type subject struct {
	split string
	// corrected applies the corrections that were made since the run. The list of mistakes that a user reviews
	// does without, so that a card stays when its label is corrected.
	corrected bool
}

// examination returns that of a job's newest model, or an earlier one. With corrections, which are the result of
// correctionsVersion, it has today's labels.
func (v *visit) examination(j *api.JobStatus, split, corrections string) (*examination, error) {
	p, within := v.page, atRest
	if j.Phase.Running() {
		within = whileRunning
	}
	key, version := fmt.Sprint(identity(j), " ", split, " ", runs.LocalRun(v.ctx, p.reader, j.Job).CalibrationTimes(), " ", corrections != ""), [3]any{modelVersion(v.ctx, p.reader, j, false), within, corrections}
	return p.examinations.get(v.ctx, key, version, func(ctx context.Context, old *examination) (*examination, time.Duration, error) {
		found, err := p.painter.examine(ctx, runs.Only(ctx, p.reader, j.Job), j, subject{split: split, corrected: corrections != ""}, within, old != nil && j.Phase.Running())
		return found, lifeOf(err), err
	})
}

// examine evaluates the model on a split.
func (d *download) examine(ctx context.Context, c runs.Reader, j *api.JobStatus, of subject, within effort) (*examination, error) {
	s, err := d.openSplit(ctx, c, j, of, within)
	if err != nil {
		return nil, err
	}
	defer s.pool.Close()
	t := d.model.Network
	if of.split == cautions.PooledSplit {
		t = new(*t)
		evaluate.DropFoldThresholds(t)
	}
	hasOwnThresholds := t.Threshold() != nil || t.ChosenOn().Count > 0 // the job's figures are without those
	m, err := s.metrics(ctx, t, maxMistakes)
	if err != nil {
		return nil, err
	}
	x := &examination{
		Step: t.Step, Examples: m.Examples, Of: s.of - m.LeftOut, Corrected: core.IsAmended(s.set), Thresholds: t.Kind().Has(target.Thresholds), AllClasses: d.manifest.Classes,
		Figures: examinedFigures(m, s.evaluated(m)), AboutIntervals: m.AboutIntervals, Notes: m.Notes, Matrix: matrixOf(m.Confusion, m.Names),
		split: of.split, final: (d.isFinal(j) || of.split == cautions.PooledSplit) && !hasOwnThresholds && !core.IsAmended(s.set), names: m.Names,
	}
	steps := t.Recipe.Sequence()
	x.epoch, x.withinEpoch = steps.At(max(0, t.Step-1)).Epoch+1, steps.TrainingBefore(t.Step)%max(1, steps.TrainingPerEpoch()) != 0
	if x.Examples == x.Of && !x.final {
		x.Cautions = evaluate.AtThreshold(cautions.For(s.evaluated(m)), t, d.manifest, s.cardName())
	}
	if err := x.addCards(m, s.set); err != nil || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	if !t.Kind().Has(target.Classes) {
		x.addErrors(m)
		return x, nil
	}
	for _, score := range m.Worst(maxClassRows) {
		x.Classes = append(x.Classes, classRow{score, m.Names[score.Class]})
	}
	x.addMistakes(m.Evaluation, t)
	shown := []*evaluate.Metrics{m}
	if t.Threshold() != nil {
		second, err := s.metrics(ctx, t.WithoutThresholds(), 0)
		if err != nil {
			return nil, err
		}
		x.Threshold, shown = thresholdOf(t, s, second), append(shown, second)
	}
	return x, x.addPlots(shown)
}
