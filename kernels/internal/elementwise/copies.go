package elementwise

import (
	"iter"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

var (
	transposeJobs     = threads.NewLocal[transposeJob]()
	transposeLoopArgs = threads.NewLocal[transposed]()
)

// A transposeJob is the thread pool job that converts between NCHW and NHWC order. Each task handles a
// range of one example's pixels.
type transposeJob struct {
	maps                           tensor.Maps
	nchw                           []float32
	c, pixels                      int
	toNHWC                         bool
	pixelsPerTask, tasksPerExample int
}

// ConvertLayout converts a batch between NCHW order and NHWC order. It writes nhwc
// if toNHWC is true, and nchw otherwise. pixels is H·W.
func ConvertLayout(p *threads.Pool, numExamples, channels, pixels int, nchw []float32, nhwc tensor.Maps, toNHWC bool) {
	switch {
	case numExamples*channels*pixels == 0:
	case channels == 1 && toNHWC:
		CopyMaps(p, numExamples*pixels, 1, tensor.Maps{V: nchw, Pitch: 1}, nhwc)
	case channels == 1:
		CopyMaps(p, numExamples*pixels, 1, nhwc, tensor.Maps{V: nchw, Pitch: 1})
	default:
		t := transposeJobs.Of(p.Caller())
		*t = transposeJob{maps: nhwc, nchw: nchw, c: channels, pixels: pixels, toNHWC: toNHWC}
		t.pixelsPerTask = max(16, threads.TaskFloats/t.c&^3)
		t.tasksPerExample = (t.pixels + t.pixelsPerTask - 1) / t.pixelsPerTask
		p.Run(numExamples*t.tasksPerExample, t)
		*t = transposeJob{}
	}
}

// pixelsPerBlock returns how many pixels to transpose at a time. With all their channels, they roughly
// fit the L1 cache.
func (t *transposeJob) pixelsPerBlock() int { return max(16, 4096/t.c&^3) }

func (t *transposeJob) Do(th *threads.Thread, task int) {
	example, low := task/t.tasksPerExample, task%t.tasksPerExample*t.pixelsPerTask
	maps, planes := t.maps.FromPixel(example*t.pixels), t.nchw[example*t.pixels*t.c:][:t.pixels*t.c]
	high := min(low+t.pixelsPerTask, t.pixels)
	for first := low; first < high; first += t.pixelsPerBlock() {
		t.transposeBlock(transposeLoopArgs.Of(th), maps, planes, first, min(t.pixelsPerBlock(), high-first))
	}
}

// transposeBlock converts count pixels between NCHW and NHWC, beginning with pixel first. If there are
// enough pixels and channels, it transposes squares of 4 pixels × 4 channels. The last squares may
// overlap the previous ones.
func (t *transposeJob) transposeBlock(a *transposed, maps tensor.Maps, planes []float32, first, count int) {
	if t.c == 3 && t.toNHWC {
		interleaveRGB(maps.FromPixel(first), planes[first:][:count], planes[t.pixels+first:], planes[2*t.pixels+first:])
		return
	}
	if t.c < 4 || count < 4 {
		for c := range t.c {
			t.copyChannel(maps, planes[c*t.pixels+first:][:count], first, c)
		}
		return
	}
	loop := copyLoops.Active().nhwcToNCHW
	if t.toNHWC {
		loop = copyLoops.Active().nchwToNHWC
	}
	for c, channels := range coverWithFours(t.c) {
		for pixel, pixels := range coverWithFours(count) {
			*a = transposed{
				nchw: unsafe.Pointer(&planes[c*t.pixels+first+pixel]), nchwChannelStride: uintptr(4 * t.pixels),
				nhwc: maps.Address(first+pixel, c), nhwcPixelStride: uintptr(4 * maps.Pitch),
				channelsDiv4: channels, pixelsDiv4: pixels,
			}
			loop(a)
		}
	}
}

// coverWithFours covers n ≥ 4 elements with one or two runs whose lengths are multiples of 4. The second
// run overlaps the first. It yields the start of each run, and the run's length divided by 4.
func coverWithFours(n int) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		if yield(0, n/4) && n%4 != 0 {
			yield(n-4, 1)
		}
	}
}

// interleaveRGB converts len(red) pixels from three colour planes to NHWC order in maps.
func interleaveRGB(maps tensor.Maps, red, green, blue []float32) {
	green, blue = green[:len(red)], blue[:len(red)]
	at := 0
	for i, r := range red {
		pixel := maps.V[at : at+3 : at+3]
		pixel[0], pixel[1], pixel[2] = r, green[i], blue[i]
		at += maps.Pitch
	}
}

// copyChannel copies channel c between its NCHW plane and the NHWC maps, beginning with pixel first of
// the maps.
func (t *transposeJob) copyChannel(maps tensor.Maps, plane []float32, first, c int) {
	v, pitch := maps.V[first*maps.Pitch+c:], maps.Pitch
	if t.toNHWC {
		for i, x := range plane {
			v[i*pitch] = x
		}
		return
	}
	for i := range plane {
		plane[i] = v[i*pitch]
	}
}

// transposed is the argument of the inner loops that convert between NCHW and NHWC.
// internal/gen depends on its layout.
type transposed struct {
	nchw              unsafe.Pointer
	nchwChannelStride uintptr // stride between channels in the NCHW data, in bytes
	nhwc              unsafe.Pointer
	nhwcPixelStride   uintptr // stride between pixels in the NHWC data, in bytes
	channelsDiv4      int     // number of channels, divided by 4
	pixelsDiv4        int     // number of pixels, divided by 4
}

// transposeKernels holds one instruction set's loops from NCHW to NHWC and back.
type transposeKernels struct {
	nchwToNHWC, nhwcToNCHW func(a *transposed)
}

var copyLoops = isa.Table[transposeKernels]{isa.Generic: {
	nchwToNHWC: func(a *transposed) {
		a.forEachElement(func(plane, pixel *float32) { *pixel = *plane })
	},
	nhwcToNCHW: func(a *transposed) {
		a.forEachElement(func(plane, pixel *float32) { *plane = *pixel })
	},
}}

func (a *transposed) forEachElement(f func(plane, pixel *float32)) {
	for c := range 4 * a.channelsDiv4 {
		for i := range 4 * a.pixelsDiv4 {
			f(isa.Float32At(a.nchw, uintptr(c)*a.nchwChannelStride, i), isa.Float32At(a.nhwc, uintptr(i)*a.nhwcPixelStride, c))
		}
	}
}
