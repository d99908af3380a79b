// Package pooling computes max pooling and average pooling of NHWC feature
// maps, forward and backward. Package kernels documents the formulas and the
// reduction order, at MaxPoolForward and its neighbours.
//
// Start with Run, which divides a pooling among tasks, and with the type
// windows, which is the argument of all inner loops. The backward pass has two
// forms. If the pooling windows tile the input, each window scatters its
// gradient to its pixels. Otherwise each input pixel gathers the gradients of
// the windows that cover it. The other files are:
//
//	windows.go   the argument of the inner loops, and their generic versions in Go
//	gather.go    the gathering backward pass
//	rows.go      max pooling of a few rows, for fusion with a convolution
//	adaptive.go  adaptive pooling
//
// The tests of package kernels cover this package: go test ./kernels -run Pool
package pooling

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// Shape describes a 2-D pooling of one example: the input's size, and the
// window's size, stride and padding. It has the same fields as kernels.Pool2D,
// which documents them.
type Shape struct {
	C, H, W, KH, KW              int
	StrideH, StrideW, PadH, PadW int
	CountPad, ReLU, Ceil         bool
}

func (s Shape) OutH() int           { return outputSize(s.StrideH, s.PadH, s.KH, s.H, s.Ceil) }
func (s Shape) OutW() int           { return outputSize(s.StrideW, s.PadW, s.KW, s.W, s.Ceil) }
func (s Shape) InputElements() int  { return s.C * s.H * s.W }
func (s Shape) OutputElements() int { return s.C * s.OutH() * s.OutW() }

// outputSize returns the number of pooling windows along one axis of the input,
// or 0 if the input is too small for a window. ceil rounds the number up, as
// PyTorch's ceil_mode does.
func outputSize(stride, pad, kernel, size int, ceil bool) int {
	lastStart := size + 2*pad - kernel
	if ceil {
		lastStart = min(lastStart+stride, size+pad) - 1
	}
	if lastStart < 0 {
		return 0
	}
	return lastStart/stride + 1
}

const (
	// noGradientArgmax marks an output of max pooling that passes no gradient
	// back, because the ReLU before the pooling blocks it. Every byte of that
	// output's argmax has this value.
	noGradientArgmax = 255
	// wideArgmaxBytes is the size of an argmax index for pooling windows with
	// more than 255 positions, and for adaptive pooling. Other argmax indices
	// take one byte.
	wideArgmaxBytes = 4
)

// NeedsWideArgmax reports whether a pooling window has more than 255 positions, so that
// its argmax index needs four bytes instead of one. The byte value 255 is
// reserved for noGradientArgmax.
func (s Shape) NeedsWideArgmax() bool { return s.KH*s.KW > noGradientArgmax }

func (s Shape) ArgmaxBytesPerExample() int {
	if s.NeedsWideArgmax() {
		return wideArgmaxBytes * s.OutputElements()
	}
	return s.OutputElements()
}

// windowsTileInput reports whether the pooling windows lie side by side,
// without overlaps or gaps between them.
func (s Shape) windowsTileInput() bool {
	rows, columns := s.StrideH == s.KH || s.OutH() == 1, s.StrideW == s.KW || s.OutW() == 1
	return rows && columns
}

// WindowInputRange returns the input positions [low, high) that pooling window i covers
// along one axis. The range excludes the padding.
func WindowInputRange(i, stride, pad, kernel, size int) (low, high int) {
	low = i*stride - pad
	return max(low, 0), min(low+kernel, size)
}

// AverageDivisor returns the number by which average pooling divides the sum of the
// window at output position (oh, ow). It is the number of the window's pixels,
// including the padding only if CountPad is set.
func (s *Shape) AverageDivisor(oh, ow int) int {
	if s.CountPad {
		return min(s.KH, s.H+2*s.PadH-oh*s.StrideH) * min(s.KW, s.W+2*s.PadW-ow*s.StrideW)
	}
	h0, h1 := WindowInputRange(oh, s.StrideH, s.PadH, s.KH, s.H)
	w0, w1 := WindowInputRange(ow, s.StrideW, s.PadW, s.KW, s.W)
	return (h1 - h0) * (w1 - w0)
}

