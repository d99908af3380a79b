package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Correlation computes maps of rows×width pixels by direct convolution, as an implicit GEMM:
//
//	out[r][q][o] = init + Σ in[top+r·strideH+i][left+q·strideW+j][c] · w[o][c][i][j]
//
// over (i, j, c) in that order. in is inH×inW, and zero outside. Forward is one correlation,
// and backward-data is one for each phase of a stride.
//
// A row of the GEMM's A is the inputs under the kernel at one output pixel, which are read in place.
// The columns of B are outputs. The loops are, from the outermost:
//
//	blocks of pixels, which stay in the L2 cache     correlationJob.Do
//	panels of outputs, 16 to 64 columns of B         correlationJob.Do
//	K blocks of at most 256 products                 panel
//	tiles of up to 14 pixels                         panel
//	the products of a tile, summed in registers      gemm.Tile
type Correlation struct {
	gemm               *gemm.Kernels
	channels, outputs  int
	sparse             bool // it can skip zeros, and the packed weights are finite: see sparse.go
	muchPadding, clips bool // it should skip the padding, and does because the weights are finite: see padding.go
	kh, kw             int
	inH, inW           int
	top, left          int
	strideH, strideW   int
	rows, width        int
	out                lattice
	weights            weightOrder

	kBlocks  []split.KBlock // if unset, the first Pack takes those of split.KBlocks
	panels   []float32      // [outputs/cols][kh][kw][channels][cols], zeros for missing outputs
	unpacked []float32      // the weights, while Pack copies them
	call     correlationCall
}

// A lattice is the pixels of an h×w map that a correlation writes: every strideH-th row from
// top on, and in it every strideW-th pixel from left on.
type lattice struct{ h, w, top, left, strideH, strideW int }

// A weightOrder says where the weights are. The weight of an output, channel, kernel row and
// column is at first plus each of these times its step.
type weightOrder struct{ first, output, channel, row, column int }

// A correlationCall holds the arguments of one run.
type correlationCall struct {
	in  strips.Input
	out strips.Sink
	tensor.Epilogue
	// A block is some of the rows of all examples. If flat, all their pixels count as one row,
	// and a block is some tiles of it. A task is a share of the spans of successive blocks.
	flat          bool
	pixels        int // output pixels of all examples
	tileRows      int // pixels of the largest tile
	blocks, tasks split.Partition
	spans         split.Partition // groups the panels that are computed together; one panel each unless sparse
	shares        split.Partition // divides the spans among tasks
	sparse        bool            // it skips zeros
	// padded says that a task copies the rows that it reads, with the zeros around them.
	padded bool
}

func newForwardCorrelation(s tensor.Conv, mixed bool) Correlation {
	c := Correlation{
		channels: s.C, outputs: s.O, kh: s.KH, kw: s.KW,
		inH: s.H, inW: s.W, top: -s.PadH, left: -s.PadW, strideH: s.StrideH, strideW: s.StrideW,
		rows: s.OutH(), width: s.OutW(), out: lattice{s.OutH(), s.OutW(), 0, 0, 1, 1},
		weights: weightOrder{0, s.Weights() / s.O, s.KH * s.KW, s.KW, 1}, muchPadding: insidePercent(s, false) <= skipPercent,
	}
	c.plan(mixed)
	return c
}

// NewLinear returns a fully connected layer as a convolution of images of one pixel. Its
// K blocks have 256 products, counted from the first.
func NewLinear(inputs, outputs int) *Correlation {
	c := &Correlation{
		gemm: gemm.Active(), channels: inputs, outputs: outputs, kh: 1, kw: 1, inH: 1, inW: 1, strideH: 1, strideW: 1,
		rows: 1, width: 1, out: lattice{1, 1, 0, 0, 1, 1}, weights: weightOrder{output: inputs, channel: 1},
	}
	for i := 0; i < inputs; i += split.Piece {
		c.kBlocks = append(c.kBlocks, split.KBlock{Rows: 1, First: i, N: min(split.Piece, inputs-i)})
	}
	return c
}

