package kernels

import "unsafe"

// This file exploits activation sparsity: a correlation skips the inputs that are zero. Here
// "marks" are the non-zero mask, and "pieces" are the GEMM's K blocks.

// sparsePixels is how many pixels a block should have, so that weights are reused while they are in
// the L1 cache.
const sparsePixels = 128

// sparseTaps is the most taps that a kernel may have, because the non-zero mask
// repeats the inputs for each tap.
const sparseTaps = 49

// planSparse prefers the panels of the loops for sparse rows, if these can compute c. Call it before pack.
func (c *correlation) planSparse() {
	for _, i := range active.wider {
		if c.channels%16 == 0 && i.spans(c.outputs).parts > 0 {
			c.isa = i
		}
	}
}

// canSkip reports whether there are loops that skip zeros in c's geometry.
func (c *correlation) canSkip() bool {
	return c.channels%16 == 0 && c.kh*c.kw <= sparseTaps && c.kw*c.channels >= sparseDepth/2 && c.isa.spans(c.outputs).parts > 0
}

// markedRun returns the size in bytes of the non-zero mask for one kernel row.
func (c *correlation) markedRun() int { return c.kw * c.channels / 8 }

// carryFloats returns the floats of a block's carry for some pixels.
func (c *correlation) carryFloats(pixels int) int {
	return pixels * c.isa.spans(c.outputs).longest() * c.isa.cols
}

// sparseFloats returns the floats of a block's carry and non-zero mask. It includes padding,
// because the mask's end is read as a whole word.
func (c *correlation) sparseFloats(pixels int) int {
	return c.carryFloats(pixels) + round16(pixels*c.kh*c.markedRun()/4+3)
}

// mark computes the non-zero mask of the inputs of l's block. memory must have sparseFloats
// elements.
func (c *correlation) mark(l *local, memory []float32) {
	b, run := &l.block, c.markedRun()
	width := b.tiles.length()
	carry := c.carryFloats(len(b.lines) * width)
	b.carry, b.marks = memory[:carry], unsafe.Pointer(&memory[carry])
	for i, line := range b.lines {
		for row := range c.kh {
			l.marks = zeroMarks{
				x: unsafe.Add(line.in, row*b.inLine), xRow: uintptr(b.inPixel), rows: uintptr(width), groups: uintptr(run / 2),
				marks: unsafe.Add(b.marks, (i*width*c.kh+row)*run), marksStep: uintptr(c.kh * run),
			}
			c.isa.markRows(&l.marks)
		}
	}
}

// sparseRounds returns how many prefetch iterations a span of b takes.
func (c *correlation) sparseRounds(b *block) int {
	return len(b.lines) * b.tiles.length() * c.kh * newPartition(c.kw*c.channels, sparseDepth).parts
}

// span computes one span of l's block. Call mark first.
func (c *correlation) span(l *local, spans partition, span int) {
	b, s := &l.block, &l.sparse
	panel, panels := spans.part(span)
	s.tile.aRow, s.aAhead = uintptr(b.inPixel), sparseAhead*uintptr(b.inPixel)
	s.panel, s.marksRow = uintptr(4*c.isa.cols*c.depth()), uintptr(c.kh*c.markedRun())
	for i, p := range c.pieces {
		for row := p.row; row < p.row+p.rows; row++ {
			for k := p.first &^ 7; k < p.first+p.n; k += sparseDepth { // the mask is read in whole bytes
				c.addChunk(l, sparseChunk{o: panel * c.isa.cols, panels: panels, piece: i, row: row, k: k})
			}
		}
	}
}

// A sparseChunk is at most sparseDepth products of a K block, from k on in a row of the kernel,
// for some panels from output o on.
type sparseChunk struct{ o, panels, piece, row, k int }

// addChunk adds a chunk's products for all lines of l's block.
func (c *correlation) addChunk(l *local, h sparseChunk) {
	b, s, t, p := &l.block, &l.sparse, &l.sparse.tile, c.pieces[h.piece]
	cols, width, first := c.isa.cols, b.tiles.length(), h.row*c.kw*c.channels+h.k
	columns, left := h.panels*cols, p.first+p.n-h.k
	n := min(left, sparseDepth)
	begins, ends := h.row == p.row && h.k <= p.first, h.row == p.row+p.rows-1 && n == left
	t.b = unsafe.Pointer(&c.panels[h.o*c.depth()+first*cols])
	if s.bAhead = uintptr(t.b) + uintptr(4*cols*n); first+n == c.depth() {
		s.bAhead += uintptr(h.panels-1) * s.panel
	}
	for j, line := range b.lines {
		t.a, s.marks = unsafe.Add(line.in, h.row*b.inLine+4*h.k), unsafe.Add(b.marks, j*width*int(s.marksRow)+first/8)
		if s.bRows = 0; b.cold || !c.cached() {
			s.bRows = uintptr(max(sparseDepth-j*width, 0))
		}
		if s.chunk(max(p.first-h.k, 0), n, begins, &b.carry[j*width*columns]); ends {
			c.endPiece(b, t, line, h.o, h.piece)
		}
		s.run(c.isa.sparseRows[h.panels], width, columns, b.ahead)
		s.bAhead += uintptr(4 * cols * width)
	}
}

// endPiece sets up t to add K block i to a line's outputs from o on.
func (c *correlation) endPiece(b *block, t *tile, line blockLine, o, i int) {
	t.c, t.cRow = unsafe.Add(line.out, 4*(o-b.firstOutput)), uintptr(b.outPixel)
	if c.setEnding(t, o, i) {
		t.init = t.c
	}
	if i == len(c.pieces)-1 && line.shortcut != nil {
		t.shortcut, t.shortcutRow = unsafe.Add(line.shortcut, 4*o), uintptr(b.shortcutPixel)
	}
}
