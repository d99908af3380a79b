package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/numeric/tree"
	"convoy/kernels"
)

// A Batch holds the examples that one call of Pass.Gradient or Pass.Evaluate
// computes. They form one block of a step's global batch: an aligned range of
// micro-batches, which is a subtree of the fixed gradient reduction tree.
type Batch struct {
	// Images holds the batch's input images, in the layout [N][C][H][W].
	Images []float32
	// Labels holds one label for each example: a class from 0 to Classes−1, or
	// an index into the label sets or regression values of Targets.
	Labels []int32
	// Second holds each example's second label for mixup or cutmix, or is nil
	// if the examples are not mixed. Evaluations ignore it.
	Second []SecondLabel
	// Teaching holds a teacher model's logits for knowledge distillation, or is
	// nil. Evaluations ignore it.
	Teaching *Teaching
	// Scale multiplies the loss if the network's loss is a Criterion, to
	// implement reductions over the global batch. Zero means 1. Evaluations
	// ignore it.
	Scale float64
	// Cuts holds the boundaries of the batch's micro-batches: micro-batch m has
	// the examples [Cuts[m], Cuts[m+1]), and may be empty. The first element is
	// 0, and the last is the number of examples. The number of micro-batches
	// must be a power of two.
	Cuts []int
	// Seed, Step and First select the random numbers for dropout in training.
	// First is the position of this batch's first example in the step's global
	// batch.
	Seed  uint64
	Step  int
	First int
	// Form is the layout of the gradient vector. If it is nil, the gradient has
	// the same layout as the parameters.
	Form *gradient.Form
	// Bases holds the bases for each of Form.Sketches, as optim.State.Bases
	// returns them. It is nil if the Form has no sketches.
	Bases [][]float32
	// Ready blocks until the examples at positions [low, high) of the step's
	// global batch have been loaded into Images and Labels. Several goroutines
	// call it concurrently. If Ready is nil, all examples are already loaded.
	Ready func(low, high int)
	// Final is called during the backward pass to report that the gradient
	// vector is complete from the offset from to its end, so that the caller
	// can start sending it. It is never called with 0, because Gradient returns
	// at that point. Calls do not overlap, but may come from any goroutine.
	// Final may be nil, which is faster.
	Final func(from int)
	// Scored is called during an evaluation with each example's position in the
	// step's global batch and its class scores, as Pass.Examine defines them.
	// The scores are valid only during the call. Several goroutines call Scored
	// concurrently. It may be nil.
	Scored func(position int, scores []float32)
}

// AtOnce is the maximum number of examples that one call of Batch.Ready asks
// the data loader for. For large images, each call asks for fewer.
const AtOnce = 16

// Slice returns a batch with the examples [low, high) of b, which must not be
// empty. The caller must set the result's micro-batch boundaries, Cuts.
func (b Batch) Slice(low, high int) Batch {
	size := len(b.Images) / len(b.Labels)
	b.Images, b.Labels, b.First = b.Images[low*size:high*size], b.Labels[low:high], b.First+low
	if b.Second != nil {
		b.Second = b.Second[low:high]
	}
	return b
}

// subtree returns the batch of some consecutive micro-batches of b. cuts is their part of b.Cuts. The
// result's Cuts reuse the memory of buffer.
func (b Batch) subtree(cuts, buffer []int) Batch {
	b = b.Slice(cuts[0], cuts[len(cuts)-1])
	b.Cuts = buffer[:0]
	for _, c := range cuts {
		b.Cuts = append(b.Cuts, c-cuts[0])
	}
	return b
}

// waitUntilExamplesLoaded blocks until all examples of the batch are loaded. It calls
// b.Ready from the pool's threads, so that they prepare the examples in
// parallel.
func (b *Batch) waitUntilExamplesLoaded(pool *kernels.Pool) {
	if b.Ready == nil {
		return
	}
	ready, first, n := b.Ready, b.First, len(b.Labels)
	each := threads.PerTask(len(b.Images)/max(1, n), AtOnce)
	pool.Run((n+each-1)/each, func(i int) { ready(first+i*each, first+min((i+1)*each, n)) })
}

// Sums holds the loss and the counts of correct predictions, summed over the
// examples of a batch.
type Sums struct {
	Loss float64
	// Correct is the number of examples whose top-1 prediction is correct.
	Correct int
	// Top5 is the number of examples whose true class is among the five best
	// predictions.
	Top5     int
	Examples int
}