// plan chooses the micro-kernels. With mixed they may be those of integers.
func (c *Correlation) plan(mixed bool) {
	if mixed && integer.Pays(c.channels, c.depth(), c.outputs) {
		c.gemm = gemm.Integers()
		return
	}
	line := c.width
	if c.dense() && c.kh*c.kw*c.strideH*c.strideW == 1 {
		line = gemm.ManyRows
	}
	c.gemm = gemm.Active().Shaped(line, c.outputs)
}

// depth is the number of products in a sum.
func (c *Correlation) depth() int { return c.kh * c.kw * c.channels }

// Floats returns the memory of the packed weights.
func (c *Correlation) Floats() int {
	return gemm.Padded(c.outputs, c.gemm.Cols)*(c.panelDepth()+1) + c.gemm.Rows*c.gemm.Cols
}

// Share makes c read the packed weights of another.
func (c *Correlation) Share(from *Correlation) {
	c.gemm, c.sparse, c.clips, c.kBlocks, c.panels = from.gemm, from.sparse, from.clips, from.kBlocks, from.panels
}

// Run computes the maps of n examples.
func (c *Correlation) Run(p *threads.Pool, n int, in strips.Input, e tensor.Epilogue, out strips.Sink) {
	if n == 0 {
		return
	}
	c.call = correlationCall{in: in, out: out, Epilogue: e}
	c.call.sparse = c.sparse && c.gemm.SkipsZeros(p.Caller(), &c.call.in, n*c.inH*c.inW, c.channels)
	c.divide(p, n, 1)
	p.Reserve(c.scratch())
	p.Run(len(out.Samples), (*samplesJob)(c))
	out.Begin()
	p.Run(c.call.tasks.Parts*c.call.shares.Parts, (*correlationJob)(c))
	c.call = correlationCall{}
}

// A correlationJob computes some panels of some blocks per task.
type correlationJob Correlation

func (j *correlationJob) Do(th *threads.Thread, task int) {
	c := (*Correlation)(j)
	call := &c.call
	l, scratch := localOf(th), th.Space(c.scratch())
	b, masked := &l.block, c.maskFloats()
	// The last spans of a block prefetch the next. The weights of more would evict it again.
	first, spans := call.shares.Part(task % call.shares.Parts)
	task /= call.shares.Parts
	last := min(spans, max(gemm.CacheFloats/(call.spans.Longest()*c.gemm.Cols*c.panelDepth()), 2))
	for i, end := call.tasks.From(task), call.tasks.From(task+1); i < end; i++ {
		low, high := c.blockPixels(i)
		c.take(l, low, high, scratch[masked:])
		iterations := c.panelIterations(b)
		if call.sparse {
			b.tile, iterations = &l.sparse.Tile, c.sparseIterations(b)
			c.computeMask(l, scratch[:masked])
		}
		for span := first; span < first+spans; span++ {
			if span == first+spans-last && i+1 < end {
				c.prefetch(b, i+1, last*iterations)
			}
			if call.sparse {
				c.span(l, call.spans, span)
			} else {
				c.panel(b, span*c.gemm.Cols)
			}
		}
		if o := call.spans.From(first) * c.gemm.Cols; c.dense() {
			call.out.Finished(l.th, strips.Strip{Pixel: low, Pixels: high - low, Channel: o, Channels: min(call.spans.From(first+spans)*c.gemm.Cols, c.outputs) - o})
		}
	}
	l.release()
}

// panel computes the panel of outputs from o on.
func (c *Correlation) panel(b *block, o int) {
	t, width := b.tile, gemm.PanelWidth(c.outputs-o, c.gemm.Cols)
	t.CRow, t.ShortcutRow = uintptr(b.outPixel), uintptr(b.shortcutPixel)
	if missing := o + width - c.outputs; missing > 0 && (missing != 8 || !c.halves(o, width)) {
		t.Present = uintptr(16 - missing)
	}
	for i := range c.kBlocks {
		f, in, toC := c.setKBlock(b, o, width, i)
		sums := c.call.Shortcut.V != nil && i == len(c.kBlocks)-1
		weights := t.B
		for l := range b.lines {
			line := &b.lines[l]
			a, out := unsafe.Add(line.in, in), unsafe.Add(line.out, 4*(o-b.firstOutput))
			if c.clips {
				a = unsafe.Add(a, c.clip(b, line, c.kBlocks[i], weights))
			}
			for j := 0; j < b.tiles.Parts; {
				q, n := b.tiles.Part(j)
				t.A, t.C = unsafe.Add(a, q*b.inPixel), unsafe.Add(out, q*b.outPixel)
				if toC {
					t.Init = t.C
				}
				if sums {
					t.Shortcut = unsafe.Add(line.shortcut, 4*o+q*b.shortcutPixel)
				}
				j += t.Run(c.gemm, f[n], b.tiles.Alike(j), b.ahead)
			}
		}
	}
	t.Present = 0
}

