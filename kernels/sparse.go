package kernels

import (
	"math"
	"slices"
	"unsafe"
)

// Behind a ReLU, half of the inputs or more are zeros. A sparse correlation leaves their products
// out, one pixel at a time, and adds the others in the order of the tiles. Adding 0·w changes at
// most the sign of a sum that is zero, and that sign is lost when the bias is added. So the bits are
// the same, provided that the weights are finite and the bias has no −0.

const (
	// sparsePercent is up to how many of 100 inputs may be other than zero. A sparse product loads
	// each weight that it uses, so it takes longer than that of a tile.
	sparsePercent = 68
	// sparseBlock is how many pixels use some weights while these are in the first-level cache.
	sparseBlock = 200
)

// planSparse lets c skip zeros if its geometry and the implementation allow it. Call it before pack.
func (c *correlation) planSparse() {
	if active.multiply == nil || c.channels%sparseDepth != 0 || c.outputs%sparseOutputs != 0 {
		return
	}
	whole := !slices.ContainsFunc(kernelPieces(c.kh, c.kw*c.channels), func(k kernelPiece) bool { return k.n%sparseDepth != 0 })
	if i := slices.IndexFunc(active.wider, func(i *isa) bool { return i.cols == sparsePanel }); whole && i >= 0 {
		c.isa, c.sparse = active.wider[i], true
	}
}

// finite reports whether v has no infinity and no NaN.
func finite(v []float32) bool {
	const exponent = 0x7f800000
	return !slices.ContainsFunc(v, func(x float32) bool { return math.Float32bits(x)&exponent == exponent })
}

// skipsZeros reports whether the call with n examples can be sparse, and is faster so. It looks at a
// sample of the inputs.
func (c *correlation) skipsZeros(n int) bool {
	const samples, negativeZero = 256, 1 << 31
	call := &c.call
	if !c.sparse || call.bias == nil || slices.ContainsFunc(call.bias, func(b float32) bool { return math.Float32bits(b) == negativeZero }) {
		return false
	}
	pixels, others := n*c.inH*c.inW, 0
	for i := range samples {
		channel := int(uint64(uint32(i)*0x9e3779b9) * uint64(c.channels) >> 32) // steps of the golden ratio
		bits := math.Float32bits(call.in.V[i*pixels/samples*call.in.Pitch+channel])
		others += int(min(bits<<1, 1))
	}
	return 100*others <= sparsePercent*samples
}

// runSparse is run for a call that skips zeros.
func (c *correlation) runSparse(p *Pool, n int) {
	call := &c.call
	const fetch = 16 // reading a weight or an input takes about as long as so many products
	call.blocks, call.panels = divide(p.threads, n*c.rows*c.width, c.outputs/sparseOutputs, func(pixels, panels int) int {
		return (pixels + fetch) * (panels*sparseOutputs + fetch)
	})
	call.blocks.parts *= newPartition(call.blocks.longest(), sparseBlock).parts
	p.reserve(c.sparseSpace())
	p.run(call.blocks.parts*call.panels.parts, (*sparseJob)(c))
}

// sparseSpace returns the scratch floats of a task. A mask and an offset take two each.
func (c *correlation) sparseSpace() int {
	rows := c.call.blocks.longest()
	return 2 * (rows*(sparseOutputs+c.depth()/sparseDepth+c.kh*c.kw) + sparseAhead)
}

// A sparseJob computes some outputs of one block of pixels per task.
type sparseJob correlation

// A sparseTask is the memory of a block of pixels.
type sparseTask struct {
	*correlation
	loop          *sparseRows
	first, pixels int
	carry, totals []float32 // [pixels][sparseOutputs]: the sums of a piece, and of the pieces before it
	masks         []uint64  // [depth/sparseDepth][pixels]
	offsets       []int     // [kh][kw][pixels]
}

