package protocol

import (
	"fmt"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/division"
)

// stepResults collects the workers' results for one step, and sums them. A
// result is the partial gradient, loss and counts of one block, which is an
// aligned range of micro-batches. Blocks are the nodes of a fixed binary tree,
// and additions always follow that tree. So the sum has the same bits whichever
// workers computed the blocks, and in whichever order the results arrived.
//
// The leader owns one stepResults for each step. Invariant: at most one result
// is accepted for each block, normally the first that is complete. A later
// result is dropped, unless it was requested as a redundant copy for
// comparison.
//
// Accepted blocks can still overlap: after a new plan, a block and one of its
// children may both have a result. sumSubtree takes only the largest accepted
// block on each path from the root, and so each micro-batch enters the gradient
// exactly once.
type stepResults struct {
	stepSequence job.Sequence
	step         int
	// examplesBeforeMicroBatch[m] is the number of the step's examples in the
	// micro-batches before m. The last entry is the step's total.
	examplesBeforeMicroBatch []int
	gradientLayout           *gradient.Form
	// minBlockMicroBatches is the number of micro-batches in the smallest block
	// for which a result is accepted.
	minBlockMicroBatches int
	// roundToBFloat16 is true if every sum of two partial gradients is rounded
	// to bfloat16, as it would be on a worker.
	roundToBFloat16 bool
	// floatsPerPrediction is the length of one example's prediction in a
	// result. It is 0 unless the step is an evaluation with per-example
	// metrics.
	floatsPerPrediction int
	// usesAllReduce is true if the workers sum this step's gradient among
	// themselves, so that each result has only a digest instead of the partial
	// gradient.
	usesAllReduce bool
	// allReduceWasRetried is true if this step's all-reduce has already stalled
	// and been retried.
	allReduceWasRetried bool
	// accepted has, for each block of micro-batches, the complete result that the
	// leader has accepted. A result enters the step's sum unless a larger accepted
	// block contains its block.
	accepted map[tree.Node]*blockResult
	// partlyReceived has the results of which some chunks are still missing. A
	// completed result moves to accepted or redundantCopies.
	partlyReceived map[resultKey]*incomingResult
	// wantedRedundantCopies marks the results to keep for comparison even if another
	// worker's result for the same block arrives first.
	wantedRedundantCopies map[resultKey]bool
	// redundantCopies has the requested results that were completed after
	// another worker's result for the same block had been accepted.
	redundantCopies map[resultKey]*blockResult
	// incomingBytesPerSecond is the smoothed rate at which partial gradients arrive at
	// the leader, or 0 while it is unknown.
	incomingBytesPerSecond float64
	mutations              mutations
}

// resultKey identifies one worker's result for one block of micro-batches.
type resultKey struct {
	worker string
	block  tree.Node
}

// incomingResult reassembles a worker's partial gradient from its chunks, and
// times their arrival.
type incomingResult struct {
	*state.Reassembler
	// lossAndCounts has the result's loss and its counts of examples and hits, which
	// arrive with chunk 0.
	lossAndCounts digest.Sums
	// arrivalTimes is a ring buffer with the arrival times of the result's most
	// recent chunks.
	arrivalTimes [bandwidthWindowChunks]time.Duration
	// shortestChunkWindowTime is the shortest time in which bandwidthWindowChunks
	// consecutive chunks have arrived, or 0 while too few have.
	shortestChunkWindowTime time.Duration
	// hadRetransmission is true if a chunk was lost and requested again, which
	// makes the arrival times useless for estimating bandwidth.
	hadRetransmission bool
}

// bandwidthWindowChunks is the number of consecutive chunks over which the
// leader measures its incoming bandwidth. Timing a whole partial gradient would
// understate the bandwidth, because workers send each chunk as soon as the
// backward pass has finished it, with pauses in between.
const bandwidthWindowChunks = 4

