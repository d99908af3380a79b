package modelcmd

import (
	"github.com/spf13/cobra"

	"convoy/client/runs"
	"convoy/internal/lists"
	"convoy/internal/system/failure"
	"convoy/internal/target"
	"convoy/job/card"
	"convoy/scoring"
	"convoy/scoring/folds"
)

// heldOutScores returns the logits of the folds and their corrected predictions, for a network whose set has no
// test split. If there are none, that is an error unless the user has named the set.
func (f *evalFlags) heldOutScores(c *cobra.Command, t *scoring.Network, s subject) (_ [][]float32, _ *folds.HeldOut, err error) {
	s.run = runAround(t, s.run)
	var h *folds.HeldOut
	if s.status(c) != nil && t.TrainedOn(s.set.Manifest) && f.precision == "" {
		if h, err = runs.HeldOutOf(c.Context(), s.run, t); err != nil {
			return nil, nil, err
		}
	}
	if m := s.set.Manifest; h == nil || len(h.Examples) != m.Labelled() || len(h.Classes) != m.Classes {
		if f.data.Name != "" || f.data.Dir != "" {
			return nil, nil, nil
		}
		return nil, nil, failure.Usagef("%s has no test examples, because all are in its folds: name new images with --data, or evaluate the training images with --split train", m.Name)
	}
	if t.Kind().Has(target.Thresholds) && t.ChosenOn().Split == card.Folds { // the pooled figures must not profit from them
		t.SetChosenThresholds(nil, card.Examples{})
	}
	note(c, "the network was trained on all images, so these are the pooled predictions of the folds, each for images that did not train it")
	return lists.Map(h.Examples, func(e folds.Example) []float32 { return e.Logits }), h.Amended(s.set), nil
}
