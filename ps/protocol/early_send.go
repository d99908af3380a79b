package protocol

import (
	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
)

// sendFinishedChunks broadcasts the finished chunks of a gradient while the
// workers still compute the rest, so that the transfer overlaps with the
// backward pass. Chunks are finished last to first. write fills dst with the
// gradient's values from index low on, and returns false if they are not known
// yet.
//
// Receivers apply nothing until chunk 0 brings the step's ledger row, whose
// digest the leader computes from complete results only. If the early chunks
// turn out to differ from the final gradient, receivers find that the digest
// does not match, and fetch the gradient.
//
// So the leader sums twice: chunk by chunk here, and again from the complete
// results. The digest, the check for NaN and the comparisons between workers
// all use the second sum.
func (b *gradientBroadcast) sendFinishedChunks(row *api.StepRow, gradientLen int, receivers receiverLister, write func(dst []float32, low int) bool) {
	chunks := int(row.Chunks)
	if !b.isPartlySent(row) {
		b.abandonPartlySent()
		buffer := floats.GetBuffer(gradientLen)
		b.queue, b.uncomputedChunkCount = []*state.Gradient{{LedgerRow: row, Data: buffer.Floats, Buffer: buffer}}, chunks
		b.beginNextGradient(receivers)
	}
	data := b.queue[0].Data
	for b.uncomputedChunkCount > 1 {
		low, high := state.ChunkRange(gradientLen, chunks, b.uncomputedChunkCount-1)
		if !write(data[low:high], low) {
			break
		}
		b.uncomputedChunkCount--
	}
	b.sendWithinWindow(receivers)
}

// publishFinishedChunks starts to broadcast the chunks of the step's gradient
// that all workers have already sent. It does nothing if the step's results
// still need verification, or if the gradient could not be published yet.
func (l *leader) publishFinishedChunks() {
	ts := l.machine.trainState
	t, n := ts.Step(), ts.GradientLen(ts.Step())
	chunks := state.ChunkCount(n, l.machine.cfg.ChunkFloats)
	streamable := chunks >= 2 && !l.results.usesAllReduce
	needsVerification := t < int(l.machine.jobRecord.Committed) || l.redundancy.hasChecks()
	if !streamable || needsVerification {
		return
	}
	if l.broadcast.isSendingCompleteGradient() || !l.mayPublish() {
		return
	}
	total, from := l.results.sumOfReceivedSuffix(l.scheduler.plan.assignment)
	if total == nil {
		return
	}
	row := &api.StepRow{RecipeHash: l.machine.job.RecipeHash[:], Step: uint64(t), Chunks: uint32(chunks)}
	l.broadcast.sendFinishedChunks(row, n, l, func(dst []float32, low int) bool {
		return low >= from && ts.AverageGradientRange(dst, low, total.writeGradientRange)
	})
}
