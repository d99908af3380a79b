package nn

import (
	"errors"
	"fmt"
	"math/bits"

	"convoy/gradient"
	"convoy/internal/numeric/tree"
	"convoy/kernels"
)

// Custom is a user-defined layer, whose forward and backward functions are
// supplied by a program that imports this package.
type Custom struct {
	// Name identifies the custom layer in error messages and model summaries.
	Name string
	// Build returns the custom layer's forward and backward functions for
	// inputs of shape in, or an error if the layer does not support that shape.
	Build func(in Shape) (Function, error)
}

// A Function implements a Custom layer for one input shape. It computes one
// example at a time, in the layout [C][H][W].
//
// Several goroutines call Forward and Backward concurrently. If both depend
// only on their arguments, the network is deterministic for any number of
// goroutines and workers. For bit-identical results on all machines, write
// float32(a*b) + c for sums of products. Otherwise Go uses a fused multiply-add
// on some machines, which rounds differently.
type Function struct {
	// Out is the shape of the custom layer's output for one example.
	Out    Shape
	Params []Param
	// Forward computes the output y for one example's input x. params holds the
	// values of each tensor in Params. Neither Forward nor Backward may change
	// params.
	Forward func(params [][]float32, x, y []float32)
	// Backward receives the gradient gy of one example's output y. It writes
	// the gradient of the input x to gx, which starts as zeros, and adds the
	// parameter gradients to grads.
	Backward func(params [][]float32, x, y, gy, gx []float32, grads [][]float32)
}

// A Param declares a trainable tensor of a Custom layer.
type Param struct {
	// Name is appended to the layer's name to form the tensor's name: "slope"
	// in layer 3 gives "3.slope".
	Name string
	// Dims are the tensor's dimensions in row-major order.
	Dims []int
	Role gradient.Role
	// Start is the initial value of all elements of the tensor. If Spread is
	// not 0, the elements are drawn uniformly from ±Spread instead. A Spread of
	// √(6/(inputs+outputs)) is Xavier initialisation.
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
	c := &customOp{userFunction: f, inShape: in, paramValues: make([][]float32, len(f.Params)), allParamsRange: paramRange{start: b.numParams, frozen: b.frozenLayerNames[b.layerName()]}}
	for _, p := range f.Params {
		init := initializer{constantOrSpread: p.Start}
		if p.Spread != 0 {
			init = initializer{distribution: distUniform, constantOrSpread: p.Spread}
		}
		c.paramRanges = append(c.paramRanges, b.addParamTensor(p.Name, p.Role, init, p.Dims...))
	}
	c.allParamsRange.end = b.numParams
	c.forwardExampleTask, c.backwardMicroBatchTask, c.copyMicroBatchGradTask = c.forwardExample, c.backwardMicroBatch, c.copyMicroBatchGrad
	return c, nil
}

// customOp is the operator of a Custom layer. It converts NHWC feature maps to
// the NCHW examples that the user's Function takes, and back. Each micro-batch
// accumulates its own parameter gradient, and the fixed reduction tree then
// sums those gradients.
type customOp struct {
	userFunction Function
	inShape      Shape
	// allParamsRange is the range of the flat parameter vector that covers all
	// of the custom layer's tensors.
	allParamsRange paramRange
	paramRanges    []paramRange
	// paramValues holds the values of each of the custom layer's tensors in the
	// current pass.
	paramValues [][]float32

	// activeRun gives the parallel backward tasks access to the current pass.
	// It is nil outside the backward pass.
	activeRun                                            *runContext
	inputNCHW, outputNCHW, gradOutputNCHW, gradInputNCHW []float32
	microBatchGrads                                      []microBatchGrad
	// treeSumScratch holds the partial sums while the micro-batches' gradients
	// are added in the reduction tree.
	treeSumScratch         [][]float32
	forwardExampleTask     func(example int)
	backwardMicroBatchTask func(m int)
	copyMicroBatchGradTask func(m int, dst []float32) bool
}

// A microBatchGrad is the gradient of a custom layer's parameters, summed over
// the examples of one micro-batch.
type microBatchGrad struct {
	flatGrad []float32
	// gradsByParam divides flatGrad into one slice for each parameter tensor.
	gradsByParam [][]float32
}

func (c *customOp) outShape() Shape  { return c.userFunction.Out }
func (c *customOp) traits() opTraits { return opTraits{} }

