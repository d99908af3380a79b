package nn

import (
	"fmt"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/numeric/tree"
	"convoy/kernels"
)

// Batch has the examples of one node of the tree of micro-batches.
type Batch struct {
	Images []float32 // [N][C][H][W]
	Labels []int32   // [N], from 0 to Classes−1, or indices into the Targets
	// Second is nil, or has the second label of each mixed example. Evaluations ignore it.
	Second []SecondLabel
	// Teaching is nil, or has a teacher's answers. Evaluations ignore it.
	Teaching *Teaching
	// Scale multiplies the loss of a Criterion; 0 means 1. Evaluations ignore it.
	Scale float64
	// Cuts divides the examples into the node's micro-batches: micro-batch m has examples
	// Cuts[m] up to Cuts[m+1], and is absent if the two are equal. The first cut is 0, the
	// last is N. The number of micro-batches is a power of two.
	Cuts []int
	// Seed, Step and First select the random numbers of training. First is the position
	// of the first example in the step's whole batch.
	Seed  uint64
	Step  int
	First int
	Form  *gradient.Form // the gradient's layout; nil: no layer has factors
	// Ready returns once the examples at positions [low, high) of the step's whole batch
	// are in Images and Labels. Several goroutines call it. nil: all are there.
	Ready func(low, high int)
	// Final is called during the backward pass: the gradient is final from element from
	// on. It is not called with 0, since Gradient returns then. Calls do not overlap, but may come
	// from any goroutine. May be nil, which is faster.
	Final func(from int)
	// Scored is called during an evaluation with the scores of the example at each position of the
	// step's whole batch, as Examine gives them. They are valid during the call. Several goroutines
	// call it. May be nil.
	Scored func(position int, scores []float32)
}

// AtOnce is the most examples that one call of Ready asks for. Large images come in fewer.
const AtOnce = 16

// Slice returns the batch of examples [low, high) of b, which must not be empty. The caller sets
// its Cuts.
func (b Batch) Slice(low, high int) Batch {
	size := len(b.Images) / len(b.Labels)
	b.Images, b.Labels, b.First = b.Images[low*size:high*size], b.Labels[low:high], b.First+low
	if b.Second != nil {
		b.Second = b.Second[low:high]
	}
	return b
}

// waitForExamples waits for all examples, which the pool's goroutines prepare.
func (b *Batch) waitForExamples(pool *kernels.Pool) {
	if b.Ready == nil {
		return
	}
	ready, first, n := b.Ready, b.First, len(b.Labels)
	each := threads.PerTask(len(b.Images)/max(1, n), AtOnce)
	pool.Run((n+each-1)/each, func(i int) { ready(first+i*each, first+min((i+1)*each, n)) })
}

// Sums are the sums over examples besides the gradient.
type Sums struct {
	Loss     float64
	Correct  int // kernels.Hits.Top1
	Top5     int // kernels.Hits.Top5
	Examples int
}

// add adds the sums of a sibling.
func (s *Sums) add(t Sums) {
	s.Loss += t.Loss
	s.Correct += t.Correct
	s.Top5 += t.Top5
	s.Examples += t.Examples
}

// runContext has what operators share during one pass.
type runContext struct {
	pool                    *kernels.Pool
	params                  []float32
	grad                    gradBuffer
	numExamples             int // examples
	microBatchCuts          []int
	training                bool             // backward follows
	onGradComplete          func(from int)   // see Batch
	progressReporter        backwardProgress // takes the place of final if teams compute
	seed                    uint64
	step, firstExampleIndex int
	labels                  []int32                                     // one for each example; set only during a training pass
	exampleLosses           []float64                                   // one for each example; set only during a training pass
	forwardHook             func(layer string, s Shape, y kernels.Maps) // sees every output, or nil
	cancelCh                <-chan struct{}                             // see AbandonWhen

	sharedTargets         *Targets // set by SetTargets, and shared with the other teams' passes
	lossScale             float64  // see Batch
	mixup                 mixupState
	distillation          distillationState
	activationGradBuffers [][2][]float32 // by depth of the chain and side
	scratch               []float32      // for one operator at a time
	singleMicroBatchCuts  [2]int
}

// effectiveMicroBatchCuts returns the cuts. The examples of an evaluation count as one micro-batch.
func (r *runContext) effectiveMicroBatchCuts() []int {
	if r.training {
		return r.microBatchCuts
	}
	r.singleMicroBatchCuts[1] = r.numExamples
	return r.singleMicroBatchCuts[:]
}

// beginPhase is called before a link computes. Threads of other teams may join the pool here.
func (r *runContext) beginPhase(node *opNode, phase string) {
	(*threads.Pool)(r.pool).Begin(node.layerInfos[0].Name, phase)
}

func (r *runContext) isCancelled() bool {
	select {
	case <-r.cancelCh:
		return true
	default:
		return false
	}
}

