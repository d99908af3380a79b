package elementwise

import (
	"iter"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

var (
	layoutConversionJobs = threads.NewLocal[layoutConversionJob]()
	transposeLoopArgs    = threads.NewLocal[transposed]()
)

// A layoutConversionJob is the thread pool job that converts between NCHW and NHWC order. Each task handles a
// range of one example's pixels.
type layoutConversionJob struct {
	nhwc                               tensor.Maps
	nchw                               []float32
	numChannels, pixelsPerChannelPlane int
	toNHWC                             bool
	pixelsPerTask, tasksPerExample     int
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
		t := layoutConversionJobs.Of(p.Caller())
		*t = layoutConversionJob{nhwc: nhwc, nchw: nchw, numChannels: channels, pixelsPerChannelPlane: pixels, toNHWC: toNHWC}
		t.pixelsPerTask = max(16, threads.TaskFloats/t.numChannels&^3)
		t.tasksPerExample = (t.pixelsPerChannelPlane + t.pixelsPerTask - 1) / t.pixelsPerTask
		p.Run(numExamples*t.tasksPerExample, t)
		*t = layoutConversionJob{}
	}
}

// pixelsPerBlock returns how many pixels to transpose at a time. With all their channels, they roughly
// fit the L1 cache.
func (t *layoutConversionJob) pixelsPerBlock() int { return max(16, 4096/t.numChannels&^3) }

func (t *layoutConversionJob) Do(th *threads.Thread, task int) {
	example, low := task/t.tasksPerExample, task%t.tasksPerExample*t.pixelsPerTask
	maps, planes := t.nhwc.FromPixel(example*t.pixelsPerChannelPlane), t.nchw[example*t.pixelsPerChannelPlane*t.numChannels:][:t.pixelsPerChannelPlane*t.numChannels]
	high := min(low+t.pixelsPerTask, t.pixelsPerChannelPlane)
	for first := low; first < high; first += t.pixelsPerBlock() {
		t.transposeBlock(transposeLoopArgs.Of(th), maps, planes, first, min(t.pixelsPerBlock(), high-first))
	}
}

// transposeBlock converts count pixels between NCHW and NHWC, beginning with pixel first. If there are
// enough pixels and channels, it transposes squares of 4 pixels × 4 channels. The last squares may
// overlap the previous ones.
func (t *layoutConversionJob) transposeBlock(a *transposed, maps tensor.Maps, planes []float32, first, count int) {
	if t.numChannels == 3 && t.toNHWC {
		interleaveRGB(maps.FromPixel(first), planes[first:][:count], planes[t.pixelsPerChannelPlane+first:], planes[2*t.pixelsPerChannelPlane+first:])
		return
	}
	if t.numChannels < 4 || count < 4 {
		for c := range t.numChannels {
			t.copyChannel(maps, planes[c*t.pixelsPerChannelPlane+first:][:count], first, c)
		}
		return
	}
	loop := copyLoops.Active().nhwcToNCHW
	if t.toNHWC {
		loop = copyLoops.Active().nchwToNHWC
	}
	for c, channels := range coverWithMultiplesOf4(t.numChannels) {
		for pixel, pixels := range coverWithMultiplesOf4(count) {
			*a = transposed{
				nchw: unsafe.Pointer(&planes[c*t.pixelsPerChannelPlane+first+pixel]), nchwChannelStride: uintptr(4 * t.pixelsPerChannelPlane),
				nhwc: maps.Address(first+pixel, c), nhwcPixelStride: uintptr(4 * maps.Pitch),
				channelsDiv4: channels, pixelsDiv4: pixels,
			}
			loop(a)
		}
	}
}

// coverWithMultiplesOf4 covers n ≥ 4 elements with one or two runs whose lengths are multiples of 4. The
// second run overlaps the first. It yields the start of each run, and the run's length divided by 4.
func coverWithMultiplesOf4(n int) iter.Seq2[int, int] {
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
func (t *layoutConversionJob) copyChannel(maps tensor.Maps, plane []float32, first, c int) {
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

// layoutConversionKernels holds one instruction set's loops from NCHW to NHWC and back.
type layoutConversionKernels struct {
	nchwToNHWC, nhwcToNCHW func(a *transposed)
}

var copyLoops = isa.Table[layoutConversionKernels]{isa.Generic: {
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