func (c *customOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	m := len(microBatchOffsets) - 1
	return bytesPerFloat * (m + bits.Len(uint(m)) - 1) * c.allParamsRange.size(), 2 * bytesPerFloat * microBatchOffsets[m] * (c.inShape.Len() + c.userFunction.Out.Len())
}

func (c *customOp) prepareWeights(r *runContext) {
	for i, w := range c.paramRanges {
		c.paramValues[i] = w.slice(r.params)
	}
}

// sliceForExample returns the slice of the batch buffer v that holds example i.
// Each example has shape s.
func sliceForExample(v []float32, i int, s Shape) []float32 { return v[i*s.Len() : (i+1)*s.Len()] }

func (c *customOp) forward(r *runContext, x, y kernels.Maps) {
	in, out := c.inShape, c.userFunction.Out
	kernels.MapsToNCHW(r.pool, r.numExamples, in.C, in.numPixels(), x, r.mapsInBuffer(&c.inputNCHW, in).V)
	r.mapsInBuffer(&c.outputNCHW, out)
	r.pool.Run(r.numExamples, c.forwardExampleTask)
	kernels.NCHWToMaps(r.pool, r.numExamples, out.C, out.numPixels(), c.outputNCHW[:r.numExamples*out.Len()], y)
}

func (c *customOp) forwardExample(i int) {
	c.userFunction.Forward(c.paramValues, sliceForExample(c.inputNCHW, i, c.inShape), sliceForExample(c.outputNCHW, i, c.userFunction.Out))
}

func (c *customOp) backward(r *runContext, _, _, gy, gx kernels.Maps, _ bool) {
	in, out, m := c.inShape, c.userFunction.Out, len(r.microBatchOffsets)-1
	kernels.MapsToNCHW(r.pool, r.numExamples, out.C, out.numPixels(), gy, r.mapsInBuffer(&c.gradOutputNCHW, out).V)
	r.mapsInBuffer(&c.gradInputNCHW, in)
	c.growGradBuffers(m)
	c.activeRun = r
	r.pool.Run(m, c.backwardMicroBatchTask)
	if c.allParamsRange.size() > 0 {
		tree.Sum(tree.Node{High: m}, r.paramGrad(c.allParamsRange), c.treeSumScratch, c.copyMicroBatchGradTask)
	}
	c.activeRun = nil
	if gx.V != nil {
		kernels.NCHWToMaps(r.pool, r.numExamples, in.C, in.numPixels(), c.gradInputNCHW[:r.numExamples*in.Len()], gx)
	}
}

// growGradBuffers allocates any missing buffers for the parameter gradients of
// numMicroBatches micro-batches, and for their partial sums.
func (c *customOp) growGradBuffers(numMicroBatches int) {
	for len(c.microBatchGrads) < numMicroBatches {
		g := microBatchGrad{flatGrad: make([]float32, c.allParamsRange.size())}
		for _, w := range c.paramRanges {
			g.gradsByParam = append(g.gradsByParam, paramRange{start: w.start - c.allParamsRange.start, end: w.end - c.allParamsRange.start}.slice(g.flatGrad))
		}
		c.microBatchGrads = append(c.microBatchGrads, g)
	}
	for 1<<len(c.treeSumScratch) < numMicroBatches {
		c.treeSumScratch = append(c.treeSumScratch, make([]float32, c.allParamsRange.size()))
	}
}

func (c *customOp) backwardMicroBatch(microBatch int) {
	g := c.microBatchGrads[microBatch]
	clear(g.flatGrad)
	for i := c.activeRun.microBatchOffsets[microBatch]; i < c.activeRun.microBatchOffsets[microBatch+1]; i++ {
		gx := sliceForExample(c.gradInputNCHW, i, c.inShape)
		clear(gx)
		c.userFunction.Backward(c.paramValues, sliceForExample(c.inputNCHW, i, c.inShape), sliceForExample(c.outputNCHW, i, c.userFunction.Out), sliceForExample(c.gradOutputNCHW, i, c.userFunction.Out), gx, g.gradsByParam)
	}
}

// copyMicroBatchGrad copies one micro-batch's parameter gradient to dst, and
// reports whether that micro-batch has any examples. It supplies the leaves of
// the reduction tree to tree.Sum.
func (c *customOp) copyMicroBatchGrad(microBatch int, dst []float32) bool {
	copy(dst, c.microBatchGrads[microBatch].flatGrad)
	return c.activeRun.microBatchOffsets[microBatch] < c.activeRun.microBatchOffsets[microBatch+1]
}
