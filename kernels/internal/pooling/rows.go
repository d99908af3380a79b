package pooling

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file lets a convolution fuse the max pooling after it. The functions
// compute a few rows at a time, on the calling thread.

// MaxPoolRows computes max pooling for the first numRows output rows of one
// example, on the calling thread. It writes the positions of the maxima to
// argmax, unless argmax is nil.
func MaxPoolRows(th *threads.Thread, s Shape, numRows int, x, y tensor.Maps, argmax []uint8) {
	j := poolingJob{shape: s, in: x, out: y, argmax: argmax, op: Max, outW: s.OutW()}
	j.chooseLoop()
	for row := range numRows {
		j.runWindowRow(&scratchByThread.Of(th).loopArgs, 0, row)
	}
}

// SupportsLazyMaxGradient reports whether a LazyMaxPoolGradient can compute the input gradient of
// the max pooling s row by row. The windows must tile the input without
// padding, must all be complete, and must have one-byte argmax indices.
func (s Shape) SupportsLazyMaxGradient() bool {
	whole := s.PadH == 0 && s.PadW == 0 && s.OutH()*s.KH <= s.H && s.OutW()*s.KW <= s.W
	return s.windowsTileInput() && whole && !s.NeedsWideArgmax()
}

// A LazyMaxPoolGradient lazily computes the input gradient of max pooling from the
// output gradient Gy and the argmax indices Argmax. It is a strips.LazyProducer, so a
// convolution can read that gradient without storing it. Each requested strip
// must consist of whole image rows.
type LazyMaxPoolGradient struct {
	Shape
	Gy     tensor.Maps
	Argmax []uint8
}

func (g *LazyMaxPoolGradient) ComputeStrip(th *threads.Thread, dst tensor.Maps, s strips.Strip) {
	a, outH, outW, pitch := &scratchByThread.Of(th).loopArgs, g.OutH(), g.OutW(), uintptr(4*dst.Pitch)
	for done := 0; done < s.NumPixels; {
		row := (s.FirstPixel + done) / g.W
		oh, kh := row%g.H/g.KH, row%g.H%g.KH
		rows, covered := 1, 0
		if oh < outH {
			rows, covered = min(g.KH-kh, (s.NumPixels-done)/g.W), outW*g.KW
			pixel := (row/g.H*outH + oh) * outW
			*a = windows{
				x: dst.Address(done, 0), xColumnStride: pitch, xWindowRowSkipBytes: pitch * uintptr(g.W-g.KW), xWindowStride: pitch * uintptr(g.KW),
				y: g.Gy.Address(pixel, s.FirstChannel), yPixelStride: uintptr(4 * g.Gy.Pitch),
				argmax: unsafe.Pointer(&g.Argmax[pixel*g.C+s.FirstChannel]), argmaxWindowStride: uintptr(g.C),
				windowHeight: rows, windowWidth: g.KW, numWindows: outW, numChannels: s.NumChannels, firstArgmaxIndex: int32(kh * g.KW), argmaxIndexColumnStep: 1,
			}
			a.runLoop(MaxSpread, a.fastestVariant(MaxSpread, plain))
		}
		for range rows {
			dst.ClearPixels(done+covered, done+g.W, s.NumChannels)
			done += g.W
		}
	}
}
