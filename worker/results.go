package worker

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/wire"
)

// stepResults holds the partial gradients or predictions that this worker has
// computed for one step. The Machine owns it. The results are kept until the
// step's gradient has been applied, because the bus may lose them, and a new
// leader or a restarted all-reduce needs them again.
type stepResults struct {
	step     int
	computed []*blockResult
	// requestedRanges lists the micro-batches that the leader has requested in
	// this step in addition to the worker's regular assignment.
	requestedRanges []tree.Node
	// redundantCopyBlocks lists the blocks of micro-batches that the worker must
	// recompute without splitting or merging them, because the leader compares
	// each result with another worker's result for the same block.
	redundantCopyBlocks []tree.Node
}

// A blockResult is the partial gradient or the predictions of one block of micro-batches, with the progress
// of sending it. Its chunks are sent from last to first, the order in which the backward pass finishes them.
type blockResult struct {
	BlockComputed
	// sentInTerm is the Raft term of the leader to which this result's chunks
	// were sent. Setting it to 0 makes the worker send all chunks again.
	sentInTerm uint64
	// sentChunks is the number of this result's chunks that were sent to the
	// leader in the current attempt.
	sentChunks int
	// ackedChunks is the number of this result's chunks that the leader has
	// acknowledged in the current attempt.
	ackedChunks int
	// sendAttempt counts how often the worker has started to send this result
	// to the leader.
	sendAttempt uint32
	// digestSentInAllReduce identifies the all-reduce during which the worker
	// last sent this result's digest to the leader.
	digestSentInAllReduce allReduceID
	// gradientSliceDigests holds the hashes of the fixed-size slices of the partial
	// gradient that the backward pass has finished, last slice first.
	gradientSliceDigests []digest.Leaf
	// resendRequested is true if the leader has asked for this result again.
	resendRequested bool
	// computeTime is the time from the start of the background computation
	// until this result was delivered.
	computeTime time.Duration
	// discardedByTestMutation is true if a test mutation has made the worker
	// treat this result as discarded after sending it. It is never set in
	// production.
	discardedByTestMutation bool
}

// resetForStep releases all stored results and requests, and starts to collect those of the given step.
func (r *stepResults) resetForStep(step int) {
	for _, result := range r.computed {
		result.Buffer.Release()
	}
	*r = stepResults{step: step}
}

// add stores the result of a block of micro-batches. If the block has a stored
// result already, add updates it, because the backward pass has finished more
// of the gradient.
func (r *stepResults) add(c BlockComputed, computeTime time.Duration) {
	if result := r.findResult(c.Block); result != nil {
		// The partial gradient is being computed again, so the hashes of its
		// slices are stale.
		if c.GradientFinalFromOffset > result.GradientFinalFromOffset || c.Buffer != result.Buffer {
			result.gradientSliceDigests = nil
		}
		result.BlockComputed, result.computeTime = c, computeTime
		return
	}
	r.computed = append(r.computed, &blockResult{BlockComputed: c, computeTime: computeTime})
	if slices.Contains(r.redundantCopyBlocks, c.Block) {
		r.markForResend(func(result *blockResult) bool { return result.Block == c.Block })
	}
}

// blocksToCompute returns the blocks (aligned ranges of micro-batches) that the
// worker must still compute in this step. They cover the assigned and the
// requested micro-batches, except for those that already have a result or have
// no examples. The blocks are aligned to unit micro-batches, and have at most
// maxMicroBatches each. Blocks that the leader wants recomputed as redundant
// copies follow at the end.
func (r *stepResults) blocksToCompute(seq job.Sequence, ranges []tree.Node, unit, maxMicroBatches int) []tree.Node {
	// open lists the micro-batches that have no result yet. Micro-batches
	// are computed in groups of size unit, and open has only the first
	// index of each group.
	var open []int
	for _, n := range slices.Concat(ranges, r.requestedRanges) {
		for i := n.Low / unit * unit; n.Low < n.High && i < min(n.High, seq.MicroBatches); i += unit {
			if !slices.ContainsFunc(r.computed, func(result *blockResult) bool { return result.Block.Low <= i && i < result.Block.High }) {
				open = append(open, i)
			}
		}
	}
	slices.Sort(open)
	var blocks []tree.Node
	for open = slices.Compact(open); len(open) > 0; {
		run := 1
		for run < len(open) && open[run] == open[0]+run*unit {
			run++
		}
		for _, n := range tree.CoverUpTo(open[0], open[0]+run*unit, maxMicroBatches) {
			if state.ExampleCount(seq, r.step, n.Low, n.High) > 0 {
				blocks = append(blocks, n)
			}
		}
		open = open[run:]
	}
	for _, n := range r.redundantCopyBlocks {
		pending := r.findResult(n) == nil && !slices.Contains(blocks, n)
		if n.High-n.Low <= maxMicroBatches && pending && state.ExampleCount(seq, r.step, n.Low, n.High) > 0 {
			blocks = append(blocks, n)
		}
	}
	return blocks
}

