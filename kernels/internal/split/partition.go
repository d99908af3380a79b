// Package split divides outputs among tasks, and sums into K blocks. A division of outputs decides
// only the speed. A division of a sum decides bits, so it follows from the geometry of one example.
package split

import "math"

// A Partition divides n things evenly into parts.
type Partition struct{ N, Parts int }

// Even makes as few parts of n things as have at most limit each.
func Even(n, limit int) Partition { return Partition{n, (n + limit - 1) / limit} }

// From returns where part i begins. It ends where part i+1 begins.
func (p Partition) From(i int) int { return i * p.N / p.Parts }

// Part returns where part i begins and its length.
func (p Partition) Part(i int) (from, n int) { return p.From(i), p.From(i+1) - p.From(i) }

// Longest returns the length of the longest part.
func (p Partition) Longest() int { return (p.N + p.Parts - 1) / p.Parts }

// at returns the part that begins at from.
func (p Partition) at(from int) int {
	i := from * p.Parts / p.N
	for p.From(i) < from {
		i++
	}
	return i
}

// Balanced reports whether equal tasks keep the threads busy for at least four fifths of the time.
func Balanced(tasks, threads int) bool { return 4*Even(tasks, threads).Parts*threads <= 5*tasks }

// A Tiling has parts of the same lengths as a partition, but the longer ones first. It finds
// them without a division, which would delay a micro-kernel.
type Tiling struct{ Parts, short, Longer int }

func NewTiling(n, limit int) Tiling {
	parts := Even(n, limit).Parts
	return Tiling{parts, n / parts, n % parts}
}

// Part returns where part i begins and its length.
func (t Tiling) Part(i int) (from, n int) {
	if i < t.Longer {
		return i * (t.short + 1), t.short + 1
	}
	return i*t.short + t.Longer, t.short
}

// Length returns that of all parts.
func (t Tiling) Length() int { return t.Parts*t.short + t.Longer }

// Alike returns how many parts from i on have its length.
func (t Tiling) Alike(i int) int {
	if i < t.Longer {
		return t.Longer - i
	}
	return t.Parts - i
}

// Grid cuts a product of rows × panels into at most one part for each thread, so that the
// largest part costs least.
func Grid(threads, rows, panels int, cost func(rows, panels int) int) (r, p Partition) {
	least := math.MaxInt
	for n := 1; n <= min(threads, panels); n++ {
		a, b := Partition{rows, min(threads/n, rows)}, Partition{panels, n}
		if c := cost(a.Longest(), b.Longest()); c < least {
			r, p, least = a, b, c
		}
	}
	return r, p
}