// add adds the loss and the prediction counts of t, which covers other
// examples, to s.
func (s *Sums) add(t Sums) {
	s.Loss += t.Loss
	s.Correct += t.Correct
	s.Top5 += t.Top5
	s.Examples += t.Examples
}

// A Pass runs a network's forward and backward passes, for training and
// evaluation. It owns the operators, the packed weights and the activation
// buffers, which grow to the largest batch and are reused. The caller supplies
// the parameters in each call. A Pass is not safe for concurrent use.
type Pass struct {
	net *Net
	ops *opChain
	// pool is the whole thread pool of the Pass. While the threads are divided
	// into teams, run.pool holds only the first team's threads.
	pool *kernels.Pool
	run  runContext
	// evalSubBatchSize is the maximum number of examples that one forward pass
	// of an evaluation computes at a time.
	evalSubBatchSize int
	// memoryLimited is true after LimitEvaluation. The Pass then does not
	// divide its threads into teams, which need extra memory, except for the
	// gradients of small networks.
	memoryLimited bool
	exampleLosses []float64
	// imagesNHWC holds the input images converted to NHWC. It is unused if the
	// first operator needs no conversion.
	imagesNHWC []float32
	// outputBuffer receives the network's output, and logits is that output in the CPU's memory.
	outputBuffer, logits []float32
	gradLogits           []float32
	// frozenPrefixOutputs holds the outputs of the frozen first layers that
	// computeFrozenPrefixFeatures returns.
	frozenPrefixOutputs []float32
	// augmentedInputs holds one test-time augmentation of the input examples.
	// meanLogitsOverViews holds the logits averaged over all augmentations.
	augmentedInputs, meanLogitsOverViews []float32

	// frozenPrefix says where the forward pass starts, and when the frozen
	// first layers' weights must be packed again. All thread teams of the Pass
	// share it.
	frozenPrefix *frozenPrefixState
	// packedVersionByFrozenNode records, for each node of the frozen first
	// layers, the parameter version and mode for which its weights were last
	// packed.
	packedVersionByFrozenNode []packedWeightsVersion
	// activeWeightPackers lists the operators whose packed weights the current
	// call prepares or uses.
	activeWeightPackers []nodeWeightPacker
	weightPackingJob    weightPackingJob

	// accelerator computes in place of the CPU. It is nil unless the network has a Device.
	accelerator accelerator
	// needsPackingByNode marks the nodes whose weights the CPU must pack before it computes them. It is nil
	// without an accelerator, because the CPU then packs them at the start of each call.
	needsPackingByNode []bool

	teams                   threadTeams
	splitBatchGradientJob   splitBatchGradientJob
	forwardSubBatchWorkload subBatchWorkload
	evaluation              evaluationState
}

// NewPass returns a Pass that trains or evaluates the network on the given
// thread pool. Several Passes can share one pool if only one of them computes
// at a time.
func (n *Net) NewPass(pool *kernels.Pool) *Pass {
	op := n.buildOptimisedOps(forTraining)
	op.shareFrozenActivationBuffers()
	_, activations := op.memoryBytes([]int{0, 1})
	subBatchSize := max(1, min(maxEvalSubBatchExamples, maxEvalActivationBytes/max(1, activations)))
	p := &Pass{
		net: n, ops: op, pool: pool, evalSubBatchSize: subBatchSize, frozenPrefix: &frozenPrefixState{}, packedVersionByFrozenNode: make([]packedWeightsVersion, op.latestFeatureCacheCut(false).Operators),
		run: runContext{pool: pool, sharedTargets: &Targets{}},
	}
	if device := n.Device(); device != nil {
		p.accelerator, p.needsPackingByNode = device.newAccelerator(n), make([]bool, len(op.nodes))
	}
	return p
}

// AbandonWhen sets the cancellation channel of the Pass. Once done is closed,
// the Pass skips all remaining layers, and its results are undefined. Call
// AbandonWhen before the Pass computes.
func (p *Pass) AbandonWhen(done <-chan struct{}) { p.run.cancelCh = done }