// reportGradComplete calls Batch.Final: the gradients of all parameters from first on are final.
func (r *runContext) reportGradComplete(first int) {
	switch {
	case first == 0 || r.isCancelled():
	case r.progressReporter.splitGradient != nil:
		r.progressReporter.splitGradient.onBlockProgress(r.progressReporter.block, first, r.pool)
	case r.onGradComplete != nil:
		r.onGradComplete(r.grad.completeGradOffset(first))
	}
}

// mapsInBuffer returns maps for the pass's examples in a buffer, which it enlarges if needed.
func (r *runContext) mapsInBuffer(buffer *[]float32, s Shape) kernels.Maps {
	n := r.numExamples * s.Len()
	if cap(*buffer) < n {
		*buffer = kernels.Floats(n)
	}
	return kernels.Maps{V: (*buffer)[:n], Pitch: s.C}
}

// activationGradMaps returns one of the two gradient buffers for chains of a depth.
func (r *runContext) activationGradMaps(depth, side int, s Shape) kernels.Maps {
	for len(r.activationGradBuffers) <= depth {
		r.activationGradBuffers = append(r.activationGradBuffers, [2][]float32{})
	}
	return r.mapsInBuffer(&r.activationGradBuffers[depth][side], s)
}

// sharesMemory reports whether two maps begin at the same address.
func sharesMemory(x, y kernels.Maps) bool { return &x.V[0] == &y.V[0] }

// Pass runs a network's forward and backward passes. Its buffers grow to the largest
// batch and are used again. It serves one caller at a time.
type Pass struct {
	net                                  *Net
	ops                                  *opChain
	pool                                 *kernels.Pool // all threads; run has those of the first team while there are teams
	run                                  runContext
	evalSubBatchSize                     int  // see Piece
	memoryLimited                        bool // see LimitEvaluation
	exampleLosses                        []float64
	imagesNHWC                           []float32 // the input converted to NHWC, if that differs from NCHW
	logits                               []float32
	gradLogits                           []float32
	featureBuffer                        []float32 // see features
	augmentedInputs, meanLogitsOverViews []float32 // a view of the inputs, and the outputs' mean over the views

	frozenPrefix       *frozenPrefixState     // the state of the frozen first layers, shared with the other teams' passes
	frozenPackVersions []packedWeightsVersion // for each link of the frozen first layers, how it last packed
	packers            []nodePacker           // of the current call
	packingJob         weightPackingJob

	teams         threadTeams
	splitGradient splitGradient
	forwardWork   subBatchWorkload
	evaluation    evaluationState
}

// NewPass returns a Pass that computes on pool. Several can share one pool if only one
// computes at a time.
func (n *Net) NewPass(pool *kernels.Pool) *Pass {
	op := n.planOps(forTraining)
	op.shareFrozenBuffers()
	_, activations := op.memoryBytes([]int{0, 1})
	piece := max(1, min(maxEvalSubBatchExamples, maxEvalActivationBytes/max(1, activations)))
	return &Pass{
		net: n, ops: op, pool: pool, evalSubBatchSize: piece, frozenPrefix: &frozenPrefixState{}, frozenPackVersions: make([]packedWeightsVersion, op.lastFrozenCut(false).Operators),
		run: runContext{pool: pool, sharedTargets: &Targets{}},
	}
}

// AbandonWhen makes p skip all further layers once done is closed. From then on its results
// are undefined. Call it before p computes.
func (p *Pass) AbandonWhen(done <-chan struct{}) { p.run.cancelCh = done }

// Gradient returns the sums over the node's examples and overwrites grad with the sum of
// their gradients, not divided by their number. It adds up each micro-batch, then adds
// the micro-batches in tree order. So the two halves of a node, computed separately and
// added, give the same bits. params is NumParams long, and so is grad unless the batch
// has a Form. For a batch without examples Gradient returns zero Sums and does not
// change grad: such a node is left out of the tree.
func (p *Pass) Gradient(params []float32, b Batch, grad []float32) Sums {
	n := p.checkBatch(params, b)
	to := newGradBuffer(b.Form, grad, p.net.numParams, n)
	if n == 0 {
		return Sums{}
	}
	p.beginPass(params, true)
	defer func() { p.run.params, p.run.onGradComplete = nil, nil }()
	if blocks := p.blockCountFor(b); blocks > 1 {
		return p.splitGradient.computeGradient(p, blocks, b, to)
	}
	p.run.onGradComplete, p.run.progressReporter = b.Final, backwardProgress{}
	return p.gradientOnOneTeam(b, to)
}

