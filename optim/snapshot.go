package optim

import (
	"runtime"
	"slices"
	"sync/atomic"

	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
)

// A Snapshot is a copy-on-write view of a state. Taking it copies nothing. Each leaf is
// copied later: by State, or by an Optimizer that is about to overwrite it.
type Snapshot struct {
	from, to *State
	memory   []*floats.Buffer
	leaves   []atomic.Uint32 // shared, copying or copied
	left     atomic.Int64    // leaves to copy
	dropped  atomic.Bool
}

const (
	shared = iota
	copying
	copied
)

// Snapshot returns the state at this moment. Do not call it during an update. The methods
// of the result may run concurrently with updates.
func (s *State) Snapshot() *Snapshot {
	s.forget() // without updates, earlier snapshots would stay in memory
	from := State{Layout: s.Layout, Params: s.Params, Slots: s.Slots, Names: s.Names, recipe: s.recipe, stage: s.stage}
	to := from // s itself may lose its slots
	c := &Snapshot{from: &from, to: &to, leaves: make([]atomic.Uint32, digest.Leaves(len(s.Params)))}
	c.left.Store(int64(len(c.leaves)))
	for i := range 1 + len(s.Slots) {
		c.memory = append(c.memory, floats.GetBuffer(len(s.vector(i))))
	}
	c.to.Params, c.to.Slots = c.memory[0].Floats, nil
	for _, m := range c.memory[1:] {
		c.to.Slots = append(c.to.Slots, m.Floats)
	}
	s.snapshots = append(s.snapshots, c)
	return c
}

// State copies the leaves that are left, on all cores, and returns the state.
func (c *Snapshot) State() *State {
	const leavesPerTask = 32 // a huge page, which one thread should touch first
	threads.Split(len(c.leaves), leavesPerTask, func(low, high int) {
		for i := low; i < high; i++ {
			c.keep(i)
		}
	})
	return c.to
}

// Drop tells updates that State will not be called, so that they copy nothing.
func (c *Snapshot) Drop() { c.dropped.Store(true) }

// Release lets the memory of the state be reused.
func (c *Snapshot) Release() {
	for _, m := range c.memory {
		m.Release()
	}
}

// keep copies leaf i, or waits until another goroutine has.
func (c *Snapshot) keep(i int) {
	l := &c.leaves[i]
	if !l.CompareAndSwap(shared, copying) {
		for l.Load() != copied {
			runtime.Gosched()
		}
		return
	}
	low, high := c.from.leaf(i)
	for v := range c.memory {
		copy(c.to.window(v, low, high), c.from.window(v, low, high))
	}
	l.Store(copied)
	c.left.Add(-1)
}

// forget removes snapshots that have all leaves or were dropped.
func (s *State) forget() {
	s.snapshots = slices.DeleteFunc(s.snapshots, func(c *Snapshot) bool { return c.left.Load() == 0 || c.dropped.Load() })
}

// keep copies leaf i for all snapshots that lack it.
func (s *State) keep(i int) {
	for _, c := range s.snapshots {
		c.keep(i)
	}
}
