// Package pooling computes max pooling and average pooling, forward and backward.
package pooling

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// Shape is the shape of a pooling, as kernels.Pool2D describes it.
type Shape struct {
	C, H, W, KH, KW              int
	StrideH, StrideW, PadH, PadW int
	CountPad, ReLU, Ceil         bool
}

func (s Shape) OutH() int { return outputs(s.StrideH, s.PadH, s.KH, s.H, s.Ceil) }
func (s Shape) OutW() int { return outputs(s.StrideW, s.PadW, s.KW, s.W, s.Ceil) }
func (s Shape) In() int   { return s.C * s.H * s.W }
func (s Shape) Out() int  { return s.C * s.OutH() * s.OutW() }

// outputs returns the number of windows along an axis, or 0 if the input is too small.
func outputs(stride, pad, kernel, size int, ceil bool) int {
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
	noArg   = 255 // in all bytes of the arg of an output that passes no gradient on
	wideArg = 4   // bytes of a position in a wide window
)

// Wide reports whether a window has more positions than a byte can tell from noArg.
func (s Shape) Wide() bool { return s.KH*s.KW > noArg }

func (s Shape) ArgBytes() int {
	if s.Wide() {
		return wideArg * s.Out()
	}
	return s.Out()
}

// tiles reports whether the windows lie side by side, without overlaps or gaps between them.
func (s Shape) tiles() bool {
	rows, columns := s.StrideH == s.KH || s.OutH() == 1, s.StrideW == s.KW || s.OutW() == 1
	return rows && columns
}

// Window returns the part of window i that lies inside of the input.
func Window(i, stride, pad, kernel, size int) (low, high int) {
	low = i*stride - pad
	return max(low, 0), min(low+kernel, size)
}

// Count returns the divisor of a window's mean.
func (s *Shape) Count(oh, ow int) int {
	if s.CountPad {
		return min(s.KH, s.H+2*s.PadH-oh*s.StrideH) * min(s.KW, s.W+2*s.PadW-ow*s.StrideW)
	}
	h0, h1 := Window(oh, s.StrideH, s.PadH, s.KH, s.H)
	w0, w1 := Window(ow, s.StrideW, s.PadW, s.KW, s.W)
	return (h1 - h0) * (w1 - w0)
}

// job is the job of all poolings. A task is some rows of out, or of in if the job gathers.
type job struct {
	s          Shape
	n          int
	in, out    tensor.Maps // the pooling's input and output, or their gradients
	arg        []uint8
	add        bool
	op         Op
	variant    variant
	outH, outW int
	height     int // rows of an example
	batch      int // rows of a task
}

// A space is a thread's memory.
type space struct {
	windows windows
	sums    []sum // of a row of the input under wide windows
}

var (
	jobs   = threads.NewLocal[job]()
	spaces = threads.NewLocal[space]()
)

// Run computes Max, Avg, MaxBackward or AvgBackward for n examples. Backward, x is the gradient of
// the output and y that of the input.
func Run(p *threads.Pool, op Op, s Shape, n int, x, y tensor.Maps, arg []uint8, add bool) {
	j := jobs.Of(p.Caller())
	*j = job{s: s, n: n, in: x, out: y, arg: arg, add: add, op: op, outH: s.OutH(), outW: s.OutW()}
	j.chooseLoop()
	j.height, j.batch = j.outH, max(1, threads.TaskFloats*j.outH/s.In())
	if j.gathers() {
		j.planGathering(p)
	}
	p.Run((j.n*j.height+j.batch-1)/j.batch, j)
	*j = job{}
}

// chooseLoop replaces the caller's op by the loop that computes it.
func (j *job) chooseLoop() {
	if j.gathers() {
		j.in, j.out = j.out, j.in
		if j.streams() {
			j.variant = streamed
		}
	}
	if j.arg != nil && j.s.Wide() {
		j.variant = wide
	}
	switch {
	case j.op == Max && j.arg != nil:
		j.op = MaxArg
	case j.op == MaxBackward && j.s.tiles():
		j.op = MaxSpread
	case j.op == AvgBackward && j.s.tiles():
		j.op = AvgSpread
	}
}

func (j *job) gathers() bool { return j.op == MaxBackward || j.op == AvgBackward }

