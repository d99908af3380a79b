package direct

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file exploits activation sparsity: a correlation skips the inputs that are zero.

// sparsePixels is how many pixels a block should have, so that weights are reused while they are in
// the L1 cache.
const sparsePixels = 128

// sparseTaps is the most taps that a kernel may have, because the non-zero mask
// repeats the inputs for each tap.
const sparseTaps = 49

// planSparse prefers the panels of the loops for sparse rows, if these can compute c. Call it before pack.
func (c *Correlation) planSparse() {
	for _, i := range gemm.Active().Wider {
		if !c.gemm.Integer && c.channels%16 == 0 && i.Spans(c.outputs).Parts > 0 {
			c.gemm = i
		}
	}
}

// canSkip reports whether there are loops that skip zeros in c's geometry.
func (c *Correlation) canSkip() bool {
	return c.channels%16 == 0 && c.kh*c.kw <= sparseTaps && c.kw*c.channels >= gemm.SparseDepth/2 && c.gemm.Spans(c.outputs).Parts > 0
}

// maskRun returns the size in bytes of the non-zero mask for one kernel row.
func (c *Correlation) maskRun() int { return c.kw * c.channels / 8 }

// carryFloats returns the floats of a block's carry for some pixels.
func (c *Correlation) carryFloats(pixels int) int {
	return pixels * c.gemm.Spans(c.outputs).Longest() * c.gemm.Cols
}

// sparseFloats returns the floats of a block's carry and non-zero mask. It includes padding,
// because the mask's end is read as a whole word.
func (c *Correlation) sparseFloats(pixels int) int {
	return c.carryFloats(pixels) + tensor.Round16(pixels*c.kh*c.maskRun()/4+3)
}

// computeMask computes the non-zero mask of the inputs of l's block. memory must have sparseFloats
// elements.
func (c *Correlation) computeMask(l *local, memory []float32) {
	b, run := &l.block, c.maskRun()
	width := b.tiles.Length()
	carry := c.carryFloats(len(b.lines) * width)
	b.carry, b.mask = memory[:carry], unsafe.Pointer(&memory[carry])
	for i, line := range b.lines {
		for row := range c.kh {
			l.scan = gemm.MaskScan{
				X: unsafe.Add(line.in, row*b.inLine), XRow: uintptr(b.inPixel), Rows: uintptr(width), Groups: uintptr(run / 2),
				Mask: unsafe.Add(b.mask, (i*width*c.kh+row)*run), MaskStep: uintptr(c.kh * run),
			}
			c.gemm.MaskRows(&l.scan)
		}
	}
}

// sparseIterations returns how many prefetch iterations a span of b takes.
func (c *Correlation) sparseIterations(b *block) int {
	return len(b.lines) * b.tiles.Length() * c.kh * split.Even(c.kw*c.channels, gemm.SparseDepth).Parts
}

// span computes one span of l's block. Call computeMask first.
func (c *Correlation) span(l *local, spans split.Partition, span int) {
	b, s := &l.block, &l.sparse
	panel, panels := spans.Part(span)
	s.Tile.ARow, s.AAhead = uintptr(b.inPixel), gemm.SparseAhead*uintptr(b.inPixel)
	s.Panel, s.MaskRow = uintptr(4*c.gemm.Cols*c.depth()), uintptr(c.kh*c.maskRun())
	for i, p := range c.kBlocks {
		for row := p.Row; row < p.Row+p.Rows; row++ {
			for k := p.First &^ 7; k < p.First+p.N; k += gemm.SparseDepth { // the mask is read in whole bytes
				c.addChunk(l, sparseChunk{o: panel * c.gemm.Cols, panels: panels, kBlock: i, row: row, k: k})
			}
		}
	}
}

// A sparseChunk is at most gemm.SparseDepth products of a K block, from k on in a row of the kernel,
// for some panels from output o on.
type sparseChunk struct{ o, panels, kBlock, row, k int }

// addChunk adds a chunk's products for all lines of l's block.
func (c *Correlation) addChunk(l *local, h sparseChunk) {
	b, s, t, p := &l.block, &l.sparse, &l.sparse.Tile, c.kBlocks[h.kBlock]
	cols, width, first := c.gemm.Cols, b.tiles.Length(), h.row*c.kw*c.channels+h.k
	columns, left := h.panels*cols, p.First+p.N-h.k
	n := min(left, gemm.SparseDepth)
	begins, ends := h.row == p.Row && h.k <= p.First, h.row == p.Row+p.Rows-1 && n == left
	t.B = unsafe.Pointer(&c.panels[h.o*c.depth()+first*cols])
	s.BAhead = uintptr(t.B) + uintptr(4*cols*n)
	if first+n == c.depth() {
		s.BAhead += uintptr(h.panels-1) * s.Panel
	}
	for j, line := range b.lines {
		t.A, s.Mask = unsafe.Add(line.in, h.row*b.inLine+4*h.k), unsafe.Add(b.mask, j*width*int(s.MaskRow)+first/8)
		s.BRows = 0
		if b.cold || !c.cached() {
			s.BRows = uintptr(max(gemm.SparseDepth-j*width, 0))
		}
		s.Chunk(max(p.First-h.k, 0), n, begins, &b.carry[j*width*columns])
		if ends {
			c.endKBlock(b, t, line, h.o, h.kBlock)
		}
		s.Run(c.gemm.SparseRows[h.panels], width, columns, b.ahead)
		s.BAhead += uintptr(4 * cols * width)
	}
}