// Gradient runs the forward and backward pass on batch b. It overwrites grad
// with the sum, not the mean, of the examples' gradients, and returns the
// summed loss and prediction counts. params has NumParams elements, and so has
// grad unless the batch has a Form.
//
// Gradient sums each micro-batch, and then adds the micro-batches in the fixed
// reduction tree. So computing the two halves of a batch separately and adding
// them gives a bit-identical result. For an empty batch, Gradient returns zero
// Sums and leaves grad unchanged, because the reduction tree skips empty
// subtrees.
func (p *Pass) Gradient(params []float32, b Batch, grad []float32) Sums {
	n := p.checkBatch(params, b)
	to := newGradBuffer(b.Form, grad, p.net.numParams, n)
	if n == 0 {
		return Sums{}
	}
	p.beginPass(params, true)
	defer func() { p.run.params, p.run.onGradSuffixComplete = nil, nil }()
	if p.accelerator != nil {
		if sums, ok := p.accelerator.gradient(p, b, grad); ok {
			return sums
		}
		p.packDeferredWeights(p.ops.forwardStartNodeIndex, len(p.ops.nodes))
	}
	if blocks := p.numBatchBlocks(b); blocks > 1 {
		return p.splitBatchGradientJob.computeGradient(p, blocks, b, to)
	}
	p.run.onGradSuffixComplete, p.run.backwardProgress = b.Final, backwardProgressReporter{}
	return p.gradientOnOneThreadTeam(b, to)
}

// gradientOnOneThreadTeam runs the forward and backward pass of batch b on a single
// thread team, and writes the gradient to grad. The batch must not be empty,
// and the weights must already be packed.
func (p *Pass) gradientOnOneThreadTeam(b Batch, grad gradBuffer) Sums {
	n := len(b.Labels)
	r := &p.run
	b.waitUntilExamplesLoaded(r.pool)
	r.grad, r.microBatchOffsets, r.lossScale = grad, b.Cuts, b.Scale
	r.sketchBases = b.Bases
	defer func() { r.sketchBases = nil }()
	if r.device == nil {
		p.net.zeroFrozenGrads(r.grad)
	}
	r.seed, r.step, r.offsetInGlobalBatch = b.Seed, b.Step, b.First
	p.gradLogits = floats.Grown(p.gradLogits, n*p.net.Classes())
	p.exampleLosses = floats.Grown(p.exampleLosses, n)
	r.labels, r.exampleLosses, r.mixup.secondLabels = b.Labels, p.exampleLosses, b.Second
	r.distillation.Teaching, r.distillation.studentLoss = b.Teaching, unwrapCriterion(p.net.loss)
	hits := p.forwardAndLoss(b.Images, b.Labels, p.exampleLosses, p.gradLogits)
	gy := kernels.Maps{V: r.toOperatorMemory(&r.uploadedGradLogits, p.gradLogits), Pitch: p.net.Classes()}
	p.ops.backward(r, kernels.Maps{}, kernels.Maps{}, gy, kernels.Maps{}, false)
	r.grad, r.microBatchOffsets, r.labels, r.exampleLosses, r.mixup.secondLabels, r.distillation.Teaching = gradBuffer{}, nil, nil, nil, nil, nil
	return p.sumMetrics(hits, b.Cuts)
}

// beginPass sets the parameters and the mode (training or evaluation) for the
// next forward pass, and packs the weights into the kernels' layout.
func (p *Pass) beginPass(params []float32, training bool) {
	p.run.params, p.run.training = params, training
	p.ops.forwardStartNodeIndex = p.frozenPrefix.cachedFeatureCut.Operators
	p.packNodeWeights(p.ops.forwardStartNodeIndex, len(p.ops.nodes))
}

// forwardAndLoss runs the network on images, and writes each example's loss to losses.
// Unless gy is nil, it writes the gradient of the logits to gy. It returns the
// top-1 and top-5 counts.
func (p *Pass) forwardAndLoss(images []float32, labels []int32, losses []float64, gy []float32) kernels.Hits {
	r := &p.run
	r.numExamples = len(labels)
	y := r.mapsInBuffer(&p.outputBuffer, p.net.outShape)
	p.ops.forward(r, p.inputMaps(images), y)
	p.logits = r.toCPUMemory(y.V)
	(*threads.Pool)(r.pool).Begin("loss", "")
	return r.computeLoss(p.net.computeLoss, p.net.Classes(), p.logits, labels, losses, gy)
}

