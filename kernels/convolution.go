package kernels

import (
	"fmt"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/direct"
	"convoy/kernels/internal/interleaved"
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
	"convoy/kernels/internal/winograd"
)

// A Convolution is the execution plan of one convolution layer, like a primitive of oneDNN. It holds the
// algorithm, the packed weights, and scratch memory that grows to the largest batch seen. The algorithm
// is chosen once, from the shape of one example. A Convolution is not safe for concurrent use.
//
// Creating a Convolution takes little time and memory, however large the layer is. This matters because
// Convoy validates a job by planning its network.
//
// All algorithms read and write feature maps in NHWC order, and weights in PyTorch's order
// [O][C / Groups][KH][KW]. The input x must be dense (a Pitch of C) unless the kernel is 1×1. y, gy and
// gx may be channel windows of wider maps. The package of each algorithm documents its summation order.
type Convolution struct {
	shape             Conv
	mixedPrecision    bool
	algorithm         convAlgorithm
	fallbackActivator *norm.InPlaceActivator // applies activations that the algorithm cannot fuse; created on first use
}

// A convAlgorithm implements the three passes of a convolution: forward, backward-data and
// backward-weights. Convolution validates all lengths before it calls the algorithm, and documents the
// methods that have no comment here.
type convAlgorithm interface {
	Name() string
	MemoryBytes(cuts []int) int
	MultiplyAddsPerExample() (forward, backwardData, backwardWeights int)
	QuantisedPasses() (forward, backwardData, backwardWeights bool)
	// SupportsStripFusion reports whether the algorithm can compute its input lazily, strip by strip, and notifies the
	// listener of an output sink. Such an algorithm reports every output strip of the forward pass.
	SupportsStripFusion() bool
	// CanFuseEpilogue reports whether the algorithm's Forward can apply the residual
	// addition and the upper clamp of the epilogue e.
	CanFuseEpilogue(e tensor.Epilogue) bool

	PrepareForInference()
	Pack(p *threads.Pool, w []float32, backward bool)
	ShareWeights(from any) // reuses the packed weights of from, an algorithm of the same type and shape

	Forward(p *threads.Pool, n int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput)
	// Backward computes the weight gradient unless gw is nil, and the input gradient unless gx is empty.
	// Both passes are one call, so that they can share each strip of gy that is loaded. If an input is
	// computed lazily, gx must not overlap any input.
	Backward(p *threads.Pool, n int, x, gy strips.ConvInput, cuts []int, gw, gb []float32, gx strips.ConvOutput, add bool)
}

// NewConvolution plans the convolution s, and panics if s.Check returns an
// error. With onlyDirect, it does not choose an algorithm that transforms its
// operands, such as Winograd's.
func NewConvolution(s Conv, onlyDirect bool) *Convolution {
	return newConvolution(s, onlyDirect, false)
}

// NewMixedConvolution is like NewConvolution, but uses mixed precision. The forward pass and each
// backward pass quantise their operands to 16-bit integers if the layer has enough channels to gain
// speed. All arguments and results stay in float32. The relative error of the results is about 0.03 %,
// or 0.1 % with Winograd's algorithm.
func NewMixedConvolution(s Conv, onlyDirect bool) *Convolution {
	return newConvolution(s, onlyDirect, true)
}

func newConvolution(s Conv, onlyDirect, mixedPrecision bool) *Convolution {
	panicOnError(s.Check())
	if s.Dilated() {
		return &Convolution{shape: s, mixedPrecision: mixedPrecision, algorithm: newDilatedConvolution(s, onlyDirect, mixedPrecision)}
	}
	return &Convolution{shape: s, mixedPrecision: mixedPrecision, algorithm: chooseConvAlgorithm(s.toInternal(), onlyDirect, mixedPrecision)}
}

