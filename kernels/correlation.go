package kernels

import "unsafe"

// A correlation computes maps of rows×width pixels by direct convolution, as an implicit GEMM:
//
//	out[r][q][o] = init + Σ in[top+r·strideH+i][left+q·strideW+j][c] · w[o][c][i][j]
//
// over (i, j, c) in that order. in is inH×inW, and zero outside. Forward is one correlation,
// and backward-data is one for each phase of a stride.
type correlation struct {
	isa               *isa
	channels, outputs int
	sparse            bool // it can skip zeros, and the packed weights are finite: see sparse.go
	kh, kw            int
	inH, inW          int
	top, left         int
	strideH, strideW  int
	rows, width       int
	out               lattice
	weights           weightOrder

	pieces []kernelPiece // the K blocks; if unset, the first pack takes those of kernelPieces
	panels []float32     // [outputs/cols][kh][kw][channels][cols], zeros for missing outputs
	bias   []float32     // as wide as the panels
	call   correlationCall
}

// A lattice is the pixels of an h×w map that a correlation writes: every strideH-th row from
// top on, and in it every strideW-th pixel from left on.
type lattice struct{ h, w, top, left, strideH, strideW int }

// A weightOrder says where the weights are. The weight of an output, channel, kernel row and
// column is at first plus each of these times its step.
type weightOrder struct{ first, output, channel, row, column int }

// A correlationCall holds the arguments of one run.
type correlationCall struct {
	pool *Pool
	in   Source
	out  Sink
	// The sums begin with the bias from widen, or with the contents of out if add is set, or with
	// nothing. They end with the shortcut, unless that is empty, and with the bounds of a tile.
	bias      []float32
	add       bool
	shortcut  Maps
	low, high float32
	// A block is some of the rows of all examples. If flat, all their pixels count as one row,
	// and a block is some tiles of it. A task is a share of the spans of successive blocks.
	flat          bool
	pixels        int // output pixels of all examples
	tileRows      int // pixels of the largest tile
	blocks, tasks partition
	spans         partition // groups the panels that are computed together; one panel each unless sparse
	shares        partition // divides the spans among tasks
	sparse        bool      // it skips zeros
	// padded says that a task copies the rows that it reads, with the zeros around them.
	padded bool
}

func (c *correlation) plan() {
	line := c.width
	if c.dense() && c.kh*c.kw*c.strideH*c.strideW == 1 {
		line = manyRows
	}
	c.isa = active.shaped(line, c.outputs)
}

// depth is the number of products in a sum.
func (c *correlation) depth() int { return c.kh * c.kw * c.channels }

func (c *correlation) floats() int {
	return padded(c.outputs, c.isa.cols)*(c.depth()+1) + c.isa.rows*c.isa.cols
}

func (c *correlation) pack(p *Pool, w []float32) {
	if c.pieces == nil {
		c.pieces = kernelPieces(c.kh, c.kw*c.channels)
	}
	c.panels = grow(c.panels, padded(c.outputs, c.isa.cols)*c.depth())
	c.call.pool, c.call.bias = p, w
	c.sparse = c.canSkip()
	p.run((c.outputs+c.isa.cols-1)/c.isa.cols, (*packJob)(c))
	c.call.pool, c.call.bias = nil, nil
	for i := range p.locals {
		l := &p.locals[i]
		c.sparse, l.infinite = c.sparse && !l.infinite, false
	}
}

// A packJob packs one panel per task.
type packJob correlation

func (j *packJob) do(thread, task int) {
	c, l := (*correlation)(j), &j.call.pool.locals[thread]
	o := task * c.isa.cols
	width := panelWidth(c.outputs-o, c.isa.cols)
	panel := c.panels[o*c.depth():][:width*c.depth()]
	c.packPanel(thread, panel, o, width)
	l.infinite = l.infinite || c.sparse && !c.isa.finite(l, unsafe.Pointer(&panel[0]), len(panel))
}

func (c *correlation) packPanel(thread int, panel []float32, o, width int) {
	w := c.call.bias
	present := min(width, c.outputs-o)
	if c.kh*c.kw == 1 && c.weights.channel == 1 {
		if present < width {
			clear(panel)
		}
		c.call.pool.transposeTo(c.isa, thread, present, c.channels, w[o*c.weights.output:], c.weights.output, panel, width)
		return
	}
	at := 0
	for row := range c.kh {
		for column := range c.kw {
			from := c.weights.first + o*c.weights.output + row*c.weights.row + column*c.weights.column
			for channel := range c.channels {
				packRow(panel[at:][:width], w[from+channel*c.weights.channel:], present, c.weights.output)
				at += width
			}
		}
	}
}

// packRow copies n elements of w, step apart, to dst and fills the rest of dst with zeros.
func packRow(dst, w []float32, n, step int) {
	clear(dst[n:])
	if step == 1 {
		copy(dst[:n], w)
		return
	}
	for x := range dst[:n] {
		dst[x] = w[x*step]
	}
}

// widen returns a bias that is as wide as the panels.
func (c *correlation) widen(bias []float32, positive bool) []float32 {
	return widen(&c.bias, padded(c.outputs, c.isa.cols), bias, positive)
}

// widen returns a bias of n values in memory, or nil for none. A Channelwise turns −0 into +0. With
// positive, the bias has that effect instead: it has +0 for −0 and for none.
func widen(memory *[]float32, n int, bias []float32, positive bool) []float32 {
	if bias == nil && !positive {
		return nil
	}
	wide := grow(*memory, n)
	clear(wide[copy(wide, bias):])
	if *memory = wide; positive {
		positiveZeros(wide)
	}
	return wide
}

// positiveZeros replaces −0 by +0.
func positiveZeros(v []float32) {
	for i := range v {
		if v[i] == 0 {
			v[i] = 0
		}
	}
}

// run computes the maps of n examples.
func (c *correlation) run(p *Pool, n int, call correlationCall) {
	if n == 0 {
		return
	}
	call.pool = p
	c.call = call
	c.call.sparse = c.sparse && c.isa.skipsZeros(&p.locals[0], &c.call.in, n*c.inH*c.inW, c.channels)
	c.divide(p, n, 1)
	p.reserve(c.scratch())
	p.run(len(call.out.samples), (*samplesJob)(c))
	call.out.begin()
	p.run(c.call.tasks.parts*c.call.shares.parts, (*correlationJob)(c))
	c.call = correlationCall{}
}