func (j *sparseJob) do(thread, task int) {
	c, call := (*correlation)(j), &j.call
	t := sparseTask{correlation: c, loop: &call.pool.locals[thread].sparse}
	t.first, t.pixels = call.blocks.part(task / call.panels.parts)
	space, sums := call.pool.space(thread, c.sparseSpace()), t.pixels*sparseOutputs
	t.carry, t.totals, space = space[:sums], space[sums:2*sums], space[2*sums:]
	t.masks = unsafe.Slice((*uint64)(unsafe.Pointer(&space[0])), t.pixels*c.depth()/sparseDepth)
	t.offsets = unsafe.Slice((*int)(unsafe.Pointer(&space[2*len(t.masks)])), t.pixels*c.kh*c.kw)
	t.mark()
	for panel, panels := call.panels.part(task % call.panels.parts); panels > 0; panel, panels = panel+1, panels-1 {
		t.panel(panel * sparseOutputs)
	}
	*t.loop = sparseRows{}
}

// mark finds the input pixel under each tap of the kernel, and its channels that are not zero.
func (t *sparseTask) mark() {
	chunks, in := t.channels/sparseDepth, t.call.in
	for tap := range t.kh * t.kw {
		offsets := t.offsets[tap*t.pixels:][:t.pixels]
		example, row, column := t.first/(t.rows*t.width), t.first/t.width%t.rows, t.first%t.width
		top, left := t.top+tap/t.kw, t.left+tap%t.kw
		for i := range offsets {
			offsets[i] = -1
			if h, w := top+row*t.strideH, left+column*t.strideW; h >= 0 && h < t.inH && w >= 0 && w < t.inW {
				offsets[i] = 4 * ((example*t.inH+h)*t.inW + w) * in.Pitch
			}
			if column++; column == t.width {
				if column, row = 0, row+1; row == t.rows {
					row, example = 0, example+1
				}
			}
		}
		*t.loop = sparseRows{tile: tile{a: in.at(0, 0), k: uintptr(chunks)}, offsets: &offsets[0], masks: &t.masks[tap*chunks*t.pixels], rows: uintptr(t.pixels)}
		t.isa.mark(t.loop)
	}
}

// panel computes sparseOutputs outputs from o on.
func (t *sparseTask) panel(o int) {
	const row = 4 * sparseOutputs
	call, s, k := &t.call, t.loop, 0
	for i, piece := range t.pieces {
		for first, end := k, k+piece.rows*piece.n; k < end; k += sparseDepth {
			t.setChunk(o, k)
			if k > first {
				s.carry = unsafe.Pointer(&t.carry[0])
			}
			to := &s.tile
			if to.c, to.cRow = unsafe.Pointer(&t.carry[0]), row; k+sparseDepth == end {
				to.c, to.init = unsafe.Pointer(&t.totals[0]), unsafe.Pointer(&call.bias[o])
				if i > 0 {
					to.init, to.initRow = to.c, row
				}
			}
			if k+sparseDepth == t.depth() {
				to.c, to.cRow, to.low, to.high = call.out.at(t.first, o), uintptr(4*call.out.Pitch), call.low, call.high
				if call.shortcut.V != nil {
					to.shortcut, to.shortcutRow = call.shortcut.at(t.first, o), uintptr(4*call.shortcut.Pitch)
				}
			}
			t.isa.multiply(s)
		}
	}
}

// sparseRounds is how often a row prefetches weights.
const sparseRounds = 3

// setChunk sets the operands of the products from k on for the outputs from o on. The loop
// prefetches the weights that follow.
func (t *sparseTask) setChunk(o, k int) {
	s, depth := t.loop, t.depth()
	weights := func(o, k int) []float32 { return t.panels[o*depth+k*sparsePanel:][:sparseDepth*sparsePanel] }
	*s = sparseRows{
		tile:   tile{a: t.call.in.at(0, k%t.channels), b: unsafe.Pointer(&weights(o, k)[0]), low: noLow},
		second: unsafe.Pointer(&weights(o+sparsePanel, k)[0]),
		rows:   uintptr(t.pixels), offsets: &t.offsets[k/t.channels*t.pixels], masks: &t.masks[k/sparseDepth*t.pixels],
	}
	if k += sparseDepth; k == depth {
		o, k = o+sparseOutputs, 0
	}
	for i := 0; i < 2 && o < t.outputs; i++ {
		s.tile.fetch[i].spread(weights(o+i*sparsePanel, k), min(sparseRounds*t.pixels, sparseDepth*sparsePanel*4/roundBytes))
	}
}
