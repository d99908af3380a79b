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

// A target is where operators write the gradients of their parameters.
type target struct {
	form *gradient.Form // nil: no layer has factors
	sums []float32
	rows []float32 // of the examples
}

// targetOf returns the parts of a gradient of n examples. It panics unless the length fits.
func targetOf(form *gradient.Form, v []float32, params, n int) target {
	sums, want := params, params
	if form != nil {
		sums, want = form.Sums, form.Len(n)
	}
	if len(v) != want || form != nil && form.Params != params {
		panic(fmt.Sprintf("nn: a gradient of %d elements, want %d for %d parameters and %d examples", len(v), want, params, n))
	}
	return target{form, v[:sums], v[sums:]}
}

// examples returns g with only the rows of examples [low, high).
func (g target) examples(low, high int) target {
	if g.form != nil {
		g.rows = g.rows[low*g.form.Row : high*g.form.Row]
	}
	return g
}

// gradientOf returns the elements for the gradient of a window of parameters. For a frozen
// window, values written there are discarded.
func (r *run) gradientOf(w window) []float32 {
	switch {
	case w.frozen:
		r.scratch = floats.Grown(r.scratch, w.size())
		return r.scratch
	case r.grad.form != nil && w.size() > 0:
		w.low, w.high = r.grad.form.Window(w.low, w.high)
	}
	return w.of(r.grad.sums)
}

// final returns from which element on the gradient is final, once that of the parameters
// from first on is.
func (g target) final(first int) int {
	if g.form == nil {
		return first
	}
	return g.form.Final(first, len(g.rows)/max(g.form.Row, 1))
}

// product returns the factors' place for the layer with the weights w, or nil if its
// gradient is written out.
func (g target) product(w window) *gradient.Product {
	if g.form != nil {
		for i := range g.form.Products {
			if g.form.Products[i].First == w.low {
				return &g.form.Products[i]
			}
		}
	}
	return nil
}

// factors writes a product's factors into the examples' rows.
func (r *run) factors(p *gradient.Product, x, gy kernels.Maps) {
	row := r.grad.rows[p.At:]
	kernels.CopyMaps(r.pool, r.n, p.In, x, kernels.Maps{V: row, Pitch: r.grad.form.Row})
	kernels.CopyMaps(r.pool, r.n, p.Out, gy, kernels.Maps{V: row[p.In:], Pitch: r.grad.form.Row})
}
