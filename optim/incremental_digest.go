package optim

import (
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
)

// arrived is what Arrived has done for the next call of Gradient.
type arrived struct {
	data    *float32 // the first element of the gradient; nil: nothing is done
	hashed  []bool   // by leaf of the gradient
	squared []bool   // by leaf of the parameters
	leaves  []digest.Leaf
	squares []float64
}

// Arrived does the part of Gradient's work that is possible while g is still arriving, when its
// elements are in the cache and no step waits for it. have is as for Ahead. Elements that have
// arrived must not change before the next call of Gradient.
func (o *Optimizer) Arrived(g gradient.Vector, have func(first, end int) bool) {
	a := &o.arrived
	if !a.of(g) {
		hashed, squared := digest.Leaves(len(g.Data)), digest.Leaves(g.Params)
		a.data, a.hashed, a.squared = &g.Data[0], make([]bool, hashed), make([]bool, squared)
		a.leaves, a.squares = floats.Grown(a.leaves, hashed), floats.Grown(a.squares, squared)
	}
	for i, done := range a.hashed {
		if first := i * digest.LeafFloats; !done && have(first, min(first+digest.LeafFloats, len(g.Data))) {
			a.hashed[i], a.leaves[i] = true, digest.LeafOf(digest.LeafAt(g.Data, i))
		}
	}
	if o.rule.MaxNorm() == 0 || len(g.Products) > 0 { // squareAhead multiplies the factors
		return
	}
	o.grad = g
	defer o.end()
	o.factors.shape(g.Form)
	for i, done := range a.squared {
		if done {
			continue
		}
		if _, whole := o.workOf(i, have, false); whole {
			o.sumSquares(i, a.squares, false)
			a.squared[i] = true
		}
	}
}

// of reports whether the work was done for g.
func (a *arrived) of(g gradient.Vector) bool {
	return len(g.Data) > 0 && a.data == &g.Data[0] && len(a.hashed) == digest.Leaves(len(g.Data))
}
