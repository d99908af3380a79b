package scoring

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/job/card"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/kernels"
)

// outputs says what a network's outputs mean.
type outputs struct {
	names       []string      // of the classes
	thresholds  []float32     // see measure.Result; nil if they are not known
	chosenOn    card.Examples // see card.Card
	positive    *int          // likewise
	calibration card.Calibration

	wantedSensitivity float64     // see card.Card
	recorded          notice.List // the card's Cautions
}

// Kind returns the kind of the network's targets.
func (t *Network) Kind() target.Kind { return t.Recipe.Data.Kind() }

// Decoder returns what turns the network's scores into answers.
func (t *Network) Decoder() target.Decoder {
	d := target.Decoder{Kind: t.Kind(), Temperature: t.calibration.Temperature, Thresholds: t.thresholds}
	if t.card != nil {
		d.Scales = t.card.Scales
	}
	return d
}

// ClassNames returns a name for each class, from the file's card or from the data set that the
// network was trained on (see SetManifest). Classes without names have their numbers.
func (t *Network) ClassNames() []string { return slices.Clone(t.names) }

// SetClassNames replaces the names of the classes. A data set may call them by their aliases too, which
// may be nil. Each list needs an entry for each class.
func (t *Network) SetClassNames(names, aliases []string) {
	t.names, t.aliases, t.ownNames = names, aliases, true
}

// ClassNamesOf returns a name for each class of a data set.
func ClassNamesOf(m core.Manifest) []string { return slices.Clone(m.NamesOfClasses()) }

// SetThresholds sets a multi-label model's decision threshold for each class. It ignores a list of
// another length, such as none.
func (t *Network) SetThresholds(scores []float32) {
	if len(scores) == len(t.names) {
		t.thresholds = scores
	}
}

// LacksThresholds reports whether the network needs a threshold for each class, and has none yet.
func (t *Network) LacksThresholds() bool {
	return t.Kind().Has(target.Thresholds) && t.thresholds == nil
}

// Rows returns the rows of a job's ledger from a step on.
type Rows func(ctx context.Context, from uint64) iter.Seq2[*api.LedgerRow, error]

// ReadThresholds loads the thresholds that were recorded when exactly this state was validated. A
// state in the middle of an epoch has none.
func (t *Network) ReadThresholds(ctx context.Context, rows Rows) error {
	if !t.LacksThresholds() || t.Recipe.Data.Val == 0 {
		return nil
	}
	var before *api.LedgerRow
	for row, err := range rows(ctx, uint64(max(0, t.Step-1))) {
		if err != nil {
			return err
		}
		switch {
		case !bytes.Equal(row.StateDigest, t.Digest[:]):
		case row.Validation:
			t.SetThresholds(row.Measured.GetThresholds())
		case before.GetValidation(): // with a plateau schedule, the validation has changed the digest
			t.SetThresholds(before.Measured.GetThresholds())
		}
		before = row
		if t.thresholds != nil || row.Step >= uint64(t.Step) {
			break
		}
	}
	return nil
}

// ChooseThresholds evaluates the validation examples to choose the thresholds, unless they are known.
// If it has no such examples, it returns a note for the user. progress may be nil.
func (t *Network) ChooseThresholds(ctx context.Context, pool *kernels.Pool, progress func(done, total int)) (note notice.Notice, _ error) {
	half := func(why string) notice.Notice {
		return notice.Notef("default_thresholds", "all thresholds are 50 %%, because %s", why)
	}
	switch {
	case !t.LacksThresholds():
		return note, nil
	case t.Recipe.Data.Untested() && t.Recipe.Data.Folds > 0:
		return half("all images were in the job's folds, whose own thresholds apply only to the calibrated model on new images"), nil
	case t.IsPublished():
		return half("the weights were published without any"), nil
	case t.Recipe.Data.Val == 0:
		return half("the job had no validation examples to choose them").Advise("run `coordinator model calibrate`, or train with --set data.validation=0.1"), nil
	}
	if err := t.search(); err != nil {
		return note, err
	}
	if t.examples == nil {
		return half("the checkpoint is outside its run's folder").Advise("name the run or the job, or its data set with --data"), nil
	}
	e, err := t.Evaluate(ctx, pool, t.examples, EvalOptions{Split: core.Val, Progress: progress, choose: true})
	t.SetThresholds(e.Result.Thresholds)
	return note, err
}

// judge adds the network's answers for an example to r: its most probable class, or each label that a
// multi-label model predicts.
func (t *Network) judge(r *measure.Reliability, temperature measure.Temperature, e measure.CalibrationExample) {
	d := t.Decoder()
	d.Temperature = temperature
	if t.positive != nil { // the calibration error is about the probabilities, which a decision does not change
		d.Thresholds = nil
	}
	probabilities := d.Probabilities(e.Scores)
	for _, class := range d.Decode(e.Scores).Classes {
		r.Add(probabilities[class], slices.Contains(e.Classes, class))
	}
}

// Names lists classes for people.
func (t *Network) Names(classes []int32) string {
	if len(classes) == 0 {
		return "no label"
	}
	return strings.Join(lists.Map(classes, func(class int32) string { return t.names[class] }), ", ")
}