// gradientOnOneTeam is Gradient of at least one example by one team, whose weights are packed.
func (p *Pass) gradientOnOneTeam(b Batch, grad gradBuffer) Sums {
	n := len(b.Labels)
	r := &p.run
	b.waitForExamples(r.pool)
	r.grad, r.microBatchCuts, r.lossScale = grad, b.Cuts, b.Scale
	p.net.zeroFrozenGrads(r.grad)
	r.seed, r.step, r.firstExampleIndex = b.Seed, b.Step, b.First
	p.gradLogits = floats.Grown(p.gradLogits, n*p.net.Classes())
	p.exampleLosses = floats.Grown(p.exampleLosses, n)
	r.labels, r.exampleLosses, r.mixup.secondLabels = b.Labels, p.exampleLosses, b.Second
	r.distillation.Teaching, r.distillation.studentLoss = b.Teaching, unwrapCriterion(p.net.loss)
	hits := p.forward(b.Images, b.Labels, p.exampleLosses, p.gradLogits)
	p.ops.backward(r, kernels.Maps{}, kernels.Maps{}, kernels.Maps{V: p.gradLogits, Pitch: p.net.Classes()}, kernels.Maps{}, false)
	r.grad, r.microBatchCuts, r.labels, r.exampleLosses, r.mixup.secondLabels, r.distillation.Teaching = gradBuffer{}, nil, nil, nil, nil, nil
	return p.sumMetrics(hits, b.Cuts)
}

// beginPass sets the parameters of a pass and packs the weights.
func (p *Pass) beginPass(params []float32, training bool) {
	p.run.params, p.run.training = params, training
	p.ops.firstForwardNode = p.frozenPrefix.startCut.Operators
	p.packNodeWeights(p.ops.firstForwardNode, len(p.ops.nodes))
}

// forward computes the losses of some examples and, unless gy is nil, the gradients of
// their logits.
func (p *Pass) forward(images []float32, labels []int32, losses []float64, gy []float32) kernels.Hits {
	r := &p.run
	r.numExamples = len(labels)
	y := r.mapsInBuffer(&p.logits, p.net.outShape)
	p.ops.forward(r, p.inputMaps(images), y)
	(*threads.Pool)(r.pool).Begin("loss", "")
	return r.computeLoss(p.net.computeLoss, p.net.Classes(), y.V, labels, losses, gy)
}

// inputMaps turns what p takes into maps.
func (p *Pass) inputMaps(values []float32) kernels.Maps {
	if start := p.frozenPrefix.startCut; start.Operators > 0 {
		return kernels.Maps{V: values, Pitch: start.Shape.C}
	}
	return p.toInputLayout(values)
}

// toInputLayout turns images into maps.
func (p *Pass) toInputLayout(images []float32) kernels.Maps {
	return p.ops.toInputLayout(&p.run, images, &p.imagesNHWC)
}

// checkBatch panics unless the lengths fit, and returns the number of examples.
func (p *Pass) checkBatch(params []float32, b Batch) int {
	n := len(b.Labels)
	if len(b.Images) != n*p.inputShape().Len() {
		panic(fmt.Sprintf("nn: images of %d values for %d labels, want %v each", len(b.Images), n, p.inputShape()))
	}
	if b.Second != nil && len(b.Second) != n {
		panic(fmt.Sprintf("nn: %d second labels for %d labels", len(b.Second), n))
	}
	p.checkCuts(params, b.Cuts, n)
	return n
}

// checkCuts panics unless there are as many parameters as the network has and
// the cuts divide n examples.
func (p *Pass) checkCuts(params []float32, cuts []int, n int) {
	m := len(cuts) - 1
	if len(params) != p.net.numParams {
		panic(fmt.Sprintf("nn: %d parameters, want %d", len(params), p.net.numParams))
	}
	if m < 1 || !(tree.Node{Low: 0, High: m}).Valid(m) || cuts[0] != 0 || cuts[m] != n {
		panic(fmt.Sprintf("nn: cuts %v do not divide %d examples into a power of two of micro-batches", cuts, n))
	}
}

// sumMetrics adds the losses: first in each micro-batch in the order of the examples, then in
// the tree.
func (p *Pass) sumMetrics(hits kernels.Hits, cuts []int) Sums {
	loss, _ := p.treeSumLosses(tree.Node{Low: 0, High: len(cuts) - 1}, cuts)
	return Sums{Loss: loss, Correct: hits.Top1, Top5: hits.Top5, Examples: len(p.exampleLosses)}
}

// treeSumLosses is tree.Sum for one float64. ok is false if all micro-batches of n are absent.
func (p *Pass) treeSumLosses(n tree.Node, cuts []int) (loss float64, ok bool) {
	if n.Leaf() {
		for _, l := range p.exampleLosses[cuts[n.Low]:cuts[n.High]] {
			loss += l
		}
		return loss, cuts[n.Low] < cuts[n.High]
	}
	left, right := n.Children()
	a, hasLeft := p.treeSumLosses(left, cuts)
	b, hasRight := p.treeSumLosses(right, cuts)
	switch {
	case !hasLeft:
		return b, hasRight
	case !hasRight:
		return a, true
	}
	return a + b, true
}