// A poolingJob is the thread pool job of one forward or backward call of max or
// average pooling. Each task computes a range of rows. These are rows of the
// pooling's output, or rows of its input if the backward pass gathers
// gradients. The tasks only read the job's fields.
type poolingJob struct {
	shape       Shape
	numExamples int
	// in and out are the pooling's input and output feature maps. In the
	// backward pass they are the gradients of the input and of the output.
	in, out        tensor.Maps
	argmax         []uint8
	accumulate     bool
	op             Op
	variant        loopVariant
	outH, outW     int
	rowsPerExample int
	rowsPerTask    int
}

// A threadScratch holds the memory that one thread reuses from one pooling task
// to the next.
type threadScratch struct {
	loopArgs windows
	// inputGradRowSums has an accumulator for each pixel and channel of one row
	// of the input gradient. Only the backward pass of max pooling with
	// four-byte argmax indices uses it.
	inputGradRowSums []blockedSum
}

var (
	jobByThread     = threads.NewLocal[poolingJob]()
	scratchByThread = threads.NewLocal[threadScratch]()
)

// Run computes max or average pooling of numExamples examples on the thread
// pool. op is Max, Avg, MaxBackward or AvgBackward. Run reads x and writes y,
// so in the backward pass x is the output gradient and y is the input gradient.
// With add, the backward pass adds to y. argmax holds the positions of the
// maxima; it is nil for average pooling, and may be nil for Max.
func Run(p *threads.Pool, op Op, s Shape, numExamples int, x, y tensor.Maps, argmax []uint8, add bool) {
	j := jobByThread.Of(p.Caller())
	*j = poolingJob{shape: s, numExamples: numExamples, in: x, out: y, argmax: argmax, accumulate: add, op: op, outH: s.OutH(), outW: s.OutW()}
	j.chooseLoop()
	j.rowsPerExample, j.rowsPerTask = j.outH, max(1, threads.TaskFloats*j.outH/s.InputElements())
	if j.isGatherBackward() {
		j.planGatherBackwardTasks(p)
	}
	p.Run((j.numExamples*j.rowsPerExample+j.rowsPerTask-1)/j.rowsPerTask, j)
	*j = poolingJob{}
}

// chooseLoop replaces the pooling operation that the caller requested by the
// inner loop and the loop variant that compute it. For a backward pass it also
// swaps in and out, so that in is the gradient of the pooling's input.
func (j *poolingJob) chooseLoop() {
	if j.isGatherBackward() {
		j.in, j.out = j.out, j.in
		if j.usesNonTemporalStores() {
			j.variant = streamed
		}
	}
	if j.argmax != nil && j.shape.NeedsWideArgmax() {
		j.variant = wide
	}
	switch {
	case j.op == Max && j.argmax != nil:
		j.op = MaxArg
	case j.op == MaxBackward && j.shape.windowsTileInput():
		j.op = MaxSpread
	case j.op == AvgBackward && j.shape.windowsTileInput():
		j.op = AvgSpread
	}
}

func (j *poolingJob) isGatherBackward() bool { return j.op == MaxBackward || j.op == AvgBackward }

// MinNonTemporalGradFloats is the size, in floats, from which pooling's backward pass writes
// the input gradient with non-temporal stores, unless it adds to the gradient.
// A gradient of this size would not stay in the cache, and non-temporal stores
// avoid reading its cache lines first. It is a variable so that tests can lower
// it.
var MinNonTemporalGradFloats = 1 << 23

func (j *poolingJob) usesNonTemporalStores() bool {
	return !j.accumulate && j.numExamples*j.shape.InputElements() >= MinNonTemporalGradFloats && j.in.Pitch%tensor.MaxVectorFloats == 0 && j.shape.C%tensor.MaxVectorFloats == 0 &&
		uintptr(unsafe.Pointer(unsafe.SliceData(j.in.V)))%floats.Alignment == 0
}

func (j *poolingJob) Do(th *threads.Thread, task int) {
	a, end := &scratchByThread.Of(th).loopArgs, min((task+1)*j.rowsPerTask, j.numExamples*j.rowsPerExample)
	for i := task * j.rowsPerTask; i < end; {
		n, low := i/j.rowsPerExample, i%j.rowsPerExample
		high := min(low+end-i, j.rowsPerExample)
		i += high - low
		if j.isGatherBackward() {
			j.gatherInputGradRows(th, n, low, high)
			continue
		}
		for oh := low; oh < high; oh++ {
			j.runWindowRow(a, n, oh)
			if j.op == MaxSpread || j.op == AvgSpread {
				j.zeroUncoveredInputGrad(a, n, oh)
			}
		}
	}
}