// chooseConvAlgorithm selects the convolution algorithm from the shape of one example only. Algorithms round
// differently, so every host must make the same choice for every batch size.
func chooseConvAlgorithm(s tensor.Conv, onlyDirect, mixedPrecision bool) convAlgorithm {
	switch {
	case s.IsDepthwise():
		return depthwise.New(s)
	case s.GroupCount() > 1 && interleaved.ShouldInterleaveGroups(s) && isDirectFloat32(chooseConvAlgorithm(s.SingleGroupShape(), onlyDirect, mixedPrecision)):
		return interleaved.NewGroupedConvolution(s)
	case s.GroupCount() > 1:
		return newPerGroupConvolution(s, func(s tensor.Conv) convAlgorithm { return chooseConvAlgorithm(s, onlyDirect, mixedPrecision) })
	case !onlyDirect && winograd.IsFasterThanDirect(s):
		return winograd.New(s, mixedPrecision)
	}
	return direct.New(s, mixedPrecision)
}

// isDirectFloat32 reports whether a is the direct convolution without integer quantisation. Only then
// does package interleaved, which computes several groups at once, give bit-identical results.
func isDirectFloat32(a convAlgorithm) bool {
	d, ok := a.(*direct.Plan)
	return ok && !d.UsesQuantisation()
}

// Algorithm returns the algorithm's name for display.
func (c *Convolution) Algorithm() string {
	if forward, data, weights := c.Integers(); forward || data || weights {
		return c.algorithm.Name() + " int16"
	}
	return c.algorithm.Name()
}

// Integers reports which of the convolution's three passes quantise their operands to 16-bit integers.
func (c *Convolution) Integers() (forward, backwardData, backwardWeights bool) {
	return c.algorithm.QuantisedPasses()
}

// Direct reports whether the plan computes the whole layer with one direct convolution. It is false for
// Winograd's algorithm, for dilated convolutions, and for groups that are computed one by one.
func (c *Convolution) Direct() bool { return c.algorithm.SupportsStripFusion() }

// Winograd reports whether the plan computes an undilated layer, or each of its groups, with Winograd's
// algorithm.
func (c *Convolution) Winograd() bool {
	a := c.algorithm
	if groups, ok := a.(*perGroupConvolution); ok {
		a = groups.groupAlgorithms[0]
	}
	_, ok := a.(*winograd.Plan)
	return ok
}

// Multiplications returns how many multiply-adds the chosen algorithm needs for one example in each of
// the three passes. The count excludes Winograd's transforms, and includes multiplications by zero.
func (c *Convolution) Multiplications() (forward, backwardData, backwardWeights int) {
	return c.algorithm.MultiplyAddsPerExample()
}

// Bytes returns how many bytes of memory the plan holds for a batch. cuts lists the index of the first
// example of each micro-batch, followed by the number of examples.
func (c *Convolution) Bytes(cuts []int) int {
	tensor.CheckedBatchSize("Convolution.Bytes", cuts)
	return c.algorithm.MemoryBytes(cuts)
}

// Pack copies the weights [O][C / Groups][KH][KW] into the plan for Forward and, if backward is
// set, for BackwardData.
func (c *Convolution) Pack(p *Pool, w []float32, backward bool) {
	tensor.CheckLength("Convolution.Pack", "w", len(w), c.shape.Weights())
	c.algorithm.Pack(p.threadPool(), w, backward)
}

// Share makes c use the packed weights of from, another plan of the same convolution. Call it instead of
// Pack, and call it again after each Pack of from. Both plans may then compute concurrently.
func (c *Convolution) Share(from *Convolution) {
	if c.shape != from.shape || c.mixedPrecision != from.mixedPrecision {
		panic(fmt.Sprintf("kernels: Convolution.Share: %+v cannot use the weights of %+v", c.shape, from.shape))
	}
	c.algorithm.ShareWeights(from.algorithm)
}

