package evaluate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/decode"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/notice"
	"convoy/internal/system/failure"
	"convoy/job"
)

// explain tells the notes of an evaluation. thresholds may be one.
func (e Evaluator) explain(m Model, r *Evaluation, o Options, thresholds notice.Notice) {
	t, about := m.Network, r.Set.Manifest
	own := t.TrainedOn(about)
	switch {
	case !own:
		e.tell(setNotes(r.Set)...)
	case r.Split == data.Test && m.Images != nil:
		e.note("own_set", "%s is the data set that the network was trained on, so only the job's test examples count: --split all takes all", about.Name)
	}
	if own && o.Mistakes > 0 && (r.Split == scoring.All || r.Split == data.Train) {
		e.note("repeated_labels", "a network repeats the labels that it trained on, so its mistakes show few of the wrong ones: %s", findWrongLabels(t.Recipe))
	}
	e.tell(append(r.Notes.Without(scoring.NoteUnknownClasses), thresholds)...)
	fit := t.Calibration().FittedOn
	wasFitted := fit.Manifest == about.Digest().String() && (fit.Split == r.Split || r.Split == scoring.All)
	if wasFitted && t.Calibration().Temperature != 0 {
		e.note("fitted_temperature", "the temperature was fitted on these images, so the calibration error is lower than that for new ones")
	}
}

// setNotes returns the notes of another set than the network's own, except those that a caution repeats.
func setNotes(set *data.Set) (notes notice.List) {
	for _, n := range core.NotesOf(set).Without(core.LeftOutReasons(set)...) {
		if n.Remedy == decode.KeepShape { // the network, not a flag, decides
			n.Text, n.Remedy = n.Text+", as in training", ""
		}
		notes.Add(n)
	}
	return notes
}

func findWrongLabels(r job.Recipe) string {
	if r.CrossValidates() {
		return "see " + crossval.SuspectsTable + ", which the folds have written"
	}
	return "to find those, repeat its training with `--folds 5`"
}

// cautionsOf says why an evaluation may mislead, given what it has scored and how that depends on the training.
func (e Evaluator) cautionsOf(ctx context.Context, m Model, r *Evaluation, s Sample, o Options) (_ []cautions.Caution, err error) {
	t := m.Network
	split := cmp.Or(map[string]string{data.Val: cautions.ValidationSplit, card.Folds: cautions.PooledSplit}[r.Split], strings.TrimSpace(r.splitWord()))
	scored := cautions.EvaluatedIn(m.status(ctx), t, r.Evaluation, split).On(t, r.Set, r.splits()...)
	switch {
	case s.Folds != nil: // the interval of folds respects their groups
		scored.Pooled = s.Folds.PooledAt(t.Decoder().Thresholds)
	case r.groups != nil || m.Images != nil: // otherwise only the job may know them
		scored.Groups = r.groups
	}
	if d := r.Detection(); d != nil && !s.LostGroups {
		scored.Rates = &d.BinaryRates
	}
	scored.LostGroups = s.LostGroups && scored.Groups == nil && s.Folds == nil
	if scored.Overlap, err = e.overlap(ctx, r, o); err != nil {
		return nil, err
	}
	return AtThreshold(cautions.AfterModel(m.Cautions(ctx), cautions.For(scored)), t, r.Set.Manifest, r.Split), nil
}

// overlap says how the scored examples depend on the training. They include trained ones only if the user has asked for
// the training split of the model's own set, or for all of that set. It then evaluates the rest too.
func (e Evaluator) overlap(ctx context.Context, r *Evaluation, o Options) (cautions.Overlap, error) {
	about, allTrained := r.Set.Manifest, cautions.Overlap{Trained: r.Examples}
	switch {
	case !r.Network.TrainedOn(about), r.Split != data.Train && r.Split != scoring.All:
		return cautions.Overlap{Untraced: r.untraced, Doubts: r.groupDoubts}, nil
	case r.Split == data.Train || about.TrainAll || about.Val+about.Test == 0:
		return allTrained, nil
	}
	heldOut := unseenIn(about, scoring.All, func(at scoring.Position) exposure { return map[string]exposure{data.Train: seen}[at.Split] })
	rest, err := r.Network.Evaluate(ctx, e.Pool, r.Set, scoring.EvalOptions{Split: r.Split, Only: heldOut.positions, Precision: o.Precision})
	switch {
	case errors.Is(err, failure.ErrUsage): // corrections have excluded the others
		return allTrained, nil
	case err != nil:
		return cautions.Overlap{}, err
	}
	return cautions.Overlap{Trained: r.Examples - rest.Examples, Rest: rest.Figures()}, nil
}

// AtThreshold adapts the cautions of an evaluation of a set's split to the network's decision threshold, if it has one.
func AtThreshold(found []cautions.Caution, t *scoring.Network, about core.Manifest, split string) []cautions.Caution {
	if t.Threshold() != nil { // it gives up accuracy on purpose, so a low one is no sign of a poor training
		found = slices.DeleteFunc(found, func(c cautions.Caution) bool {
			return c.Kind == cautions.Mirrored || c.Kind == cautions.NoBetterThanCommonest && c.UnpredictedCount == 0
		})
	}
	return append(found, cautions.OfThreshold(t, about, split)...)
}

// splits returns those of the set that were scored.
func (r *Evaluation) splits() []string {
	if r.Split == card.Folds {
		return []string{data.Train}
	}
	return splitsIn(r.Split)
}