// recordArrival records the arrival time of a new chunk, and updates
// shortestChunkWindowTime.
func (in *incomingResult) recordArrival(now time.Duration) {
	before := &in.arrivalTimes[in.ReceivedChunkCount()%bandwidthWindowChunks]
	took := now - *before
	isValidSample := in.ReceivedChunkCount() > bandwidthWindowChunks && took > 0
	if isValidSample && (in.shortestChunkWindowTime == 0 || took < in.shortestChunkWindowTime) {
		in.shortestChunkWindowTime = took
	}
	*before = now
}

func newStepResults(seq job.Sequence, step int, gradientLayout *gradient.Form) *stepResults {
	before := make([]int, seq.MicroBatches+1)
	for m := range seq.MicroBatches {
		before[m+1] = before[m] + state.ExampleCount(seq, step, m, m+1)
	}
	return &stepResults{
		stepSequence: seq, step: step, gradientLayout: gradientLayout, examplesBeforeMicroBatch: before,
		accepted: map[tree.Node]*blockResult{}, partlyReceived: map[resultKey]*incomingResult{}, wantedRedundantCopies: map[resultKey]bool{}, redundantCopies: map[resultKey]*blockResult{},
	}
}

func (c *stepResults) rootBlock() tree.Node {
	return tree.Node{Low: 0, High: c.stepSequence.MicroBatches}
}

func (c *stepResults) exampleCount(block tree.Node) int {
	return c.examplesBeforeMicroBatch[block.High] - c.examplesBeforeMicroBatch[block.Low]
}

// gradientLen returns the number of floats that a worker sends the leader as
// the partial gradient of block n. It is 0 in an evaluation step and in an
// all-reduce.
func (c *stepResults) gradientLen(n tree.Node) int {
	if c.usesAllReduce || c.stepSequence.At(c.step).Evaluation {
		return 0
	}
	return c.gradientLayout.Len(c.exampleCount(n))
}

// payloadLen returns the number of floats in all chunks of result p together:
// per-example predictions, or a partial gradient.
func (c *stepResults) payloadLen(block tree.Node, p *api.Partial) int {
	if p.Answers {
		return c.floatsPerPrediction * c.exampleCount(block)
	}
	return c.gradientLen(block)
}

// addChunk stores one chunk of a worker's result. The caller has already
// checked the chunk's recipe, step and chain hash. addChunk returns how many
// chunks of that result have arrived, and whether this chunk is new.
//
// Duplicates are dropped here. A repeated chunk is not new, and neither is any
// chunk for a block that already has an accepted result, unless a redundant
// copy was requested.
func (c *stepResults) addChunk(now time.Duration, worker string, p *api.Partial, data []float32) (count int, fresh bool, err error) {
	n := tree.Node{Low: int(p.Low), High: int(p.High)}
	key := resultKey{worker, n}
	first := c.accepted[n]
	switch {
	case c.usesAllReduce != (len(p.Digest) == len(digest.Gradient{})):
		// The worker follows a plan with the other reduction mode: it has sent a
		// digest instead of floats, or the reverse. WrongTermOrPlan covers plans too.
		return 0, false, bus.WrongTermOrPlan
	case !n.Valid(c.stepSequence.MicroBatches):
		return 0, false, fmt.Errorf("%v is not a node of the tree over %d micro-batches", n, c.stepSequence.MicroBatches)
	case n.High-n.Low < c.minBlockMicroBatches:
		return 0, false, fmt.Errorf("%v is less than the %d micro-batches of a unit", n, c.minBlockMicroBatches)
	case c.exampleCount(n) == 0 || p.Chunk == 0 && !hasPlausibleCounts(p, c.exampleCount(n)):
		return 0, false, fmt.Errorf("node %v has %d examples, not %d with %d correct and %d within the top 5", n, c.exampleCount(n), p.Examples, p.Correct, p.Top5)
	case p.Answers && c.floatsPerPrediction == 0:
		return 0, false, fmt.Errorf("node %v has answers, which step %d does not need", n, c.step)
	case !p.Answers && c.floatsPerPrediction > 0:
		return 0, false, fmt.Errorf("node %v has no answers", n)
	case p.Chunks < 1 || int64(p.Chunks) > int64(max(c.payloadLen(n, p), 1)):
		return 0, false, fmt.Errorf("node %v comes in %d chunks", n, p.Chunks)
	case !c.needsResult(key) && !c.mutations.addDuplicateResults:
		return int(p.Chunks), false, nil
	}
	in := c.partlyReceived[key]
	if in == nil || in.ChunkCount() != int(p.Chunks) {
		in = &incomingResult{Reassembler: state.NewReassembler(int(p.Chunks))}
	}
	if fresh, err = in.AddChunk(c.payloadLen(n, p), int(p.Chunks), int(p.Chunk), data); err != nil {
		return 0, false, fmt.Errorf("node %v: %w", n, err)
	}
	c.partlyReceived[key] = in
	if fresh {
		in.recordArrival(now)
	}
	if fresh && p.Chunk == 0 {
		in.lossAndCounts = digest.Sums{Loss: p.LossSum, Correct: int(p.Correct), Top5: int(p.Top5), Examples: c.exampleCount(n)}
	}
	if in.IsComplete() {
		delete(c.partlyReceived, key)
		c.updateBandwidth(in)
		result := &blockResult{data: in.Data(), buffer: in.Buffer(), worker: worker, lossAndCounts: in.lossAndCounts, hasDigest: c.usesAllReduce}
		copy(result.cachedDigest[:], p.Digest)
		switch {
		case first == nil:
			c.accepted[n] = result
		case c.mutations.addDuplicateResults && c.gradientLen(n) > 0:
			twice := c.lazySum(first, result)
			twice.data = make([]float32, c.gradientLayout.Len(twice.lossAndCounts.Examples))
			twice.writeGradientRange(twice.data, 0)
			twice.children = [2]*blockResult{}
			c.accepted[n] = twice
		default:
			c.redundantCopies[key] = result
		}
	}
	return in.ReceivedChunkCount(), fresh, nil
}