// endKBlock sets up t to add K block i to a line's outputs from o on.
func (c *Correlation) endKBlock(b *block, t *gemm.Tile, line blockLine, o, i int) {
	t.C, t.CRow = unsafe.Add(line.out, 4*(o-b.firstOutput)), uintptr(b.outPixel)
	if c.setEnding(t, o, i) {
		t.Init = t.C
	}
	if i == len(c.kBlocks)-1 && line.shortcut != nil {
		t.Shortcut, t.ShortcutRow = unsafe.Add(line.shortcut, 4*o), uintptr(b.shortcutPixel)
	}
}

// The rest of this file is how the direct backward-weights skips the inputs that are zero. A row of its loops is a
// number of the run (kw, c), and the products are over the pixels of a piece.

// maskedGroup is the floats of 16 rows of a K block: their non-zero mask, [piece/32][16], and
// inputs, [piece][16]. One cache line of padding avoids conflict misses between groups.
const maskedGroup = 16 * (split.Piece/32 + split.Piece + 1)

// skipsZeros reports whether the call can be sparse, and is faster so. Pieces must not be short.
func (g *weightGradient) skipsZeros() bool {
	s, call := &g.s, &g.call
	n := call.cuts[len(call.cuts)-1]
	return s.C%16 == 0 && s.KH*s.KW <= sparseTaps && g.gemm.Spans(s.O).Parts > 0 &&
		n*s.OutH()*s.OutW() >= gemm.SparseDepth/2*(len(call.cuts)-1) &&
		g.gemm.SkipsZeros(call.pool.Caller(), &call.x, n*s.H*s.W, s.C)
}

// sparseFloats returns the floats of a task's inputs with their mask, and of its carry.
func (g *weightGradient) sparseFloats() (masked, carry int) {
	if !g.call.sparse {
		return 0, 0
	}
	channels, _, _ := g.largest(g.division)
	run := g.s.KW * channels
	return run / 16 * maskedGroup, run * g.spans.Longest() * g.gemm.Cols
}

// addSparseRows is addRows for a call that skips zeros.
func (g *weightGradient) addSparseRows(b *weightBlock, q split.PixelPiece, first, rows int, x pieceInputs) {
	for i := range q.Lines {
		for j := range q.Width {
			b.offsets[i*q.Width+j] = uintptr(4 * (i*x.line + j*x.pixel))
		}
	}
	for row := range rows {
		g.computeMask(b, unsafe.Add(x.at, 4*row*x.row), q.Pixels())
		for span := b.span; span < b.span+b.spans; span++ {
			panel, panels := g.spans.Part(span)
			g.addSpan(b, q, first+row, panel*g.gemm.Cols-b.output, panels)
		}
	}
}

// computeMask copies the inputs of some pixels under a kernel row, and computes their non-zero mask.
func (g *weightGradient) computeMask(b *weightBlock, x unsafe.Pointer, pixels int) {
	for p := 0; p < pixels; p += 32 {
		b.l.scan = gemm.MaskScan{
			X: x, Offsets: &b.offsets[p], Rows: uintptr(min(32, pixels-p)), Groups: uintptr(b.run / 16),
			Mask: unsafe.Pointer(&b.masked[p/32*16]), Copy: unsafe.Pointer(&b.masked[16*(split.Piece/32+p)]), MaskStep: 4 * maskedGroup,
		}
		g.gemm.MaskColumns(&b.l.scan)
	}
}

// addSpan adds the products of the non-zero inputs to the sums of a kernel row, for some panels from output o on.
func (g *weightGradient) addSpan(b *weightBlock, q split.PixelPiece, row, o, panels int) {
	s, cols, pixels := &b.l.sparse, g.gemm.Cols, q.Pixels()
	t, columns := &s.Tile, panels*cols
	gy, step := g.densePanel(b, q, o, columns)
	if !g.gemm.Finite(b.l.th, gy, pixels*columns) {
		b.fillMask()
	}
	t.ARow, t.CRow, s.MaskRow, s.AAhead, s.Panel = 4, uintptr(4*cols), 4, 4*maskedGroup, uintptr(4*cols*b.rows*b.run)
	for k := 0; k < pixels; k += gemm.SparseDepth {
		t.B = unsafe.Add(gy, uintptr(k)*step)
		for r := 0; r < b.run; r += 16 {
			group := b.masked[r/16*maskedGroup:]
			t.A, s.Mask = unsafe.Pointer(&group[16*(split.Piece/32+k)]), unsafe.Pointer(&group[k/32*16])
			s.Chunk(0, min(pixels-k, gemm.SparseDepth), k == 0, &b.carry[r*columns])
			if k+gemm.SparseDepth >= pixels {
				t.C = unsafe.Pointer(&b.sums[(o*b.rows+row*cols)*b.run+r*cols])
				if b.add {
					t.Init, t.InitRow = t.C, t.CRow
				}
			}
			s.Run(g.gemm.SparseColumns[panels], 16, columns, &b.l.ahead)
		}
	}
}

// fillMask sets the whole non-zero mask. Zeros cannot be skipped if a gradient is not finite,
// because 0·∞ is NaN.
func (b *weightBlock) fillMask() {
	for group := range b.run / 16 {
		mask := unsafe.Slice((*uint32)(unsafe.Pointer(&b.masked[group*maskedGroup])), 16*split.Piece/32)
		for i := range mask {
			mask[i] = 1<<32 - 1
		}
	}
}
