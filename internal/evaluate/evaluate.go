package evaluate

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// Options say what Evaluate scores.
type Options struct {
	Split     string // data.Test, data.Val, data.Train or scoring.All
	Mistakes  int    // how many to keep
	Precision string // of the arithmetic; "" is the network's own
}

// An Evaluation says how good a model is on some images.
type Evaluation struct {
	Metrics
	Set *data.Set
	// Split differs from the option if the set lacks that split. It is card.Folds for the held-out predictions of a
	// cross-validation.
	Split     string
	Precision string
	Cautions  []cautions.Caution
	// Unseen is the zero value for the model's own data set, whose splits say what it has seen.
	Unseen UnseenImages

	untraced    bool        // further images may have trained the model
	groupDoubts notice.List // see core.GroupDoubts
}

// Evaluate scores a split of the model's images. Of another set than the model's own, it leaves out the images that
// the model has seen.
func (e Evaluator) Evaluate(ctx context.Context, m Model, o Options) (*Evaluation, error) {
	t := m.Network
	set, err := e.imagesOf(ctx, m)
	if err != nil {
		return nil, err
	}
	r := &Evaluation{Set: set, Precision: cmp.Or(o.Precision, t.Precision())}
	var heldOut *crossval.HeldOut
	if r.Split, heldOut, err = e.chooseSplit(ctx, m, set, o); err != nil {
		return nil, err
	}
	var sample Sample
	var given [][]float32
	if heldOut != nil {
		sample.Folds = heldOut.Amended(set)
		given = heldOut.Logits()
	}
	sample.Groups, sample.LostGroups = e.groupsOf(ctx, m, set)
	if !t.TrainedOn(set.Manifest) {
		if err := e.leaveOutSeen(ctx, m, r, sample.Groups); err != nil {
			return nil, err
		}
	}
	thresholds, err := e.FindThresholds(ctx, m)
	if err != nil {
		return nil, err
	}
	meter := e.start("evaluating", "examples")
	scored, err := t.Evaluate(ctx, e.Pool, set, scoring.EvalOptions{
		Split: r.Split, Only: r.Unseen.positions, Mistakes: o.Mistakes, Progress: meter.Count, Precision: o.Precision, Compare: true, Given: given, Outcomes: true,
	})
	meter.Close()
	if err != nil {
		return nil, err
	}
	r.Metrics = MetricsOf(t, scored, sample)
	if t.Kind().Has(target.Classes) && !scored.Outcomes.HasProbabilities() {
		e.note("too_many_probabilities", "the AUC and the figures of whole groups are left out: %s", r.TooLarge())
	}
	e.explain(m, r, o, thresholds)
	r.Cautions, err = e.cautionsOf(ctx, m, r, sample, o)
	return r, err
}

// leaveOutSeen chooses the images of r that the model has not seen. It is an error if there are none.
func (e Evaluator) leaveOutSeen(ctx context.Context, m Model, r *Evaluation, groups core.Groups) error {
	known, err := e.recognise(ctx, m, r.Set, groups, r.Split != data.Val)
	if err != nil {
		return err
	}
	r.Unseen = unseenIn(known.set.Manifest, r.Split, known.exposure)
	if n := len(r.Unseen.positions); n > 0 || r.LeftOutAsSeen() == "" {
		r.untraced = mayHaveTrained(m.Network, known.set, n+r.Unseen.Seen+r.Unseen.Related)
		r.groupDoubts = core.GroupDoubts(known.set)
		return nil
	}
	return failure.Usagef("no image is left to evaluate the model on: of the %simages in %s, %s. Name labelled images that it has not seen%s%s",
		r.splitWord(), r.Set.Manifest.Name, r.LeftOutAsSeen(), text.If(r.Unseen.Related > 0, ", from other groups"),
		text.If(m.Network.Recipe.Data.Test+m.Network.Recipe.Data.Folds > 0, ", or leave out --data for the result of its run"))
}

// LeftOutAsSeen says how many images were left out because the model has seen them or their groups, "" if none was.
func (r *Evaluation) LeftOutAsSeen() string { return r.Unseen.whyLeftOut("the model") }

// chooseSplit returns the examples that stand for the wanted split, and for card.Folds their predictions.
func (e Evaluator) chooseSplit(ctx context.Context, m Model, set *data.Set, o Options) (string, *crossval.HeldOut, error) {
	switch about := set.Manifest; {
	case o.Split == data.Val && about.Val == 0:
		return "", nil, failure.Usagef("--split %s: the data set %s has no validation examples: leave out --split%s", o.Split, about.Name,
			text.If(m.Network.TrainedOn(about), ", or train with --set data.validation=0.1"))
	case o.Split == data.Train && about.Train == 0: // a folder without splits
		return scoring.All, nil, nil
	case o.Split != data.Test || about.Test > 0:
		return o.Split, nil, nil
	}
	heldOut, err := e.heldOut(ctx, m, set, o)
	if heldOut == nil {
		return scoring.All, nil, err
	}
	return card.Folds, heldOut, nil
}

// heldOut returns the predictions of the folds, for a network whose set has no test split. If there are
// none, that is an error unless the user has named another set.
func (e Evaluator) heldOut(ctx context.Context, m Model, set *data.Set, o Options) (h *crossval.HeldOut, err error) {
	m = m.inItsRun()
	t, about := m.Network, set.Manifest
	if m.status(ctx) != nil && t.TrainedOn(about) && o.Precision == "" {
		if h, err = runs.HeldOutOf(ctx, m.Run, t); err != nil {
			return nil, err
		}
	}
	if h == nil || !h.Fits(about) {
		if m.Images != nil && !t.TrainedOn(about) {
			return nil, nil
		}
		return nil, failure.Usagef("%s has no test examples, because the model has seen all its images: name new images with --data, or evaluate the training images with --split train", about.Name)
	}
	DropFoldThresholds(t)
	e.note("pooled_predictions", "the network was trained on all images, so these are the pooled predictions of the folds, each for images that did not train it")
	return h, nil
}

// DropFoldThresholds removes a multi-label network's thresholds if its folds have chosen them. The figures of those
// folds must not profit from them.
func DropFoldThresholds(t *scoring.Network) {
	if t.Kind().Has(target.Thresholds) && t.ChosenOn().Split == card.Folds {
		t.SetChosenThresholds(nil, card.Examples{})
	}
}

// IsWhole reports whether the split has all examples of the set.
func (r *Evaluation) IsWhole() bool {
	return r.Split == scoring.All || r.Set.Manifest.Train+r.Set.Manifest.Val == 0
}

// splitWord is the word before "examples", with its space. It is empty if they are the whole set.
func (r *Evaluation) splitWord() string {
	return text.If(!r.IsWhole(), strings.Replace(r.Split, card.Folds, "held-out", 1)+" ")
}

// Scope says which examples were evaluated, such as "200 test examples".
func (r *Evaluation) Scope() string {
	switch leftOut := r.LeftOut + r.Unseen.Seen + r.Unseen.Related; {
	case leftOut > 0:
		return fmt.Sprintf("%d of %s", r.Examples, text.NumberOf(r.Examples+leftOut, r.splitWord()+"example"))
	case r.IsWhole() && r.Examples > 1:
		return fmt.Sprintf("all %d examples", r.Examples)
	}
	return text.NumberOf(r.Examples, r.splitWord()+"example")
}