// forwardNodes runs the forward pass of n examples up to the node before endNode, and returns that node's
// output in the CPU's memory. The result is undefined if the pass is cancelled.
func (p *Pass) forwardNodes(inputs []float32, n, endNode int) []float32 {
	r := &p.run
	r.numExamples, r.singleMicroBatchOffsets[1], r.microBatchOffsets = n, n, r.singleMicroBatchOffsets[:]
	defer func() { r.microBatchOffsets = nil }()
	y, ok := p.ops.forwardRange(p.ops.forwardStartNodeIndex, endNode, r, p.inputMaps(inputs), r.mapsInBuffer(&p.outputBuffer, p.net.outShape))
	size := n * p.ops.inputShapeAt(endNode).Len()
	if !ok {
		return make([]float32, size)
	}
	return r.toCPUMemory(y.V[:size])
}

// inputMaps returns a batch's input values as feature maps for the first
// operator that runs. Cached features are already NHWC, whereas images may need
// a conversion.
func (p *Pass) inputMaps(values []float32) kernels.Maps {
	if start := p.frozenPrefix.cachedFeatureCut; start.Operators > 0 {
		return kernels.Maps{V: p.run.toOperatorMemory(&p.run.uploadedInput, values), Pitch: start.Shape.C}
	}
	return p.toInputLayout(values)
}

// toInputLayout returns NCHW images in the layout that the network's first
// operator reads, which is usually NHWC.
func (p *Pass) toInputLayout(images []float32) kernels.Maps {
	return p.ops.toInputLayout(&p.run, images, &p.imagesNHWC)
}

// checkBatch returns the number of examples in b. It panics if the lengths of
// params or of the batch's slices do not match the network and each other.
func (p *Pass) checkBatch(params []float32, b Batch) int {
	n := len(b.Labels)
	if len(b.Images) != n*p.inputShape().Len() {
		panic(fmt.Sprintf("nn: images of %d values for %d labels, want %v each", len(b.Images), n, p.inputShape()))
	}
	if b.Second != nil && len(b.Second) != n {
		panic(fmt.Sprintf("nn: %d second labels for %d labels", len(b.Second), n))
	}
	p.checkParamsAndMicroBatches(params, b.Cuts, n)
	return n
}

// checkParamsAndMicroBatches panics unless params has the network's number of
// parameters, and microBatchOffsets divides numExamples examples into a
// power-of-two number of micro-batches.
func (p *Pass) checkParamsAndMicroBatches(params []float32, microBatchOffsets []int, numExamples int) {
	m := len(microBatchOffsets) - 1
	if len(params) != p.net.numParams {
		panic(fmt.Sprintf("nn: %d parameters, want %d", len(params), p.net.numParams))
	}
	if m < 1 || !(tree.Node{Low: 0, High: m}).Valid(m) || microBatchOffsets[0] != 0 || microBatchOffsets[m] != numExamples {
		panic(fmt.Sprintf("nn: cuts %v do not divide %d examples into a power of two of micro-batches", microBatchOffsets, numExamples))
	}
}

// sumMetrics returns the batch's total loss, together with the prediction
// counts in hits. It sums the losses in a fixed order: within each micro-batch
// by example, and then across micro-batches in the reduction tree.
func (p *Pass) sumMetrics(hits kernels.Hits, microBatchOffsets []int) Sums {
	loss, _ := p.treeSumLosses(tree.Node{Low: 0, High: len(microBatchOffsets) - 1}, microBatchOffsets)
	return Sums{Loss: loss, Correct: hits.Top1, Top5: hits.Top5, Examples: len(p.exampleLosses)}
}

// treeSumLosses sums the examples' losses over the subtree n of the micro-batch
// reduction tree, in the same order as tree.Sum. ok is false if all
// micro-batches of n are empty.
func (p *Pass) treeSumLosses(n tree.Node, microBatchOffsets []int) (loss float64, ok bool) {
	if n.Leaf() {
		for _, l := range p.exampleLosses[microBatchOffsets[n.Low]:microBatchOffsets[n.High]] {
			loss += l
		}
		return loss, microBatchOffsets[n.Low] < microBatchOffsets[n.High]
	}
	left, right := n.Children()
	a, hasLeft := p.treeSumLosses(left, microBatchOffsets)
	b, hasRight := p.treeSumLosses(right, microBatchOffsets)
	switch {
	case !hasLeft:
		return b, hasRight
	case !hasRight:
		return a, true
	}
	return a + b, true
}
