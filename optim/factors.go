package optim

import (
	"sync"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// factors are the layers whose gradient has factors. Their products are computed some leaves
// at a time, where they are used.
type factors struct {
	form     *gradient.Form // of products
	products []product
}

type product struct {
	*kernels.LinearFactors
	first, end int // among the parameters
}

// factorSpan is how many leaves a task computes. With fewer, the layer's input would be read
// too often.
const factorSpan = 16

// shape makes the products of a form.
func (f *factors) shape(form *gradient.Form) {
	if f.form != form {
		f.form, f.products = form, nil
		for _, p := range form.Products {
			layer := kernels.NewLinearFactors(kernels.Linear{I: p.In, O: p.Out})
			f.products = append(f.products, product{layer, p.First, p.First + p.Len()})
		}
	}
}

// take sets the factors of g.
func (f *factors) take(g gradient.Vector) {
	f.shape(g.Form)
	for i, p := range g.Products {
		f.products[i].Set(g.Rows(g.Data)[p.At:], g.Row, g.Cuts)
	}
}

// span is the number of leaves of a task.
func (f *factors) span() int {
	if len(f.products) == 0 {
		return 1
	}
	return factorSpan
}

// part returns the range of a task's parameters, of n in all.
func (f *factors) part(task, n int) (low, high int) {
	size := f.span() * digest.LeafFloats
	return task * size, min((task+1)*size, n)
}

// next returns the product that parameter low belongs to, or nil, and the end of the
// parameters up to high that belong to the same.
func (f *factors) next(low, high int) (end int, p *product) {
	for i := range f.products {
		p := &f.products[i]
		switch {
		case low < p.first:
			return min(high, p.first), nil
		case low < p.end:
			return min(high, p.end), p
		}
	}
	return high, nil
}

// written has parts of gradients, with products in place of factors.
var written = sync.Pool{New: func() any { return new([]float32) }}

// squareLeaves sums the squares of a task's leaves of the gradient.
func (o *Optimizer) squareLeaves(task int) {
	if a := &o.arrived; a.of(o.grad) && a.squared[task] {
		o.squares[task] = a.squares[task]
		return
	}
	keeps := o.kept.rows != nil
	if keeps {
		if o.kept.done[task] {
			return
		}
		o.kept.done[task] = true
	}
	o.sumSquares(task, o.squares, keeps)
}

// sumSquares writes the sums of a task's leaves to squares, and keeps its products if asked.
func (o *Optimizer) sumSquares(task int, squares []float64, keeps bool) {
	low, high := o.factors.part(task, o.grad.Params)
	if o.grad.Unfrozen(low) == o.grad.Unfrozen(high) {
		clear(squares[low/digest.LeafFloats : digest.Leaves(high)])
		return
	}
	v := written.Get().(*[]float32)
	*v = floats.Grown(*v, high-low)
	for at := low; at < high; {
		end, p := o.factors.next(at, high)
		dst := (*v)[at-low : end-low]
		if p == nil {
			o.copySums(dst, at)
		} else {
			p.Write(dst, at-p.first)
		}
		if p != nil && keeps {
			copy(o.kept.window(at, end), dst)
		}
		at = end
	}
	for i := range digest.Leaves(high - low) {
		squares[low/digest.LeafFloats+i] = kernels.SumOfSquares(digest.LeafAt(*v, i))
	}
	written.Put(v)
}

// copySums writes the gradient of the parameters from low on, which have no factors, to dst.
// Statistics and frozen parameters get zeros.
func (o *Optimizer) copySums(dst []float32, low int) {
	for len(dst) > 0 {
		frozen := o.grad.Frozen(low, low+len(dst))
		first, last := o.grad.Window(low, frozen.First)
		copy(dst, o.grad.Data[first:last])
		for s := o.grad.Statistic(first, last); s.First < last; s = o.grad.Statistic(s.End, last) {
			clear(dst[s.First-first : s.End-first])
		}
		clear(dst[frozen.First-low : frozen.End-low])
		dst, low = dst[frozen.End-low:], frozen.End
	}
}