// findResult returns the stored result for exactly the block of micro-batches
// n, or nil.
func (r *stepResults) findResult(n tree.Node) *blockResult {
	return lists.Find(r.computed, func(result *blockResult) bool { return result.Block == n })
}

// handleRedundantCopyRequest handles the leader's request to recompute the block of
// micro-batches n, for comparison with another worker's result. It schedules n
// to be computed in one piece, or to be sent again if n has a result already.
func (r *stepResults) handleRedundantCopyRequest(n tree.Node) {
	if r.findResult(n) != nil {
		r.markForResend(func(result *blockResult) bool { return result.Block == n })
	} else if !slices.Contains(r.redundantCopyBlocks, n) {
		r.redundantCopyBlocks = append(r.redundantCopyBlocks, n)
	}
}

// handleMicroBatchRequest handles the leader's request for the micro-batches n. Stored results that overlap n
// are marked to be sent again, and the remaining micro-batches are scheduled for computation.
func (r *stepResults) handleMicroBatchRequest(n tree.Node) {
	r.markForResend(func(result *blockResult) bool { return result.Block.Overlaps(n) })
	within := func(a, b tree.Node) bool { return b.Low <= a.Low && a.High <= b.High }
	if slices.ContainsFunc(r.requestedRanges, func(e tree.Node) bool { return within(n, e) }) {
		return
	}
	// Requested ranges that lie within the new range are removed, so the
	// leader's repeated requests cannot make the list grow.
	r.requestedRanges = append(slices.DeleteFunc(r.requestedRanges, func(e tree.Node) bool { return within(e, n) }), n)
}

// markForResend marks the matching results as requested by the leader. It moves them to the front of the
// send order, ahead of results that wait for flow-control credits.
func (r *stepResults) markForResend(matches func(*blockResult) bool) {
	var first, rest []*blockResult
	for _, result := range r.computed {
		if matches(result) {
			result.resendRequested = true
			first = append(first, result)
		} else {
			rest = append(rest, result)
		}
	}
	r.computed = append(first, rest...)
}

// handleFlowControlCredit records how many chunks of a result the leader has acknowledged. If the leader reports that
// chunks of the current attempt were lost, the result is sent again from the start.
func (r *stepResults) handleFlowControlCredit(c *api.Credit) error {
	result := r.findResult(wire.BlockFromProto(c))
	if result == nil || uint64(result.Step) != c.Step {
		return bus.WrongStep
	}
	result.ackedChunks = max(result.ackedChunks, int(c.Chunks))
	if c.Lost == result.sendAttempt {
		result.sentInTerm = 0
	}
	return nil
}

// sendResults sends the unsent chunks of the step's results: to the chunk owners in an all-reduce, and
// otherwise to the leader.
func (m *Machine) sendResults() {
	if m.trainState == nil {
		return
	}
	m.restartAllReduceIfStale()
	switch t := m.trainState.Step(); {
	case m.plan.leaderID == "" || m.results.step != t || t < m.plan.firstStep:
	case m.allReduce.layout == nil:
		m.sendResultsToLeader()
	default:
		m.scatterPartialGradients()
		m.sendResultDigests()
	}
}

// sendResultDigests tells the leader which partial gradients this worker has
// completed during an all-reduce. The leader does not sum the partial gradients
// then, so it gets only their digests, losses and example counts.
func (m *Machine) sendResultDigests() {
	for _, result := range m.results.computed {
		// When a step switches to an all-reduce, the leader drops the chunks
		// that it has received. If the step switches back, the worker must send
		// them all again.
		result.sentInTerm = 0
		result.hashFinishedGradientSlices()
		upToDate := result.digestSentInAllReduce == m.allReduce.id && !result.resendRequested
		if result.GradientFinalFromOffset > 0 || result.discardedByTestMutation || upToDate {
			continue
		}
		result.digestSentInAllReduce, result.resendRequested, result.discardedByTestMutation = m.allReduce.id, false, m.cfg.Mutations.DiscardSentResults
		leaves := slices.Clone(result.gradientSliceDigests)
		slices.Reverse(leaves)
		sum := digest.OfGradientLeaves(leaves, result.LossAndCounts)
		m.sendResultMessageToLeader(result, &api.Partial{Chunks: 1, Digest: sum[:]}, 0, nil, nil)
	}
}

