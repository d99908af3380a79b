// Package pooling computes max pooling and average pooling, forward and backward.
package pooling

import (
	"encoding/binary"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// Shape is the shape of a pooling, as kernels.Pool2D describes it.
type Shape struct {
	C, H, W, KH, KW              int
	StrideH, StrideW, PadH, PadW int
	CountPad, ReLU               bool
}

func (s Shape) OutH() int { return (s.H+2*s.PadH-s.KH)/s.StrideH + 1 }
func (s Shape) OutW() int { return (s.W+2*s.PadW-s.KW)/s.StrideW + 1 }
func (s Shape) In() int   { return s.C * s.H * s.W }
func (s Shape) Out() int  { return s.C * s.OutH() * s.OutW() }

// noArg is the arg of an output that passes no gradient on.
const noArg = 255

// Window returns the part of window i that lies inside of the input.
func Window(i, stride, pad, kernel, size int) (low, high int) {
	low = i*stride - pad
	return max(low, 0), min(low+kernel, size)
}

// covering returns which of the outs windows cover input i: those from low to high−1.
func covering(i, stride, pad, kernel, outs int) (low, high int) {
	// Window o covers o·stride−pad … o·stride−pad+kernel−1.
	low = max(0, (i+pad-kernel+stride)/stride)
	return low, max(low, min((i+pad)/stride+1, outs))
}

func (s *Shape) count(h0, h1, w0, w1 int) float32 {
	if s.CountPad {
		return float32(s.KH * s.KW)
	}
	return float32((h1 - h0) * (w1 - w0))
}

// job is the job of all poolings. A task is some rows of y.
type job struct {
	s        Shape
	n        int
	x, y     tensor.Maps
	arg      []uint8
	add      bool
	op       Op
	backward bool
	wide     bool // max pooling by the loops for wide windows
	outH     int  // of the forward pass
	outW     int
	height   int // of y
	batch    int // rows of a task
}

// A space is a thread's memory.
type space struct {
	windows windows
	where   []uint32 // the position of each channel's maximum in a wide window
	sums    []sum    // of a row of the input under wide windows
}

var (
	jobs   = threads.NewLocal[job]()
	spaces = threads.NewLocal[space]()
)

// Run computes op for n examples. Backward, x is the gradient of the output and y that of the input.
func Run(p *threads.Pool, op Op, s Shape, n int, x, y tensor.Maps, arg []uint8, add bool) {
	j := jobs.Of(p.Caller())
	*j = job{s: s, n: n, x: x, y: y, arg: arg, add: add, op: op}
	j.backward, j.wide = op == MaxBackward || op == AvgBackward, op < Avg && s.Wide()
	for i := 0; j.wide && i < p.Threads(); i++ {
		a := spaces.Of(p.Thread(i))
		a.where, a.sums = floats.Grown(a.where, j.s.C), floats.Grown(a.sums, j.s.W*j.s.C)
	}
	j.outH, j.outW = j.s.OutH(), j.s.OutW()
	j.height, j.batch = j.outH, max(1, threads.TaskFloats/(j.outW*s.C))
	if j.backward {
		j.height, j.batch = s.H, max(1, threads.TaskFloats/(s.W*s.C))
	}
	if j.backward && j.streams() {
		j.op++ // select the version with non-temporal stores
	}
	p.Run((j.n*j.height+j.batch-1)/j.batch, j)
	*j = job{}
}

// Streamed is the smallest result, in floats, that is written with non-temporal stores, if
// nothing is added to it. One of this size would not stay in the cache, and such stores save
// reading its cache lines first.
var Streamed = 1 << 23

func (j *job) streams() bool {
	return !j.add && j.n*j.s.In() >= Streamed && j.y.Pitch%tensor.VectorGroup == 0 && j.s.C%tensor.VectorGroup == 0 &&
		uintptr(unsafe.Pointer(unsafe.SliceData(j.y.V)))%floats.Alignment == 0
}

func (j *job) Do(th *threads.Thread, task int) {
	low, a := task*j.batch, spaces.Of(th)
	for i := low; i < min(low+j.batch, j.n*j.height); i++ {
		switch n, row := i/j.height, i%j.height; {
		case j.wide && j.backward:
			j.wideBackwardRow(a.sums, n, row)
		case j.wide:
			j.wideForwardRow(a.where, n, row)
		case j.backward:
			j.backwardRow(&a.windows, n, row)
		default:
			j.forwardRow(&a.windows, n, row)
		}
	}
}

// forwardRow computes row oh of example n. Neighbouring pixels with whole windows go in one
// call.
func (j *job) forwardRow(a *windows, n, oh int) {
	s := &j.s
	h0, h1 := Window(oh, s.StrideH, s.PadH, s.KH, s.H)
	for ow := 0; ow < j.outW; {
		w0, w1 := Window(ow, s.StrideW, s.PadW, s.KW, s.W)
		k := (h0+s.PadH-oh*s.StrideH)*s.KW + w0 + s.PadW - ow*s.StrideW
		run := 1
		if w1-w0 == s.KW {
			run = (s.W+s.PadW-s.KW)/s.StrideW - ow + 1 // windows that end inside
		}
		pixel := (n*j.outH+oh)*j.outW + ow
		*a = windows{
			x:    j.x.At((n*s.H+h0)*s.W+w0, 0),
			xCol: uintptr(4 * j.x.Pitch), xSeg: uintptr(4 * j.x.Pitch * (s.W - w1 + w0)),
			xStep: uintptr(4 * j.x.Pitch * s.StrideW),
			y:     j.y.At(pixel, 0), yStep: uintptr(4 * j.y.Pitch),
			rows: h1 - h0, cols: w1 - w0, pixels: run, n: s.C,
			k: int32(k), kCol: 1, kSeg: int32(s.KW - w1 + w0),
			count: s.count(h0, h1, w0, w1),
		}
		if s.ReLU {
			a.none = noArg
		}
		op := j.op
		if j.arg != nil {
			a.arg, a.argStep = unsafe.Pointer(&j.arg[pixel*s.C]), uintptr(s.C)
			op = MaxArg
		}
		a.apply(op)
		ow += run
	}
}

// backwardRow computes row ih of example n. Every StrideW-th pixel of a row has its windows in
// the same places relative to it, as long as their number is the same. Such pixels go in one
// call.
func (j *job) backwardRow(a *windows, n, ih int) {
	s := &j.s
	h0, h1 := covering(ih, s.StrideH, s.PadH, s.KH, j.outH)
	for phase := range min(s.StrideW, s.W) {
		for iw := phase; iw < s.W; {
			w0, w1 := covering(iw, s.StrideW, s.PadW, s.KW, j.outW)
			run := 1
			for next := iw + s.StrideW; next < s.W; next += s.StrideW {
				if v0, v1 := covering(next, s.StrideW, s.PadW, s.KW, j.outW); v0 != w0+run || v1 != w1+run {
					break
				}
				run++
			}
			j.backwardRun(a, n, ih, iw, run, h0, h1, w0, w1)
			iw += run * s.StrideW
		}
	}
}

// backwardRun computes run pixels from (ih, iw) on, StrideW apart. The windows h0 … h1−1 and
// w0 … w1−1 cover the first.
func (j *job) backwardRun(a *windows, n, ih, iw, run, h0, h1, w0, w1 int) {
	s := &j.s
	rest := j.outW - w1 + w0 // pixels to the next row of windows
	*a = windows{
		xCol: uintptr(4 * j.x.Pitch), xSeg: uintptr(4 * j.x.Pitch * rest), xStep: uintptr(4 * j.x.Pitch),
		y: j.y.At((n*s.H+ih)*s.W+iw, 0), yStep: uintptr(4 * j.y.Pitch * s.StrideW),
		argCol: uintptr(s.C), argSeg: uintptr(s.C * rest), argStep: uintptr(s.C),
		rows: h1 - h0, cols: w1 - w0, pixels: run, n: s.C,
		k:     int32((ih+s.PadH-h0*s.StrideH)*s.KW + iw + s.PadW - w0*s.StrideW),
		kCol:  int32(-s.StrideW),
		kSeg:  int32(-s.StrideH*s.KW + s.StrideW*(w1-w0)),
		count: float32(s.KH * s.KW),
	}
	if j.add {
		a.add = 1
	}
	op := j.op
	if h0 == h1 || w0 == w1 {
		a.rows, a.cols = 0, 0
		a.apply(op)
		return
	}
	pixel := (n*j.outH+h0)*j.outW + w0
	a.x = j.x.At(pixel, 0)
	if j.arg != nil {
		a.arg = unsafe.Pointer(&j.arg[pixel*s.C])
	}
	if op >= Avg && !s.CountPad && (s.PadH > 0 || s.PadW > 0) {
		a.s, a.oh, a.ow = s, h0, w0
	}
	a.apply(op)
}

// MaxRows computes the first rows of one example's max pooling on the calling thread.
func MaxRows(th *threads.Thread, s Shape, rows int, x, y tensor.Maps) {
	j := job{s: s, x: x, y: y, op: Max, outW: s.OutW()}
	for row := range rows {
		j.forwardRow(&spaces.Of(th).windows, 0, row)
	}
}

// The rest of this file is max pooling for windows whose positions do not fit the byte that the generated
// loops have for them. All implementations use these loops.

const (
	wideArg   = 4         // bytes of a position
	noWideArg = 1<<32 - 1 // is to them what noArg is to a byte
)

// Wide reports whether a window has more positions than a byte can tell from noArg.
func (s Shape) Wide() bool { return s.KH*s.KW > noArg }

func (s Shape) ArgBytes() int {
	if s.Wide() {
		return wideArg * s.Out()
	}
	return s.Out()
}

// wideForwardRow computes row oh of example n.
func (j *job) wideForwardRow(where []uint32, n, oh int) {
	s := &j.s
	h0, h1 := Window(oh, s.StrideH, s.PadH, s.KH, s.H)
	for ow := range j.outW {
		w0, w1 := Window(ow, s.StrideW, s.PadW, s.KW, s.W)
		pixel := (n*j.outH+oh)*j.outW + ow
		best := j.y.From(pixel).V[:s.C]
		for h := h0; h < h1; h++ {
			for w := w0; w < w1; w++ {
				k := (h+s.PadH-oh*s.StrideH)*s.KW + w + s.PadW - ow*s.StrideW
				raise(best, where, j.x.From((n*s.H+h)*s.W+w).V, uint32(k), h == h0 && w == w0)
			}
		}
		if j.arg == nil {
			continue
		}
		for c, k := range where[:s.C] {
			if s.ReLU && !(best[c] > 0) {
				k = noWideArg
			}
			binary.LittleEndian.PutUint32(j.arg[wideArg*(pixel*s.C+c):], k)
		}
	}
}

// raise takes those channels of x, the pixel at position k, that exceed the best ones so far.
func raise(best []float32, where []uint32, x []float32, k uint32, first bool) {
	where = where[:len(best)]
	for c, v := range x[:len(best)] {
		if v > best[c] || v != v || first {
			best[c], where[c] = v, k
		}
	}
}

// wideBackwardRow computes row ih of example n. It visits each window that covers the row
// once, not once for each pixel.
func (j *job) wideBackwardRow(sums []sum, n, ih int) {
	s := &j.s
	clear(sums)
	h0, h1 := covering(ih, s.StrideH, s.PadH, s.KH, j.outH)
	for oh := h0; oh < h1; oh++ {
		first := uint32((ih + s.PadH - oh*s.StrideH) * s.KW) // the row's first position in the window
		for ow := range j.outW {
			pixel := (n*j.outH+oh)*j.outW + ow
			for c, g := range j.x.From(pixel).V[:s.C] {
				if kw := binary.LittleEndian.Uint32(j.arg[wideArg*(pixel*s.C+c):]) - first; kw < uint32(s.KW) {
					sums[(ow*s.StrideW+int(kw)-s.PadW)*s.C+c].add(g)
				}
			}
		}
	}
	for iw := range s.W {
		gx, of := j.y.From((n*s.H+ih)*s.W + iw).V[:s.C], tensor.Plane(sums, iw, s.C)
		for c := range gx {
			if j.add {
				gx[c] += of[c].total()
			} else {
				gx[c] = of[c].total()
			}
		}
	}
}
