package nn

import (
	"errors"
	"fmt"
	"math/bits"

	"convoy/gradient"
	"convoy/internal/numeric/tree"
	"convoy/kernels"
)

// Custom is a layer that another program defines.
type Custom struct {
	Name string // for errors and summaries
	// Build returns what the layer computes from inputs of shape in, or an error if it
	// does not take them.
	Build func(in Shape) (Function, error)
}

// A Function computes one example at a time. Its values are [C][H][W].
//
// Several goroutines call Forward and Backward concurrently. If both depend only
// on their arguments, the network is deterministic for any number of goroutines
// and workers. For bit-identical results on all machines, write float32(a*b) + c
// for sums of products: Go otherwise rounds them once on some machines and twice
// on others.
type Function struct {
	Out    Shape // the shape of the output
	Params []Param
	// Forward writes the output for x to y. params has the values of each of Params,
	// which neither function may change.
	Forward func(params [][]float32, x, y []float32)
	// Backward gets the gradient gy of the output y. It writes the gradient of x to gx,
	// which is 0 before, and adds those of the parameters to grads.
	Backward func(params [][]float32, x, y, gy, gx []float32, grads [][]float32)
}

// A Param is a trainable tensor of a Function.
type Param struct {
	Name string // the tensor's name follows the layer's: 3.slope
	Dims []int  // row-major
	Role gradient.Role
	// Start is the initial value of all elements. If Spread is not 0, they begin
	// uniform in ±Spread instead; ±√(6/(inputs+outputs)) is Xavier's.
	Start, Spread float64
}

func (l Custom) String() string { return l.Name }
func (Custom) kind() string     { return "custom" }

func (l Custom) bind(b *binder, in Shape) (operator, error) {
	f, err := l.Build(in)
	switch {
	case err != nil:
		return nil, err
	case f.Out.C < 1 || f.Out.H < 1 || f.Out.W < 1:
		return nil, fmt.Errorf("its output is %v: each dimension must be at least 1", f.Out)
	case f.Forward == nil || f.Backward == nil:
		return nil, errors.New("it has no Forward or no Backward")
	}
	c := &custom{f: f, in: in, params: make([][]float32, len(f.Params)), all: window{low: b.params, frozen: b.frozen[b.name()]}}
	for _, p := range f.Params {
		init := initializer{scale: p.Start}
		if p.Spread != 0 {
			init = initializer{distribution: uniformly, scale: p.Spread}
		}
		c.windows = append(c.windows, b.param(p.Name, p.Role, init, p.Dims...))
	}
	c.all.high = b.params
	c.forwardTask, c.backwardTask, c.copyTask = c.forwardExample, c.backwardMicroBatch, c.copyGrad
	return c, nil
}

// custom copies maps to the examples that a Function takes, and back. Each
// micro-batch has a gradient of its own; the tree adds them.
type custom struct {
	f       Function
	in      Shape
	all     window // covers all of the layer's parameters
	windows []window
	params  [][]float32 // each Param's values in the current pass

	run          *run // while tasks run
	x, y, gy, gx []float32
	grads        []microBatchGrad
	scratch      [][]float32 // partial sums in the tree of micro-batches
	forwardTask  func(example int)
	backwardTask func(m int)
	copyTask     func(m int, dst []float32) bool
}

// A microBatchGrad is the gradient of the parameters over one micro-batch.
type microBatchGrad struct {
	v     []float32
	views [][]float32 // the slice of v for each Param
}

func (c *custom) out() Shape     { return c.f.Out }
func (c *custom) traits() traits { return traits{} }

func (c *custom) memory(cuts []int) (packed, activations int) {
	m := len(cuts) - 1
	return floatBytes * (m + bits.Len(uint(m)) - 1) * c.all.size(), 2 * floatBytes * cuts[m] * (c.in.Len() + c.f.Out.Len())
}

func (c *custom) pack(r *run) {
	for i, w := range c.windows {
		c.params[i] = w.of(r.params)
	}
}

// example is the part of a buffer that belongs to example i.
func example(v []float32, i int, s Shape) []float32 { return v[i*s.Len() : (i+1)*s.Len()] }

func (c *custom) forward(r *run, x, y kernels.Maps) {
	in, out := c.in, c.f.Out
	kernels.MapsToNCHW(r.pool, r.n, in.C, in.pixels(), x, r.maps(&c.x, in).V)
	r.maps(&c.y, out)
	r.pool.Run(r.n, c.forwardTask)
	kernels.NCHWToMaps(r.pool, r.n, out.C, out.pixels(), c.y[:r.n*out.Len()], y)
}

func (c *custom) forwardExample(i int) {
	c.f.Forward(c.params, example(c.x, i, c.in), example(c.y, i, c.f.Out))
}

func (c *custom) backward(r *run, _, _, gy, gx kernels.Maps, _ bool) {
	in, out, m := c.in, c.f.Out, len(r.cuts)-1
	kernels.MapsToNCHW(r.pool, r.n, out.C, out.pixels(), gy, r.maps(&c.gy, out).V)
	r.maps(&c.gx, in)
	c.makeRoom(m)
	c.run = r
	r.pool.Run(m, c.backwardTask)
	if c.all.size() > 0 {
		tree.Sum(tree.Node{High: m}, r.gradientOf(c.all), c.scratch, c.copyTask)
	}
	c.run = nil
	if gx.V != nil {
		kernels.NCHWToMaps(r.pool, r.n, in.C, in.pixels(), c.gx[:r.n*in.Len()], gx)
	}
}

// makeRoom makes room for the gradients of m micro-batches.
func (c *custom) makeRoom(m int) {
	for len(c.grads) < m {
		g := microBatchGrad{v: make([]float32, c.all.size())}
		for _, w := range c.windows {
			g.views = append(g.views, window{low: w.low - c.all.low, high: w.high - c.all.low}.of(g.v))
		}
		c.grads = append(c.grads, g)
	}
	for 1<<len(c.scratch) < m {
		c.scratch = append(c.scratch, make([]float32, c.all.size()))
	}
}

func (c *custom) backwardMicroBatch(m int) {
	g := c.grads[m]
	clear(g.v)
	for i := c.run.cuts[m]; i < c.run.cuts[m+1]; i++ {
		gx := example(c.gx, i, c.in)
		clear(gx)
		c.f.Backward(c.params, example(c.x, i, c.in), example(c.y, i, c.f.Out), example(c.gy, i, c.f.Out), gx, g.views)
	}
}

// copyGrad is the leaf of tree.Sum.
func (c *custom) copyGrad(m int, dst []float32) bool {
	copy(dst, c.grads[m].v)
	return c.run.cuts[m] < c.run.cuts[m+1]
}
