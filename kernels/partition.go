package kernels

import (
	"math"
	"math/bits"
	"unsafe"
)

// A partition divides n things evenly into parts. newPartition makes as few parts as have at
// most limit things each.
type partition struct{ n, parts int }

func newPartition(n, limit int) partition { return partition{n, (n + limit - 1) / limit} }

// from returns where part i begins. It ends where part i+1 begins.
func (p partition) from(i int) int { return i * p.n / p.parts }

// part returns where part i begins and its length.
func (p partition) part(i int) (from, n int) { return p.from(i), p.from(i+1) - p.from(i) }

// longest returns the length of the longest part.
func (p partition) longest() int { return (p.n + p.parts - 1) / p.parts }

// at returns the part that begins at from.
func (p partition) at(from int) int {
	i := from * p.parts / p.n
	for p.from(i) < from {
		i++
	}
	return i
}

// A tiling has parts of the same lengths as a partition, but the longer ones first. It finds
// them without a division, which would delay a micro-kernel.
type tiling struct{ parts, short, longer int }

func newTiling(n, limit int) tiling {
	parts := newPartition(n, limit).parts
	return tiling{parts, n / parts, n % parts}
}

// part returns where part i begins and its length.
func (t tiling) part(i int) (from, n int) {
	if i < t.longer {
		return i * (t.short + 1), t.short + 1
	}
	return i*t.short + t.longer, t.short
}

// length returns that of all parts.
func (t tiling) length() int { return t.parts*t.short + t.longer }

// alike returns how many parts from i on have its length.
func (t tiling) alike(i int) int {
	if i < t.longer {
		return t.longer - i
	}
	return t.parts - i
}

// divide cuts a product of rows × panels into at most one part for each thread, so that the
// largest part costs least.
func divide(threads, rows, panels int, cost func(rows, panels int) int) (r, p partition) {
	least := math.MaxInt
	for n := 1; n <= min(threads, panels); n++ {
		a, b := partition{rows, min(threads/n, rows)}, partition{panels, n}
		if c := cost(a.longest(), b.longest()); c < least {
			r, p, least = a, b, c
		}
	}
	return r, p
}

// A treeOrder tells which sums of micro-batches to add when, so that they are added as
// tree.Sum does. The caller keeps a stack of sums. For each micro-batch, it pushes the sum if
// the micro-batch has examples. Then it adds the top sum to the one below and drops it, as
// often as after says. In the end one sum is left.
type treeOrder struct {
	next uint   // micro-batch
	held uint64 // bit l: the stack has the sum of a block of 2^l micro-batches before next
}

// after moves on to the next micro-batch and returns how many additions are due after it.
// present says whether the micro-batch has examples, and so was pushed.
func (t *treeOrder) after(present bool) (additions int) {
	m := t.next
	t.next++
	for level := 0; ; level++ {
		bit := uint64(1) << level
		if m&1 == 0 {
			if present {
				t.held |= bit
			}
			return additions
		}
		if t.held&bit != 0 {
			if present {
				additions++
			}
			present = true
			t.held &^= bit
		}
		m >>= 1
	}
}

// stackDepth returns how many sums the stack of a treeOrder holds at most.
func stackDepth(cuts []int) int { return bits.Len(uint(len(cuts) - 1)) }

// addTo computes dst[i] += v[i]. The length of v must be a multiple of vectorGroup.
func (i *isa) addTo(l *local, dst, v []float32) {
	l.rows = rows{
		x: unsafe.Pointer(&v[0]), g: unsafe.Pointer(&dst[0]), y: unsafe.Pointer(&dst[0]),
		rows: 1, n: uintptr(len(v)),
	}
	i.element[opAdd](&l.rows)
	l.rows = rows{}
}
