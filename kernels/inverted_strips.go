package kernels

import "unsafe"

// groupChannels is about how many channels a group has at most.
const groupChannels = 192

// An invertedJob is one call of InvertedResidual.Forward. A task computes one group of expanded
// channels for some output rows, strip by strip. If there is only one group, it projects each
// strip at once. Otherwise the tasks fill filtered, and the projection follows.
type invertedJob struct {
	*InvertedResidual
	pool     *Pool
	x        Maps
	project  correlation // with this call's maps
	filtered Maps

	rows   partition // of all examples
	groups partition // of the channels, in units
	unit   int       // the channels of a panel
	strip  int       // output rows
	ring   int       // the expanded rows that a strip reads
	pitch  int       // of a group's maps
}

func (j *invertedJob) run(n int) {
	j.divide(n)
	p, s := j.pool, &j.depthwise
	if j.groups.parts > 1 {
		p.shared = grow(p.shared, j.rows.n*s.OutW()*oddPitch(j.width))
		j.filtered = Maps{p.shared, oddPitch(j.width)}
	}
	p.reserve(j.ringFloats() + j.stripFloats() + j.paddedFloats() + j.project.narrowFloats())
	p.run(j.rows.parts*j.groups.parts, j)
	if j.groups.parts > 1 {
		call := j.project.call
		call.in = j.filtered
		j.project.run(p, n, call)
	}
}

// grouped reports whether tasks divide the channels of n examples. Tasks with different rows each
// read all weights, and expand the rows between them twice. That costs too much for small maps with
// many channels.
func (r *InvertedResidual) grouped(n, threads int) bool {
	weights := len(r.projection.panels)
	if r.expansion != nil {
		weights += len(r.expansion.panels)
	}
	return weights > cacheFloats*3/2 || weights*threads > n*r.depthwise.Out()
}

// atOnce returns how many of n examples a job takes. The filtered maps of groups should stay in the
// cache.
func (r *InvertedResidual) atOnce(n, threads int) int {
	if n == 0 || !r.grouped(n, threads) {
		return n
	}
	return newPartition(n, max(threads*cacheFloats/r.depthwise.Out(), 1)).longest()
}

// divide chooses the tasks and the strips.
func (j *invertedJob) divide(n int) {
	s, threads := &j.depthwise, j.pool.threads
	if j.unit = 16; j.expansion != nil {
		j.unit = j.expansion.isa.cols
	}
	units, rows := newPartition(j.width, j.unit).parts, n*s.OutH()
	j.groups, j.rows = partition{units, 1}, partition{rows, min(rows, max(n/threads, 1)*threads)}
	if j.grouped(n, threads) {
		j.groups.parts = min(units, newPartition(j.width, groupChannels*threads).parts*threads)
		j.rows.parts = min(rows, newPartition(threads, j.groups.parts).parts)
	}
	j.pitch = oddPitch(min(j.groups.longest()*j.unit, j.width))
	limit := mapFloats / ((s.StrideH*s.W + s.OutW()) * j.pitch)
	j.strip = newPartition(s.OutH(), min(max(limit, 1), (maxLines-s.KH)/s.StrideH+1)).longest()
	j.ring = min((j.strip-1)*s.StrideH+s.KH, s.H)
}

// line is the length of an expanded row, with the zeros on both sides.
func (j *invertedJob) line() int { return (j.depthwise.W + 2*j.depthwise.PadW) * j.pitch }

func (j *invertedJob) ringFloats() int { return j.ring * j.line() }

func (j *invertedJob) stripFloats() int { return j.strip * j.projection.width * j.pitch }

// paddedFloats is the room for a copy of the input rows that the expansion of a strip reads.
func (j *invertedJob) paddedFloats() int {
	if c := j.expansion; c != nil && !j.stages[0].pointwise() {
		return c.inRows(j.ring) * c.inWidth() * c.channels
	}
	return 0
}

// strips is the state of one task.
type strips struct {
	*invertedJob
	l                 *local
	channel, channels int
	expanded          []float32 // row h is at h modulo ring
	filteredStrip     Maps
	padded            []float32
}

func (j *invertedJob) do(thread, task int) {
	s, l, scratch := &j.depthwise, &j.pool.locals[thread], j.pool.scratch[thread]
	take := func(n int) (v []float32) {
		v, scratch = scratch[:n], scratch[n:]
		return v
	}
	t := strips{invertedJob: j, l: l, expanded: take(j.ringFloats()), filteredStrip: Maps{take(j.stripFloats()), j.pitch}}
	l.block.tile, l.block.narrow, t.padded = &l.tile, take(j.project.narrowFloats()), take(j.paddedFloats())
	group, units := j.groups.part(task / j.rows.parts)
	t.channel = group * j.unit
	t.channels = min(units*j.unit, j.width-t.channel)
	for h := range j.ring {
		row := plane(t.expanded, h, j.line())
		clear(row[:s.PadW*j.pitch])
		clear(row[(s.PadW+s.W)*j.pitch:])
	}
	height := j.projection.rows
	for row, end := j.rows.from(task%j.rows.parts), j.rows.from(task%j.rows.parts+1); row < end; {
		n := min(end-row, height-row%height)
		t.compute(row/height, row%height, row%height+n)
		row += n
	}
	l.tile, l.block, l.depthwise = tile{}, block{}, depthwiseRow{}
}

