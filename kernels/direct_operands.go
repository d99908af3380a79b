package kernels

import "unsafe"

// This file brings the operands of the direct backward-weights to its tiles.

// fewTiles is up to how many tiles read gradients in place. With more, a contiguous copy saves
// more time than it takes.
const fewTiles = 16

// panel returns the gradients of a piece for width outputs from o on, and the bytes from pixel
// to pixel. tiles is how many tiles will read them.
func (g *weightGradient) panel(b *weightBlock, q pixelPiece, o, width, tiles int) (unsafe.Pointer, uintptr) {
	gy := g.gradients(b, q, o)
	spread := gy.Pitch%(2*width) != 0 // the pixels use all sets of the cache
	if !g.loadsPanels() && gy.holds(q.pixels(), width) && (tiles <= fewTiles || spread) {
		return gy.at(0, 0), uintptr(4 * gy.Pitch)
	}
	return g.densePanel(b, q, o, width)
}

// gradients returns the maps of a piece's gradients from the block's output o on.
func (g *weightGradient) gradients(b *weightBlock, q pixelPiece, o int) Maps {
	if b.held.V != nil {
		return b.held.Window(b.output + o)
	}
	return g.call.gy.from(q.p).Window(b.output + o)
}

// densePanel is panel without gaps between the pixels.
func (g *weightGradient) densePanel(b *weightBlock, q pixelPiece, o, width int) (unsafe.Pointer, uintptr) {
	switch gy, n := g.gradients(b, q, o), q.pixels(); {
	case g.loadsPanels(): // whole vectors, also if they begin before the panel
		end := b.output + min(o+width, b.outputs)
		first := min(b.output+o, max(end-vectorGroup, 0))
		g.call.gy.load(b.l, Maps{b.gy, end - first}, strip{q.p, n, first, end - first})
		return unsafe.Pointer(&b.gy[b.output+o-first]), uintptr(4 * (end - first))
	case !gy.holds(n, width): // elsewhere, columns without an output read what follows
		for i := range n {
			packRow(plane(b.gy, i, width), gy.V[i*gy.Pitch:], b.outputs-o, 1)
		}
	case gy.Pitch == width:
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

// loadsPanels reports whether a formula computes each panel of gradients.
func (g *weightGradient) loadsPanels() bool { return g.call.data == nil && !g.call.gy.Stored() }

// inputsInPlace reports whether tiles read x itself. Wide maps whose pitch is a multiple of
// a large power of two would use few sets of the cache.
func (g *weightGradient) inputsInPlace() bool {
	return g.s.pointwise() && g.call.x.Stored() && (g.call.sparse || g.call.x.Pitch%256 != 0 || g.call.x.Pitch <= 512)
}

// gatherPixels copies the inputs of a piece under a kernel of 1×1, and returns their pitch.
func (g *weightGradient) gatherPixels(b *weightBlock, q pixelPiece) (pitch int) {
	s, x := &g.s, &g.call.x
	pitch = loadedPitch(b.channels)
	if s.pointwise() {
		x.load(b.l, Maps{b.x, pitch}, strip{q.p, q.pixels(), b.channel, b.channels})
		return pitch
	}
	outH, outW := s.OutH(), s.OutW()
	for i := range q.lines {
		line := q.p/outW + i
		example, h, w := line/outH, line%outH*s.StrideH-s.PadH, q.p%outW*s.StrideW-s.PadW
		for j := range q.width {
			if dst := b.x[(i*q.width+j)*pitch:][:b.channels]; h < 0 || h >= s.H || w < 0 || w >= s.W {
				clear(dst)
			} else {
				x.load(b.l, Maps{dst, b.channels}, strip{(example*s.H+h)*s.W + w, 1, b.channel, b.channels})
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
	g.call.x.loadRow(b.l, dst, strip{(example*s.H + row) * s.W, s.W, b.channel, b.channels}, left)
}

// byPanels reports whether each panel of gradients is prefetched during the one before it,
// which saves room in the cache. This needs enough tiles. Otherwise whole pieces are.
func (g *weightGradient) byPanels(b *weightBlock) bool {
	return g.call.data == nil && !g.call.sparse && b.outputs > 128 && b.rows*b.run > 64
}

// prefetch makes the tiles of q fetch the operands of as many pixels behind it.
func (g *weightGradient) prefetch(b *weightBlock, q pixelPiece) {
	s, l, gy, next := &g.s, b.l, &g.call.gy, q.p+q.pixels()
	n, rounds := min(q.pixels(), b.end-next), g.rounds(b, q)
	if n == 0 {
		return
	}
	if low, high := g.inputEnd(next), g.inputEnd(next+n); low < high && s.StrideH <= s.KH {
		l.ahead.fetch(b.tile, 0, g.call.x.Maps, Maps{}, strip{low, high - low, b.channel, b.channels}, rounds)
	}
	if !g.byPanels(b) {
		l.ahead.fetch(b.tile, 1, gy.Maps, gy.second, strip{next, n, b.output, b.outputs}, rounds)
	}
}

// rounds returns how many prefetch iterations all tiles of a piece take.
func (g *weightGradient) rounds(b *weightBlock, q pixelPiece) int {
	if g.call.sparse {
		return newPartition(q.pixels(), sparseDepth).parts * b.rows * b.run * b.spans
	}
	return g.isa.rounds(q.pixels()) * b.rows * b.tiles.parts * newPartition(b.outputs, g.isa.cols).parts
}

// inputEnd returns the input pixel behind the rows that the output pixels before end read.
func (g *weightGradient) inputEnd(end int) int {
	s := &g.s
	line := (end - 1) / s.OutW()
	return (line/s.OutH()*s.H + min(max(line%s.OutH()*s.StrideH-s.PadH+s.KH, 0), s.H)) * s.W
}

// prefetchPanel makes the tiles of the outputs from o on fetch the gradients of the next
// panel, or of the next two if they are narrow.
func (g *weightGradient) prefetchPanel(b *weightBlock, q pixelPiece, o int) {
	width := max(g.isa.cols, roundBytes/4)
	if o%width != 0 || !g.byPanels(b) {
		return
	}
	if o += width; o >= b.outputs {
		o, q.p = 0, q.p+q.pixels()
	}
	if n := min(q.pixels(), b.end-q.p); n > 0 {
		b.l.ahead.fetch(&b.l.tile, 1, g.call.gy.Maps, g.call.gy.second, strip{q.p, n, b.output + o, min(width, b.outputs-o)}, n)
	}
}