// Streamed is the smallest result, in floats, that is written with non-temporal stores, if
// nothing is added to it. One of this size would not stay in the cache, and such stores save
// reading its cache lines first.
var Streamed = 1 << 23

func (j *job) streams() bool {
	return !j.add && j.n*j.s.In() >= Streamed && j.in.Pitch%tensor.VectorGroup == 0 && j.s.C%tensor.VectorGroup == 0 &&
		uintptr(unsafe.Pointer(unsafe.SliceData(j.in.V)))%floats.Alignment == 0
}

func (j *job) Do(th *threads.Thread, task int) {
	a, end := &spaces.Of(th).windows, min((task+1)*j.batch, j.n*j.height)
	for i := task * j.batch; i < end; {
		n, low := i/j.height, i%j.height
		high := min(low+end-i, j.height)
		i += high - low
		if j.gathers() {
			j.gather(th, n, low, high)
			continue
		}
		for oh := low; oh < high; oh++ {
			j.windowsRow(a, n, oh)
			if j.op == MaxSpread || j.op == AvgSpread {
				j.clearMargins(a, n, oh)
			}
		}
	}
}

// columns returns the columns of the input under window ow, and how many windows from there on go in
// one call: all whole ones, or one that an edge cuts.
func (s *Shape) columns(ow int) (w0, w1, run int) {
	if w0, w1 = Window(ow, s.StrideW, s.PadW, s.KW, s.W); w1-w0 < s.KW {
		return w0, w1, 1
	}
	return w0, w1, (s.W+s.PadW-s.KW)/s.StrideW - ow + 1
}

// windowsRow runs the loop over the windows of row oh of example n.
func (j *job) windowsRow(a *windows, n, oh int) {
	s := &j.s
	h0, h1 := Window(oh, s.StrideH, s.PadH, s.KH, s.H)
	argStep, none := s.C, int32(noArg)
	if j.variant == wide {
		argStep, none = wideArg*s.C, -1
	}
	for ow := 0; ow < j.outW; {
		w0, w1, run := s.columns(ow)
		k := (h0+s.PadH-oh*s.StrideH)*s.KW + w0 + s.PadW - ow*s.StrideW
		pixel := (n*j.outH+oh)*j.outW + ow
		*a = windows{
			x:    j.in.At((n*s.H+h0)*s.W+w0, 0),
			xCol: uintptr(4 * j.in.Pitch), xSeg: uintptr(4 * j.in.Pitch * (s.W - w1 + w0)),
			xStep: uintptr(4 * j.in.Pitch * s.StrideW), below: uintptr(4 * j.in.Pitch * s.StrideH * s.W),
			y: j.out.At(pixel, 0), yStep: uintptr(4 * j.out.Pitch),
			rows: h1 - h0, cols: w1 - w0, pixels: run, n: s.C,
			k: int32(k), kCol: 1, kSeg: int32(s.KW - w1 + w0),
			count: float32(s.Count(oh, ow)), add: isa.Flag(j.add),
		}
		if s.ReLU {
			a.none = none
		}
		if j.arg != nil {
			a.arg, a.argStep = unsafe.Pointer(&j.arg[pixel*argStep]), uintptr(argStep)
		}
		a.apply(j.op, a.variant(j.op, j.variant))
		ow += run
	}
}

// clearMargins gives an empty sum to the pixels that no window covers: those to the right of row oh of
// the windows, and those below the last row.
func (j *job) clearMargins(a *windows, n, oh int) {
	s := &j.s
	empty := func(ih, iw, pixels int) {
		if pixels > 0 {
			*a = windows{y: j.in.At((n*s.H+ih)*s.W+iw, 0), yStep: uintptr(4 * j.in.Pitch), pixels: pixels, n: s.C, add: isa.Flag(j.add)}
			a.apply(AvgBackward, plain)
		}
	}
	h0, h1 := Window(oh, s.StrideH, s.PadH, s.KH, s.H)
	_, right := Window(j.outW-1, s.StrideW, s.PadW, s.KW, s.W)
	for ih := h0; ih < h1; ih++ {
		empty(ih, right, s.W-right)
	}
	if oh == j.outH-1 {
		empty(h1, 0, (s.H-h1)*s.W)
	}
}
