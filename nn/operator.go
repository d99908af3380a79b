package nn

import "convoy/kernels"

// An operator computes a layer for one shape of input. Its input and output are feature maps in
// NHWC order, dense unless traits says otherwise. A flat vector is one pixel.
//
// A layer binds to a plain operator, which computes that layer and knows no neighbour. Only
// rewrites (plan.go) make an operator do more or less. They replace it, or set one of its options,
// such as a convolution's ReLU or an epilogue. forward always leaves its result in y, with two
// exceptions: plan_strips.go and plan_pool_stem.go leave it to the next operator instead.
//
// What only some operators can do is in traits, or in one of the optional interfaces of this file.
// An interface that only one rewrite asks for is in that rewrite's file.
type operator interface {
	outShape() Shape
	traits() opTraits
	// forward computes y for r.n examples. x and y stay unchanged until backward is
	// done, unless the next operator overwrites y (opTraits.backwardNeeds).
	forward(r *runContext, x, y kernels.Maps)
	// backward writes the gradients of its parameters into windows of r.grad, and the
	// gradient of its input to gx. With add it adds the latter to gx. gx has no values
	// if the gradient is not needed. backward may overwrite gy.
	backward(r *runContext, x, y, gy, gx kernels.Maps, add bool)
}

// opTraits are what an operator can do, and what it needs.
type opTraits struct {
	acceptsStridedOutput        bool               // y and gy may be a window of channels of other maps
	canAccumulateGradInput      bool               // backward supports add
	canRunInPlace               bool               // y may be x, and gx may be gy
	canOverwriteGradOutput      bool               // gx may be gy, if gy is not a window
	keepsPositiveInputsPositive bool               // in place, a positive x stays positive unless no gradient passes there
	outputAliasesInput          bool               // y uses x's memory and gx uses gy's: nothing is computed
	takesNCHWInput              bool               // x is images as they come, [C][H][W]
	lowestOutputIsBest          bool               // the least output is the answer, not the greatest
	backwardNeeds               backwardOutputNeed // what backward reads of y
}

// A backwardOutputNeed is what backward reads of an output.
type backwardOutputNeed int

const (
	backwardNeedsNoOutput    backwardOutputNeed = iota
	backwardNeedsOutputSigns                    // whether a value is positive
	backwardNeedsOutputValues
)

// A infoFiller is an operator that adds to its layer's entry in the summary.
type infoFiller interface{ fillInfo(i *Info) }

// A slidingWindowOp operator computes each value from a window of its input.
type slidingWindowOp interface{ kernelAndStride() (kernel, stride Sides) }

// A memoryReporter is an operator with memory of its own, besides that of the chains inside it. memory
// returns the bytes for Memory's Packed and Activations.
type memoryReporter interface {
	memoryBytes(cuts []int) (packed, activations int)
}

// A weightPacker is an operator that prepares its weights for the kernels once a pass, before forward.
type weightPacker interface{ packWeights(r *runContext) }

// A packedWeightSharer is a packer that can use what the same operator in another plan of the network has
// packed. The other packers have little to prepare, and do so in each plan.
type packedWeightSharer interface{ sharePackedWeights(from weightPacker) }

// A opWithEpilogue is an operator with an epilogue.
type opWithEpilogue interface{ getEpilogue() *epilogue }

// A forwardOnlyFusedOp computes two operators as one in the passes that it serves, which no backward pass of
// the two follows. Both keep their links and their buffers for the other passes, so later
// rewrites must not join or part the two.
type forwardOnlyFusedOp interface {
	operator
	appliesToPass(r *runContext) bool
}
