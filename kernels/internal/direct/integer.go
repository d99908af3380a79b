package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// This file rounds the operands of the directions that multiply 16-bit integers.
//
// How it rounds: a vector of a correlation is all inputs under the kernel at one output pixel, or all
// weights of one output. A vector of backward-weights is the inputs of one weight, or the gradients of one
// output, over the pixels of a piece. Pieces and the bias's gradient are added as in float32.

// leastPixels is how many output pixels an example needs for backward-weights to take integers. A
// micro-batch can be one example, and short sums gain nothing.
const leastPixels = 16

// NewInteger returns the forward pass of s in integers, whether or not that pays.
func NewInteger(s tensor.Conv) *Correlation {
	c := newForwardCorrelation(s, false)
	c.gemm = gemm.Integers()
	return &c
}

// panelDepth returns the floats of an output's packed weights.
func (c *Correlation) panelDepth() int {
	if c.gemm.Integer {
		return integer.Floats(c.depth())
	}
	return c.depth()
}

// roundPanel is packPanel for integers.
func (c *Correlation) roundPanel(th *threads.Thread, panel []float32, o, width int) {
	w, depth, space := c.weights, c.depth(), th.Space(width*c.depth())
	first, dst := unsafe.Pointer(&c.unpacked[w.first+o*w.output]), tensor.Maps{V: panel, Pitch: width}
	switch {
	case c.kh*c.kw == 1 && w.channel == 1:
		integer.Rows(th, space, integer.Plain(first, width, w.output, depth))
		c.gemm.TransposeTo(th, width, c.panelDepth(), space, integer.Pitch(depth), panel, width)
	case c.kh*c.kw == 1 && w.output == 1:
		integer.Columns(th, dst, integer.Plain(first, width, w.channel, depth))
	case c.contiguous(): // a transposition gives [channel][tap][output]
		c.gemm.TransposeTo(th, width, depth, c.unpacked[o*w.output:], w.output, space, width)
		integer.Columns(th, dst, integer.Matrix{First: unsafe.Pointer(&space[0]), N: width, Step: w.channel * width, Runs: w.channel, RunStep: width, Run: c.channels})
	default:
		c.packPanel(th, space, o, width)
		integer.Columns(th, dst, integer.Plain(unsafe.Pointer(&space[0]), width, width, depth))
	}
}

// roundedFloats returns the memory that round needs for some pixels.
func (c *Correlation) roundedFloats(pixels int) int {
	if !c.gemm.Integer {
		return 0
	}
	return tensor.Round16(pixels * integer.Pitch(c.depth()))
}

// round rounds the inputs of l's block into memory, and makes the block read these.
func (c *Correlation) round(l *local, memory []float32) {
	if !c.gemm.Integer {
		return
	}
	b, pitch := &l.block, integer.Pitch(c.depth())
	width := b.tiles.Length()
	for i, line := range b.lines {
		dst := memory[i*width*pitch:]
		integer.Rows(l.th, dst, c.patches(line.in, width, b.inPixel/4, b.inLine/4))
		b.lines[i].in = unsafe.Pointer(&dst[0])
	}
	b.inPixel = 4 * pitch
}

// patches returns the inputs of n output pixels. Steps are in floats.
func (c *Correlation) patches(first unsafe.Pointer, n, pixelStep, lineStep int) integer.Matrix {
	return integer.Matrix{First: first, N: n, Step: pixelStep, Runs: c.kh, RunStep: lineStep, Run: c.kw * c.channels}
}

// roundedFloats returns the floats of a task's rounded inputs, and of a panel of rounded gradients.
func (g *weightGradient) roundedFloats() (x, gy int) {
	if !g.gemm.Integer {
		return 0, 0
	}
	channels, _, _ := g.largest(g.division)
	return integer.Floats(split.Piece) * g.kernelRows.Longest() * loadedPitch(g.s.KW*channels), integer.Floats(split.Piece) * g.gemm.Cols
}

// roundInputs rounds the inputs of a piece under some kernel rows. It returns them as if each pair were a pixel.
func (g *weightGradient) roundInputs(b *weightBlock, q split.PixelPiece, rows int, x pieceInputs) pieceInputs {
	pitch := loadedPitch(b.run)
	size := integer.Floats(q.Pixels()) * pitch
	for row := range rows {
		integer.Columns(b.l.th, tensor.Maps{V: b.roundedX[row*size:], Pitch: pitch}, integer.Matrix{
			First: unsafe.Add(x.at, 4*row*x.row), N: b.run, Step: x.pixel, Runs: q.Lines, RunStep: x.line, Run: q.Width,
		})
	}
	return pieceInputs{unsafe.Pointer(&b.roundedX[0]), pitch, q.Width * pitch, size}
}

// roundGradients replaces t's B, a panel of a piece's gradients, by its integers.
func (g *weightGradient) roundGradients(b *weightBlock, q split.PixelPiece, t *gemm.Tile, width int) {
	integer.Columns(b.l.th, tensor.Maps{V: b.roundedGy, Pitch: width}, integer.Matrix{
		First: t.B, N: width, Step: int(t.BStep / 4), Runs: 1, Run: q.Pixels(),
	})
	t.B, t.BStep = unsafe.Pointer(&b.roundedGy[0]), uintptr(4*width)
}
