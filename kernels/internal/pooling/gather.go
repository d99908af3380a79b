package pooling

import (
	"encoding/binary"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// This file is the backward pass of windows that overlap or leave gaps. Each pixel of the input
// gathers the gradients of the windows that cover it.

// covering returns which of the outs windows cover input i: those from low to high−1.
func covering(i, stride, pad, kernel, outs int) (low, high int) {
	// Window o covers o·stride−pad … o·stride−pad+kernel−1.
	low = max(0, (i+pad-kernel+stride)/stride)
	return low, max(low, min((i+pad)/stride+1, outs))
}

// planGathering divides the rows of the input among tasks, and makes room for them.
func (j *job) planGathering(p *threads.Pool) {
	s := &j.s
	j.height, j.batch = s.H, max(1, threads.TaskFloats/(s.W*s.C))
	if j.op == AvgBackward {
		j.batch = max(j.batch, s.KH) // so that at most two tasks divide a row
		p.Reserve(min((j.batch+s.KH)/s.StrideH+1, j.outH) * j.outW * s.C)
	}
	for i := 0; j.variant == wide && i < p.Threads(); i++ {
		a := spaces.Of(p.Thread(i))
		a.sums = floats.Grown(a.sums, s.W*s.C)
	}
}

// terms are what the pixels sum, for the pixels of the output from first on.
type terms struct {
	tensor.Maps
	first int
}

// gather computes rows [low, high) of example n.
func (j *job) gather(th *threads.Thread, n, low, high int) {
	a, from := spaces.Of(th), terms{Maps: j.out}
	if j.op == AvgBackward {
		from = j.shares(th, n, low, high)
	}
	for ih := low; ih < high; ih++ {
		if j.variant == wide {
			j.wideBackwardRow(a.sums, n, ih)
		} else {
			j.backwardRow(&a.windows, from, n, ih)
		}
	}
}

// shares divides the gradients of the windows that cover rows [low, high) of example n by their counts.
func (j *job) shares(th *threads.Thread, n, low, high int) terms {
	s, a := &j.s, &spaces.Of(th).windows
	top, _ := covering(low, s.StrideH, s.PadH, s.KH, j.outH)
	_, end := covering(high-1, s.StrideH, s.PadH, s.KH, j.outH)
	to := terms{tensor.Maps{V: th.Space((end - top) * j.outW * s.C), Pitch: s.C}, (n*j.outH + top) * j.outW}
	for oh := top; oh < end; oh++ {
		for ow := 0; ow < j.outW; ow += a.pixels {
			_, _, run := s.columns(ow)
			pixel := (oh-top)*j.outW + ow
			*a = windows{
				x: j.out.At(to.first+pixel, 0), xStep: uintptr(4 * j.out.Pitch), y: to.At(pixel, 0), yStep: uintptr(4 * s.C),
				rows: 1, cols: 1, pixels: run, n: s.C, count: float32(s.Count(oh, ow)),
			}
			a.apply(Avg, plain)
		}
	}
	return to
}

// backwardRow computes row ih of example n. Away from the edges, every StrideW-th pixel of a row has
// its windows in the same places relative to it. Such pixels go in one call.
func (j *job) backwardRow(a *windows, from terms, n, ih int) {
	s := &j.s
	h0, h1 := covering(ih, s.StrideH, s.PadH, s.KH, j.outH)
	for phase := range min(s.StrideW, s.W) {
		for iw := phase; iw < s.W; iw += a.pixels * s.StrideW {
			w0, w1 := covering(iw, s.StrideW, s.PadW, s.KW, j.outW)
			rest := j.outW - w1 + w0 // pixels to the next row of windows
			*a = windows{
				xCol: uintptr(4 * from.Pitch), xSeg: uintptr(4 * from.Pitch * rest), xStep: uintptr(4 * from.Pitch),
				y: j.in.At((n*s.H+ih)*s.W+iw, 0), yStep: uintptr(4 * j.in.Pitch * s.StrideW),
				argCol: uintptr(s.C), argSeg: uintptr(s.C * rest), argStep: uintptr(s.C),
				pixels: 1, n: s.C, add: isa.Flag(j.add),
				k:    int32((ih+s.PadH-h0*s.StrideH)*s.KW + iw + s.PadW - w0*s.StrideW),
				kCol: int32(-s.StrideW),
				kSeg: int32(-s.StrideH*s.KW + s.StrideW*(w1-w0)),
			}
			if iw+s.PadW+s.StrideW >= s.KW { // no window is missing on the left
				a.pixels += min((s.W-1-iw)/s.StrideW, j.outW-w1)
			}
			if pixel := (n*j.outH+h0)*j.outW + w0; h0 < h1 && w0 < w1 {
				a.x, a.rows, a.cols = from.At(pixel-from.first, 0), h1-h0, w1-w0
				if j.arg != nil {
					a.arg = unsafe.Pointer(&j.arg[pixel*s.C])
				}
			}
			a.apply(j.op, j.variant)
		}
	}
}

// wideBackwardRow computes row ih of example n under wide windows that overlap. It
// visits each window that covers the row once, not once for each pixel.
func (j *job) wideBackwardRow(sums []sum, n, ih int) {
	s := &j.s
	clear(sums)
	h0, h1 := covering(ih, s.StrideH, s.PadH, s.KH, j.outH)
	for oh := h0; oh < h1; oh++ {
		first := uint32((ih + s.PadH - oh*s.StrideH) * s.KW) // the row's first position in the window
		for ow := range j.outW {
			pixel := (n*j.outH+oh)*j.outW + ow
			for c, g := range j.out.From(pixel).V[:s.C] {
				if kw := binary.LittleEndian.Uint32(j.arg[wideArg*(pixel*s.C+c):]) - first; kw < uint32(s.KW) {
					sums[(ow*s.StrideW+int(kw)-s.PadW)*s.C+c].add(g)
				}
			}
		}
	}
	for iw := range s.W {
		gx, of := j.in.From((n*s.H+ih)*s.W + iw).V[:s.C], tensor.Plane(sums, iw, s.C)
		for c := range gx {
			if j.add {
				gx[c] += of[c].total()
			} else {
				gx[c] = of[c].total()
			}
		}
	}
}
