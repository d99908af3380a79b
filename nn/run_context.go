package nn

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A runContext holds the state that all operators share during one forward and
// backward pass: the thread pool, the parameters, the gradient buffer and the
// batch's metadata. Each thread team has its own runContext. During a pass,
// only the goroutine that runs the team's operators changes it.
type runContext struct {
	pool *kernels.Pool
	// device is the memory of the feature maps and of grad, or nil for the CPU's.
	device            deviceMemory
	params            []float32
	grad              gradBuffer
	numExamples       int
	microBatchOffsets []int
	// training is true in a training pass, and false in evaluation and
	// inference.
	training bool
	// onGradSuffixComplete is the caller's Batch.Final, or nil. The backward pass
	// calls it with the offset from which the gradient vector is complete.
	onGradSuffixComplete func(from int)
	// backwardProgress receives the progress of the backward pass instead of
	// onGradSuffixComplete, if several thread teams compute the batch.
	backwardProgress          backwardProgressReporter
	seed                      uint64
	step, offsetInGlobalBatch int
	// labels holds each example's label. It is set only during a training pass.
	labels []int32
	// exampleLosses holds each example's loss, to which auxiliary classifiers
	// add their own. It is set only during a training pass.
	exampleLosses []float64
	// forwardHook, if not nil, is called with each operator's output during the
	// forward pass, like a forward hook in PyTorch.
	forwardHook func(layer string, s Shape, y kernels.Maps)
	// cancelCh cancels the pass: once it is closed, the remaining layers are
	// skipped. AbandonWhen sets it.
	cancelCh <-chan struct{}

	// sharedTargets holds the class weights, label sets and regression targets
	// from Pass.SetTargets. All thread teams of a Pass point to the same value.
	sharedTargets *Targets
	// sketchBases is the current batch's Batch.Bases. sketchScratch is the
	// temporary memory that all sketched layers share.
	sketchBases   [][]float32
	sketchScratch []float32
	// lossScale is the current batch's Batch.Scale, which multiplies the loss
	// of a Criterion. Zero means 1.
	lossScale    float64
	mixup        mixupState
	distillation distillationState
	// activationGradBuffers holds two alternating buffers for activation
	// gradients, for each nesting depth of operator chains.
	activationGradBuffers [][2][]float32
	// scratch is temporary memory for the operator that is running. The next
	// operator may overwrite it.
	scratch []float32
	// discardedGrad receives the gradients of frozen parameters.
	discardedGrad []float32
	// uploadedInput and uploadedGradLogits are a device's copies of the input and of the loss's gradient.
	uploadedInput, uploadedGradLogits []float32
	singleMicroBatchOffsets           [2]int
}

// effectiveMicroBatchOffsets returns the micro-batch boundaries of the current
// pass. In an evaluation, all examples count as one micro-batch.
func (r *runContext) effectiveMicroBatchOffsets() []int {
	if r.training {
		return r.microBatchOffsets
	}
	r.singleMicroBatchOffsets[1] = r.numExamples
	return r.singleMicroBatchOffsets[:]
}

// notifyPoolOfPhaseStart tells the thread pool that a node is about to start a phase such
// as "forward" or "backward". The pool uses this point to record timings, and
// to add idle threads of other teams to this team.
func (r *runContext) notifyPoolOfPhaseStart(node *opNode, phase string) {
	(*threads.Pool)(r.pool).Begin(node.layerSummaries[0].Name, phase)
}

func (r *runContext) isCancelled() bool {
	select {
	case <-r.cancelCh:
		return true
	default:
		return false
	}
}

// reportGradSuffixComplete reports that the backward pass has finished the gradients
// of all parameters from firstCompleteParam on. It calls Batch.Final, or
// notifies the splitBatchGradientJob if several thread teams compute the batch.
func (r *runContext) reportGradSuffixComplete(firstCompleteParam int) {
	switch {
	case firstCompleteParam == 0 || r.isCancelled():
	case r.backwardProgress.gradientJob != nil:
		r.backwardProgress.gradientJob.onBlockBackwardProgress(r.backwardProgress.block, firstCompleteParam, r.pool)
	case r.onGradSuffixComplete != nil:
		r.onGradSuffixComplete(r.grad.gradOffsetCompleteFrom(firstCompleteParam))
	}
}

// mapsInBuffer returns contiguous feature maps of shape s for all examples of
// the current pass, backed by *buffer. It reallocates the buffer if the buffer
// is too small.
func (r *runContext) mapsInBuffer(buffer *[]float32, s Shape) kernels.Maps {
	return kernels.Maps{V: r.growBuffer(buffer, r.numExamples*s.Len()), Pitch: s.C}
}

// activationGradMaps returns feature maps of shape s for an activation
// gradient. They are backed by one of the two buffers that all operator chains
// of the given nesting depth share.
func (r *runContext) activationGradMaps(nestingDepth, bufferIndex int, s Shape) kernels.Maps {
	for len(r.activationGradBuffers) <= nestingDepth {
		r.activationGradBuffers = append(r.activationGradBuffers, [2][]float32{})
	}
	return r.mapsInBuffer(&r.activationGradBuffers[nestingDepth][bufferIndex], s)
}

// startAtSameAddress reports whether the feature maps x and y begin at the same
// address, as they do when an operator works in place.
func startAtSameAddress(x, y kernels.Maps) bool { return &x.V[0] == &y.V[0] }
