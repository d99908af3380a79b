package optim

import (
	"math"

	"convoy/digest"
	"convoy/gradient"
)

// ApplySum performs one optimizer step on s with a gradient that is summed over
// numExamples examples, as nn's Pass.Gradient computes it. ApplySum divides
// gradientSum by numExamples in place, and clips it as the update rule
// requires, so step.Clip is ignored. gradientSum may include elements for
// frozen tensors, which ApplySum removes.
func (o *Optimizer) ApplySum(s *State, gradientSum []float32, numExamples int, step Step) {
	g := gradient.Vector{Form: s.Form(math.MaxInt), Data: gradientSum} // A huge batch size selects a dense gradient for every layer.
	if g.Sums < len(gradientSum) {
		g.Data = dropFrozenParamGradients(g.Form, gradientSum)
	}
	_, step.Clip, _ = o.Mean(false, g, nil, digest.Sums{Examples: numExamples})
	o.Apply(s, g, step, false)
}

// dropFrozenParamGradients removes the elements of frozen parameters from the gradient v, in
// place, and returns the shortened vector. v must have one element for each
// parameter.
func dropFrozenParamGradients(f *gradient.Form, v []float32) []float32 {
	kept := v[:0]
	for low := 0; low < len(v); {
		frozen := f.Frozen(low, len(v))
		kept, low = append(kept, v[low:frozen.First]...), frozen.End
	}
	return kept
}
