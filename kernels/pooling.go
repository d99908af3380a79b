package kernels

import (
	"unsafe"

	"convoy/internal/numeric/floats"
)

// MaxPoolForward computes, for each channel of x,
//
//	y[oh][ow] = max x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] over kh, kw
//
// over the positions inside of the image. It writes the position of the maximum, kh·KW+kw, to
// arg: the first of equal ones in row-major order. A NaN counts as greater than anything, a
// later one than an earlier one. x is [N][H][W][C]. y and arg, which is dense, are
// [N][OutH][OutW][C]. A position has one byte, or four in little-endian order if a window has
// more than 255 elements (Pool2D.ArgBytes). arg may be nil if no backward pass follows.
//
// With s.ReLU, x is the output of a ReLU, and MaxPoolBackward includes the gradient of that
// ReLU. To this end arg has all bits set, which is not a position, unless y > 0.
func MaxPoolForward(p *Pool, s Pool2D, n int, x, y Maps, arg []uint8) {
	const op = "MaxPoolForward"
	must(s.Check())
	x.check(op, "x", n*s.H*s.W, s.C)
	y.check(op, "y", n*s.OutH()*s.OutW(), s.C)
	if arg != nil {
		length(op, "arg", len(arg), n*s.ArgBytes())
	}
	p.pool(poolingJob{s: s, n: n, x: x, y: y, arg: arg, op: opMaxPool, wide: s.wide()})
}

// noArg is the arg of an output that passes no gradient on.
const noArg = 255

// MaxPoolBackward adds the gradient of each output to the input that was its maximum. For each
// input it computes
//
//	gx[ih][iw] = Σ gy[oh][ow] where arg[oh][ow] is (ih, iw)
//
// over the windows that cover the input, in row-major order from +0. With add, the sum is
// added to gx. gy and arg are [N][OutH][OutW][C], gx [N][H][W][C].
func MaxPoolBackward(p *Pool, s Pool2D, n int, gy Maps, arg []uint8, gx Maps, add bool) {
	const op = "MaxPoolBackward"
	must(s.Check())
	gy.check(op, "gy", n*s.OutH()*s.OutW(), s.C)
	length(op, "arg", len(arg), n*s.ArgBytes())
	gx.check(op, "gx", n*s.H*s.W, s.C)
	p.pool(poolingJob{s: s, n: n, x: gy, y: gx, arg: arg, add: add, op: opMaxPoolBackward, backward: true, wide: s.wide()})
}

// AvgPoolForward computes, for each channel of x,
//
//	y[oh][ow] = Σ x[oh·StrideH+kh−PadH][ow·StrideW+kw−PadW] / count
//
// over the kh, kw in row-major order that lie inside of the image, with a true division. count
// is KH·KW if CountPad is set, else the number of terms. The sum is cut after every 256 terms.
// Each piece starts at +0, and the pieces are added in order to the first. x is [N][H][W][C],
// y [N][OutH][OutW][C].
func AvgPoolForward(p *Pool, s Pool2D, n int, x, y Maps) {
	const op = "AvgPoolForward"
	must(s.Check())
	x.check(op, "x", n*s.H*s.W, s.C)
	y.check(op, "y", n*s.OutH()*s.OutW(), s.C)
	p.pool(poolingJob{s: s, n: n, x: x, y: y, op: opAvgPool})
}

// AvgPoolBackward spreads the gradient of each output evenly over its window. For each input
// it computes
//
//	gx[ih][iw] = Σ gy[oh][ow] / count
//
// over the windows that cover the input, in row-major order, cut as in AvgPoolForward. With
// add, the sum is added to gx. gy is [N][OutH][OutW][C], gx [N][H][W][C].
func AvgPoolBackward(p *Pool, s Pool2D, n int, gy, gx Maps, add bool) {
	const op = "AvgPoolBackward"
	must(s.Check())
	gy.check(op, "gy", n*s.OutH()*s.OutW(), s.C)
	gx.check(op, "gx", n*s.H*s.W, s.C)
	p.pool(poolingJob{s: s, n: n, x: gy, y: gx, add: add, op: opAvgPoolBackward, backward: true})
}

// window returns the part of window i that lies inside of the input.
func window(i, stride, pad, kernel, size int) (low, high int) {
	low = i*stride - pad
	return max(low, 0), min(low+kernel, size)
}

// covering returns which of the outs windows cover input i: those from low to high−1.
func covering(i, stride, pad, kernel, outs int) (low, high int) {
	// Window o covers o·stride−pad … o·stride−pad+kernel−1.
	low = max(0, (i+pad-kernel+stride)/stride)
	return low, max(low, min((i+pad)/stride+1, outs))
}

func (s *Pool2D) count(h0, h1, w0, w1 int) float32 {
	if s.CountPad {
		return float32(s.KH * s.KW)
	}
	return float32((h1 - h0) * (w1 - w0))
}

