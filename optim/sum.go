package optim

import (
	"math"

	"convoy/digest"
	"convoy/gradient"
)

// ApplySum updates s with the sum of the gradients of some examples, as nn's Pass.Gradient
// computes it. It divides the sum by their number, in place, and clips it as the rule
// says. at needs no Clip. sum may have room for frozen tensors, which ApplySum removes.
func (o *Optimizer) ApplySum(s *State, sum []float32, examples int, at Step) {
	g := gradient.Vector{Form: s.Form(math.MaxInt), Data: sum} // without factors
	if g.Sums < len(sum) {
		g.Data = dropFrozen(g.Form, sum)
	}
	_, at.Clip, _ = o.Mean(false, g, nil, digest.Sums{Examples: examples})
	o.Apply(s, g, at, false)
}

// dropFrozen brings a vector with an element for each parameter into the form f, in place.
func dropFrozen(f *gradient.Form, v []float32) []float32 {
	kept := v[:0]
	for low := 0; low < len(v); {
		frozen := f.Frozen(low, len(v))
		kept, low = append(kept, v[low:frozen.First]...), frozen.End
	}
	return kept
}
