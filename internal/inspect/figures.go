package inspect

import (
	"fmt"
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
	set, err := t.Set()
	if err != nil {
		return none
	}
	fit := false
	if form.Box, fit = boxOf(form, set.Test); !fit || set.Err() != nil {
		return none
	}
	return form
}

// FigureTrouble returns why images cannot be given the form of the examples, although those may be
// single figures. Then Image uses whole images.
func (t *Trained) FigureTrouble() error {
	if t.Recipe.Data.Channels == 1 && t.manifest == nil {
		return fmt.Errorf("the data set %s that the network was trained on is not near %s", t.Recipe.Data.Name, t.File)
	}
	if _, ok := t.figures(); !ok && t.examples != nil && t.examples.Err() != nil {
		return fmt.Errorf("data set %s cannot be read (%w)", t.Recipe.Data.Name, t.examples.Err())
	}
	return nil
}

// boxOf returns the longer side of the figures in a split's first examples, and whether
// they are single figures with space around them. In Fashion-MNIST, for example, clothes
// fill the images.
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