// windowColumnsAndRunLength returns the input columns [w0, w1) of the pooling window in
// output column ow. numWindows is the number of windows, beginning with that
// one, that one call of an inner loop can compute: all remaining complete
// windows of the row, or 1 if the image's edge cuts the window.
func (s *Shape) windowColumnsAndRunLength(ow int) (w0, w1, numWindows int) {
	if w0, w1 = WindowInputRange(ow, s.StrideW, s.PadW, s.KW, s.W); w1-w0 < s.KW {
		return w0, w1, 1
	}
	return w0, w1, (s.W+s.PadW-s.KW)/s.StrideW - ow + 1
}

// runWindowRow runs the job's inner loop on all pooling windows of output row
// oh of one example.
func (j *poolingJob) runWindowRow(a *windows, example, oh int) {
	s := &j.shape
	h0, h1 := WindowInputRange(oh, s.StrideH, s.PadH, s.KH, s.H)
	argStep, none := s.C, int32(noGradientArgmax)
	if j.variant == wide {
		argStep, none = wideArgmaxBytes*s.C, -1
	}
	for ow := 0; ow < j.outW; {
		w0, w1, run := s.windowColumnsAndRunLength(ow)
		k := (h0+s.PadH-oh*s.StrideH)*s.KW + w0 + s.PadW - ow*s.StrideW
		pixel := (example*j.outH+oh)*j.outW + ow
		*a = windows{
			x:             j.in.Address((example*s.H+h0)*s.W+w0, 0),
			xColumnStride: uintptr(4 * j.in.Pitch), xWindowRowSkipBytes: uintptr(4 * j.in.Pitch * (s.W - w1 + w0)),
			xWindowStride: uintptr(4 * j.in.Pitch * s.StrideW), offsetToWindowBelow: uintptr(4 * j.in.Pitch * s.StrideH * s.W),
			y: j.out.Address(pixel, 0), yPixelStride: uintptr(4 * j.out.Pitch),
			windowHeight: h1 - h0, windowWidth: w1 - w0, numWindows: run, numChannels: s.C,
			firstArgmaxIndex: int32(k), argmaxIndexColumnStep: 1, argmaxIndexRowSkip: int32(s.KW - w1 + w0),
			avgPoolDivisor: float32(s.AverageDivisor(oh, ow)), addsToInputGrad: isa.BoolToUintptr(j.accumulate),
		}
		if s.ReLU {
			a.noGradientArgmaxMask = none
		}
		if j.argmax != nil {
			a.argmax, a.argmaxWindowStride = unsafe.Pointer(&j.argmax[pixel*argStep]), uintptr(argStep)
		}
		a.runLoop(j.op, a.fastestVariant(j.op, j.variant))
		ow += run
	}
}

// zeroUncoveredInputGrad writes a gradient of zero to the input pixels that no
// pooling window covers, or adds +0 if the job accumulates. It handles the
// pixels to the right of the windows of output row oh. For the last output row,
// it also handles the input rows below the windows.
func (j *poolingJob) zeroUncoveredInputGrad(a *windows, example, oh int) {
	s := &j.shape
	empty := func(ih, iw, pixels int) {
		if pixels > 0 {
			*a = windows{y: j.in.Address((example*s.H+ih)*s.W+iw, 0), yPixelStride: uintptr(4 * j.in.Pitch), numWindows: pixels, numChannels: s.C, addsToInputGrad: isa.BoolToUintptr(j.accumulate)}
			a.runLoop(AvgBackward, plain)
		}
	}
	h0, h1 := WindowInputRange(oh, s.StrideH, s.PadH, s.KH, s.H)
	_, right := WindowInputRange(j.outW-1, s.StrideW, s.PadW, s.KW, s.W)
	for ih := h0; ih < h1; ih++ {
		empty(ih, right, s.W-right)
	}
	if oh == j.outH-1 {
		empty(h1, 0, (s.H-h1)*s.W)
	}
}
