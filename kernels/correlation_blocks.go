package kernels

import "unsafe"

// cacheFloats is a third of an L2 cache. Up to this many weights stay cached from block to
// block. With more weights, a block takes up to this many inputs, because every block reads
// all weights again.
const cacheFloats = 96 << 10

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
	tiles             tiling // divides a line into the micro-kernel's tiles
	inPixel, outPixel int
	shortcutPixel     int
	inLine            int  // from one kernel row to the next
	firstOutput       int  // the one that a line's out points to
	cold              bool // the weights are not in the cache yet, however few they are
	tile              *tile
	ahead             *fetchQueue    // the tile's queued prefetches, or nil
	narrow            []float32      // the sums and the shortcut of a tile for which the maps have too few outputs
	carry             []float32      // if sparse: a span's partial sums within a K block
	marks             unsafe.Pointer // if sparse: the non-zero mask, a bit for each product of each pixel
	memory            [maxLines]blockLine
}

// A blockLine has the addresses of a line's first input, output and, if there is one, shortcut.
type blockLine struct{ in, out, shortcut unsafe.Pointer }

// line returns the line from an input on to the pixels of out and shortcut from one on.
func (call *correlationCall) line(in unsafe.Pointer, pixel int) blockLine {
	l := blockLine{in: in, out: call.out.at(pixel, 0)}
	if call.shortcut.V != nil {
		l.shortcut = call.shortcut.at(pixel, 0)
	}
	return l
}

// narrowFloats is the length of a block's narrow.
func (c *correlation) narrowFloats() int { return 2 * maxRows * c.isa.cols }

func (c *correlation) cached() bool { return len(c.panels) <= cacheFloats }

// dense reports whether the correlation writes all pixels of the maps.
func (c *correlation) dense() bool { return c.out == lattice{c.rows, c.width, 0, 0, 1, 1} }

// divide cuts a call with n examples into blocks and tasks. A block leaves room in the cache
// for the outputs of this many phases.
func (c *correlation) divide(p *Pool, n, phases int) {
	call := &c.call
	inside := c.top >= 0 && c.left >= 0 && c.top+c.inRows(c.rows) <= c.inH && c.left+c.inWidth() <= c.inW
	call.padded = !inside || c.kw > 1 && call.in.Pitch != c.channels
	call.flat = !call.padded && c.dense() && c.rows == c.inH && c.width == c.inW
	call.padded = call.padded || !call.flat && !call.in.Stored()
	call.pixels, call.tileRows = n*c.rows*c.width, c.tileRows(call.in.Pitch)
	if c.loads() {
		call.tileRows = c.isa.rows
	}
	units, pixels := n*c.rows, c.width
	if call.flat {
		tiles := newPartition(call.pixels, call.tileRows)
		call.tileRows = tiles.longest()
		units, pixels = tiles.parts, call.tileRows
	}
	inputs := pixels * min(c.strideH, c.kh) * min(c.strideW, c.kw) * c.channels
	limit := cacheFloats / inputs
	if c.cached() {
		limit = mapFloats / (inputs + phases*pixels*c.outputs)
	}
	if c.loads() && c.cached() {
		limit = min(limit, loadFloats/inputs)
	}
	panels, least := newPartition(c.outputs, c.isa.cols).parts, 4*maxRows
	if call.spans = (partition{panels, panels}); call.sparse {
		call.spans, least = c.isa.spans(c.outputs), sparsePixels
	}
	limit = min(max(limit, (least+pixels-1)/pixels), maxLines)
	if call.padded {
		limit = min(limit, max(copyFloats/(max(c.strideH, c.kh)*c.inWidth()*c.channels), 1))
	}
	call.shares = c.divideSpans(p.threads, units, pixels)
	threads := p.threads / call.shares.parts
	call.blocks = partition{units, min(units, newPartition(units, limit*threads).parts*threads)}
	call.tasks = partition{call.blocks.parts, min(call.blocks.parts, 8*threads)}
}

// loads reports whether a task loads the inputs of each flat block.
func (c *correlation) loads() bool { return c.call.flat && !c.call.in.Stored() }

// tileRows returns the pixels of the largest tile for inputs with a pitch.
func (c *correlation) tileRows(pitch int) int {
	if pitch*c.strideW%1024 == 0 { // all rows of a tile fall into one set of the cache
		return min(c.isa.rows, 8)
	}
	return c.isa.rows
}

// divideSpans divides the spans among threads if there are few units of some pixels, as in the
// last layers for one image. Each thread then reads only its part of the weights.
func (c *correlation) divideSpans(threads, units, pixels int) partition {
	spans := c.call.spans
	if c.cached() || units*pixels > c.outputs {
		return partition{spans.parts, 1}
	}
	const fetch = 4 // the cost of loading a weight or an input, in multiply-adds
	_, parts := divide(threads, units, spans.parts, func(units, n int) int {
		return (units*pixels + fetch) * (n*spans.longest()*c.isa.cols + fetch)
	})
	return parts
}

