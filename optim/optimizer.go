package optim

import (
	"fmt"
	"math"
	"sync/atomic"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/job/plateau"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// A Runner is a thread pool. Run calls f(0) … f(tasks−1), in parallel if
// possible, and returns when all calls have finished. kernels.Pool implements
// Runner.
type Runner interface {
	Run(tasks int, f func(task int))
}

// An Optimizer applies gradients to training states according to a Rule, and
// computes the digests (hashes) of gradients and states. It updates and hashes
// one digest leaf (64 KiB of a vector) after another, so the hash reads data
// that is still in the CPU cache.
//
// An Optimizer reuses its buffers between calls, and is not safe for concurrent
// use. Its results do not depend on the number of threads.
type Optimizer struct {
	rule Rule
	// muon is the Muon update rule, unwrapped from the Optimizer's rule. It is
	// nil if the optimizer is not Muon.
	muon     *muonRule
	numSlots int
	runner   Runner
	// averageAndHashGradLeafFunc and the other fields that end in Func hold the
	// Optimizer's methods that the thread pool runs. New binds the methods
	// once, so that a training step allocates no closures.
	averageAndHashGradLeafFunc, sumGradSquaresFunc, updateAndHashStateFunc func(task int)
	averageGradientPieceFunc, updateStatePieceFunc                         func(i int)
	speculativeUpdateFunc, updateMuonBlockFunc                             func(i int)
	paramGroups                                                            paramGroups
	speculativeUpdate                                                      speculativeUpdate
	expandedGradientCache                                                  expandedGradientCache
	incrementalGradientDigest                                              incrementalGradientDigest
	stageDigestCache                                                       stageDigestCache

	// state is the training state that the Optimizer's current call updates or
	// hashes. This field and the following ones pass the arguments and results
	// of that call to and from the thread pool's tasks.
	state *State
	// paramSpans divides the parameter vector into consecutive ranges that the
	// current step updates with the same hyperparameters.
	paramSpans       []uniformUpdateSpan
	muonRowBlocks    []muonRowBlock
	sketchedMatrices []sketchedMatrix
	ema              emaUpdate
	grad             gradient.Vector
	// factoredGradientLayers computes the weight gradients of the fully connected
	// layers for which the current gradient holds only per-example inputs and
	// output gradients.
	factoredGradientLayers factoredGradientLayers
	// fillWithGradientSum writes the summed gradient that the Optimizer is
	// averaging into grad. It is nil if grad already holds the sum.
	fillWithGradientSum Total
	// gradientMeanDivisor is the number of examples by which the Optimizer divides the
	// summed gradient. It is 0 if the gradient is already a mean.
	gradientMeanDivisor                float32
	roundToBF16                        bool
	sawNonFiniteGradient               atomic.Bool
	shouldUpdateState, shouldHashState bool
	// leafDigestsByVector holds the hash of each 64 KiB leaf of the vectors
	// being hashed. Index 0 is for the parameters or the gradient, and index
	// 1+i is for optimizer state vector i.
	leafDigestsByVector [][]digest.Leaf
	hashedVectors       []digest.Hashed
	// gradSquareSumByLeaf holds the sum of the squared gradient elements for
	// each 64 KiB leaf of the parameter vector. The sums add up to the squared
	// gradient norm, which clipping needs.
	gradSquareSumByLeaf []float64
}

// A Total is a callback that writes one range of a summed gradient into dst:
// len(dst) elements, starting at index first. The Optimizer calls it
// concurrently for different ranges.
type Total func(dst []float32, first int)

// minDigestLeavesToParallelise is the smallest amount of work, in 64 KiB leaves of a
// vector, that is worth dividing among a few threads. Less work runs on the
// calling goroutine, unless the thread pool is large.
const minDigestLeavesToParallelise = 8

// maxGradFactorMagnitudeLog2 bounds the per-example inputs and output gradients
// (the factors) that are sent in place of a fully connected layer's weight
// gradient. A factor of magnitude 2^50 or more counts as not finite. Below that
// limit, the sum of the factors' products cannot overflow float32.
const maxGradFactorMagnitudeLog2 = 50

// New returns an Optimizer for the update rule r that divides its work among
// runner's threads. If runner is nil, all work runs on the calling goroutine.
func New(r Rule, runner Runner) *Optimizer {
	o := &Optimizer{rule: r, paramGroups: newParamGroups(r), numSlots: len(r.Slots()), runner: runner, leafDigestsByVector: make([][]digest.Leaf, 1)}
	o.averageAndHashGradLeafFunc, o.sumGradSquaresFunc, o.updateAndHashStateFunc = o.averageAndHashGradientLeaf, o.sumTaskGradSquaresIfNeeded, o.updateAndHashTaskRange
	o.speculativeUpdateFunc, o.averageGradientPieceFunc, o.updateStatePieceFunc = o.backUpAndUpdateTaskParams, o.averageGradientPiece, o.updateStatePiece
	o.muon, o.updateMuonBlockFunc = unwrapMuonRule(r), o.updateMuonBlock
	return o
}

// Apply performs one optimizer step: it updates the training state s with the
// mean gradient g, and does not modify g. If wantDigest is true, Apply returns
// the digest (hash) of the new state. If Ahead has already updated some
// parameters for this step, Apply updates only the remaining ones.
func (o *Optimizer) Apply(s *State, g gradient.Vector, step Step, wantDigest bool) (stateDigest digest.Sum) {
	o.beginUpdate(s, g, step)
	defer o.clearCallState()
	if !o.expandedGradientCache.isComplete || !o.expandedGradientCache.isForGradient(g) {
		o.expandedGradientCache.sourceGradFactorsAddr = nil
	}
	if o.expandedGradientCache.sourceGradFactorsAddr == nil && !o.speculativeUpdate.hasLoadedFactors(g) {
		o.factoredGradientLayers.loadFactors(g)
	}
	if o.muon != nil {
		o.runMatrixTasks(len(o.muonRowBlocks), o.updateMuonBlockFunc)
		o.speculativeUpdate.reset()
	}
	if len(g.Sketches) > 0 {
		o.updateSketchedMatrices()
	}
	o.shouldHashState = wantDigest && s.currentTrainingStage == nil
	if n := len(s.Params); o.shouldUseSubLeafTasks(n) && len(g.Products) == 0 && o.speculativeUpdate.state == nil {
		o.runner.Run(numDigestLeafPieces(n), o.updateStatePieceFunc)
		o.shouldUpdateState = false
	}
	if o.shouldUpdateState || o.shouldHashState {
		o.updateAndHashState()
	}
	o.speculativeUpdate.reset()
	o.expandedGradientCache.sourceGradFactorsAddr = nil
	if wantDigest {
		stateDigest = o.finishStateDigest()
	}
	return stateDigest
}

// beginUpdate stores the arguments of an optimizer step in the Optimizer, and
// computes the step's hyperparameters. It panics if the sizes of the gradient,
// the state and the update rule do not match.
func (o *Optimizer) beginUpdate(s *State, g gradient.Vector, step Step) {
	if g.Params != len(s.Params) || len(g.Data) != g.Len(g.Examples()) || len(s.Slots) != o.numSlots {
		panic(fmt.Sprintf("optim: a gradient of %d with %d floats for %d parameters, %d slots for %d", g.Params, len(g.Data), len(s.Params), len(s.Slots), o.numSlots))
	}
	o.speculativeUpdate.panicIfOtherUpdatePending(s, step)
	o.state, o.grad, o.shouldUpdateState = s, g, true
	o.buildParamSpans(step)
	if o.speculativeUpdate.state == nil {
		o.ema = emaUpdateForStep(o.rule, s, step)
	}
	o.factoredGradientLayers.rebuildForGradientLayout(g.Form)
	s.untrackFinishedSnapshots()
}

func (o *Optimizer) clearCallState() { o.state, o.grad = nil, gradient.Vector{} }

// Digest returns the same hash of the training state as s.Digest, but computes
// it with the Optimizer's threads and buffers.
func (o *Optimizer) Digest(s *State) digest.Sum {
	o.state, o.shouldUpdateState, o.shouldHashState = s, false, s.currentTrainingStage == nil
	if o.shouldHashState {
		o.updateAndHashState()
	}
	sum := o.finishStateDigest()
	o.state = nil
	return sum
}

// Gradient returns the digest (hash) of the mean gradient g, as
// digest.OfGradient computes it, and the factor by which g must be multiplied
// to clip its norm. The factor is 1 if g needs no clipping.
func (o *Optimizer) Gradient(g gradient.Vector, sums digest.Sums) (gradDigest digest.Gradient, clipFactor float32) {
	o.grad = g
	if !o.incrementalGradientDigest.isForGradient(g) || o.gradientMeanDivisor != 0 {
		o.incrementalGradientDigest.gradientAddr = nil
	}
	defer func() { o.incrementalGradientDigest.gradientAddr = nil }()
	count := digest.Leaves(len(g.Data))
	o.leafDigestsByVector[0] = floats.Grown(o.leafDigestsByVector[0], count)
	if o.gradientMeanDivisor != 0 && o.shouldUseSubLeafTasks(len(g.Data)) {
		o.runner.Run(numDigestLeafPieces(len(g.Data)), o.averageGradientPieceFunc)
		o.gradientMeanDivisor = 0
	}
	o.runTasksOverDigestLeaves(count, 1, o.averageAndHashGradLeafFunc)
	o.grad = gradient.Vector{}
	return digest.OfGradientLeaves(o.leafDigestsByVector[0], sums), o.clipNormFactor(g, 1)
}

// clipNormFactor returns the factor that scales the gradient g ÷ divisor down
// to the update rule's maximum norm:
//
//	min(1, maxNorm/(√Σ/divisor + 10⁻⁶))
//
// Σ is the sum of the squares of g. To be deterministic, clipNormFactor adds
// the partial sums of g's 64 KiB leaves in order. It computes in float64, and
// rounds the result to float32.
func (o *Optimizer) clipNormFactor(g gradient.Vector, divisor int) float32 {
	norm := o.rule.MaxNorm()
	if norm == 0 || len(g.Data) == 0 {
		return 1
	}
	o.grad = g
	if len(g.Sketches) > 0 {
		o.sumSquaresOfSketchedGradient(g)
	} else {
		o.prepareGradientNormBuffers(g)
		o.runTasksOverDigestLeaves(len(o.gradSquareSumByLeaf), o.factoredGradientLayers.digestLeavesPerTask(), o.sumGradSquaresFunc)
	}
	o.grad, o.expandedGradientCache.isComplete = gradient.Vector{}, true
	total := 0.0
	for _, s := range o.gradSquareSumByLeaf {
		total += s
	}
	return float32(min(1, float64(norm)/(math.Sqrt(total)/float64(divisor)+1e-6)))
}

// Mean divides a step's summed gradient by the number of examples, and stores
// the mean gradient in g. writeSum supplies the sum; if writeSum is nil, g
// already holds the sum. If roundToBF16 is true, Mean rounds the mean to
// bfloat16.
//
// Mean returns the mean's digest and clip factor, as Gradient does. finite
// reports whether all gradient elements are finite, including the weight
// gradients that will be computed from per-example factors (see package
// gradient).
func (o *Optimizer) Mean(roundToBF16 bool, g gradient.Vector, writeSum Total, sums digest.Sums) (gradDigest digest.Gradient, clipFactor float32, finite bool) {
	o.gradientMeanDivisor, o.fillWithGradientSum, o.roundToBF16 = float32(sums.Examples), writeSum, roundToBF16
	o.sawNonFiniteGradient.Store(false)
	gradDigest, clipFactor = o.Gradient(g, sums)
	o.gradientMeanDivisor, o.fillWithGradientSum = 0, nil
	return gradDigest, clipFactor, !o.sawNonFiniteGradient.Load()
}

// MeanPart computes one range of the mean gradient that Mean would compute: it
// writes len(dst) elements, starting at index offset, to dst. It reports
// whether those elements are finite, by the same test as Mean.
func (o *Optimizer) MeanPart(roundToBF16 bool, f *gradient.Form, dst []float32, offset int, writeSum Total, numExamples int) (finite bool) {
	o.gradientMeanDivisor, o.fillWithGradientSum, o.roundToBF16, o.grad = float32(numExamples), writeSum, roundToBF16, gradient.Vector{Form: f}
	o.sawNonFiniteGradient.Store(false)
	o.averageGradientRange(dst, offset)
	o.gradientMeanDivisor, o.fillWithGradientSum, o.grad = 0, nil, gradient.Vector{}
	return !o.sawNonFiniteGradient.Load()
}

// runTasksOverDigestLeaves divides numLeaves digest leaves (64 KiB pieces of a vector) into
// tasks of digestLeavesPerTask leaves, and calls task with each task's index. It uses
// the thread pool only if there is enough work.
func (o *Optimizer) runTasksOverDigestLeaves(numLeaves, digestLeavesPerTask int, task func(int)) {
	tasks := (numLeaves + digestLeavesPerTask - 1) / digestLeavesPerTask
	if o.runner != nil && (numLeaves >= minDigestLeavesToParallelise || tasks > 1 && o.numThreads() >= minThreadsToSplitDigestLeaves) {
		o.runner.Run(tasks, task)
		return
	}
	for i := range tasks {
		task(i)
	}
}

// averageAndHashGradientLeaf hashes leaf i (a 64 KiB piece) of the gradient. If
// the gradient is still a sum, it first replaces the leaf by its mean. It
// reuses the hash if Arrived has already computed it.
func (o *Optimizer) averageAndHashGradientLeaf(i int) {
	if d := &o.incrementalGradientDigest; d.gradientAddr != nil && d.isLeafHashed[i] {
		o.leafDigestsByVector[0][i] = d.leafDigests[i]
		return
	}
	v := digest.LeafAt(o.grad.Data, i)
	if o.gradientMeanDivisor != 0 {
		o.averageGradientRange(v, i*digest.LeafFloats)
	}
	o.leafDigestsByVector[0][i] = digest.LeafOf(v)
}

// averageGradientRange writes len(dst) elements of the mean gradient, starting at
// index offset, to dst. It sets sawNonFiniteGradient if an element is not finite.
func (o *Optimizer) averageGradientRange(dst []float32, offset int) {
	if o.fillWithGradientSum != nil {
		o.fillWithGradientSum(dst, offset)
	}
	n := max(0, min(len(dst), o.grad.Sums-offset))
	kernels.Divide(dst[:n], dst[:n], o.gradientMeanDivisor)
	if o.roundToBF16 {
		o.grad.RoundBF16(dst, offset)
	}
	if !isGradientFinite(dst[:n], dst[n:]) {
		o.sawNonFiniteGradient.Store(true)
	}
}

// Finite reports whether all elements of a complete mean gradient are finite,
// including the weight gradients that will be computed from per-example
// factors. Optimizer.Mean uses the same test. The empty gradient of an
// evaluation step counts as finite.
func Finite(f *gradient.Form, meanGradient []float32) bool {
	return len(meanGradient) == 0 || isGradientFinite(meanGradient[:f.Sums], f.Rows(meanGradient))
}

func isGradientFinite(sums, factorRows []float32) bool {
	return floats.Finite(sums) && floats.Below(factorRows, maxGradFactorMagnitudeLog2)
}

// updateAndHashState makes one parallel pass over the training state. It
// applies the optimizer step if shouldUpdateState is set, and hashes the
// parameters and the optimizer state if shouldHashState is set.
func (o *Optimizer) updateAndHashState() {
	count := digest.Leaves(len(o.state.Params))
	if o.shouldHashState {
		for len(o.leafDigestsByVector) <= len(o.state.Slots) {
			o.leafDigestsByVector = append(o.leafDigestsByVector, nil)
		}
		for i := range o.leafDigestsByVector {
			o.leafDigestsByVector[i] = floats.Grown(o.leafDigestsByVector[i], count)
		}
	}
	o.runTasksOverDigestLeaves(count, o.factoredGradientLayers.digestLeavesPerTask(), o.updateAndHashStateFunc)
}

// updateAndHashTaskRange does one task's part of updateAndHashState: it
// updates the task's range of parameters and optimizer state, and then hashes
// that range while it is still in the CPU cache.
func (o *Optimizer) updateAndHashTaskRange(task int) {
	first, end := o.factoredGradientLayers.taskParamRange(task, len(o.state.Params))
	leaf, last := first/digest.LeafFloats, digest.Leaves(end)
	if o.shouldUpdateState && !o.speculativeUpdate.isTaskDone(task) && !o.state.isRangeFrozenInStage(first, end) {
		for i := leaf; i < last; i++ {
			o.state.copyDigestLeafToSnapshots(i)
		}
		o.updateParamRange(first, end)
	}
	if !o.shouldHashState {
		return
	}
	for i := leaf; i < last; i++ {
		o.leafDigestsByVector[0][i] = digest.LeafOf(digest.LeafAt(o.state.Params, i))
		for slot, v := range o.state.Slots {
			o.leafDigestsByVector[1+slot][i] = digest.LeafOf(digest.LeafAt(v, i))
		}
	}
}

// finishStateDigest returns the digest of the whole training state, by
// combining the hashes of the state's 64 KiB leaves.
func (o *Optimizer) finishStateDigest() digest.Sum {
	if o.state.currentTrainingStage != nil {
		return o.stateDigestInStage()
	}
	o.hashedVectors = append(o.hashedVectors[:0], digest.Hashed{Name: "params", Len: len(o.state.Params), Leaves: o.leafDigestsByVector[0]})
	for i, v := range o.state.Slots {
		o.hashedVectors = append(o.hashedVectors, digest.Hashed{Name: o.state.slotName(i), Len: len(v), Leaves: o.leafDigestsByVector[1+i]})
	}
	return digest.OfLeaves(DigestTag, plateau.AppendHashed(o.hashedVectors, o.state.Plateau)...)
}
