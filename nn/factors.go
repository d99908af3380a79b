package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// Layout describes the vector of parameters to the packages that do not import nn.
func (n *Net) Layout() []gradient.Tensor {
	layout := make([]gradient.Tensor, len(n.tensors))
	for i, t := range n.tensors {
		layout[i] = gradient.Tensor{Name: t.Name, Dims: t.Dims, Role: t.Role, Factors: t.Factors, Frozen: t.Frozen, Momentum: t.Momentum}
	}
	return layout
}

// Form returns gradient.New of the layout. For a job use job.Recipe.Form.
func (n *Net) Form(batch int) *gradient.Form { return gradient.New(n.Layout(), batch) }

// A gradBuffer is where operators write the gradients of their parameters.
type gradBuffer struct {
	form        *gradient.Form // nil: no layer has factors
	summedGrads []float32
	factorRows  []float32 // of the examples
}

// newGradBuffer returns the parts of a gradient of n examples. It panics unless the length fits.
func newGradBuffer(form *gradient.Form, v []float32, params, n int) gradBuffer {
	sums, want := params, params
	if form != nil {
		sums, want = form.Sums, form.Len(n)
	}
	if len(v) != want || form != nil && form.Params != params {
		panic(fmt.Sprintf("nn: a gradient of %d elements, want %d for %d parameters and %d examples", len(v), want, params, n))
	}
	return gradBuffer{form, v[:sums], v[sums:]}
}

// sliceExamples returns g with only the rows of examples [low, high).
func (g gradBuffer) sliceExamples(low, high int) gradBuffer {
	if g.form != nil {
		g.factorRows = g.factorRows[low*g.form.Row : high*g.form.Row]
	}
	return g
}

// paramGrad returns the elements for the gradient of a window of parameters. For a frozen
// window, values written there are discarded.
func (r *runContext) paramGrad(w paramRange) []float32 {
	switch {
	case w.frozen:
		r.scratch = floats.Grown(r.scratch, w.size())
		return r.scratch
	case r.grad.form != nil && w.size() > 0:
		w.start, w.end = r.grad.form.Window(w.start, w.end)
	}
	return w.slice(r.grad.summedGrads)
}

// completeGradOffset returns from which element on the gradient is final, once that of the parameters
// from first on is.
func (g gradBuffer) completeGradOffset(first int) int {
	if g.form == nil {
		return first
	}
	return g.form.Final(first, len(g.factorRows)/max(g.form.Row, 1))
}

// factoredLayerOf returns the factors' place for the layer with the weights w, or nil if its
// gradient is written out.
func (g gradBuffer) factoredLayerOf(w paramRange) *gradient.Product {
	if g.form != nil {
		for i := range g.form.Products {
			if g.form.Products[i].First == w.start {
				return &g.form.Products[i]
			}
		}
	}
	return nil
}

// writeGradFactors writes a product's factors into the examples' rows.
func (r *runContext) writeGradFactors(p *gradient.Product, x, gy kernels.Maps) {
	row := r.grad.factorRows[p.At:]
	kernels.CopyMaps(r.pool, r.numExamples, p.In, x, kernels.Maps{V: row, Pitch: r.grad.form.Row})
	kernels.CopyMaps(r.pool, r.numExamples, p.Out, gy, kernels.Maps{V: row[p.In:], Pitch: r.grad.form.Row})
}
