package direct

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/depthwise"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// An invertedTask is the state of one task.
type invertedTask struct {
	*invertedJob
	l                 *local
	group, groupWidth int // its first channel, and how many it has
	channel, channels int // the same of the present span, within the group

	in               tensor.Maps // the input from which the strip's rows are expanded: x, padded or rounded
	inRow, inWidth   int         // the expanded row with which in begins, and the pixels of in's rows
	strideH, strideW int         // of the expansion in in

	padded, masked, rounded []float32
	expanded                depthwise.RowRing
	filteredStrip           tensor.Maps
}

func (j *invertedJob) Do(th *threads.Thread, task int) {
	l, scratch := localOf(th), th.Space(j.scratch)
	take := func(n int) (v []float32) {
		v, scratch = scratch[:n], scratch[n:]
		return v
	}
	t := invertedTask{invertedJob: j, l: l, expanded: j.ring}
	l.filtering.Attach(th)
	l.filtering.Table, scratch = depthwise.TakeOffsets(scratch, j.lines())
	if j.expansion == nil && j.width > j.depthwise.C { // nothing writes the last lanes, and subnormal numbers there would be slow
		clear(scratch[:j.ring.Floats()])
	}
	scratch = t.expanded.Begin(scratch)
	t.filteredStrip = tensor.Maps{V: take(j.stripFloats()), Pitch: j.pitch}
	l.block.tile, t.padded = &l.tile, take(j.paddedFloats())
	t.rounded, t.masked = take(j.roundedFloats()), take(j.maskFloats())
	first, panels := j.groups.Part(task / j.rows.Parts)
	t.group = first * j.panel
	t.groupWidth = min(panels*j.panel, j.width-t.group)
	height := j.depthwise.OutH()
	for row, end := j.rows.From(task%j.rows.Parts), j.rows.From(task%j.rows.Parts+1); row < end; {
		n := min(end-row, height-row%height)
		t.compute(row/height, row%height, row%height+n)
		row += n
	}
	l.release()
	l.filtering = depthwise.Filtering{}
}

// compute computes the output rows [low, high) of an example.
func (t *invertedTask) compute(example, low, high int) {
	s, height, width := &t.depthwise, t.depthwise.OutH(), t.depthwise.OutW()
	next := max(low*s.StrideH-s.PadH, 0) // the first row that is not expanded yet
	for row := low; row < high; row += t.strip {
		rows, pixel := min(t.strip, high-row), (example*height+row)*width
		t.l.block.cold = row == low
		out := t.filteredStrip
		if t.filtered.V != nil {
			out = t.filtered.From(pixel).Window(t.group)
		}
		end := t.inputEnd(row + rows)
		t.locateInput(example, next, end)
		for t.channel = 0; t.channel < t.groupWidth; t.channel += t.span {
			t.channels = min(t.span, t.groupWidth-t.channel)
			t.filterStrip(row, row+rows, next, out)
		}
		next = end
		switch {
		case t.filtered.V != nil:
		case t.projects():
			t.projectStrip(pixel, rows*width)
		default: // y has no room for whole vectors
			elementwise.Copy(t.l.th, rows*width, min(t.groupWidth, s.C-t.group), t.filteredStrip, t.y.From(pixel).Window(t.group))
		}
	}
}

// inputEnd returns the expanded row behind those that the output rows before end read.
func (t *invertedTask) inputEnd(end int) int {
	s := &t.depthwise
	return min((end-1)*s.StrideH-s.PadH+s.KH, s.H)
}

// filterStrip computes the span's filtered rows [low, high). The expanded rows before next are in
// the ring.
func (t *invertedTask) filterStrip(low, high, next int, out tensor.Maps) {
	for row := low; row < high; row += t.step {
		last := min(row+t.step, high)
		if end := t.inputEnd(last); next < end {
			t.expand(next, end)
			next = end
		}
		t.filterRows(row, last-row, out.From((row-low)*t.filter.Out.W))
	}
}

