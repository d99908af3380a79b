package scoring

import (
	"fmt"

	"convoy/internal/data/core"
	"convoy/internal/data/figure"
	"convoy/internal/job/card"
	"convoy/job"
)

// TrainedOnDark reports whether the network was trained on mostly dark grey images like
// MNIST's. It returns false if that is not known.
func (t *Network) TrainedOnDark() bool {
	switch {
	case t.card != nil && t.card.Input.Figure.Box > 0:
		return true
	case t.Recipe.Data.Channels != 1 || t.Recipe.Data.Values != job.Values{} || t.search() != nil || t.manifest == nil:
		return false
	}
	mean, _ := t.manifest.Moments()
	return mean[0] < 0.5
}

// RecordedInput returns the preprocessing in the network's file, or nil for a checkpoint of releases 1 and 2.
func (t *Network) RecordedInput() *card.Input {
	if t.card == nil {
		return nil
	}
	return &t.card.Input
}

// figures returns the form of the examples that the network was trained on, if they are single
// figures like MNIST's: grey, light on black, centred, and with black all around. ok is false
// for other data sets, and if no examples are available.
func (t *Network) figures() (form figure.Form, ok bool) {
	if !t.Recipe.Data.IsDigitSet() {
		return figure.Form{}, false
	}
	if t.card != nil {
		form = figure.Form{Height: t.Recipe.Data.Height, Width: t.Recipe.Data.Width, Box: t.card.Input.Figure.Box}
		return form, form.Box > 0
	}
	if t.form == nil {
		t.form = &figure.Form{Height: t.Recipe.Data.Height, Width: t.Recipe.Data.Width}
		if t.examples == nil {
			return *t.form, false
		}
		if mean, _ := t.manifest.Moments(); figure.Possible(t.form.Height, t.form.Width, mean) {
			side := figure.BoxOf(t.form.Height, t.form.Width, t.examples.Split(core.SampleSplit(t.examples.Manifest)))
			if t.examples.Err() == nil {
				t.form.Box = side
			}
		}
	}
	return *t.form, t.form.Box > 0
}

// FigureTrouble returns why images cannot be given the form of the examples, although those may be
// single figures. Then whole images are used.
func (t *Network) FigureTrouble() error {
	if t.card == nil && t.Recipe.Data.Channels == 1 && t.manifest == nil && t.Recipe.Data.IsDigitSet() {
		return fmt.Errorf("the data set %s that the network was trained on is not near %s", t.Recipe.Data.Name, t.File)
	}
	if _, ok := t.figures(); !ok && t.examples != nil && t.examples.Err() != nil {
		return fmt.Errorf("data set %s cannot be read (%w)", t.Recipe.Data.Name, t.examples.Err())
	}
	return nil
}
