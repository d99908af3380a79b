package direct

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// mapFloats is about how many inputs and outputs a block has if the weights stay in the cache.
const mapFloats = 48 << 10

// loadFloats is about how many inputs a flat block loads: half of a first-level cache.
const loadFloats = 6 << 10

// copyFloats is about how many inputs a block copies at most, unless one row reads more.
const copyFloats = 1 << 22

// maxLines is how many rows a block has at most.
const maxLines = 32

// A block is some lines of width output pixels, for which a task computes one panel of outputs
// after the other. Steps are in bytes.
type block struct {
	lines             []blockLine
	tiles             split.Tiling // divides a line into the micro-kernel's tiles
	inPixel, outPixel int
	shortcutPixel     int
	inLine            int  // from one kernel row to the next
	firstOutput       int  // the one that a line's out points to
	cold              bool // the weights are not in the cache yet, however few they are
	tile              *gemm.Tile
	ahead             *gemm.FetchQueue // the tile's queued prefetches, or nil
	carry             []float32        // if sparse: a span's partial sums within a K block
	mask              unsafe.Pointer   // if sparse: the non-zero mask, a bit for each product of each pixel
	memory            [maxLines]blockLine
}

// A blockLine has the addresses of a line's first input, output and, if there is one, shortcut.
type blockLine struct {
	in, out, shortcut unsafe.Pointer
	above, below      int // if positive, the kernel rows outside of the image
}

// line returns the line from an input on to the pixels of out and shortcut from one on.
func (call *correlationCall) line(in unsafe.Pointer, pixel int) blockLine {
	l := blockLine{in: in, out: call.out.At(pixel, 0)}
	if call.Shortcut.V != nil {
		l.shortcut = call.Shortcut.At(pixel, 0)
	}
	return l
}

func (c *Correlation) cached() bool { return len(c.panels) <= gemm.CacheFloats }

// dense reports whether the correlation writes all pixels of the maps.
func (c *Correlation) dense() bool { return c.out == lattice{c.rows, c.width, 0, 0, 1, 1} }

// divide cuts a call with n examples into blocks and tasks. A block leaves room in the cache
// for the outputs of this many phases.
func (c *Correlation) divide(p *threads.Pool, n, phases int) {
	call := &c.call
	inside := c.top >= 0 && c.left >= 0 && c.top+c.inRows(c.rows) <= c.inH && c.left+c.inWidth() <= c.inW
	call.padded = !inside || c.kw > 1 && call.in.Pitch != c.channels
	call.flat = !call.padded && c.dense() && c.rows == c.inH && c.width == c.inW
	call.padded = call.padded || !call.flat && !call.in.Stored()
	call.pixels, call.tileRows = n*c.rows*c.width, c.tileRows(call.in.Pitch)
	if c.loads() || c.gemm.Integer {
		call.tileRows = c.gemm.Rows
	}
	units, pixels := n*c.rows, c.width
	if call.flat {
		tiles := split.Even(call.pixels, call.tileRows)
		call.tileRows = tiles.Longest()
		units, pixels = tiles.Parts, call.tileRows
	}
	inputs := pixels * min(c.strideH, c.kh) * min(c.strideW, c.kw) * c.channels
	limit := gemm.CacheFloats / max(inputs, c.roundedFloats(pixels))
	if c.cached() {
		limit = mapFloats / (inputs + c.roundedFloats(pixels) + phases*pixels*c.outputs)
	}
	if c.loads() && c.cached() {
		limit = min(limit, loadFloats/inputs)
	}
	panels, least := split.Even(c.outputs, c.gemm.Cols).Parts, 4*gemm.MaxRows
	call.spans = (split.Partition{N: panels, Parts: panels})
	if call.sparse {
		call.spans, least = c.gemm.Spans(c.outputs), sparsePixels
	}
	limit = min(max(limit, (least+pixels-1)/pixels), maxLines)
	if c.gemm.Integer {
		limit = min(limit, max(copyFloats/c.roundedFloats(pixels), 1))
	}
	if call.padded {
		limit = min(limit, max(copyFloats/(max(c.strideH, c.kh)*c.inWidth()*c.channels), 1))
	}
	call.shares = c.divideSpans(p.Threads(), units, pixels)
	threads := p.Threads() / call.shares.Parts
	call.blocks = split.Partition{N: units, Parts: min(units, split.Even(units, limit*threads).Parts*threads)}
	call.tasks = split.Partition{N: call.blocks.Parts, Parts: min(call.blocks.Parts, 8*threads)}
}

// loads reports whether a task loads the inputs of each flat block.
func (c *Correlation) loads() bool { return c.call.flat && !c.call.in.Stored() }

// tileRows returns the pixels of the largest tile for inputs with a pitch.
func (c *Correlation) tileRows(pitch int) int {
	if pitch*c.strideW%1024 == 0 { // all rows of a tile fall into one set of the cache
		return min(c.gemm.Rows, 8)
	}
	return c.gemm.Rows
}

// divideSpans divides the spans among threads if there are few units of some pixels, as in the
// last layers for one image. Each thread then reads only its part of the weights.
func (c *Correlation) divideSpans(threads, units, pixels int) split.Partition {
	spans := c.call.spans
	if c.cached() || units*pixels > c.outputs {
		return split.Partition{N: spans.Parts, Parts: 1}
	}
	const fetch = 4 // the cost of loading a weight or an input, in multiply-adds
	_, parts := split.Grid(threads, units, spans.Parts, func(units, n int) int {
		return (units*pixels + fetch) * (n*spans.Longest()*c.gemm.Cols + fetch)
	})
	return parts
}

