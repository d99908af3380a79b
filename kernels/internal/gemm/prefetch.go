package gemm

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Prefetch is memory that micro-kernels load into the second-level cache while they compute,
// for later calls. A core that computes and then waits for memory takes the sum of both times.
//
// In each iteration of its loop, if at is below end, a micro-kernel prefetches 1+more times
// IterationBytes from at on and advances at by step. The next call continues there. The zero value
// fetches nothing. internal/gen depends on the layout.
type Prefetch struct {
	at, step, end uintptr
	more          uintptr // below maxPairs

	// A window of wider maps is fetched in strips, a pixel in each iteration.
	strip  uintptr // where the current one begins
	strips int     // that follow it
}

// IterationBytes is two cache lines.
const IterationBytes = 2 * floats.Alignment

// maxPairs is how many pairs of lines an iteration fetches at most. Short sums need several.
const maxPairs = 4

// Spread prefetches v evenly over the given number of iterations, or as much of
// v as they can cover.
func (f *Prefetch) Spread(v []float32, iterations int) {
	f.at, f.strips = uintptr(unsafe.Pointer(unsafe.SliceData(v))), 0
	f.end = f.at + uintptr(4*len(v))
	f.step = uintptr(min(4*len(v)/iterations+1, maxPairs*IterationBytes))
	f.more = (max(f.step, 2) - 2) / IterationBytes // step is rounded up
}

// Maps fetches the first c channels of some pixels of m within the given number of
// iterations, or sooner if they are a narrow window.
func (f *Prefetch) Maps(m tensor.Maps, pixels, c, iterations int) {
	f.Spread(m.V[:(pixels-1)*m.Pitch+c], iterations)
	if 4*c < 3*m.Pitch {
		pairs := split.Even(4*c, IterationBytes).Parts
		across := split.Even(pairs, min(split.Even(pairs*pixels, iterations).Parts, maxPairs))
		f.step, f.more, f.strip, f.strips = uintptr(4*m.Pitch), uintptr(across.Longest()-1), f.at, across.Parts-1
	}
}

// Renew begins the next strip if one is finished. Call it between micro-kernels.
func (f *Prefetch) Renew() {
	if f.strips > 0 && f.at >= f.end {
		f.strips--
		f.strip += (1 + f.more) * IterationBytes
		f.at = f.strip
	}
}

// Iterations returns how many prefetch iterations a segment of k products has in the
// forms of rows and columns. An iteration takes about 50 cycles.
func (i *Kernels) Iterations(k int) int {
	if i.unrolled == 8 {
		return (k + 7) / 8
	}
	return (k + 3) / 4
}

// A FetchQueue lets each prefetch of a tile fetch two maps, one after the other.
type FetchQueue struct{ then [2]Prefetch }

// Fetch sets prefetch i of t to fetch strip s of first and then of second, spread over the
// given number of iterations. The strip and either of the maps may be empty.
func (a *FetchQueue) Fetch(t *Tile, i int, first, second tensor.Maps, s strips.Strip, iterations int) {
	t.Fetch[i], a.then[i] = Prefetch{}, Prefetch{}
	if s.Pixels <= 0 || first.V == nil {
		return
	}
	if second.V != nil {
		iterations = (iterations + 1) / 2
		a.then[i].Maps(second.From(s.Pixel).Window(s.Channel), s.Pixels, s.Channels, iterations)
	}
	t.Fetch[i].Maps(first.From(s.Pixel).Window(s.Channel), s.Pixels, s.Channels, iterations)
}

// Renew continues the prefetches of t that are finished. Call it between micro-kernels. a may be nil.
func (a *FetchQueue) Renew(t *Tile) {
	for i := range t.Fetch {
		f := &t.Fetch[i]
		f.Renew()
		if f.at >= f.end && a != nil && a.then[i].end != 0 {
			*f, a.then[i] = a.then[i], Prefetch{}
		}
	}
}