// setKBlock sets b's tile to K block i of the sums for the panel of outputs from o on. It returns
// the micro-kernels, and the bytes from a pixel's first input to that of the block. toC says
// that init must be C.
func (c *Correlation) setKBlock(b *block, o, width, i int) (f *[gemm.MaxRows + 1]gemm.Micro, in int, toC bool) {
	t, k := b.tile, c.kBlocks[i]
	weights := c.panels[o*c.panelDepth()+(k.Row*c.kw*c.channels+k.First)*width:]
	t.B, t.BStep = unsafe.Pointer(&weights[0]), uintptr(4*width)
	if size := k.Rows * k.N * width; b.cold || !c.cached() {
		t.Fetch[1].Spread(weights[size:min(2*size, len(weights))], c.iterations(b, k.Rows, k.N))
	}
	const step = 4
	f = &c.gemm.TileRows[width/16]
	if c.halves(o, width) {
		f = &c.gemm.TileHalves[width/16]
	}
	t.ARow, t.AStep, t.ASeg = uintptr(b.inPixel), step, uintptr(b.inLine-step*k.N)
	t.K, t.Segs = uintptr(k.N), uintptr(k.Rows)
	return f, k.Row*b.inLine + step*k.First, c.setEnding(t, o, i)
}

// setEnding sets what t adds K block i to, for the outputs from o on, and the bounds of the last
// one. It clears the shortcut. toC says that init must be C.
func (c *Correlation) setEnding(t *gemm.Tile, o, i int) (toC bool) {
	t.Init, t.InitRow, t.Shortcut, t.Low, t.High = nil, 0, nil, tensor.NoLow, 0
	if i == len(c.kBlocks)-1 {
		t.Low, t.High = c.call.Low, c.call.High
	}
	if toC = i > 0 || c.call.Add; toC {
		t.InitRow = t.CRow
	} else if c.call.Bias != nil {
		t.Init = unsafe.Pointer(&c.call.Bias[o])
	}
	return toC
}

// halves reports whether the panel from output o on has tiles of that form.
func (c *Correlation) halves(o, width int) bool {
	return o+width-8 >= c.outputs && c.gemm.TileHalves[width/16][1] != nil
}

// iterations returns how many prefetch iterations all tiles of b take for segments of k products.
func (c *Correlation) iterations(b *block, segments, k int) int {
	return len(b.lines) * b.tiles.Parts * segments * c.gemm.Iterations(k)
}

// panelIterations returns the iterations of a whole panel.
func (c *Correlation) panelIterations(b *block) int {
	if c.gemm.Integer {
		return c.iterations(b, 1, integer.Pairs(c.depth()))
	}
	return c.iterations(b, c.kh, c.kw*c.channels)
}

// A samplesJob computes a sample of the sink per task, with its row unless the call is flat.
type samplesJob Correlation

func (j *samplesJob) Do(th *threads.Thread, task int) {
	c, n := (*Correlation)(j), j.width
	if c.call.flat {
		n = 1
	}
	samples := c.call.out.Samples
	if task > 0 && samples[task-1]/n == samples[task]/n {
		return
	}
	l, first := localOf(th), samples[task]/n*n
	c.take(l, first, first+n, th.Space(c.scratch()))
	for o := 0; o < c.outputs; o += c.gemm.Cols {
		c.panel(&l.block, o)
	}
	l.release()
}