// Forward computes, for each of n examples,
//
//	y[oh][ow][o] = b[o] + Σ x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW][c] · w[o][c][kh][kw]
//
// with the weights of the last Pack. x is zero outside of the image. With relu, y is max(0, y). b is [O],
// or nil for no bias. Each group is a separate convolution: in the formulas of all three passes, o and c
// count within the group.
func (c *Convolution) Forward(p *Pool, n int, x Maps, b []float32, relu bool, y Maps) {
	const op = "Convolution.Forward"
	c.forward(op, p, n, Source{Maps: x}, c.biasReLUEpilogue(op, p, b, relu), strips.ConvOutput{Maps: y.toInternal()})
}

// Fuses reports whether ForwardFused can apply the activation a with this plan's algorithm.
func (c *Convolution) Fuses(a FusedActivation) bool {
	low, high, clamps := a.toInternal().ClampBounds()
	return c.algorithm.SupportsStripFusion() || clamps && c.algorithm.CanFuseEpilogue(tensor.Epilogue{ClampMin: low, ClampMax: high})
}

// ForwardFused computes y = activation(convolution + z) while the convolution's output is in the cache.
// z is the residual input, or empty if there is none, and must not overlap y. The result is bit-identical
// to Forward without relu, followed by a Channelwise of scale 1. ForwardFused panics unless Fuses(a) is
// true.
func (c *Convolution) ForwardFused(p *Pool, n int, x Maps, b []float32, a FusedActivation, z, y Maps) {
	const op = "Convolution.ForwardFused"
	if z.V != nil {
		z.checkSize(op, "z", n*c.shape.OutH()*c.shape.OutW(), c.shape.O)
	}
	if !c.Fuses(a) {
		panic(fmt.Sprintf("kernels: %s: the algorithm %s cannot apply %+v", op, c.Algorithm(), a))
	}
	low, high, clamps := a.toInternal().ClampBounds()
	if e := (tensor.Epilogue{Residual: z.toInternal(), ClampMin: low, ClampMax: high}); clamps && c.algorithm.CanFuseEpilogue(e) {
		e.Bias = padBias(op, p, c.shape.O, b, true)
		c.forward(op, p, n, Source{Maps: x}, e, strips.ConvOutput{Maps: y.toInternal()})
		return
	}
	if c.fallbackActivator == nil {
		c.fallbackActivator = norm.NewInPlaceActivator(c.shape.O)
	}
	defer c.fallbackActivator.ReleaseMaps()
	c.forward(op, p, n, Source{Maps: x}, c.biasReLUEpilogue(op, p, b, false), c.fallbackActivator.WrapConvOutput(a.toInternal(), z.toInternal(), y.toInternal()))
}

// forward checks the arguments and runs the forward pass for all exported variants of Forward. The
// variants differ in the epilogue e, and in the layers that are fused into the input x and the output y.
func (c *Convolution) forward(op string, p *Pool, n int, x Source, e tensor.Epilogue, y strips.ConvOutput) {
	c.checkInput(op, n, x)
	y.CheckSize(op, "y", n*c.shape.OutH()*c.shape.OutW(), c.shape.O)
	c.algorithm.Forward(p.threadPool(), n, x.toStripInput(), e, y)
}

// biasReLUEpilogue returns the epilogue that adds the bias b, and applies a ReLU if relu is true.
func (c *Convolution) biasReLUEpilogue(op string, p *Pool, b []float32, relu bool) tensor.Epilogue {
	return tensor.Epilogue{Bias: padBias(op, p, c.shape.O, b, false), ClampMin: tensor.ClampMinFor(relu)}
}

// paddedBiasBuffers holds, for each thread pool, the buffer into which padBias copies a layer's bias.
var paddedBiasBuffers = threads.NewLocal[[]float32]()

func padBias(op string, p *Pool, outputs int, b []float32, positiveZeros bool) []float32 {
	if b != nil {
		tensor.CheckLength(op, "b", len(b), outputs)
	}
	return tensor.PadBias(paddedBiasBuffers.Of(p.threadPool().Caller()), outputs, b, positiveZeros)
}

