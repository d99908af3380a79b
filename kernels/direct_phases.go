package kernels

// phases are the correlations of the direct convolution's backward-data.
type phases []correlation

// newPhases returns the phase of each row with each column.
func newPhases(s Conv, rows, columns []phaseOf) phases {
	all := make(phases, 0, len(rows)*len(columns))
	for _, v := range rows {
		for _, h := range columns {
			all = append(all, phase(s, v, h))
		}
	}
	return all
}

// phaseFloats returns the memory of newPhases without making them: a large stride has millions.
// Rows with as many taps need the same.
func phaseFloats(s Conv, rows, columns []phaseOf) (floats int) {
	ofRow := 0
	for i, v := range rows {
		if i == 0 || v.taps != rows[i-1].taps {
			ofRow = 0
			for _, h := range columns {
				c := phase(s, v, h)
				ofRow += c.floats()
			}
		}
		floats += ofRow
	}
	return floats
}

// phase returns backward-data for the input pixels (ih, iw) for which a = (ih+PadH) mod
// StrideH and b = (iw+PadW) mod StrideW. Only the kernel's rows a, a+StrideH, … and columns b,
// b+StrideW, … reach them. With these, from the last to the first, it is a correlation of
// stride 1 over gy. v is the phase of a, and h that of b.
func phase(s Conv, v, h phaseOf) correlation {
	c := correlation{
		channels: s.O, outputs: s.C, kh: v.taps, kw: h.taps,
		inH: s.OutH(), inW: s.OutW(), top: v.first, left: h.first, strideH: 1, strideW: 1,
		rows: v.n, width: h.n, out: lattice{s.H, s.W, v.to, h.to, s.StrideH, s.StrideW},
		weights: weightOrder{
			v.lastTap*s.KW + h.lastTap, s.KH * s.KW, s.C * s.KH * s.KW, -s.StrideH * s.KW, -s.StrideW,
		},
	}
	c.plan()
	return c
}

// A phaseOf is a phase along one axis.
type phaseOf struct {
	to, n         int // the first input position, and how many there are, a stride apart
	first         int // the first output position that reaches to
	taps, lastTap int // kernel positions, and the last of them
}

// phaseLines returns the phases along one axis that have input positions and taps.
func phaseLines(size, kernel, stride, pad int) (lines []phaseOf) {
	for a := range min(stride, kernel) {
		q := (pad - a + stride - 1) / stride
		if to, taps := q*stride+a-pad, (kernel-1-a)/stride+1; to < size {
			lines = append(lines, phaseOf{to: to, n: (size-1-to)/stride + 1, first: q - (taps - 1), taps: taps, lastTap: a + (taps-1)*stride})
		}
	}
	return lines
}

// run computes gx from gy, or adds to it.
func (all *phases) run(p *Pool, n int, gy Source, gx Sink, add bool) {
	list := *all
	if n == 0 || !list.together() {
		for i := range list {
			list[i].run(p, n, correlationCall{in: gy, out: gx, low: noLow, add: add})
		}
		return
	}
	for i := range list {
		c := &list[i]
		c.call = correlationCall{pool: p, in: gy, out: gx, low: noLow, add: add}
		c.divide(p, n, len(list))
		p.reserve(c.scratch())
	}
	p.run(list[0].call.tasks.parts, all)
	for i := range list {
		list[i].call = correlationCall{}
	}
}

// together reports whether a task computes all phases of its blocks, so that the maps pass
// through the cache once. The phases must have the same size, which gives them the same blocks,
// and their weights must stay in the cache.
func (all phases) together() bool {
	weights := 0
	for i := range all {
		c := &all[i]
		if c.rows*c.out.strideH != c.out.h || c.width*c.out.strideW != c.out.w {
			return false
		}
		weights += len(c.panels)
	}
	return len(all) > 1 && weights <= cacheFloats
}

// do computes all phases of some blocks.
func (all *phases) do(thread, task int) {
	call := &(*all)[0].call
	l := &call.pool.locals[thread]
	b := &l.block
	for i, end := call.tasks.from(task), call.tasks.from(task+1); i < end; i++ {
		low, high := (*all)[0].blockPixels(i)
		for j := range *all {
			c := &(*all)[j]
			c.take(l, low, high, call.pool.space(thread, c.scratch()))
			if j == 0 && i+1 < end {
				all.prefetch(b, i+1)
			}
			for o := 0; o < c.outputs; o += c.isa.cols {
				c.panel(b, o)
			}
		}
		call.out.finished(l, all.outputs(i))
	}
	l.release()
}

// outputs returns what all phases of block i write.
func (all phases) outputs(i int) strip {
	c := &all[0]
	first, end := c.blockPixels(i)
	area := c.out.strideH * c.out.strideW
	return strip{first * area, (end - first) * area, 0, c.outputs}
}

// prefetch makes the tiles of all phases of b fetch the maps of block i.
func (all phases) prefetch(b *block, i int) {
	c, rounds := &all[0], 0
	for j := range all {
		rounds += c.rounds(b, all[j].kh, all[j].kw*c.channels)
	}
	rounds *= newPartition(c.outputs, c.isa.cols).parts
	c.prefetch(b, i, rounds)
	b.ahead.fetch(b.tile, 1, c.call.out.Maps, c.call.out.read, all.outputs(i), rounds)
}
