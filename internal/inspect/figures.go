package inspect

import (
	"slices"

	"convoy/data"
	"convoy/internal/inspect/figure"
)

// judged is the number of examples that decide about the form of a set's figures.
const judged = 512

// figures returns the form of the examples that the network was trained on, if they are single
// figures like MNIST's: grey, light on black, centred, and with black all around. ok is false
// for other data sets, and if no examples are available.
func (t *Trained) figures() (form figure.Form, ok bool) {
	if t.form == nil {
		form := t.findForm()
		t.form = &form
	}
	return *t.form, t.form.Box > 0
}

func (t *Trained) findForm() (none figure.Form) {
	d := t.Recipe.Data
	if !t.TrainedOnDark() || d.Height < 16 || d.Width < 16 {
		return none
	}
	form := figure.Form{Height: d.Height, Width: d.Width}
	fit := false
	if !t.someExamples(func(s data.Split) { form.Box, fit = boxOf(form, s) }) || !fit {
		return none
	}
	return form
}

// boxOf returns the longer side of the figures in a split's first examples, and whether
// they are single figures with space around them. In Fashion-MNIST, for example, clothes
// fill the pictures.
func boxOf(form figure.Form, s data.Split) (side int, ok bool) {
	n, fits := min(judged, s.Len()), 0
	sides := make([]int, n)
	pixels := make([]byte, form.Height*form.Width)
	for i := range sides {
		s.Example(i, pixels)
		own := false
		if sides[i], own = form.Shows(pixels); own {
			fits++
		}
	}
	slices.Sort(sides)
	side = sides[n/2]
	return side, 100*fits >= 95*n && side <= max(form.Height, form.Width)-2
}

// someExamples calls look with the examples that the network was trained on, and reports
// whether they could be read. For a set in a run's folder it only reads the shards that
// look uses.
func (t *Trained) someExamples(look func(data.Split)) bool {
	set, err := t.examples, error(nil)
	if set == nil {
		set, err = t.Set()
	}
	if err != nil {
		return false
	}
	look(set.Test)
	return set.Err() == nil
}