// compute computes the output rows [low, high) of an example.
func (t *strips) compute(example, low, high int) {
	s, width := &t.depthwise, t.projection.width
	next := max(low*s.StrideH-s.PadH, 0) // the first row that is not expanded yet
	for row := low; row < high; row += t.strip {
		rows, pixel := min(t.strip, high-row), (example*t.projection.rows+row)*width
		t.l.block.cold = row == low
		if end := min((row+rows-1)*s.StrideH-s.PadH+s.KH, s.H); next < end {
			t.expand(example, next, end)
			next = end
		}
		out := t.filteredStrip
		if t.groups.parts > 1 {
			out = t.filtered.from(pixel).Window(t.channel)
		}
		for i := range rows {
			t.filterRow(row+i, out.from(i*width))
		}
		if t.groups.parts == 1 {
			t.projectStrip(pixel, rows*width)
		}
	}
}

// row returns the pixels of expanded row h, without the zeros around them.
func (t *strips) row(h int) Maps {
	return Maps{t.expanded[h%t.ring*t.line():], t.pitch}.from(t.depthwise.PadW)
}

// expand computes the expanded rows [low, high) of an example, or copies them if there is no expansion.
func (t *strips) expand(example, low, high int) {
	c, b, s := t.expansion, &t.l.block, &t.depthwise
	if c == nil {
		present := min(t.channels, s.C-t.channel)
		for h := low; h < high; h++ {
			from, to := t.x.from((example*s.H+h)*s.W).Window(t.channel), t.row(h)
			for q := range s.W {
				pixel := to.V[q*to.Pitch:][:t.channels]
				clear(pixel[copy(pixel[:present], from.V[q*from.Pitch:]):])
			}
		}
		return
	}
	var in unsafe.Pointer
	if len(t.padded) > 0 {
		b.inPixel, b.inLine = 4*c.channels*c.strideW, 4*c.channels*c.inWidth()
		c.pad(t.padded[:c.inRows(high-low)*b.inLine/4], t.x, example, c.top+low*c.strideH)
		in = unsafe.Pointer(&t.padded[0])
	} else {
		b.inPixel, b.inLine = 4*t.x.Pitch, 4*t.x.Pitch*s.W
		in = t.x.at((example*s.H+low)*s.W, 0)
	}
	b.lines, b.tiles, b.outPixel, b.firstOutput = b.memory[:0], newTiling(s.W, c.isa.rows), 4*t.pitch, t.channel
	for h := low; h < high; h++ {
		b.lines = append(b.lines, blockLine{in: unsafe.Add(in, (h-low)*c.strideH*b.inLine), out: t.row(h).at(0, 0)})
	}
	for o := t.channel; o < t.channel+t.channels; o += c.isa.cols {
		c.panel(b, o)
	}
	for h := low; h < high; h++ {
		t.activate(t.l, t.stages[0].Activation, t.row(h), s.W, t.channels)
	}
}

// filterRow computes an output row of the depthwise convolution.
func (t *strips) filterRow(row int, out Maps) {
	s, a := &t.depthwise, &t.l.depthwise
	a.inPixel = uintptr(4 * t.pitch)
	for i := range s.KH {
		if h := row*s.StrideH - s.PadH + i; h >= 0 && h < s.H {
			a.in[i] = unsafe.Pointer(&t.expanded[h%t.ring*t.line()])
		} else {
			a.in[i] = unsafe.Pointer(&t.zeros[0])
		}
	}
	t.filter(t.l, t.channel, t.channels, out)
}

// projectStrip computes some pixels of y, from one on.
func (t *strips) projectStrip(pixel, pixels int) {
	c, b := &t.project, &t.l.block
	b.lines = append(b.memory[:0], c.call.line(t.filteredStrip.at(0, 0), pixel))
	b.tiles, b.firstOutput = newTiling(pixels, c.isa.rows), 0
	b.inPixel, b.outPixel, b.shortcutPixel = 4*t.pitch, 4*c.call.out.Pitch, 4*c.call.shortcut.Pitch
	b.spills = len(c.pieces) == 1 && c.outputs >= 16 && c.call.out.Pitch == c.outputs
	for o := (c.outputs - 1) / c.isa.cols * c.isa.cols; o >= 0; o -= c.isa.cols { // the one that spills is first
		c.panel(b, o)
	}
}