// hasPlausibleCounts reports whether a partial covers the expected number of examples, and its counts of
// top-1 and top-5 hits are consistent with that number.
func hasPlausibleCounts(p *api.Partial, examples int) bool {
	return int(p.Examples) == examples && p.Correct <= p.Top5 && p.Top5 <= p.Examples
}

// retainBuffer takes a reference to the pooled buffer of a message that holds a
// worker's whole result, because the stored result points into that buffer.
func (c *stepResults) retainBuffer(worker string, block tree.Node, b *floats.Buffer) {
	if own := c.resultOf(worker, block); own != nil && own.buffer == nil {
		b.Retain()
		own.buffer = b
	}
}

// release returns the buffers of all results to their pool, and forgets the
// results.
func (c *stepResults) release() {
	for _, n := range c.accepted {
		n.buffer.Release()
	}
	for _, n := range c.redundantCopies {
		n.buffer.Release()
	}
	for _, in := range c.partlyReceived {
		in.Buffer().Release()
	}
	clear(c.accepted)
	clear(c.redundantCopies)
	clear(c.partlyReceived)
}

// discardAllResults discards all results of the step, and sets whether the step uses
// all-reduce from now on. Requests for redundant copies stay in force.
func (c *stepResults) discardAllResults(allReduce bool) {
	c.release()
	c.usesAllReduce = allReduce
}

// chunksNeedingNoResend responds to a worker that asks whether the chunks that it
// has sent were lost. It returns how many of them have arrived, or all of them
// if the result is no longer needed. A result with lost chunks is excluded from
// the bandwidth estimate.
func (c *stepResults) chunksNeedingNoResend(key resultKey, sentChunks int) (count int) {
	in := c.partlyReceived[key]
	switch {
	case !c.needsResult(key):
		return sentChunks
	case in == nil:
		return 0
	}
	in.hadRetransmission = in.hadRetransmission || in.ReceivedChunkCount() < sentChunks
	return in.ReceivedChunkCount()
}

