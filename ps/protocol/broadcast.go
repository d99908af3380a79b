package protocol

import (
	"iter"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// maxQueuedBroadcastGradients is how many published gradients may wait to be sent. Each
// takes as much memory as the model, so the leader stops publishing at this
// limit.
const maxQueuedBroadcastGradients = 2

// gradientBroadcast sends the leader's gradients to followers and workers, with
// sliding-window flow control: it stays at most one window of chunks ahead of
// the slowest receiver's acknowledgements. It sends a gradient's chunks last to
// first, which is the order in which the backward pass finishes them.
//
// The leader owns it. Invariant: only queue[0] is being sent, and uncomputedChunkCount
// is positive only while queue[0] is the sole, partly computed entry.
type gradientBroadcast struct {
	out     *wire.Outbox
	traffic trafficMonitor

	// queue has the gradients to send, oldest first. The transfer of queue[0]
	// is in progress.
	queue []*state.Gradient
	// uncomputedChunkCount is the number of chunks at the start of the gradient being
	// sent that the workers have not finished computing.
	uncomputedChunkCount int
	// sentChunkCount is how many chunks of the gradient being sent have gone out,
	// counted from the gradient's end.
	sentChunkCount int
	// ackedChunksByReceiver has, for each receiver that the broadcast waits
	// for, how many chunks of the current gradient it has acknowledged.
	ackedChunksByReceiver map[string]int
	// stalledReceivers has an entry for each receiver that the broadcast has
	// ever stopped waiting for. The value is true until the receiver
	// acknowledges a chunk again.
	stalledReceivers map[string]bool
	// lastProgressAt is when the slowest receiver last acknowledged a new
	// chunk.
	lastProgressAt time.Duration
	// lastFinishedAt is when the broadcast of the most recent gradient ended.
	lastFinishedAt time.Duration
}

// receiverLister lists the processes that currently subscribe to the job's
// gradients. The broadcast asks for the list each time that it begins to send a
// gradient.
type receiverLister interface {
	gradientReceivers() []gradientReceiver
}

// gradientReceiver is a follower or worker that subscribes to the job's
// gradients, with the number of gradients that it already holds.
type gradientReceiver struct {
	id                string
	heldGradientCount uint64
}

// enqueue adds a complete gradient to the broadcast queue, and sends as many
// chunks as the flow-control window allows.
func (b *gradientBroadcast) enqueue(g *state.Gradient, receivers receiverLister) {
	g.Buffer.Retain()
	if b.isPartlySent(g.LedgerRow) {
		b.queue[0].Buffer.Release()
		b.queue[0], b.uncomputedChunkCount = g, 0
	} else {
		b.abandonPartlySent()
		b.queue = append(b.queue, g)
		if len(b.queue) == 1 {
			b.beginNextGradient(receivers)
		}
	}
	b.sendWithinWindow(receivers)
}

// sendLedgerRowOnly broadcasts only the ledger row of a step, because the workers
// have already distributed the gradient by all-reduce.
func (b *gradientBroadcast) sendLedgerRowOnly(row *api.StepRow) {
	b.abandonPartlySent()
	b.out.SendLedgerRow(b.subject(), row)
	b.lastFinishedAt = b.out.Now
}

// isPartlySent reports whether sendFinishedChunks has already begun to send the
// gradient that the ledger row r describes.
func (b *gradientBroadcast) isPartlySent(r *api.StepRow) bool {
	return b.uncomputedChunkCount > 0 && b.queue[0].LedgerRow.Step == r.Step && b.queue[0].LedgerRow.Chunks == r.Chunks
}

// abandonPartlySent drops a gradient whose first chunks were sent early, but
// whose remaining chunks will never be computed.
func (b *gradientBroadcast) abandonPartlySent() {
	if b.uncomputedChunkCount > 0 {
		b.queue[0].Buffer.Release()
		b.queue, b.uncomputedChunkCount = nil, 0
	}
}

// beginNextGradient starts the transfer of the first gradient in the queue, and
// chooses the receivers whose acknowledgements it will wait for.
func (b *gradientBroadcast) beginNextGradient(receivers receiverLister) {
	b.sentChunkCount, b.lastProgressAt = 0, b.out.Now
	b.ackedChunksByReceiver = map[string]int{}
	if len(b.queue) == 0 || b.queue[0].LedgerRow.Chunks <= wire.FlowControlWindowChunks {
		// The gradient fits into one window, so it needs no flow control.
		return
	}
	step := b.queue[0].LedgerRow.Step
	for _, l := range receivers.gradientReceivers() {
		// Do not wait for a receiver that already has this gradient, or is too
		// far behind to buffer it. A receiver that has stalled before must
		// catch up first, because a link that is too slow would otherwise delay
		// every step.
		stalled, hasStalled := b.stalledReceivers[l.id]
		canUseGradient := l.heldGradientCount <= step && step-l.heldGradientCount < state.MaxBufferedGradients
		keepsUp := !stalled && (!hasStalled || l.heldGradientCount == step)
		if canUseGradient && keepsUp {
			b.ackedChunksByReceiver[l.id] = 0
		}
	}
}

// isSendingCompleteGradient reports whether the broadcast is busy with a
// published gradient, rather than idle or sending the early chunks of an
// unfinished one.
func (b *gradientBroadcast) isSendingCompleteGradient() bool {
	return len(b.queue) > 0 && b.uncomputedChunkCount == 0
}

// unsentGradientsBefore returns how many published gradients before the given
// step have not been sent completely.
func (b *gradientBroadcast) unsentGradientsBefore(step int) int {
	if !b.isSendingCompleteGradient() {
		return 0
	}
	return max(0, step-b.queue[0].Step())
}

// lastBroadcastEndOrNow returns when the broadcast of the last published gradient ended,
// or the current time while that broadcast is still in progress.
func (b *gradientBroadcast) lastBroadcastEndOrNow() time.Duration {
	if b.isSendingCompleteGradient() {
		return b.out.Now
	}
	return b.lastFinishedAt
}

// isQueueFull reports whether the leader must stop publishing gradients. The
// queue fills when one slow receiver delays the oldest gradient, while the
// other receivers fetch it over gRPC and continue.
func (b *gradientBroadcast) isQueueFull() bool { return len(b.queue) >= maxQueuedBroadcastGradients }

// sendWithinWindow sends all computed chunks that the flow-control window
// allows. Chunk 0 goes last, and carries the ledger row that completes the
// gradient.
func (b *gradientBroadcast) sendWithinWindow(receivers receiverLister) {
	for len(b.queue) > 0 {
		g := b.queue[0]
		chunks := int(g.LedgerRow.Chunks)
		for ; b.sentChunkCount < chunks; b.sentChunkCount++ {
			if b.sentChunkCount == chunks-b.uncomputedChunkCount {
				// The broadcast is waiting for the workers' backward pass, so no
				// receiver is stalling it.
				b.lastProgressAt = b.out.Now
				return
			}
			if b.sentChunkCount >= b.minAckedChunks()+wire.FlowControlWindowChunks {
				if b.out.Now-b.lastProgressAt < broadcastReceiverStallTimeout || !b.traffic.noTrafficFor(broadcastReceiverStallTimeout/2) {
					return
				}
				b.stopAwaitingSlowestReceivers()
			}
			b.out.SendChunk(b.subject(), g, chunks-1-b.sentChunkCount)
		}
		if chunks == 0 {
			b.out.SendLedgerRow(b.subject(), g.LedgerRow)
		}
		g.Buffer.Release()
		b.queue, b.lastFinishedAt = b.queue[1:], b.out.Now
		b.beginNextGradient(receivers)
	}
}

func (b *gradientBroadcast) subject() string {
	return bus.JobBroadcastSubject(b.out.ClusterID, b.out.JobID)
}

// minAckedChunks returns the number of chunks that the slowest receiver has
// acknowledged, or the number of sent chunks if the broadcast waits for no
// receiver.
func (b *gradientBroadcast) minAckedChunks() int {
	fewest := b.sentChunkCount
	for _, n := range b.ackedChunksByReceiver {
		fewest = min(fewest, n)
	}
	return fewest
}

// stopAwaitingSlowestReceivers stops waiting for the receivers that have acknowledged
// the fewest chunks. They fetch what they miss over gRPC. The broadcast waits
// for them again once they acknowledge chunks and have caught up.
func (b *gradientBroadcast) stopAwaitingSlowestReceivers() {
	fewest := b.minAckedChunks()
	for id := range sortedKeys(b.ackedChunksByReceiver) {
		if b.ackedChunksByReceiver[id] == fewest {
			b.out.Log(logs.Event("a receiver has stopped", zap.Int("step", b.queue[0].Step()), zap.String("peer", id)),
				"%s has stopped receiving gradient %d: no longer waiting for it", id, b.queue[0].Step())
			delete(b.ackedChunksByReceiver, id)
			if b.stalledReceivers == nil {
				b.stalledReceivers = map[string]bool{}
			}
			b.stalledReceivers[id] = true
		}
	}
	b.lastProgressAt = b.out.Now
}

// handleCredit records how many chunks of the current gradient a receiver has
// acknowledged, and sends more chunks if that opens the window.
func (b *gradientBroadcast) handleCredit(from string, c *api.Credit, receivers receiverLister) {
	if b.stalledReceivers[from] {
		b.stalledReceivers[from] = false
	}
	if len(b.queue) == 0 || c.Step != b.queue[0].LedgerRow.Step || c.High != 0 {
		return
	}
	if n, ok := b.ackedChunksByReceiver[from]; ok && int(c.Chunks) > n {
		before := b.minAckedChunks()
		b.ackedChunksByReceiver[from] = int(c.Chunks)
		if b.minAckedChunks() > before {
			b.lastProgressAt = b.out.Now
		}
		b.sendWithinWindow(receivers)
	}
}

// sortedKeys iterates over a map's keys in ascending order. The state machines
// must be deterministic, so no decision may depend on Go's random map order.
func sortedKeys[V any](m map[string]V) iter.Seq[string] {
	return slices.Values(slices.Sorted(maps.Keys(m)))
}
