package kernels

// strips is the state of one task.
type strips struct {
	*invertedJob
	l                 *local
	group, groupWidth int // its first channel, and how many it has
	channel, channels int // the same of the present span, within the group

	in             Maps // the input from which the strip's rows are expanded: x, or padded
	inRow, inWidth int  // the expanded row with which in begins, and the pixels of in's rows

	padded, marked []float32
	expanded       rowRing
	filteredStrip  Maps
}

func (j *invertedJob) do(thread, task int) {
	l, scratch := &j.pool.locals[thread], j.pool.scratch[thread]
	take := func(n int) (v []float32) {
		v, scratch = scratch[:n], scratch[n:]
		return v
	}
	t := strips{invertedJob: j, l: l, expanded: j.ring}
	l.depthwise.table, scratch = takeOffsets(scratch, j.lines())
	scratch = t.expanded.begin(scratch)
	t.filteredStrip = Maps{take(j.stripFloats()), j.pitch}
	l.block.tile, l.block.narrow, t.padded = &l.tile, take(j.narrowFloats()), take(j.paddedFloats())
	t.marked = take(j.markedFloats())
	first, panels := j.groups.part(task / j.rows.parts)
	t.group = first * j.panel
	t.groupWidth = min(panels*j.panel, j.width-t.group)
	height := j.depthwise.OutH()
	for row, end := j.rows.from(task%j.rows.parts), j.rows.from(task%j.rows.parts+1); row < end; {
		n := min(end-row, height-row%height)
		t.compute(row/height, row%height, row%height+n)
		row += n
	}
	l.release()
	l.depthwise.filtering = filtering{}
}

// compute computes the output rows [low, high) of an example.
func (t *strips) compute(example, low, high int) {
	s, height, width := &t.depthwise, t.depthwise.OutH(), t.depthwise.OutW()
	next := max(low*s.StrideH-s.PadH, 0) // the first row that is not expanded yet
	for row := low; row < high; row += t.strip {
		rows, pixel := min(t.strip, high-row), (example*height+row)*width
		t.l.block.cold = row == low
		out := t.filteredStrip
		if t.filtered.V != nil {
			out = t.filtered.from(pixel).Window(t.group)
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
			filtered := Source{Maps: t.filteredStrip}
			filtered.load(t.l, t.y.from(pixel).Window(t.group), strip{0, rows * width, 0, min(t.groupWidth, s.C-t.group)})
		}
	}
}

// inputEnd returns the expanded row behind those that the output rows before end read.
func (t *strips) inputEnd(end int) int {
	s := &t.depthwise
	return min((end-1)*s.StrideH-s.PadH+s.KH, s.H)
}

// filterStrip computes the span's filtered rows [low, high). The expanded rows before next are in
// the ring.
func (t *strips) filterStrip(low, high, next int, out Maps) {
	for row := low; row < high; row += t.step {
		last := min(row+t.step, high)
		if end := t.inputEnd(last); next < end {
			t.expand(next, end)
			next = end
		}
		t.filterRows(row, last-row, out.from((row-low)*t.filter.out.w))
	}
}

// locateInput sets in to what the expanded rows [low, high) of an example are computed from.
func (t *strips) locateInput(example, low, high int) {
	c, s := t.expansion, &t.depthwise
	switch t.inRow = low; {
	case low == high:
	case len(t.padded) == 0:
		t.in, t.inWidth = t.x.from((example*s.H+low)*s.W), s.W
	default:
		t.in, t.inWidth = Maps{t.padded, c.channels}, c.inWidth()
		c.pad(t.l, t.padded[:c.inRows(high-low)*t.inWidth*c.channels], &Source{Maps: t.x}, example, c.top+low*c.strideH)
	}
}

// row returns the span's pixels of expanded row h, without the zeros around them.
func (t *strips) row(h int) Maps { return t.expanded.row(h).Window(t.channel) }

// expand computes the span's expanded rows [low, high), or copies them if there is no expansion.
func (t *strips) expand(low, high int) {
	c, b, s, first := t.expansion, &t.l.block, &t.depthwise, t.group+t.channel
	if c == nil {
		present := min(t.channels, s.C-first)
		for h := low; h < high; h++ {
			from, to := t.in.from((h-t.inRow)*s.W).Window(first), t.row(h)
			for q := range s.W {
				pixel := to.V[q*to.Pitch:][:t.channels]
				clear(pixel[copy(pixel[:present], from.V[q*from.Pitch:]):])
			}
		}
		return
	}
	b.lines, b.tiles, b.firstOutput = b.memory[:0], t.tiles, first
	b.inPixel, b.inLine, b.outPixel = 4*t.in.Pitch*c.strideW, 4*t.in.Pitch*t.inWidth, 4*t.pitch
	for h := low; h < high; h++ {
		b.lines = append(b.lines, blockLine{in: t.in.at((h-t.inRow)*c.strideH*t.inWidth, 0), out: t.row(h).at(0, 0)})
	}
	for o := first; o < first+t.channels; o += c.isa.cols {
		c.panel(b, o)
	}
	for h := low; h < high; h++ {
		t.activate(t.l, t.stages[0].Activation, t.row(h), s.W, t.channels)
	}
}

// filterRows computes the span's part of n output rows of the depthwise convolution. out has the
// channels of the group.
func (t *strips) filterRows(low, n int, out Maps) {
	f := &t.l.depthwise.filtering
	rows := t.filter.locate(f, &t.filter.phases[0], &t.expanded, low, n, out)
	t.filter.filter(f, &rows, &t.ending, t.group+t.channel, t.channel, t.channels)
	t.activate(t.l, t.depthwise.Activation, out.Window(t.channel), n*t.filter.out.w, t.channels)
}

// projectStrip computes some pixels of y, from one on.
func (t *strips) projectStrip(pixel, pixels int) {
	c, b := &t.project, &t.l.block
	b.lines = append(b.memory[:0], c.call.line(t.filteredStrip.at(0, 0), pixel))
	b.tiles, b.firstOutput = newTiling(pixels, c.isa.rows), 0
	b.inPixel, b.outPixel, b.shortcutPixel = 4*t.pitch, 4*c.call.out.Pitch, 4*c.call.shortcut.Pitch
	if c.sparse && c.isa.skipsZeros(t.l, &Source{Maps: t.filteredStrip}, pixels, c.channels) {
		c.mark(t.l, t.marked)
		spans := c.isa.spans(c.outputs)
		for i := range spans.parts {
			c.span(t.l, spans, i)
		}
		return
	}
	for o := 0; o < c.outputs; o += c.isa.cols {
		c.panel(b, o)
	}
}
