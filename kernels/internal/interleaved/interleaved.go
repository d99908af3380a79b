// Package interleaved computes convolutions whose output channels cannot fill a
// SIMD vector: narrow groups as in ResNeXt and RegNet, depthwise convolutions
// with a depth multiplier, and layers with few outputs. The results are
// bit-identical to those of package direct for each group by itself.
//
// A bundle is a few groups that share each SIMD vector. A thread copies a few
// rows of the feature maps, and interleaves the channels of the bundle's
// groups. One load then repeats an input of each group across the lanes, and
// the products are those of an ordinary GEMM (gemm.IndirectTile). A group range is as
// many bundles as stay in the L2 cache with their weights, and is often the
// whole layer.
//
// A layer without groups cuts the image into vertical bands, which then share
// each vector as groups would. Every sum keeps its order, so the choice of this
// algorithm may depend on the instruction set.
//
// Start with groups.go. The files are:
//
//	groups.go               the plan of a layer with groups
//	bands.go                the plan of one pass of a layer without groups
//	geometry.go             the geometry of forward and backward-data, and the size of a bundle
//	layout.go, shuffle.go   the interleaved channel order, and the copies to and from it
//	window.go               the input rows that a thread holds
//	pass.go, convolve.go    the packed weights and the tasks of forward and backward-data
//	weights.go              backward-weights
//
// The tests are in package kernels: go test ./kernels
package interleaved

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
)

// A threadState holds one thread's kernel arguments, offset tables and scratch
// memory. Only the thread that owns it uses it during a task.
type threadState struct {
	thread           *threads.Thread
	microKernelArgs  gemm.IndirectTile
	prefetchQueue    gemm.PrefetchQueue
	shuffleArgs      shuffledPixels
	gemmRowOffsets   []gemm.IndirectRow
	kStepByteOffsets [split.MaxKBlockSize]uintptr
	// stagingBuffer holds pixels in NHWC order before they are interleaved, or
	// after they are de-interleaved. freeScratch is the part of the thread's
	// scratch memory that is not allocated yet.
	stagingBuffer, freeScratch []float32
}

var threadStates = threads.NewLocal[threadState]()

// reserveScratch gives each thread of the pool the given number of floats of
// scratch memory, and capacity for an indirect GEMM's offset table of
// offsetTableRows rows.
func reserveScratch(p *threads.Pool, floats, offsetTableRows int) {
	p.Reserve(floats)
	for i := range p.Threads() {
		if ts := threadStates.Of(p.Thread(i)); cap(ts.gemmRowOffsets) < offsetTableRows+gemm.MaxTileHeight {
			ts.gemmRowOffsets = slices.Grow(ts.gemmRowOffsets[:0], offsetTableRows+gemm.MaxTileHeight)
		}
	}
}

// beginTask returns the calling thread's state with scratchFloats of scratch
// memory, from which it allocates a staging buffer that suffices for
// widestPass. Call clearPointers when the task is done.
func beginTask(th *threads.Thread, scratchFloats int, widestPass *groupRangePass) *threadState {
	ts := threadStates.Of(th)
	ts.thread, ts.freeScratch = th, th.Space(scratchFloats)
	ts.stagingBuffer = ts.allocScratch(stagingBufferFloats(widestPass))
	return ts
}

func (ts *threadState) allocScratch(floats int) (v []float32) {
	v, ts.freeScratch = ts.freeScratch[:floats:floats], ts.freeScratch[floats:]
	return v
}

// clearPointers zeroes the thread's kernel arguments and buffers after a task,
// so that they keep no pointers to feature maps or scratch memory.
func (ts *threadState) clearPointers() {
	ts.microKernelArgs, ts.prefetchQueue, ts.shuffleArgs, ts.stagingBuffer, ts.freeScratch = gemm.IndirectTile{}, gemm.PrefetchQueue{}, shuffledPixels{}, nil, nil
}
