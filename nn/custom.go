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
func (Custom) typeName() string { return "custom" }

func (l Custom) buildOp(b *opBuilder, in Shape) (operator, error) {
	f, err := l.Build(in)
	switch {
	case err != nil:
		return nil, err
	case f.Out.C < 1 || f.Out.H < 1 || f.Out.W < 1:
		return nil, fmt.Errorf("its output is %v: each dimension must be at least 1", f.Out)
	case f.Forward == nil || f.Backward == nil:
		return nil, errors.New("it has no Forward or no Backward")
	}
	c := &customOp{function: f, inShape: in, paramValues: make([][]float32, len(f.Params)), allParamsRange: paramRange{start: b.numParams, frozen: b.frozenNames[b.layerName()]}}
	for _, p := range f.Params {
		init := initializer{scale: p.Start}
		if p.Spread != 0 {
			init = initializer{distribution: distUniform, scale: p.Spread}
		}
		c.paramRanges = append(c.paramRanges, b.addParam(p.Name, p.Role, init, p.Dims...))
	}
	c.allParamsRange.end = b.numParams
	c.forwardTask, c.backwardTask, c.copyGradTask = c.forwardExample, c.backwardMicroBatch, c.copyMicroBatchGrad
	return c, nil
}

// customOp copies maps to the examples that a Function takes, and back. Each
// micro-batch has a gradient of its own; the tree adds them.
type customOp struct {
	function       Function
	inShape        Shape
	allParamsRange paramRange // covers all of the layer's parameters
	paramRanges    []paramRange
	paramValues    [][]float32 // each Param's values in the current pass

	activeRun                                            *runContext // while tasks run
	inputNCHW, outputNCHW, gradOutputNCHW, gradInputNCHW []float32
	microBatchGrads                                      []microBatchGrad
	treeSumScratch                                       [][]float32 // partial sums in the tree of micro-batches
	forwardTask                                          func(example int)
	backwardTask                                         func(m int)
	copyGradTask                                         func(m int, dst []float32) bool
}

// A microBatchGrad is the gradient of the parameters over one micro-batch.
type microBatchGrad struct {
	flatGrad     []float32
	gradsByParam [][]float32 // the slice of v for each Param
}

func (c *customOp) outShape() Shape  { return c.function.Out }
func (c *customOp) traits() opTraits { return opTraits{} }

func (c *customOp) memoryBytes(cuts []int) (packed, activations int) {
	m := len(cuts) - 1
	return bytesPerFloat * (m + bits.Len(uint(m)) - 1) * c.allParamsRange.size(), 2 * bytesPerFloat * cuts[m] * (c.inShape.Len() + c.function.Out.Len())
}

func (c *customOp) packWeights(r *runContext) {
	for i, w := range c.paramRanges {
		c.paramValues[i] = w.slice(r.params)
	}
}

// sliceExample is the part of a buffer that belongs to example i.
func sliceExample(v []float32, i int, s Shape) []float32 { return v[i*s.Len() : (i+1)*s.Len()] }

func (c *customOp) forward(r *runContext, x, y kernels.Maps) {
	in, out := c.inShape, c.function.Out
	kernels.MapsToNCHW(r.pool, r.numExamples, in.C, in.numPixels(), x, r.mapsInBuffer(&c.inputNCHW, in).V)
	r.mapsInBuffer(&c.outputNCHW, out)
	r.pool.Run(r.numExamples, c.forwardTask)
	kernels.NCHWToMaps(r.pool, r.numExamples, out.C, out.numPixels(), c.outputNCHW[:r.numExamples*out.Len()], y)
}

func (c *customOp) forwardExample(i int) {
	c.function.Forward(c.paramValues, sliceExample(c.inputNCHW, i, c.inShape), sliceExample(c.outputNCHW, i, c.function.Out))
}

func (c *customOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	in, out, m := c.inShape, c.function.Out, len(r.microBatchCuts)-1
	kernels.MapsToNCHW(r.pool, r.numExamples, out.C, out.numPixels(), gy, r.mapsInBuffer(&c.gradOutputNCHW, out).V)
	r.mapsInBuffer(&c.gradInputNCHW, in)
	c.growGradBuffers(m)
	c.activeRun = r
	r.pool.Run(m, c.backwardTask)
	if c.allParamsRange.size() > 0 {
		tree.Sum(tree.Node{High: m}, r.paramGrad(c.allParamsRange), c.treeSumScratch, c.copyGradTask)
	}
	c.activeRun = nil
	if gx.V != nil {
		kernels.NCHWToMaps(r.pool, r.numExamples, in.C, in.numPixels(), c.gradInputNCHW[:r.numExamples*in.Len()], gx)
	}
}

// growGradBuffers makes room for the gradients of m micro-batches.
func (c *customOp) growGradBuffers(m int) {
	for len(c.microBatchGrads) < m {
		g := microBatchGrad{flatGrad: make([]float32, c.allParamsRange.size())}
		for _, w := range c.paramRanges {
			g.gradsByParam = append(g.gradsByParam, paramRange{start: w.start - c.allParamsRange.start, end: w.end - c.allParamsRange.start}.slice(g.flatGrad))
		}
		c.microBatchGrads = append(c.microBatchGrads, g)
	}
	for 1<<len(c.treeSumScratch) < m {
		c.treeSumScratch = append(c.treeSumScratch, make([]float32, c.allParamsRange.size()))
	}
}

func (c *customOp) backwardMicroBatch(m int) {
	g := c.microBatchGrads[m]
	clear(g.flatGrad)
	for i := c.activeRun.microBatchCuts[m]; i < c.activeRun.microBatchCuts[m+1]; i++ {
		gx := sliceExample(c.gradInputNCHW, i, c.inShape)
		clear(gx)
		c.function.Backward(c.paramValues, sliceExample(c.inputNCHW, i, c.inShape), sliceExample(c.outputNCHW, i, c.function.Out), sliceExample(c.gradOutputNCHW, i, c.function.Out), gx, g.gradsByParam)
	}
}

// copyMicroBatchGrad is the leaf of tree.Sum.
func (c *customOp) copyMicroBatchGrad(m int, dst []float32) bool {
	copy(dst, c.microBatchGrads[m].flatGrad)
	return c.activeRun.microBatchCuts[m] < c.activeRun.microBatchCuts[m+1]
}
