package protocol

import (
	"iter"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// maxOnTheWay bounds the gradients that are published and not sent yet: each of them is in
// memory.
const maxOnTheWay = 2

// fanout broadcasts gradients to replicas and workers with sliding-window flow control: it
// stays at most one window of chunks ahead of the slowest receiver's acknowledgements. The
// last chunk goes first, since it is known first.
type fanout struct {
	out  *wire.Outbox
	live trafficMonitor

	queue     []*state.Gradient // gradients to send, oldest first; queue[0] is in progress
	open      int               // leading chunks of queue[0] that are not computed yet
	sent      int               // chunks of queue[0] sent so far, counted from its end
	receivers map[string]int    // by receiver: chunks of queue[0] that it has acknowledged
	stalled   map[string]bool   // has all that were dropped; true until they acknowledge something
	movedAt   time.Duration     // when the slowest last made progress
	endedAt   time.Duration     // when the last gradient was sent
}

// audience lists the processes that currently subscribe to the job's gradients. The fanout asks for the
// list each time that it begins to send a gradient.
type audience interface {
	listeners() []listener
}

// listener is a process that takes gradients, and how many it has.
type listener struct {
	id  string
	has uint64
}

// start queues a gradient and sends what the window allows.
func (f *fanout) start(g *state.Gradient, to audience) {
	g.Buffer.Retain()
	if f.continues(g.Row) {
		f.queue[0].Buffer.Release()
		f.queue[0], f.open = g, 0
	} else {
		f.giveUp()
		f.queue = append(f.queue, g)
		if len(f.queue) == 1 {
			f.begin(to)
		}
	}
	f.push(to)
}

// close sends the row of a gradient that the workers have distributed by all-reduce.
func (f *fanout) close(row *api.StepRow) {
	f.giveUp()
	f.out.SendRow(f.subject(), row)
	f.endedAt = f.out.Now
}

// continues reports whether the gradient being sent is the part of this one that was known
// before.
func (f *fanout) continues(r *api.StepRow) bool {
	return f.open > 0 && f.queue[0].Row.Step == r.Step && f.queue[0].Row.Chunks == r.Chunks
}

// giveUp drops a gradient whose rest will never be known.
func (f *fanout) giveUp() {
	if f.open > 0 {
		f.queue[0].Buffer.Release()
		f.queue, f.open = nil, 0
	}
}

// begin starts on the first gradient in the queue.
func (f *fanout) begin(to audience) {
	f.sent, f.movedAt = 0, f.out.Now
	f.receivers = map[string]int{}
	if len(f.queue) == 0 || f.queue[0].Row.Chunks <= wire.WindowChunks {
		return // it fits into one window, so it needs no flow control
	}
	step := f.queue[0].Row.Step
	for _, l := range to.listeners() {
		// One that has the gradient is not waited for, nor one that is too far behind for it.
		// One that has stalled must catch up first: a link that is too slow would hold up every step.
		stalled, hasStalled := f.stalled[l.id]
		if l.has <= step && step-l.has < state.MaxBufferedGradients && !stalled && (!hasStalled || l.has == step) {
			f.receivers[l.id] = 0
		}
	}
}

// sending reports whether a gradient that is known as a whole is being sent.
func (f *fanout) sending() bool { return len(f.queue) > 0 && f.open == 0 }

// unsent is the number of gradients before a step that are still being sent.
func (f *fanout) unsent(step int) int {
	if !f.sending() {
		return 0
	}
	return max(0, step-f.queue[0].Step())
}

// lastSent is when the last whole gradient was sent: now while one is being sent.
func (f *fanout) lastSent() time.Duration {
	if f.sending() {
		return f.out.Now
	}
	return f.endedAt
}

// full reports that no more gradients may be published: a receiver holds up the first one,
// and the others have fetched it over gRPC.
func (f *fanout) full() bool { return len(f.queue) >= maxOnTheWay }

// push sends the chunks that are known, as far as the window allows. The last one to be sent
// carries the row that closes the gradient.
func (f *fanout) push(to audience) {
	for len(f.queue) > 0 {
		g := f.queue[0]
		chunks := int(g.Row.Chunks)
		for ; f.sent < chunks; f.sent++ {
			if f.sent == chunks-f.open {
				f.movedAt = f.out.Now // it waits for workers that compute, not for receivers
				return
			}
			if f.sent >= f.slowest()+wire.WindowChunks {
				if f.out.Now-f.movedAt < stalledAfter || !f.live.still(stalledAfter/2) {
					return
				}
				f.drop()
			}
			f.out.SendChunk(f.subject(), g, chunks-1-f.sent)
		}
		if chunks == 0 {
			f.out.SendRow(f.subject(), g.Row)
		}
		g.Buffer.Release()
		f.queue, f.endedAt = f.queue[1:], f.out.Now
		f.begin(to)
	}
}

func (f *fanout) subject() string { return bus.GradientSubject(f.out.Cluster, f.out.Job) }

// slowest is the number of chunks that the slowest receiver has acknowledged, or all that were
// sent if there is no receiver.
func (f *fanout) slowest() int {
	least := f.sent
	for _, n := range f.receivers {
		least = min(least, n)
	}
	return least
}

// drop stops waiting for the slowest receivers. They fetch over gRPC what they miss, and are
// waited for again once they acknowledge chunks and have caught up.
func (f *fanout) drop() {
	least := f.slowest()
	for id := range sorted(f.receivers) {
		if f.receivers[id] == least {
			f.out.Log(logs.Event("a receiver has stopped", zap.Int("step", f.queue[0].Step()), zap.String("peer", id)),
				"%s has stopped receiving gradient %d: no longer waiting for it", id, f.queue[0].Step())
			delete(f.receivers, id)
			if f.stalled == nil {
				f.stalled = map[string]bool{}
			}
			f.stalled[id] = true
		}
	}
	f.movedAt = f.out.Now
}

// credit notes how many chunks a receiver has.
func (f *fanout) credit(from string, c *api.Credit, to audience) {
	if f.stalled[from] {
		f.stalled[from] = false
	}
	if len(f.queue) == 0 || c.Step != f.queue[0].Row.Step || c.High != 0 {
		return
	}
	if n, ok := f.receivers[from]; ok && int(c.Chunks) > n {
		before := f.slowest()
		f.receivers[from] = int(c.Chunks)
		if f.slowest() > before {
			f.movedAt = f.out.Now
		}
		f.push(to)
	}
}

// sorted ranges over a map's keys in order. No decision may depend on the order of a map.
func sorted[V any](m map[string]V) iter.Seq[string] {
	return slices.Values(slices.Sorted(maps.Keys(m)))
}
