package kernels

import "unsafe"

// A prefetch is memory that micro-kernels load into the second-level cache while they compute,
// for later calls. A core that computes and then waits for memory takes the sum of both times.
//
// In each iteration (round) of its loop, if at is below end, a micro-kernel prefetches 1+more times
// roundBytes from at on and advances at by step. The next call continues there. The zero value
// fetches nothing. internal/gen depends on the layout.
type prefetch struct {
	at, step, end uintptr
	more          uintptr // below maxPairs

	// A window of wider maps is fetched in strips of roundBytes of each pixel.
	strip  uintptr // where the current one begins
	strips int     // that follow it
}

// roundBytes is two cache lines.
const roundBytes = 2 * alignment

// maxPairs is how many pairs of lines a round fetches at most. Short sums need several.
const maxPairs = 4

// spread prefetches v evenly over the given number of iterations, or as much of
// v as they can cover.
func (f *prefetch) spread(v []float32, rounds int) {
	f.at, f.strips = uintptr(unsafe.Pointer(unsafe.SliceData(v))), 0
	f.end = f.at + uintptr(4*len(v))
	f.step = uintptr(min(4*len(v)/rounds+1, maxPairs*roundBytes))
	f.more = (max(f.step, 2) - 2) / roundBytes // step is rounded up
}

// maps fetches the first c channels of some pixels of m within the given number of
// iterations, or sooner if they are a narrow window.
func (f *prefetch) maps(m Maps, pixels, c, rounds int) {
	f.spread(m.V[:(pixels-1)*m.Pitch+c], rounds)
	if 4*c < 3*m.Pitch {
		f.step, f.more, f.strip, f.strips = uintptr(4*m.Pitch), 0, f.at, (4*c-1)/roundBytes
	}
}

// renew begins the next strip if one is finished. Call it between micro-kernels.
func (f *prefetch) renew() {
	if f.strips > 0 && f.at >= f.end {
		f.strips--
		f.strip += roundBytes
		f.at = f.strip
	}
}

// rounds returns how many prefetch iterations (rounds) a segment of k products has in the
// forms of rows and columns. An iteration takes about 50 cycles.
func (i *isa) rounds(k int) int {
	if i.cols == 16 {
		return (k + 7) / 8
	}
	return (k + 3) / 4
}
