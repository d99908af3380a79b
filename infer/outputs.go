package infer

import (
	"strconv"

	"convoy/internal/job/card"
	"convoy/internal/target"
)

// outputs says what a network's outputs mean.
type outputs struct {
	target.Decoder
	classes, targets []string // the names of the outputs are in one of these
	positive         string
	cutoffs          []float64      // see card.Cutoffs
	offsets          []float32      // the classes rank by their scores minus these
	ranges           []target.Range // of a regression model's training values, or nil
}

func outputsOf(c *card.Card) *outputs {
	o := &outputs{Decoder: c.Decoder(), cutoffs: card.Cutoffs(c.Decoder(), c.Outputs), offsets: make([]float32, c.Outputs), ranges: c.Ranges}
	names := c.Classes
	for i := len(names); i < c.Outputs; i++ {
		names = append(names, strconv.Itoa(i))
	}
	if o.Kind.Has(target.Classes) {
		o.classes = names
	} else {
		o.targets = names
	}
	if c.Positive != nil {
		o.positive = names[*c.Positive]
		copy(o.offsets, c.Thresholds)
	}
	return o
}