// needsResult reports whether the leader would keep a worker's result for a
// block: as the first one, or as a requested redundant copy.
func (c *stepResults) needsResult(key resultKey) bool {
	have := c.accepted[key.block]
	if have == nil {
		return true
	}
	return have.worker != key.worker && c.wantedRedundantCopies[key] && c.redundantCopies[key] == nil
}

// updateBandwidth updates the estimate of the leader's incoming bandwidth from
// the arrival times of a complete result's chunks.
func (c *stepResults) updateBandwidth(in *incomingResult) {
	if in.shortestChunkWindowTime == 0 || in.hadRetransmission {
		// The result has too few chunks to be timed, or its time includes a
		// retransmission.
		return
	}
	c.addBandwidthSample(float64(4*len(in.Data())) * bandwidthWindowChunks / float64(in.ChunkCount()) / in.shortestChunkWindowTime.Seconds())
}

func (c *stepResults) addBandwidthSample(bytesPerSecond float64) {
	if c.incomingBytesPerSecond == 0 {
		c.incomingBytesPerSecond = bytesPerSecond
	}
	c.incomingBytesPerSecond += float64((bytesPerSecond - c.incomingBytesPerSecond) / 8)
}

// isComplete reports whether accepted results cover all micro-batches of block
// n. Micro-batches without examples need no result.
func (c *stepResults) isComplete(n tree.Node) bool {
	return c.isCoveredBy(n, func(n tree.Node) bool { return c.accepted[n] != nil })
}

// hasAllFromWorker reports whether one worker's results, accepted or redundant,
// cover all micro-batches of block n.
func (c *stepResults) hasAllFromWorker(worker string, n tree.Node) bool {
	return c.isCoveredBy(n, func(n tree.Node) bool { return c.resultOf(worker, n) != nil })
}

// isCoveredBy reports whether block n can be summed from blocks for which have
// returns true. Blocks without examples count as covered.
func (c *stepResults) isCoveredBy(n tree.Node, have func(tree.Node) bool) bool {
	if have(n) || c.exampleCount(n) == 0 {
		return true
	}
	if n.Leaf() {
		return false
	}
	left, right := n.Children()
	return c.isCoveredBy(left, have) && c.isCoveredBy(right, have)
}

// resultOf returns a worker's complete result for exactly block n, whether
// accepted or redundant, or nil.
func (c *stepResults) resultOf(worker string, n tree.Node) *blockResult {
	if have := c.accepted[n]; have != nil && have.worker == worker {
		return have
	}
	return c.redundantCopies[resultKey{worker, n}]
}

// appendMissingBlocks appends to the slice the largest blocks within n for
// which no result has been accepted.
func (c *stepResults) appendMissingBlocks(n tree.Node, to []tree.Node) []tree.Node {
	switch {
	case c.isComplete(n):
		return to
	case n.Leaf() || c.hasNoResults(n):
		return append(to, n)
	}
	left, right := n.Children()
	return c.appendMissingBlocks(right, c.appendMissingBlocks(left, to))
}

// hasNoResults reports whether no result has been accepted for any part of
// block n. A part without examples counts as having no result. Otherwise the
// leader would request only that part's sibling, which may be smaller than any
// block that a worker computes.
func (c *stepResults) hasNoResults(n tree.Node) bool {
	switch {
	case c.exampleCount(n) == 0:
		return true
	case c.accepted[n] != nil:
		return false
	case n.Leaf():
		return true
	}
	left, right := n.Children()
	return c.hasNoResults(left) && c.hasNoResults(right)
}

// sumSubtree sums the results that pick returns for the blocks within n, in the
// order of the fixed tree. It does not descend below a block that has a result,
// so no micro-batch is added twice even if blocks overlap. It appends each used
// result's worker and block to shares. A block without examples is skipped
// rather than added as zeros, which would turn -0 into +0.
func (c *stepResults) sumSubtree(n tree.Node, pick func(tree.Node) *blockResult, shares *[]blockContribution) *blockResult {
	if c.exampleCount(n) == 0 {
		if c.mutations.sumEmptyMicroBatches {
			return &blockResult{data: make([]float32, c.gradientLayout.Sums)}
		}
		return nil
	}
	if have := pick(n); have != nil {
		*shares = append(*shares, blockContribution{have.worker, n})
		return have
	}
	low, high := n.Children()
	left, right := c.sumSubtree(low, pick, shares), c.sumSubtree(high, pick, shares)
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	}
	return c.lazySum(left, right)
}

