// Package split divides the outputs of a kernel among tasks, and its sums into K blocks. How outputs are
// divided affects only the speed. How a sum is divided affects its rounding, so that division depends
// only on the shape of one example.
//
// partition.go divides ranges evenly. sums.go defines the K blocks, and the order in which micro-batches
// are added. parallel_sum.go computes the K blocks of one sum on several threads.
package split

import "math"

// A Partition divides the range [0, NumItems) into NumParts consecutive parts,
// whose lengths differ by at most 1.
type Partition struct{ NumItems, NumParts int }

// EvenPartition divides n items evenly into the fewest parts that each have at most
// maxPartLength items.
func EvenPartition(n, maxPartLength int) Partition {
	return Partition{n, (n + maxPartLength - 1) / maxPartLength}
}

// PartStart returns the index of the first item of part i. The part ends where part i+1 begins.
func (p Partition) PartStart(i int) int { return i * p.NumItems / p.NumParts }

// Part returns the index of the first item of part i, and the part's length.
func (p Partition) Part(i int) (start, length int) {
	return p.PartStart(i), p.PartStart(i+1) - p.PartStart(i)
}

// MaxPartLength returns the length of the partition's longest part.
func (p Partition) MaxPartLength() int { return (p.NumItems + p.NumParts - 1) / p.NumParts }

// PartStartingAt returns the index of the partition's part whose first item is
// start.
func (p Partition) PartStartingAt(start int) int {
	i := start * p.NumParts / p.NumItems
	for p.PartStart(i) < start {
		i++
	}
	return i
}

// IsLoadBalanced reports whether the given number of equally long tasks keeps the threads busy for at least
// four fifths of the time.
func IsLoadBalanced(tasks, threads int) bool {
	return 4*EvenPartition(tasks, threads).NumParts*threads <= 5*tasks
}

// A LongTilesFirstTiling divides a range into tiles of the same lengths as a Partition's parts, but puts the
// longer tiles first. So it can locate a tile without an integer division, which would delay a micro-kernel.
type LongTilesFirstTiling struct{ NumTiles, shortLength, NumLongTiles int }

func NewLongTilesFirstTiling(n, maxTileLength int) LongTilesFirstTiling {
	parts := EvenPartition(n, maxTileLength).NumParts
	return LongTilesFirstTiling{parts, n / parts, n % parts}
}

// Tile returns the index of the first item of tile i, and the tile's length.
func (t LongTilesFirstTiling) Tile(i int) (start, length int) {
	if i < t.NumLongTiles {
		return i * (t.shortLength + 1), t.shortLength + 1
	}
	return i*t.shortLength + t.NumLongTiles, t.shortLength
}

// TotalLength returns the total length of all tiles.
func (t LongTilesFirstTiling) TotalLength() int { return t.NumTiles*t.shortLength + t.NumLongTiles }

// NumSameLengthTilesFrom returns how many consecutive tiles, beginning with tile i, have the same length as
// tile i.
func (t LongTilesFirstTiling) NumSameLengthTilesFrom(i int) int {
	if i < t.NumLongTiles {
		return t.NumLongTiles - i
	}
	return t.NumTiles - i
}

// CheapestThreadGrid divides a GEMM output of rows × panels into a grid with at most one cell for each thread. It
// returns the partitions of the rows and of the panels for which the largest cell has the lowest cost.
func CheapestThreadGrid(threads, rows, panels int, cost func(rows, panels int) int) (rowPartition, panelPartition Partition) {
	minCost := math.MaxInt
	for n := 1; n <= min(threads, panels); n++ {
		a, b := Partition{rows, min(threads/n, rows)}, Partition{panels, n}
		if c := cost(a.MaxPartLength(), b.MaxPartLength()); c < minCost {
			rowPartition, panelPartition, minCost = a, b, c
		}
	}
	return rowPartition, panelPartition
}