// inRows returns how many input rows some output rows read, and inWidth how many pixels of
// each.
func (c *correlation) inRows(rows int) int { return (rows-1)*c.strideH + c.kh }

func (c *correlation) inWidth() int { return (c.width-1)*c.strideW + c.kw }

// scratch returns how many floats a task needs.
func (c *correlation) scratch() int {
	n := c.markedFloats() + c.narrowFloats()
	if c.loads() {
		n += c.call.blocks.longest() * c.call.tileRows * loadedPitch(c.channels)
	}
	if c.call.padded {
		rows := c.call.blocks.longest()
		examples := min(rows, rows/c.rows+2)
		n += min(rows*c.strideH+examples*c.kh, examples*c.inRows(min(rows, c.rows))) * c.inWidth() * c.channels
	}
	return n
}

// markedFloats returns the floats with which the scratch memory of a sparse call begins.
func (c *correlation) markedFloats() int {
	if !c.call.sparse {
		return 0
	}
	return c.sparseFloats(c.call.blocks.longest() * c.unit())
}

// unit returns the pixels of a row, or of a tile if the call is flat.
func (c *correlation) unit() int {
	if c.call.flat {
		return c.call.tileRows
	}
	return c.width
}

// blockPixels returns the first output pixel of block i, and the one behind its last.
func (c *correlation) blockPixels(i int) (first, end int) {
	call, unit := &c.call, c.unit()
	return call.blocks.from(i) * unit, min(call.blocks.from(i+1)*unit, call.pixels)
}

// take sets l's block to output pixels [first, end), which are whole rows unless the call is flat.
func (c *correlation) take(l *local, first, end int, scratch []float32) {
	call, o, b := &c.call, &c.out, &l.block
	b.tile, b.ahead = &l.tile, &l.ahead
	b.narrow, b.lines = scratch[len(scratch)-c.narrowFloats():], b.memory[:0]
	b.outPixel, b.inPixel, b.shortcutPixel = 4*call.out.Pitch, 4*call.in.Pitch, 4*call.shortcut.Pitch
	if call.flat {
		in := call.in.from(first)
		if c.loads() {
			in = Maps{scratch, loadedPitch(c.channels)}
			call.in.load(l, in, strip{first, end - first, 0, c.channels})
		}
		b.tiles, b.inPixel = newTiling(end-first, call.tileRows), 4*in.Pitch
		b.lines = append(b.lines, call.line(in.at(0, 0), first))
		return
	}
	b.tiles, b.inLine = newTiling(c.width, call.tileRows), c.inW*b.inPixel
	if call.padded {
		b.inPixel, b.inLine = 4*c.channels, 4*c.channels*c.inWidth()
	}
	b.inPixel *= c.strideW
	b.outPixel *= o.strideW
	for row, end := first/c.width, end/c.width; row < end; {
		example, low := row/c.rows, row%c.rows
		rows, top := min(end-row, c.rows-low), c.top+low*c.strideH
		in := unsafe.Pointer(&scratch[0])
		if call.padded {
			size := c.inRows(rows) * b.inLine / 4
			c.pad(l, scratch[:size], &call.in, example, top)
			scratch = scratch[size:]
		} else {
			in = call.in.at((example*c.inH+top)*c.inW+c.left, 0)
		}
		for r := range rows {
			pixel := (example*o.h+o.top+(low+r)*o.strideH)*o.w + o.left
			b.lines = append(b.lines, call.line(unsafe.Add(in, r*c.strideH*b.inLine), pixel))
		}
		row += rows
	}
}

// pad copies the rows of an example from row top and column left on, with zeros outside of the
// image.
func (c *correlation) pad(l *local, dst []float32, in *Source, example, top int) {
	line := c.inWidth() * c.channels
	for h := top; len(dst) > 0; h++ {
		row := dst[:line]
		dst = dst[line:]
		if h < 0 || h >= c.inH {
			clear(row)
		} else {
			in.loadRow(l, row, strip{(example*c.inH + h) * c.inW, c.inW, 0, c.channels}, c.left)
		}
	}
}

// inputEnd returns the input pixel behind those that the output pixels before end read.
func (c *correlation) inputEnd(end int) int {
	if c.call.flat {
		return end
	}
	row := end/c.width - 1
	return (row/c.rows*c.inH + min(max(c.top+c.inRows(row%c.rows+1), 0), c.inH)) * c.inW
}

// prefetch makes b fetch the maps of block i > 0, spread over the given number of
// prefetch iterations.
func (c *correlation) prefetch(b *block, i, rounds int) {
	in, out := &c.call.in, &c.call.out
	first, end := c.blockPixels(i)
	skips := c.strideH > c.kh
	if low, high := c.inputEnd(first), c.inputEnd(end); low < high && !skips {
		b.ahead.fetch(b.tile, 0, in.Maps, in.second, strip{low, high - low, 0, c.channels}, rounds)
	}
	if c.cached() && c.dense() {
		b.ahead.fetch(b.tile, 1, out.Maps, out.read, strip{first, end - first, 0, c.outputs}, rounds)
	}
}
