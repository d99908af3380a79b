package kernels

import "unsafe"

// This file brings the operands of the direct backward-weights to its tiles.

// fewTiles is up to how many tiles read gradients in place. With more, a contiguous copy saves
// more time than it takes.
const fewTiles = 16

// panel returns the gradients of a piece for width outputs from o on, and the bytes from pixel
// to pixel. tiles is how many tiles will read them.
func (g *weightGradient) panel(b *weightBlock, q pixelPiece, o, width, tiles int) (unsafe.Pointer, uintptr) {
	gy, n := g.call.gy.from(q.p).Window(b.output+o), q.pixels()
	switch {
	case (n-1)*gy.Pitch+width > len(gy.V): // elsewhere, columns without an output read what follows
		for i := range n {
			packRow(plane(b.gy, i, width), gy.V[i*gy.Pitch:], b.outputs-o, 1)
		}
	case tiles <= fewTiles || gy.Pitch%(2*width) != 0: // these pixels use all sets of the cache
		return gy.at(0, 0), uintptr(4 * gy.Pitch)
	default:
		b.l.gather = panelGather{
			src: gy.at(0, 0), srcRow: uintptr(4 * gy.Pitch), dst: unsafe.Pointer(&b.gy[0]),
			rows: uintptr(n), panels: 1, width: uintptr(width / 16),
		}
		g.isa.gather(&b.l.gather)
		b.l.gather = panelGather{}
	}
	return unsafe.Pointer(&b.gy[0]), uintptr(4 * width)
}

// inputsInPlace reports whether tiles read x itself. Wide maps whose pitch is a multiple of
// a large power of two would use few sets of the cache.
func (g *weightGradient) inputsInPlace() bool {
	return g.s.pointwise() && (g.call.x.Pitch%256 != 0 || g.call.x.Pitch <= 512)
}

// gatherPixels copies the inputs of a piece under a kernel of 1×1, and returns their pitch.
func (g *weightGradient) gatherPixels(b *weightBlock, q pixelPiece) (pitch int) {
	s, x := &g.s, g.call.x
	pitch = round16(b.channels) | 16
	outH, outW := s.OutH(), s.OutW()
	for i := range q.lines {
		line := q.p/outW + i
		example, h, w := line/outH, line%outH*s.StrideH-s.PadH, q.p%outW*s.StrideW-s.PadW
		for j := range q.width {
			if dst := b.x[(i*q.width+j)*pitch:][:b.channels]; h < 0 || h >= s.H || w < 0 || w >= s.W {
				clear(dst)
			} else {
				copy(dst, x.V[((example*s.H+h)*s.W+w)*x.Pitch+b.channel:])
			}
			w += s.StrideW
		}
	}
	return pitch
}

// gatherRows copies n input rows as the pixels of a piece see them from a kernel row on, with
// the zeros around the image. The piece lies in one example.
func (g *weightGradient) gatherRows(b *weightBlock, q pixelPiece, line, row, n int) {
	s := &g.s
	example, oh, ow := q.p/(s.OutH()*s.OutW()), q.p/s.OutW()%s.OutH(), q.p%s.OutW()
	top := oh*s.StrideH + row - s.PadH
	for i := range n {
		g.gatherRow(b, b.x[i*line:][:line], example, top+i, ow*s.StrideW-s.PadW)
	}
}

// gatherLines copies for each line of a piece the input row under a kernel row.
func (g *weightGradient) gatherLines(b *weightBlock, q pixelPiece, line, row int) {
	s := &g.s
	for i := range q.lines {
		l := q.p/s.OutW() + i
		g.gatherRow(b, b.x[i*line:][:line], l/s.OutH(), l%s.OutH()*s.StrideH+row-s.PadH, -s.PadW)
	}
}

func (g *weightGradient) gatherRow(b *weightBlock, dst []float32, example, row, left int) {
	s := &g.s
	if row < 0 || row >= s.H {
		clear(dst)
		return
	}
	copyRow(dst, g.call.x.from((example*s.H+row)*s.W), b.channel, b.channels, left, s.W)
}

// copyRow fills dst with the pixels of a row of w pixels from left on, which may be negative.
// Pixels outside of the row are zeros. It copies n channels of each pixel, from channel on.
func copyRow(dst []float32, row Maps, channel, n, left, w int) {
	pixels := len(dst) / n
	before := min(max(-left, 0), pixels)
	from := max(left, 0)
	inside := max(0, min(pixels-before, w-from))
	clear(dst[:before*n])
	clear(dst[(before+inside)*n:])
	if inside == 0 {
		return
	}
	dst = dst[before*n:][:inside*n]
	if row.Pitch == n {
		copy(dst, row.V[from*n:])
		return
	}
	src := row.V[from*row.Pitch+channel:]
	for q := range inside {
		copy(dst[q*n:][:n], src[q*row.Pitch:])
	}
}

// byPanels reports whether each panel of gradients is prefetched during the one before it,
// which saves room in the cache. This needs enough tiles. Otherwise whole pieces are.
func (g *weightGradient) byPanels(b *weightBlock) bool {
	return b.outputs > 128 && b.rows*b.run > 64
}

// prefetch has the tiles of q fetch the operands of as many pixels behind it.
func (g *weightGradient) prefetch(b *weightBlock, q pixelPiece) {
	s, t, next := &g.s, &b.l.tile, q.p+q.pixels()
	n, rounds := min(q.pixels(), b.end-next), g.isa.rounds(q.pixels())
	if n == 0 {
		return
	}
	rounds *= b.rows * b.tiles.parts * newPartition(b.outputs, g.isa.cols).parts
	if low, high := g.inputEnd(next), g.inputEnd(next+n); low < high && s.StrideH <= s.KH {
		t.fetch[0].maps(g.call.x.from(low).Window(b.channel), high-low, b.channels, rounds)
	}
	if !g.byPanels(b) {
		t.fetch[1].maps(g.call.gy.from(next).Window(b.output), n, b.outputs, rounds)
	}
}

// inputEnd returns the input pixel behind the rows that the output pixels before end read.
func (g *weightGradient) inputEnd(end int) int {
	s := &g.s
	line := (end - 1) / s.OutW()
	return (line/s.OutH()*s.H + min(max(line%s.OutH()*s.StrideH-s.PadH+s.KH, 0), s.H)) * s.W
}

// prefetchPanel has the tiles of the outputs from o on fetch the gradients of the next panel,
// or of the next two if they are narrow.
func (g *weightGradient) prefetchPanel(b *weightBlock, q pixelPiece, o int) {
	strip := max(g.isa.cols, roundBytes/4)
	if o%strip != 0 || !g.byPanels(b) {
		return
	}
	if o += strip; o >= b.outputs {
		o, q.p = 0, q.p+q.pixels()
	}
	if n := min(q.pixels(), b.end-q.p); n > 0 {
		b.l.tile.fetch[1].maps(g.call.gy.from(q.p).Window(b.output+o), n, min(strip, b.outputs-o), n)
	}
}