// locateInput sets in to what the expanded rows [low, high) of an example are computed from.
func (t *invertedTask) locateInput(example, low, high int) {
	c, s := t.expansion, &t.depthwise
	t.inRow = low
	switch {
	case low == high:
		return
	case len(t.padded) == 0:
		t.in, t.inWidth = t.x.From((example*s.H+low)*s.W), s.W
	default:
		t.in, t.inWidth = tensor.Maps{V: t.padded, Pitch: c.channels}, c.inWidth()
		c.pad(t.l, t.padded[:c.inRows(high-low)*t.inWidth*c.channels], &strips.Input{Maps: t.x}, example, c.top+low*c.strideH)
	}
	if c == nil {
		return
	}
	t.strideH, t.strideW = c.strideH, c.strideW
	if c.gemm.Integer {
		rounded := tensor.Maps{V: t.rounded, Pitch: integer.Pitch(c.depth())}
		for h := range high - low {
			integer.Rows(t.l.th, rounded.From(h*s.W).V, c.patches(t.in.At(h*c.strideH*t.inWidth, 0), s.W, t.in.Pitch*c.strideW, t.in.Pitch*t.inWidth))
		}
		t.in, t.inWidth, t.strideH, t.strideW = rounded, s.W, 1, 1
	}
}

// row returns the span's pixels of expanded row h, without the zeros around them.
func (t *invertedTask) row(h int) tensor.Maps { return t.expanded.Row(h).Window(t.channel) }

// expand computes the span's expanded rows [low, high), or copies them if there is no expansion.
func (t *invertedTask) expand(low, high int) {
	c, b, s, first := t.expansion, &t.l.block, &t.depthwise, t.group+t.channel
	if c == nil {
		present := min(t.channels, s.C-first)
		for h := low; h < high; h++ {
			elementwise.Copy(t.l.th, s.W, present, t.in.From((h-t.inRow)*s.W).Window(first), t.row(h))
		}
		return
	}
	b.lines, b.tiles, b.firstOutput = b.memory[:0], t.tiles, first
	b.inPixel, b.inLine, b.outPixel = 4*t.in.Pitch*t.strideW, 4*t.in.Pitch*t.inWidth, 4*t.pitch
	for h := low; h < high; h++ {
		b.lines = append(b.lines, blockLine{in: t.in.At((h-t.inRow)*t.strideH*t.inWidth, 0), out: t.row(h).At(0, 0)})
	}
	for o := first; o < first+t.channels; o += c.gemm.Cols {
		c.panel(b, o)
	}
	for h := low; h < high; h++ {
		t.activate(t.l, t.stages[0].Activation, t.row(h), s.W, t.channels)
	}
}

// filterRows computes the span's part of n output rows of the depthwise convolution. out has the
// channels of the group.
func (t *invertedTask) filterRows(low, n int, out tensor.Maps) {
	f := &t.l.filtering
	rows := t.filter.Locate(f, &t.filter.Phases[0], &t.expanded, low, n, out)
	t.filter.Filter(f, &rows, &t.epilogue, t.group+t.channel, t.channel, t.channels)
	t.activate(t.l, t.depthwise.Activation, out.Window(t.channel), n*t.filter.Out.W, t.channels)
}

// projectStrip computes some pixels of y, from one on.
func (t *invertedTask) projectStrip(pixel, pixels int) {
	c, b := &t.project, &t.l.block
	b.lines = append(b.memory[:0], c.call.line(t.filteredStrip.At(0, 0), pixel))
	b.tiles, b.firstOutput = split.NewTiling(pixels, c.gemm.Rows), 0
	b.inPixel, b.outPixel, b.shortcutPixel = 4*t.pitch, 4*c.call.out.Pitch, 4*c.call.Shortcut.Pitch
	if c.sparse && c.gemm.SkipsZeros(t.l.th, &strips.Input{Maps: t.filteredStrip}, pixels, c.channels) {
		c.computeMask(t.l, t.masked)
		spans := c.gemm.Spans(c.outputs)
		for i := range spans.Parts {
			c.span(t.l, spans, i)
		}
		return
	}
	c.round(t.l, t.rounded)
	for o := 0; o < c.outputs; o += c.gemm.Cols {
		c.panel(b, o)
	}
}
