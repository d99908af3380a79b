package kernels

import "unsafe"

// This file is how the direct backward-weights skips the inputs that are zero. A row of its loops is a
// number of the run (kw, c), and the products are over the pixels of a piece.

// markedGroup is the floats of 16 rows of a K block: their non-zero mask, [piece/32][16], and
// inputs, [piece][16]. One cache line of padding avoids conflict misses between groups.
const markedGroup = 16 * (piece/32 + piece + 1)

// skipsZeros reports whether the call can be sparse, and is faster so. Pieces must not be short.
func (g *weightGradient) skipsZeros() bool {
	s, call := &g.s, &g.call
	n := call.cuts[len(call.cuts)-1]
	return s.C%16 == 0 && s.KH*s.KW <= sparseTaps && g.isa.spans(s.O).parts > 0 &&
		n*s.OutH()*s.OutW() >= sparseDepth/2*(len(call.cuts)-1) &&
		g.isa.skipsZeros(&call.pool.locals[0], &call.x, n*s.H*s.W, s.C)
}

// sparseFloats returns the floats of a task's marked inputs and of its carry.
func (g *weightGradient) sparseFloats() (marked, carry int) {
	if !g.call.sparse {
		return 0, 0
	}
	channels, _, _ := g.largest(g.division)
	run := g.s.KW * channels
	return run / 16 * markedGroup, run * g.spans.longest() * g.isa.cols
}

// addSparseRows is addRows for a call that skips zeros.
func (g *weightGradient) addSparseRows(b *weightBlock, q pixelPiece, first, rows int, x pieceInputs) {
	for i := range q.lines {
		for j := range q.width {
			b.offsets[i*q.width+j] = uintptr(4 * (i*x.line + j*x.pixel))
		}
	}
	for row := range rows {
		g.mark(b, unsafe.Add(x.at, 4*row*x.row), q.pixels())
		for span := b.span; span < b.span+b.spans; span++ {
			panel, panels := g.spans.part(span)
			g.addSpan(b, q, first+row, panel*g.isa.cols-b.output, panels)
		}
	}
}

// mark copies the inputs of some pixels under a kernel row, and computes their non-zero mask.
func (g *weightGradient) mark(b *weightBlock, x unsafe.Pointer, pixels int) {
	for p := 0; p < pixels; p += 32 {
		b.l.marks = zeroMarks{
			x: x, offsets: &b.offsets[p], rows: uintptr(min(32, pixels-p)), groups: uintptr(b.run / 16),
			marks: unsafe.Pointer(&b.marked[p/32*16]), copy: unsafe.Pointer(&b.marked[16*(piece/32+p)]), marksStep: 4 * markedGroup,
		}
		g.isa.markColumns(&b.l.marks)
	}
}

// addSpan adds the products of the marked inputs to the sums of a kernel row, for some panels from output o on.
func (g *weightGradient) addSpan(b *weightBlock, q pixelPiece, row, o, panels int) {
	s, cols, pixels := &b.l.sparse, g.isa.cols, q.pixels()
	t, columns := &s.tile, panels*cols
	gy, step := g.densePanel(b, q, o, columns)
	if !g.isa.finite(b.l, gy, pixels*columns) {
		b.markAll()
	}
	t.aRow, t.cRow, s.marksRow, s.aAhead, s.panel = 4, uintptr(4*cols), 4, 4*markedGroup, uintptr(4*cols*b.rows*b.run)
	for k := 0; k < pixels; k += sparseDepth {
		t.b = unsafe.Add(gy, uintptr(k)*step)
		for r := 0; r < b.run; r += 16 {
			group := b.marked[r/16*markedGroup:]
			t.a, s.marks = unsafe.Pointer(&group[16*(piece/32+k)]), unsafe.Pointer(&group[k/32*16])
			if s.chunk(0, min(pixels-k, sparseDepth), k == 0, &b.carry[r*columns]); k+sparseDepth >= pixels {
				if t.c = unsafe.Pointer(&b.sums[(o*b.rows+row*cols)*b.run+r*cols]); b.add {
					t.init, t.initRow = t.c, t.cRow
				}
			}
			s.run(g.isa.sparseColumns[panels], 16, columns, &b.l.ahead)
		}
	}
}

// markAll sets the whole non-zero mask. Zeros cannot be skipped if a gradient is not finite,
// because 0·∞ is NaN.
func (b *weightBlock) markAll() {
	for group := range b.run / 16 {
		marks := unsafe.Slice((*uint32)(unsafe.Pointer(&b.marked[group*markedGroup])), 16*piece/32)
		for i := range marks {
			marks[i] = 1<<32 - 1
		}
	}
}