// inRows returns how many input rows some output rows read, and inWidth how many pixels of
// each.
func (c *Correlation) inRows(rows int) int { return (rows-1)*c.strideH + c.kh }

func (c *Correlation) inWidth() int { return (c.width-1)*c.strideW + c.kw }

// scratch returns how many floats a task needs.
func (c *Correlation) scratch() int {
	n := c.maskFloats() + c.roundedFloats(c.call.blocks.Longest()*c.unit())
	if c.loads() {
		n += c.call.blocks.Longest() * c.call.tileRows * loadedPitch(c.channels)
	}
	if c.call.padded {
		rows := c.call.blocks.Longest()
		examples := min(rows, rows/c.rows+2)
		n += min(rows*c.strideH+examples*c.kh, examples*c.inRows(min(rows, c.rows))) * c.inWidth() * c.channels
	}
	return n
}

// maskFloats returns the floats with which the scratch memory of a sparse call begins.
func (c *Correlation) maskFloats() int {
	if !c.call.sparse {
		return 0
	}
	return c.sparseFloats(c.call.blocks.Longest() * c.unit())
}

// unit returns the pixels of a row, or of a tile if the call is flat.
func (c *Correlation) unit() int {
	if c.call.flat {
		return c.call.tileRows
	}
	return c.width
}

// blockPixels returns the first output pixel of block i, and the one behind its last.
func (c *Correlation) blockPixels(i int) (first, end int) {
	call, unit := &c.call, c.unit()
	return call.blocks.From(i) * unit, min(call.blocks.From(i+1)*unit, call.pixels)
}

// take sets l's block to output pixels [first, end), which are whole rows unless the call is flat.
func (c *Correlation) take(l *local, first, end int, scratch []float32) {
	rounded := c.roundedFloats(end - first)
	c.locate(l, first, end, scratch[rounded:])
	c.round(l, scratch[:rounded])
}

// locate is take before the inputs are rounded.
func (c *Correlation) locate(l *local, first, end int, scratch []float32) {
	call, o, b := &c.call, &c.out, &l.block
	b.tile, b.ahead = &l.tile, &l.ahead
	b.lines = b.memory[:0]
	b.outPixel, b.inPixel, b.shortcutPixel = 4*call.out.Pitch, 4*call.in.Pitch, 4*call.Shortcut.Pitch
	if call.flat {
		in := call.in.From(first)
		if c.loads() {
			in = tensor.Maps{V: scratch, Pitch: loadedPitch(c.channels)}
			call.in.Load(l.th, in, strips.Strip{Pixel: first, Pixels: end - first, Channel: 0, Channels: c.channels})
		}
		b.tiles, b.inPixel = split.NewTiling(end-first, call.tileRows), 4*in.Pitch
		b.lines = append(b.lines, call.line(in.At(0, 0), first))
		return
	}
	b.tiles, b.inLine = split.NewTiling(c.width, call.tileRows), c.inW*b.inPixel
	if call.padded {
		b.inPixel, b.inLine = 4*c.channels, 4*c.channels*c.inWidth()
	}
	b.inPixel *= c.strideW
	b.outPixel *= o.strideW
	for row, end := first/c.width, end/c.width; row < end; {
		example, low := row/c.rows, row%c.rows
		rows, top := min(end-row, c.rows-low), c.top+low*c.strideH
		var in unsafe.Pointer
		if call.padded {
			in = unsafe.Pointer(&scratch[0])
			size := c.inRows(rows) * b.inLine / 4
			c.pad(l, scratch[:size], &call.in, example, top)
			scratch = scratch[size:]
		} else {
			in = call.in.At((example*c.inH+top)*c.inW+c.left, 0)
		}
		for r := range rows {
			pixel := (example*o.h+o.top+(low+r)*o.strideH)*o.w + o.left
			line, h := call.line(unsafe.Add(in, r*c.strideH*b.inLine), pixel), top+r*c.strideH
			line.above, line.below = -h, h+c.kh-c.inH
			b.lines = append(b.lines, line)
		}
		row += rows
	}
}

// pad copies the rows of an example from row top and column left on, with zeros outside of the
// image.
func (c *Correlation) pad(l *local, dst []float32, in *strips.Input, example, top int) {
	line := c.inWidth() * c.channels
	for h := top; len(dst) > 0; h++ {
		row := dst[:line]
		dst = dst[line:]
		if h < 0 || h >= c.inH {
			clear(row)
		} else {
			in.LoadRow(l.th, row, strips.Strip{Pixel: (example*c.inH + h) * c.inW, Pixels: c.inW, Channel: 0, Channels: c.channels}, c.left)
		}
	}
}

// inputEnd returns the input pixel behind those that the output pixels before end read.
func (c *Correlation) inputEnd(end int) int {
	if c.call.flat {
		return end
	}
	row := end/c.width - 1
	return (row/c.rows*c.inH + min(max(c.top+c.inRows(row%c.rows+1), 0), c.inH)) * c.inW
}

// prefetch makes b fetch the maps of block i > 0, spread over the given number of
// prefetch iterations.
func (c *Correlation) prefetch(b *block, i, iterations int) {
	in, out := &c.call.in, &c.call.out
	first, end := c.blockPixels(i)
	skips := c.strideH > c.kh
	if low, high := c.inputEnd(first), c.inputEnd(end); low < high && !skips {
		b.ahead.Fetch(b.tile, 0, in.Maps, in.Second, strips.Strip{Pixel: low, Pixels: high - low, Channel: 0, Channels: c.channels}, iterations)
	}
	if c.cached() && c.dense() {
		b.ahead.Fetch(b.tile, 1, out.Maps, out.Read, strips.Strip{Pixel: first, Pixels: end - first, Channel: 0, Channels: c.outputs}, iterations)
	}
}
