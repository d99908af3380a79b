package nn

import "convoy/kernels"

// An operator computes the forward and backward pass of a layer for one input
// shape. Its input and output are feature maps in NHWC order, which are
// contiguous unless the operator's traits allow a stride. A flat vector counts
// as one pixel. Operators own buffers, so each Pass and each inference engine
// has its own operators.
//
// A layer builds an unfused operator, which computes only that layer and knows
// no neighbour. Only graph rewrites (plan.go) change what an operator computes.
// They replace the operator, or set one of its options, such as a convolution's
// fused ReLU or an epilogue. forward always stores its result in y, with two
// exceptions: the rewrites in plan_strips.go and plan_pool_stem.go let the next
// operator compute that result instead.
//
// Optional capabilities are declared in opTraits, or by the optional interfaces
// in this file. An interface that only one rewrite uses is in that rewrite's
// file.
type operator interface {
	outShape() Shape
	traits() opTraits
	// forward computes the operator's output y from its input x, for
	// r.numExamples examples. x and y stay unchanged until the backward pass is
	// done, unless the next operator overwrites y in place (see
	// opTraits.outputNeededByBackward).
	forward(r *runContext, x, y kernels.Maps)
	// backward computes the operator's gradients from the output gradient gy.
	// It writes the parameter gradients into r.grad, and the input gradient to
	// gx. If accumulate is true, it adds the input gradient to gx instead. gx.V
	// is nil if the input gradient is not needed. backward may overwrite gy.
	backward(r *runContext, x, y, gy, gx kernels.Maps, accumulate bool)
}

// opTraits declare which memory layouts and buffer reuse an operator supports,
// and what its backward pass reads. A chain of operators plans its buffers from
// these traits.
type opTraits struct {
	// acceptsStridedOutput is true if the operator's output and output gradient
	// may be a range of the channels of wider feature maps, and therefore not
	// contiguous.
	acceptsStridedOutput bool
	// canAccumulateGradInput is true if the operator's backward pass can add
	// its input gradient to an existing gradient, instead of overwriting it.
	canAccumulateGradInput bool
	// canRunInPlace is true if the operator's output may overwrite its input,
	// and its input gradient may overwrite its output gradient.
	canRunInPlace bool
	// canOverwriteGradOutput is true if the operator's input gradient may
	// overwrite its output gradient, provided that the output gradient is
	// contiguous.
	canOverwriteGradOutput bool
	// keepsPositiveInputsPositive is true if the operator maps positive inputs
	// to positive outputs, except where it blocks the gradient, as dropout
	// does. Such an operator may run in place after a ReLU, whose backward pass
	// needs only the signs.
	keepsPositiveInputsPositive bool
	// outputAliasesInput is true if the operator passes its values on
	// unchanged: its output shares the input's memory, and its input gradient
	// shares the output gradient's memory.
	outputAliasesInput bool
	// takesNCHWInput is true if the operator reads the input images in their
	// original NCHW layout, instead of NHWC.
	takesNCHWInput bool
	// lowestOutputIsBest is true if the operator's outputs are distances, as in
	// an RBF layer. The predicted class then has the lowest output, not the
	// highest.
	lowestOutputIsBest bool
	// outputNeededByBackward says how much of the forward output the operator's backward
	// pass reads: nothing, the signs, or the values.
	outputNeededByBackward backwardOutputNeed
}

// A backwardOutputNeed says how much of an operator's forward output its
// backward pass reads: nothing, only whether each value is positive (as for
// ReLU), or the values. That decides whether the next operator may overwrite
// the output.
type backwardOutputNeed int

const (
	backwardNeedsNoOutput backwardOutputNeed = iota
	backwardNeedsOutputSigns
	backwardNeedsOutputValues
)

// A summaryInfoFiller is an operator that adds details, such as its
// multiply-adds and algorithm, to its layer's entry in the model summary.
type summaryInfoFiller interface{ fillSummaryInfo(i *Info) }

// A slidingWindowOp is an operator that computes each output value from a
// spatial window of its input, as a convolution or pooling does. Its kernel
// size and stride determine the receptive field.
type slidingWindowOp interface{ receptiveWindowAndStride() (kernel, stride Sides) }

// A memoryReporter is an operator that allocates memory of its own, in addition
// to the memory of any nested operators. memoryBytes returns the operator's
// contributions to Memory.Packed and Memory.Activations, for a batch with the
// given micro-batch boundaries.
type memoryReporter interface {
	memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int)
}

// A weightPacker is an operator that converts its weights to the kernels'
// layout. prepareWeights runs once per pass, before the operator's forward pass.
type weightPacker interface{ prepareWeights(r *runContext) }

// A packedWeightSharer is an operator that can reuse the weights packed by its
// counterpart in another instance of the same network, such as another thread
// team's. All other weightPackers have little to pack, and pack their weights
// in every instance.
type packedWeightSharer interface{ sharePackedWeights(from weightPacker) }

// An opWithEpilogue is an operator that can add a residual shortcut and apply
// an activation while it writes its output.
type opWithEpilogue interface{ getEpilogue() *epilogue }

// A forwardOnlyFusedOp replaces two consecutive operators in passes where
// neither runs backward, such as evaluations. isActiveInPass reports whether the
// current pass is such a pass. The two original operators keep their nodes and
// buffers for all other passes, so later graph rewrites must not fuse or
// separate the two.
type forwardOnlyFusedOp interface {
	operator
	isActiveInPass(r *runContext) bool
}