// hashFinishedGradientSlices hashes the fixed-size slices (leaves) of the gradient that the backward pass has
// finished, so that little hashing remains when the block is complete.
func (result *blockResult) hashFinishedGradientSlices() {
	for i := digest.Leaves(len(result.GradientOrPredictions)) - 1 - len(result.gradientSliceDigests); i >= 0 && i*digest.LeafFloats >= result.GradientFinalFromOffset; i-- {
		result.gradientSliceDigests = append(result.gradientSliceDigests, digest.LeafOf(digest.LeafAt(result.GradientOrPredictions, i)))
	}
}

// sendResultsToLeader sends the leader all finished, unsent chunks of the
// worker's partial gradients, one partial gradient after the other. When the
// Raft term changes, it sends all chunks again, because the new leader has none
// of them. For flow control, it stops when a result has wire.FlowControlWindowChunks
// unacknowledged chunks.
func (m *Machine) sendResultsToLeader() {
	m.probeForLostResults()
	for _, r := range m.results.computed {
		if r.discardedByTestMutation {
			continue
		}
		if r.sentInTerm != m.outbox.Term {
			r.sentInTerm, r.sentChunks, r.ackedChunks = m.outbox.Term, 0, 0
			r.sendAttempt++
		}
		chunks := max(1, state.ChunkCount(len(r.GradientOrPredictions), m.cfg.ChunkFloats))
		for ; r.sentChunks < chunks && (r.isNextChunkReady(chunks) || m.cfg.Mutations.SendUnfinishedChunks); r.sentChunks++ {
			if r.sentChunks >= r.ackedChunks+wire.FlowControlWindowChunks {
				return
			}
			m.sendNextChunk(r, chunks)
		}
		r.discardedByTestMutation = m.cfg.Mutations.DiscardSentResults && r.sentChunks == chunks
	}
}

// probeForLostResults handles results that the leader has requested again. Their chunks may only be waiting
// in a queue, so the worker sends a small probe message behind them. It resends a result only if the leader
// gets the probe and still lacks chunks.
func (m *Machine) probeForLostResults() {
	for _, result := range m.results.computed {
		switch {
		case !result.resendRequested || result.sentInTerm != m.outbox.Term || result.sentChunks == 0:
		case len(result.GradientOrPredictions) == 0 || m.cfg.Mutations.ResendWithoutLossProbe:
			// A result without floats is as small as a probe message, so the worker
			// resends it without probing.
			result.sentInTerm = 0
		default:
			m.outbox.Send(bus.ReplicaInboxSubject(m.cfg.ClusterName, m.plan.leaderID), &api.Envelope{Body: &api.Envelope_Probe{Probe: &api.Probe{
				Step: uint64(result.Step), Low: uint32(result.Block.Low), High: uint32(result.Block.High), Sent: uint32(result.sentChunks), Attempt: result.sendAttempt,
			}}})
		}
		result.resendRequested = false
	}
}

// isNextChunkReady reports whether the backward pass has finished the next chunk that is to be sent.
func (result *blockResult) isNextChunkReady(chunkCount int) bool {
	return state.ChunkStart(len(result.GradientOrPredictions), chunkCount, chunkCount-1-result.sentChunks) >= result.GradientFinalFromOffset
}

// sendNextChunk sends the next chunk of a partial gradient to the leader. Chunk
// 0 is sent last, and carries the loss and the example counts.
func (m *Machine) sendNextChunk(result *blockResult, chunkCount int) {
	i := chunkCount - 1 - result.sentChunks
	low, high := state.ChunkRange(len(result.GradientOrPredictions), chunkCount, i)
	m.sendResultMessageToLeader(result, &api.Partial{Chunk: uint32(i), Chunks: uint32(chunkCount)}, low, result.GradientOrPredictions[low:high], result.Buffer)
}

// sendResultMessageToLeader sends one message of a partial gradient to the leader. It first
// fills in the header fields of p that all messages of that result share.
func (m *Machine) sendResultMessageToLeader(result *blockResult, p *api.Partial, offset int, data []float32, buffer *floats.Buffer) {
	chain := m.trainState.ChainHash()
	p.RecipeHash, p.Step, p.Chain = m.job.RecipeHash[:], uint64(result.Step), chain[:]
	p.Low, p.High, p.ComputeNanos = uint32(result.Block.Low), uint32(result.Block.High), uint64(result.computeTime)
	p.DataNanos = uint64(min(result.DataWaitTime, result.computeTime))
	p.LossSum, p.Correct, p.Top5, p.Examples = result.LossAndCounts.Loss, uint32(result.LossAndCounts.Correct), uint32(result.LossAndCounts.Top5), uint32(result.LossAndCounts.Examples)
	p.Answers = len(data) > 0 && m.trainState.Job().StepSequence.At(result.Step).Evaluation
	m.outbox.SendFloats(bus.ReplicaInboxSubject(m.cfg.ClusterName, m.plan.leaderID), &api.Envelope{Body: &api.Envelope_Partial{Partial: p}}, offset, data, buffer)
}
