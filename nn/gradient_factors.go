package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/kernels"
)

// Layout lists the tensors of the flat parameter vector, in a type that
// packages can use without importing nn.
func (n *Net) Layout() []gradient.Tensor {
	layout := make([]gradient.Tensor, len(n.tensors))
	for i, t := range n.tensors {
		layout[i] = gradient.Tensor{Name: t.Name, Dims: t.Dims, Role: t.Role, Factors: t.Factors, Frozen: t.Frozen, Momentum: t.Momentum, Sketchable: t.Sketchable}
	}
	return layout
}

// Form returns the layout of the network's gradient vector for batches of
// batchSize examples, as gradient.New chooses it. For a training job, use
// job.Recipe.Form instead.
func (n *Net) Form(batchSize int) *gradient.Form { return gradient.New(n.Layout(), batchSize) }

// A gradBuffer is the gradient vector into which operators write their
// parameter gradients. Its first part holds gradients that are summed over the
// examples. Its second part has one row per example with the factors (input and
// output gradient) of those fully connected layers whose gradient is sent in
// factored form.
type gradBuffer struct {
	// layout is the layout of the gradient vector. If it is nil, the gradient has
	// the layout of the parameters, and no layer's gradient is factored.
	layout      *gradient.Form
	summedGrads []float32
	// perExampleGradFactors has one row per example. A row holds that example's input and
	// output gradient for each fully connected layer whose weight gradient is
	// sent in factored form.
	perExampleGradFactors []float32
}

// newGradBuffer splits the gradient vector grad into its summed part and its
// per-example rows. It panics if grad has the wrong length for numParams
// parameters and numExamples examples.
func newGradBuffer(form *gradient.Form, grad []float32, numParams, numExamples int) gradBuffer {
	sums, want := numParams, numParams
	if form != nil {
		sums, want = form.Sums, form.Len(numExamples)
	}
	if len(grad) != want || form != nil && form.Params != numParams {
		panic(fmt.Sprintf("nn: a gradient of %d elements, want %d for %d parameters and %d examples", len(grad), want, numParams, numExamples))
	}
	return gradBuffer{form, grad[:sums], grad[sums:]}
}

// sliceExamples returns a view of the gradient buffer whose per-example rows
// are restricted to the examples [low, high). The summed part stays the same.
func (g gradBuffer) sliceExamples(low, high int) gradBuffer {
	if g.layout != nil {
		g.perExampleGradFactors = g.perExampleGradFactors[low*g.layout.Row : high*g.layout.Row]
	}
	return g
}

// paramGrad returns the slice of the gradient vector that receives the gradient
// of the parameters w. For frozen parameters it returns a scratch buffer, whose
// contents are discarded.
func (r *runContext) paramGrad(w paramRange) []float32 {
	switch {
	case w.frozen:
		return r.growBuffer(&r.discardedGrad, w.size())
	case r.grad.layout != nil && w.size() > 0:
		w.start, w.end = r.grad.layout.Window(w.start, w.end)
	}
	return w.slice(r.grad.summedGrads)
}

// gradOffsetCompleteFrom converts a parameter index to an offset in the gradient
// vector. Once the backward pass has finished all parameters from
// firstCompleteParam on, the gradient vector is complete from the returned
// offset to its end.
func (g gradBuffer) gradOffsetCompleteFrom(firstCompleteParam int) int {
	if g.layout == nil {
		return firstCompleteParam
	}
	return g.layout.Final(firstCompleteParam, len(g.perExampleGradFactors)/max(g.layout.Row, 1))
}

// gradFactorLayoutOf returns where the fully connected layer with the weights w
// stores its gradient factors: each example's input and output gradient. It
// returns nil if that layer writes an ordinary weight gradient.
func (g gradBuffer) gradFactorLayoutOf(w paramRange) *gradient.Product {
	if g.layout != nil {
		for i := range g.layout.Products {
			if g.layout.Products[i].First == w.start {
				return &g.layout.Products[i]
			}
		}
	}
	return nil
}

// writePerExampleGradFactors copies each example's input x and output gradient gy of the
// fully connected layer p into that example's row of the gradient vector. The
// receiver of the gradient multiplies the two to get the weight gradient.
func (r *runContext) writePerExampleGradFactors(p *gradient.Product, x, gy kernels.Maps) {
	row := r.grad.perExampleGradFactors[p.At:]
	r.copyMaps(Shape{p.In, 1, 1}, x, kernels.Maps{V: row, Pitch: r.grad.layout.Row})
	r.copyMaps(Shape{p.Out, 1, 1}, gy, kernels.Maps{V: row[p.In:], Pitch: r.grad.layout.Row})
}