// BackwardData computes, for each of n examples, the gradient of the input from gy, the
// gradient of the output before the activation:
//
//	gx[ih][iw][c] = Σ gy[oh][ow][o] · w[o][c][kh][kw]
//
// The sum is over the o, kh and kw for which oh·StrideH = ih+PadH−kh and ow·StrideW =
// iw+PadW−kw have integer solutions. gy is zero outside of the output. With add, the sum is
// added to gx.
func (c *Convolution) BackwardData(p *Pool, n int, gy, gx Maps, add bool) {
	c.checkBackwardDataArgs("Convolution.BackwardData", n, gy, gx)
	c.algorithm.Backward(p.threadPool(), n, strips.ConvInput{}, strips.ConvInput{Maps: gy.toInternal()}, nil, nil, nil, strips.ConvOutput{Maps: gx.toInternal()}, add)
}

func (c *Convolution) checkBackwardDataArgs(op string, n int, gy, gx Maps) {
	gy.checkSize(op, "gy", n*c.shape.OutH()*c.shape.OutW(), c.shape.O)
	gx.checkSize(op, "gx", n*c.shape.H*c.shape.W, c.shape.C)
}

// BackwardWeights computes the gradients of the weights and the bias, summed over all examples.
// Micro-batch m has the examples from cuts[m] up to cuts[m+1]. For each micro-batch, the sums are
//
//	gw[o][c][kh][kw] = Σ gy[oh][ow][o] · x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW][c]
//	gb[o]            = Σ gy[oh][ow][o]
//
// The sums of the non-empty micro-batches are then added in the fixed binary tree of tree.Sum. The
// number of micro-batches, len(cuts)−1, must be a power of two, and there must be at least one example.
// gb is nil if there is no bias.
func (c *Convolution) BackwardWeights(p *Pool, x, gy Maps, cuts []int, gw, gb []float32) {
	const op = "Convolution.BackwardWeights"
	n := tensor.CheckedBatchSize(op, cuts)
	c.checkBackwardWeightsArgs(op, n, Source{Maps: x}, gy, gw, gb)
	c.algorithm.Backward(p.threadPool(), n, strips.ConvInput{Maps: x.toInternal()}, strips.ConvInput{Maps: gy.toInternal()}, cuts, gw, gb, strips.ConvOutput{}, false)
}

func (c *Convolution) checkBackwardWeightsArgs(op string, n int, x Source, gy Maps, gw, gb []float32) {
	c.checkInput(op, n, x)
	gy.checkSize(op, "gy", n*c.shape.OutH()*c.shape.OutW(), c.shape.O)
	c.checkGradientLengths(op, gw, gb)
}

func (c *Convolution) checkGradientLengths(op string, gw, gb []float32) {
	tensor.CheckLength(op, "gw", len(gw), c.shape.Weights())
	if gb != nil {
		tensor.CheckLength(op, "gb", len(gb), c.shape.O)
	}
}

func (c *Convolution) checkInput(op string, n int, x Source) {
	x.checkSize(op, "x", n*c.shape.H*c.shape.W, c.shape.C)
	if !x.Stored() && !c.algorithm.SupportsStripFusion() {
		panic("kernels: " + op + ": the algorithm " + c.Algorithm() + " needs an x that is stored")
	}
	if c.shape.KH*c.shape.KW > 1 && x.Stored() && x.Pitch != c.shape.C {
		panic(fmt.Sprintf("kernels: %s: x has a pitch of %d, want only its %d channels under a kernel of %d×%d",
			op, x.Pitch, c.shape.C, c.shape.KH, c.shape.KW))
	}
}

// Compact prepares the convolution for inference: calls of Forward with few examples and constant
// weights. The plan may then pack the weights in a smaller layout, or in a layout that suits inputs with
// many zeros. The results do not change. Call Compact before Pack.
func (c *Convolution) Compact() { c.algorithm.PrepareForInference() }
