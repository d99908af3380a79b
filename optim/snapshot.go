package optim

import (
	"runtime"
	"slices"
	"sync/atomic"

	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
)

// A Snapshot is a copy-on-write copy of a training state. Taking a Snapshot
// copies no data. Each leaf (64 KiB of parameters, with their optimizer state)
// is copied later, exactly once: either by Snapshot.State, or by an Optimizer
// that is about to overwrite the leaf. Atomic flags coordinate the two, so they
// may run concurrently.
type Snapshot struct {
	source, destination *State
	buffers             []*floats.Buffer
	// copyStatusByLeaf tracks the copy-on-write progress of each 64 KiB leaf of
	// the snapshot: leafNotCopied, leafCopying or leafCopied.
	copyStatusByLeaf  []atomic.Uint32
	numUncopiedLeaves atomic.Int64
	dropped           atomic.Bool
}

const (
	leafNotCopied = iota
	leafCopying
	leafCopied
)

// Snapshot returns a copy-on-write snapshot of the training state. It must not
// be called during an optimizer step. The snapshot's methods may run
// concurrently with later optimizer steps.
func (s *State) Snapshot() *Snapshot {
	// Optimizer steps also prune finished snapshots, but a state that is
	// never updated would keep all its snapshots in memory.
	s.pruneSnapshots()
	from := State{Layout: s.Layout, Params: s.Params, Slots: s.Slots, Names: s.Names, stagedRecipe: s.stagedRecipe, stage: s.stage}
	// The snapshot copies the State struct, because s drops its optimizer
	// state when a training stage ends.
	to := from
	c := &Snapshot{source: &from, destination: &to, copyStatusByLeaf: make([]atomic.Uint32, digest.Leaves(len(s.Params)))}
	c.numUncopiedLeaves.Store(int64(len(c.copyStatusByLeaf)))
	for i := range 1 + len(s.Slots) {
		c.buffers = append(c.buffers, floats.GetBuffer(len(s.paramsOrSlot(i))))
	}
	c.destination.Params, c.destination.Slots = c.buffers[0].Floats, nil
	for _, m := range c.buffers[1:] {
		c.destination.Slots = append(c.destination.Slots, m.Floats)
	}
	s.pendingSnapshots = append(s.pendingSnapshots, c)
	return c
}

// State completes the copy-on-write snapshot: it copies the remaining data,
// using all cores, and returns the training state as it was when the snapshot
// was taken.
func (c *Snapshot) State() *State {
	// leavesPerTask makes each copy task 2 MiB, the size of a huge page, so
	// that a single thread is the first to touch each page.
	const leavesPerTask = 32
	threads.Split(len(c.copyStatusByLeaf), leavesPerTask, func(low, high int) {
		for i := low; i < high; i++ {
			c.ensureLeafCopied(i)
		}
	})
	return c.destination
}

// Drop abandons the copy-on-write snapshot, so that later optimizer steps copy
// no more data for it. Do not call State after Drop.
func (c *Snapshot) Drop() { c.dropped.Store(true) }

// Release returns the snapshot's buffers to the pool for reuse. The training
// state that Snapshot.State returned must not be used afterwards.
func (c *Snapshot) Release() {
	for _, m := range c.buffers {
		m.Release()
	}
}

// ensureLeafCopied copies leaf i (64 KiB of parameters, with their optimizer
// state) into the snapshot. If another goroutine has begun to copy the leaf,
// ensureLeafCopied waits until that copy is complete.
func (c *Snapshot) ensureLeafCopied(i int) {
	l := &c.copyStatusByLeaf[i]
	if !l.CompareAndSwap(leafNotCopied, leafCopying) {
		for l.Load() != leafCopied {
			runtime.Gosched()
		}
		return
	}
	low, high := c.source.leafParamRange(i)
	for v := range c.buffers {
		copy(c.destination.vectorRange(v, low, high), c.source.vectorRange(v, low, high))
	}
	l.Store(leafCopied)
	c.numUncopiedLeaves.Add(-1)
}

// pruneSnapshots stops tracking the copy-on-write snapshots that are fully
// copied or were dropped.
func (s *State) pruneSnapshots() {
	s.pendingSnapshots = slices.DeleteFunc(s.pendingSnapshots, func(c *Snapshot) bool { return c.numUncopiedLeaves.Load() == 0 || c.dropped.Load() })
}

// copyLeafToSnapshots copies one leaf (64 KiB of parameters, with their
// optimizer state) into each copy-on-write snapshot that still lacks it. Call
// it before overwriting the leaf.
func (s *State) copyLeafToSnapshots(leaf int) {
	for _, c := range s.pendingSnapshots {
		c.ensureLeafCopied(leaf)
	}
}