// lazySum returns the sum of the results of two sibling blocks. It adds their
// losses and counts immediately, and their gradients only when the sum is
// written out.
func (c *stepResults) lazySum(left, right *blockResult) *blockResult {
	return &blockResult{children: [2]*blockResult{left, right}, gradientLayout: c.gradientLayout, roundToBFloat16: c.roundToBFloat16 && !c.mutations.skipBFloat16Rounding, worker: left.worker, lossAndCounts: digest.Sums{
		Loss:     left.lossAndCounts.Loss + right.lossAndCounts.Loss,
		Correct:  left.lossAndCounts.Correct + right.lossAndCounts.Correct,
		Top5:     left.lossAndCounts.Top5 + right.lossAndCounts.Top5,
		Examples: left.lossAndCounts.Examples + right.lossAndCounts.Examples,
	}}
}

// sumAcceptedResults returns the step's sum from the largest accepted blocks, and which
// worker contributed which block. The results must cover the whole step.
func (c *stepResults) sumAcceptedResults() (root *blockResult, shares []blockContribution) {
	return c.sumSubtree(c.rootBlock(), func(n tree.Node) *blockResult { return c.accepted[n] }, &shares), shares
}

// sumOfReceivedSuffix returns the step's sum while the planned workers are
// still sending their partial gradients. Chunks arrive last to first, so the
// sum is valid only from element index from to its end. root is nil if no part
// of the sum is known yet.
func (c *stepResults) sumOfReceivedSuffix(plan division.Plan) (root *blockResult, from int) {
	inProgress := map[tree.Node]*blockResult{}
	for _, a := range plan {
		for _, n := range a.Blocks {
			in := c.partlyReceived[resultKey{a.WorkerID, n}]
			// Wait until all per-example factors at the end of the result have
			// arrived, because they have another offset in the total.
			if in != nil && in.ReceivedSuffixStart() <= c.gradientLayout.Sums {
				inProgress[n] = &blockResult{data: in.Data(), lossAndCounts: digest.Sums{Examples: c.exampleCount(n)}}
				from = max(from, in.ReceivedSuffixStart())
			}
		}
	}
	pick := func(n tree.Node) *blockResult {
		if have := c.accepted[n]; have != nil {
			return have
		}
		return inProgress[n]
	}
	if !c.isCoveredBy(c.rootBlock(), func(n tree.Node) bool { return pick(n) != nil }) {
		return nil, 0
	}
	var shares []blockContribution
	return c.sumSubtree(c.rootBlock(), pick, &shares), from
}

// appendAcceptedBlocks appends to the slice the blocks within n whose accepted
// results make up the sum.
func (c *stepResults) appendAcceptedBlocks(n tree.Node, to []tree.Node) []tree.Node {
	switch {
	case c.exampleCount(n) == 0:
		return to
	case c.accepted[n] != nil:
		return append(to, n)
	case n.Leaf():
		return to
	}
	left, right := n.Children()
	return c.appendAcceptedBlocks(right, c.appendAcceptedBlocks(left, to))
}

// blockContribution says which worker's result is used for one block of
// micro-batches in a step's sum.
type blockContribution struct {
	worker string
	block  tree.Node
}

// recordContributions writes into a step's ledger row which worker computed
// which micro-batches.
func recordContributions(r *api.StepRow, contributions []blockContribution) {
	index := map[string]uint32{}
	for _, s := range contributions {
		i, ok := index[s.worker]
		if !ok {
			i = uint32(len(r.Workers))
			index[s.worker] = i
			r.Workers = append(r.Workers, s.worker)
		}
		r.Shares = append(r.Shares, &api.Share{Worker: i, Low: uint32(s.block.Low), High: uint32(s.block.High)})
	}
}
