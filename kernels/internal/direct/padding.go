package direct

import (
	"math"
	"slices"
	"unsafe"

	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// This file skips the kernel rows that lie above or below the image. With a large kernel on a small map,
// these are many. Their products are ±0 if the other factor is finite, and change a sum only if that is −0.
// Both exceptions are handled, so the results are bit-identical.

// Skipping pays if at most these percentages of the products are inside. Backward-weights checks its results.
const skipPercent, skipWeightsPercent = 96, 90

// insidePercent returns the share of the forward pass's kernel rows that lie inside of the image, or of
// backward-data's that lie inside of gy.
func insidePercent(s tensor.Conv, backward bool) int {
	if s.OutH() > 100*s.KH {
		return 100
	}
	inside := 0
	for row := range s.OutH() {
		top := row*s.StrideH - s.PadH
		inside += max(min(top+s.KH, s.H)-max(top, 0), 0)
	}
	if backward {
		return min(100*inside*s.StrideH/(s.H*s.KH), 100)
	}
	return 100 * inside / (s.OutH() * s.KH)
}

// productsPercent returns about which share of its products a direction computes. K blocks of several
// kernel rows skip only those above the image.
func productsPercent(s tensor.Conv, backward bool) int {
	run := s.KW * s.C
	if backward {
		run = s.KW * s.O / s.StrideW
	}
	if 2*run > split.Piece {
		return insidePercent(s, backward)
	}
	return (100 + insidePercent(s, backward)) / 2
}

// clip sets b's tile to the products of a K block that a line needs, and returns the bytes of the
// inputs before them. weights are the block's. Zeros at the start of a chain leave it at +0. So one product
// stands for a whole block of zeros.
func (c *Correlation) clip(b *block, line *blockLine, k split.KBlock, weights unsafe.Pointer) int {
	t, above := b.tile, max(line.above-k.Row, 0)
	if above >= k.Rows || k.Row >= c.kh-line.below {
		t.B, t.K, t.Segs = weights, 1, 1
		return 0
	}
	t.B, t.K, t.Segs = unsafe.Add(weights, above*k.N*int(t.BStep)), uintptr(k.N), uintptr(k.Rows-above)
	return above * b.inLine
}

// clips reports whether the call should skip the padding. Each output row must then keep a kernel row,
// so that an infinite gradient shows in the results.
func (g *weightGradient) clips() bool {
	s, cuts := &g.s, g.call.cuts
	worthChecking := cuts[len(cuts)-1]*s.OutH()*s.OutW()*(100-g.inside) >= 100*checkProducts
	return g.inside <= skipWeightsPercent && worthChecking && s.PadH < s.KH && !g.call.sparse && !g.gemm.Integer
}

// checkProducts is how many products take as long as checking a gradient.
const checkProducts = 48

// doubtful reports whether the skipped products could have changed a gradient.
func doubtful(gw []float32) bool {
	return slices.ContainsFunc(gw, func(v float32) bool {
		const negativeZero, exponent = 1 << 31, 0xff << 23
		bits := math.Float32bits(v)
		return bits == negativeZero || bits&exponent == exponent
	})
}

// A lineRange is n lines from first on, in each example of a piece.
type lineRange struct{ first, n int }

// linesUnder returns the lines of a piece that a kernel row needs: at least one.
func (g *weightGradient) linesUnder(q split.PixelPiece, row int) lineRange {
	s := &g.s
	lines := lineRange{0, min(q.Lines, s.OutH())}
	if !g.call.clips {
		return lines
	}
	top := q.P/s.OutW()%s.OutH()*s.StrideH + row - s.PadH
	for lines.n > 1 && top+lines.first*s.StrideH < 0 {
		lines.first++
		lines.n--
	}
	for lines.n > 1 && top+(lines.first+lines.n-1)*s.StrideH >= s.H {
		lines.n--
	}
	return lines
}

// clippedPanel is densePanel for b.clipped, some lines of each example of a piece.
func (g *weightGradient) clippedPanel(b *weightBlock, q split.PixelPiece, o, width int) (unsafe.Pointer, uintptr) {
	pixels, to := b.clipped.n*q.Width, tensor.Maps{V: b.gy, Pitch: width}
	strip := strips.Strip{Pixel: q.P + b.clipped.first*q.Width, Pixels: pixels, Channel: b.output + o, Channels: min(width, b.outputs-o)}
	for example := range q.Lines / b.clipped.n {
		g.call.gy.Load(b.l.th, to.From(example*pixels), strip)
		strip.Pixel += g.s.OutH() * q.Width
	}
	b.loaded = strips.Strip{}
	return to.At(0, 0), uintptr(4 * width)
}
