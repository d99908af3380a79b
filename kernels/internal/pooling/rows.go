package pooling

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file lets a convolution compute max pooling for a few rows at a time, on the calling thread.

// MaxRows computes the first rows of one example. arg may be nil.
func MaxRows(th *threads.Thread, s Shape, rows int, x, y tensor.Maps, arg []uint8) {
	j := job{s: s, in: x, out: y, arg: arg, op: Max, outW: s.OutW()}
	j.chooseLoop()
	for row := range rows {
		j.windowsRow(&spaces.Of(th).windows, 0, row)
	}
}

// SpreadsRows reports whether a MaxGradient can compute s.
func (s Shape) SpreadsRows() bool {
	whole := s.PadH == 0 && s.PadW == 0 && s.OutH()*s.KH <= s.H && s.OutW()*s.KW <= s.W
	return s.tiles() && whole && !s.Wide()
}

// A MaxGradient is the gradient of the input, as a strips.Formula for strips of whole rows.
type MaxGradient struct {
	Shape
	Gy  tensor.Maps
	Arg []uint8
}

func (g *MaxGradient) Fill(th *threads.Thread, dst tensor.Maps, s strips.Strip) {
	a, outH, outW, pitch := &spaces.Of(th).windows, g.OutH(), g.OutW(), uintptr(4*dst.Pitch)
	for done := 0; done < s.Pixels; {
		row := (s.Pixel + done) / g.W
		oh, kh := row%g.H/g.KH, row%g.H%g.KH
		rows, covered := 1, 0
		if oh < outH {
			rows, covered = min(g.KH-kh, (s.Pixels-done)/g.W), outW*g.KW
			pixel := (row/g.H*outH + oh) * outW
			*a = windows{
				x: dst.At(done, 0), xCol: pitch, xSeg: pitch * uintptr(g.W-g.KW), xStep: pitch * uintptr(g.KW),
				y: g.Gy.At(pixel, s.Channel), yStep: uintptr(4 * g.Gy.Pitch),
				arg: unsafe.Pointer(&g.Arg[pixel*g.C+s.Channel]), argStep: uintptr(g.C),
				rows: rows, cols: g.KW, pixels: outW, n: s.Channels, k: int32(kh * g.KW), kCol: 1,
			}
			a.apply(MaxSpread, a.variant(MaxSpread, plain))
		}
		for range rows {
			dst.Clear(done+covered, done+g.W, s.Channels)
			done += g.W
		}
	}
}
