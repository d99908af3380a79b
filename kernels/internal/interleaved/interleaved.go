// Package interleaved computes convolutions whose outputs cannot fill a vector: narrow groups as in
// ResNeXt and RegNet, depthwise convolutions with a multiplier, and layers with few outputs. It has the
// bits of package direct for each group by itself.
//
// A bundle of groups shares the vectors: a thread copies a few rows of the maps, and interleaves the
// bundle's channels. One load then repeats an input of each group across the lanes, and the products are
// those of an ordinary GEMM (gemm.IndirectTile). A slab is as many bundles as stay in the L2 cache with
// their weights, and often all.
//
//	groups.go               the plan of a layer with groups
//	bands.go                the plan of a direction without groups
//	direction.go            the geometry of forward and backward-data, and the size of a bundle
//	layout.go, shuffle.go   the interleaved order, and the copies to and from it
//	window.go               the input rows that a thread holds
//	pass.go, maps.go        the packed weights and the tasks of forward and backward-data
//	weights.go              backward-weights
//
// Without groups, several parts of the image share each vector. Every sum keeps its order, so the
// choice of this algorithm may depend on the instruction set.
package interleaved

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
)

// A local is a thread's state in the tasks of this package.
type local struct {
	th           *threads.Thread
	tile         gemm.IndirectTile
	ahead        gemm.FetchQueue
	shuffled     shuffledPixels
	rows         []gemm.IndirectRow
	products     [split.Piece]uintptr
	buffer, free []float32 // in the thread's scratch memory: pixels in the order of the maps, and the rest
}

var locals = threads.NewLocal[local]()

// reserve gives each thread some scratch floats, and room for a table of some rows.
func reserve(p *threads.Pool, space, rows int) {
	p.Reserve(space)
	for i := range p.Threads() {
		if l := locals.Of(p.Thread(i)); cap(l.rows) < rows+gemm.MaxRows {
			l.rows = slices.Grow(l.rows[:0], rows+gemm.MaxRows)
		}
	}
}

// begin returns the state of a task with some scratch floats. Call release afterwards.
func begin(th *threads.Thread, space int, widest *pass) *local {
	l := locals.Of(th)
	l.th, l.free = th, th.Space(space)
	l.buffer = l.take(bufferFloats(widest))
	return l
}

func (l *local) take(n int) (v []float32) {
	v, l.free = l.free[:n:n], l.free[n:]
	return v
}

// release drops the addresses that a task had.
func (l *local) release() {
	l.tile, l.ahead, l.shuffled, l.buffer, l.free = gemm.IndirectTile{}, gemm.FetchQueue{}, shuffledPixels{}, nil, nil
}