// poolingJob is the job of all poolings. A task is some rows of y. Forward, x and y are the
// maps before and after pooling. Backward, x is the gradient of the output and y that of the
// input.
type poolingJob struct {
	s        Pool2D
	n        int
	x, y     Maps
	arg      []uint8
	add      bool
	op       poolingOp
	backward bool
	wide     bool // max pooling by the loops of pooling_wide.go
	outH     int  // of the forward pass
	outW     int
	batch    int            // rows of a task
	spaces   []poolingSpace // one for each thread
}

// A poolingSpace is a thread's memory.
type poolingSpace struct {
	windows windows
	where   []uint32 // the position of each channel's maximum in a wide window
	sums    []sum    // of a row of the input under wide windows
}

func (p *Pool) pool(j poolingJob) {
	j.spaces = p.ops.pooling.spaces
	if len(j.spaces) < p.threads {
		j.spaces = make([]poolingSpace, p.threads)
	}
	for i := 0; j.wide && i < p.threads; i++ {
		a := &j.spaces[i]
		a.where, a.sums = floats.Grown(a.where, j.s.C), floats.Grown(a.sums, j.s.W*j.s.C)
	}
	j.outH, j.outW = j.s.OutH(), j.s.OutW()
	j.batch = max(1, taskFloats/(j.width()*j.s.C))
	if j.backward && j.streams() {
		j.op++ // select the version with non-temporal stores
	}
	p.ops.pooling = j
	p.run((j.n*j.height()+j.batch-1)/j.batch, &p.ops.pooling)
	p.ops.pooling = poolingJob{spaces: j.spaces}
}

// streamed is the smallest result, in floats, that is written with non-temporal stores, if
// nothing is added to it. One of this size would not stay in the cache, and such stores save
// reading its cache lines first.
var streamed = 1 << 23

func (j *poolingJob) streams() bool {
	return !j.add && j.n*j.s.In() >= streamed && j.y.Pitch%vectorGroup == 0 && j.s.C%vectorGroup == 0 &&
		uintptr(unsafe.Pointer(unsafe.SliceData(j.y.V)))%alignment == 0
}

// height and width return the size of y.
func (j *poolingJob) height() int {
	if j.backward {
		return j.s.H
	}
	return j.outH
}

func (j *poolingJob) width() int {
	if j.backward {
		return j.s.W
	}
	return j.outW
}

func (j *poolingJob) do(thread, task int) {
	low, a := task*j.batch, &j.spaces[thread]
	for i := low; i < min(low+j.batch, j.n*j.height()); i++ {
		switch n, row := i/j.height(), i%j.height(); {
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
func (j *poolingJob) forwardRow(a *windows, n, oh int) {
	s := &j.s
	h0, h1 := window(oh, s.StrideH, s.PadH, s.KH, s.H)
	for ow := 0; ow < j.outW; {
		w0, w1 := window(ow, s.StrideW, s.PadW, s.KW, s.W)
		k := (h0+s.PadH-oh*s.StrideH)*s.KW + w0 + s.PadW - ow*s.StrideW
		run := 1
		if w1-w0 == s.KW {
			run = (s.W+s.PadW-s.KW)/s.StrideW - ow + 1 // windows that end inside
		}
		pixel := (n*j.outH+oh)*j.outW + ow
		*a = windows{
			x:    j.x.at((n*s.H+h0)*s.W+w0, 0),
			xCol: uintptr(4 * j.x.Pitch), xSeg: uintptr(4 * j.x.Pitch * (s.W - w1 + w0)),
			xStep: uintptr(4 * j.x.Pitch * s.StrideW),
			y:     j.y.at(pixel, 0), yStep: uintptr(4 * j.y.Pitch),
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
			op = opMaxPoolArg
		}
		a.apply(op)
		ow += run
	}
}

// backwardRow computes row ih of example n. Every StrideW-th pixel of a row has its windows in
// the same places relative to it, as long as their number is the same. Such pixels go in one
// call.
func (j *poolingJob) backwardRow(a *windows, n, ih int) {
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
func (j *poolingJob) backwardRun(a *windows, n, ih, iw, run, h0, h1, w0, w1 int) {
	s := &j.s
	rest := j.outW - w1 + w0 // pixels to the next row of windows
	*a = windows{
		xCol: uintptr(4 * j.x.Pitch), xSeg: uintptr(4 * j.x.Pitch * rest), xStep: uintptr(4 * j.x.Pitch),
		y: j.y.at((n*s.H+ih)*s.W+iw, 0), yStep: uintptr(4 * j.y.Pitch * s.StrideW),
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
	a.x = j.x.at(pixel, 0)
	if j.arg != nil {
		a.arg = unsafe.Pointer(&j.arg[pixel*s.C])
	}
	if op >= opAvgPool && !s.CountPad && (s.PadH > 0 || s.PadW > 0) {
		a.s, a.oh, a.ow = s, h0, w0
	}
	a.apply(op)
}
