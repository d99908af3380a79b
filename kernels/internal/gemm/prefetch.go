package gemm

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Prefetch is a prefetch stream: a range of memory that micro-kernels load into the L2 cache while they
// compute, for use by later calls. Without it, a core would first compute and then wait for memory.
//
// In each iteration of its loop, a micro-kernel checks whether nextAddress is below endAddress. If so,
// it prefetches 1+extraCacheLinePairs pairs of cache lines from nextAddress, and advances that address
// by bytesPerIteration bytes. The next call continues there. The zero value prefetches nothing.
// internal/gen depends on the layout.
type Prefetch struct {
	nextAddress, bytesPerIteration, endAddress uintptr // the next address to prefetch, its increment in bytes, and the end address
	extraCacheLinePairs                        uintptr // pairs of cache lines to prefetch in each iteration, minus 1; below maxPrefetchLinePairsPerLoop

	// A channel window of wider feature maps is not contiguous. It is prefetched in strips of a few cache
	// lines' width. Each loop iteration prefetches the strip's part of one pixel.
	stripStartAddress uintptr // address at which the current prefetch strip begins
	remainingStrips   int     // number of prefetch strips that follow the current one
}

// PrefetchUnitBytes is the unit in which micro-kernels prefetch: a pair of cache lines.
const PrefetchUnitBytes = 2 * floats.Alignment

// maxPrefetchLinePairsPerLoop is the most pairs of cache lines that one loop iteration of a micro-kernel
// prefetches. Short sums have few iterations, so each iteration must prefetch several pairs. internal/gen has
// the same constant.
const maxPrefetchLinePairsPerLoop = 4

// SetRange sets the stream to prefetch v evenly over the given number of micro-kernel loop iterations. If
// there are too few iterations, it prefetches only the beginning of v.
func (f *Prefetch) SetRange(v []float32, iterations int) {
	f.nextAddress, f.remainingStrips = uintptr(unsafe.Pointer(unsafe.SliceData(v))), 0
	f.endAddress = f.nextAddress + uintptr(4*len(v))
	f.bytesPerIteration = uintptr(min(4*len(v)/iterations+1, maxPrefetchLinePairsPerLoop*PrefetchUnitBytes))
	f.extraCacheLinePairs = (max(f.bytesPerIteration, 2) - 2) / PrefetchUnitBytes // the −2 compensates for step having been rounded up
}

// SetFeatureMaps sets the stream to prefetch the first channels of some pixels of m,
// within the given number of micro-kernel loop iterations. If the channels are
// a narrow window of wider feature maps, the stream skips the other channels,
// and may finish sooner.
func (f *Prefetch) SetFeatureMaps(m tensor.Maps, pixels, channels, iterations int) {
	f.SetRange(m.V[:(pixels-1)*m.Pitch+channels], iterations)
	if 4*channels < 3*m.Pitch {
		pairs := split.EvenPartition(4*channels, PrefetchUnitBytes).NumParts
		across := split.EvenPartition(pairs, min(split.EvenPartition(pairs*pixels, iterations).NumParts, maxPrefetchLinePairsPerLoop))
		f.bytesPerIteration, f.extraCacheLinePairs, f.stripStartAddress, f.remainingStrips = uintptr(4*m.Pitch), uintptr(across.MaxPartLength()-1), f.nextAddress, across.NumParts-1
	}
}

// AdvanceIfStripDone starts the prefetch stream's next strip if the current strip is finished. Call it between calls
// of micro-kernels.
func (f *Prefetch) AdvanceIfStripDone() {
	if f.remainingStrips > 0 && f.nextAddress >= f.endAddress {
		f.remainingStrips--
		f.stripStartAddress += (1 + f.extraCacheLinePairs) * PrefetchUnitBytes
		f.nextAddress = f.stripStartAddress
	}
}

// NumUnrolledIterations returns how many iterations the unrolled loop of a row-major or column-major
// micro-kernel makes for a segment of k products. Each iteration can prefetch, and takes about 50 cycles.
func (ks *Kernels) NumUnrolledIterations(k int) int {
	if ks.kUnrollFactor == 8 {
		return (k + 7) / 8
	}
	return (k + 3) / 4
}

// A PrefetchQueue holds a second memory range for each of a Tile's two prefetch streams. A stream continues
// with that range when it has finished its first one.
type PrefetchQueue struct{ nextRangeByStream [2]Prefetch }

// ScheduleStrip sets one of t's prefetch streams to load the strip s (a range of pixels
// and channels) of the feature maps first, and then the same strip of the
// feature maps second. It spreads both over the given number of loop
// iterations. The strip and either of the maps may be empty.
func (q *PrefetchQueue) ScheduleStrip(t *Tile, stream int, first, second tensor.Maps, s strips.Strip, iterations int) {
	t.PrefetchStreams[stream], q.nextRangeByStream[stream] = Prefetch{}, Prefetch{}
	if s.NumPixels <= 0 || first.V == nil {
		return
	}
	if second.V != nil {
		iterations = (iterations + 1) / 2
		q.nextRangeByStream[stream].SetFeatureMaps(second.FromPixel(s.FirstPixel).ChannelWindow(s.FirstChannel), s.NumPixels, s.NumChannels, iterations)
	}
	t.PrefetchStreams[stream].SetFeatureMaps(first.FromPixel(s.FirstPixel).ChannelWindow(s.FirstChannel), s.NumPixels, s.NumChannels, iterations)
}

// AdvanceFinishedStreams moves each finished prefetch stream of t on to its next strip, or to its queued range. Call it
// between calls of micro-kernels. q may be nil.
func (q *PrefetchQueue) AdvanceFinishedStreams(t *Tile) {
	for i := range t.PrefetchStreams {
		f := &t.PrefetchStreams[i]
		f.AdvanceIfStripDone()
		if f.nextAddress >= f.endAddress && q != nil && q.nextRangeByStream[i].endAddress != 0 {
			*f, q.nextRangeByStream[i] = q.nextRangeByStream[i], Prefetch{}
		}
	}
}
