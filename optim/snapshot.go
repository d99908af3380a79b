package optim

import (
	"runtime"
	"slices"
	"sync/atomic"

	"convoy/digest"
	"convoy/internal/numeric/floats"
)

// A Snapshot is a state as it was at one moment. Taking it copies nothing. Each leaf is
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
// of the result may run beside updates.
func (s *State) Snapshot() *Snapshot {
	s.forget() // without updates, earlier snapshots would stay in memory
	n := len(s.Params)
	c := &Snapshot{from: s, to: &State{Layout: s.Layout, Names: s.Names}, leaves: make([]atomic.Uint32, digest.Leaves(n))}
	c.left.Store(int64(len(c.leaves)))
	for range 1 + len(s.Slots) {
		c.memory = append(c.memory, floats.GetBuffer(n))
	}
	c.to.Params = c.memory[0].Floats
	for _, m := range c.memory[1:] {
		c.to.Slots = append(c.to.Slots, m.Floats)
	}
	s.snapshots = append(s.snapshots, c)
	return c
}

// State copies the leaves that are left, and returns the state.
func (c *Snapshot) State() *State {
	for i := range c.leaves {
		c.keep(i)
	}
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
	copy(digest.LeafAt(c.to.Params, i), digest.LeafAt(c.from.Params, i))
	for slot, v := range c.from.Slots {
		copy(digest.LeafAt(c.to.Slots[slot], i), digest.LeafAt(v, i))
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
