package crossval

import (
	"cmp"
	"slices"
)

// A Suspect is an example whose label is probably wrong.
type Suspect struct {
	Example   int // its index in Predictions.Examples
	File      string
	Label     []string // the given classes: one, unless the set is multi-label
	Suggested []string // the classes that it probably has instead
	// Score is 1 minus the calibrated held-out probability of the label. In a multi-label set, that is
	// for the class whose presence or absence is least probable.
	Score float64
	// Target names the numeric target with the most outlying error. Label and Suggested then have its given and its
	// predicted value, and Score is the error as a multiple of the median error.
	Target string
}

// Suspects returns the examples whose held-out prediction contradicts the label, likeliest first.
func (p Predictions) Suspects() []Suspect {
	var list []Suspect
	describe := p.judge().suspicion(p)
	for i, e := range p.Examples {
		if s := describe(e); s.Score > 0 {
			s.Example, s.File = i, e.File
			list = append(list, s)
		}
	}
	slices.SortStableFunc(list, func(a, b Suspect) int { return cmp.Compare(b.Score, a.Score) })
	return list
}
