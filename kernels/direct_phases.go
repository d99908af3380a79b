package kernels

// phases are the correlations of the direct convolution's backward-data.
type phases []correlation

// phase returns backward-data for the input pixels (ih, iw) for which a = (ih+PadH) mod
// StrideH and b = (iw+PadW) mod StrideW. Only the kernel's rows a, a+StrideH, … and columns b,
// b+StrideW, … reach them. With these, from the last to the first, it is a correlation of
// stride 1 over gy. ok is false if there are no such pixels, or no such rows or columns.
func phase(s Conv, a, b int) (c correlation, ok bool) {
	v, vOK := phaseLine(s.H, s.KH, s.StrideH, s.PadH, a)
	h, hOK := phaseLine(s.W, s.KW, s.StrideW, s.PadW, b)
	c = correlation{
		depthwise: s.depthwise(), channels: s.O, outputs: s.C, kh: v.taps, kw: h.taps,
		inH: s.OutH(), inW: s.OutW(), top: v.first, left: h.first, strideH: 1, strideW: 1,
		rows: v.n, width: h.n, out: lattice{s.H, s.W, v.to, h.to, s.StrideH, s.StrideW},
		weights: weightOrder{
			v.lastTap*s.KW + h.lastTap, s.KH * s.KW, s.C * s.KH * s.KW, -s.StrideH * s.KW, -s.StrideW,
		},
	}
	if !vOK || !hOK {
		return c, false
	}
	c.plan()
	return c, true
}

// A phaseOf is a phase along one axis.
type phaseOf struct {
	to, n         int // the first input position, and how many there are, a stride apart
	first         int // the first output position that reaches to
	taps, lastTap int // kernel positions, and the last of them
}

func phaseLine(size, kernel, stride, pad, a int) (l phaseOf, ok bool) {
	q := (pad - a + stride - 1) / stride // the first input position is q·stride+a−pad
	l.to = q*stride + a - pad
	if a >= kernel || l.to >= size {
		return l, false
	}
	l.n = (size-1-l.to)/stride + 1
	l.taps = (kernel-1-a)/stride + 1
	l.lastTap = a + (l.taps-1)*stride
	l.first = q - (l.taps - 1)
	return l, true
}

// run computes gx from gy, or adds to it.
func (all *phases) run(p *Pool, n int, gy, gx Maps, add bool) {
	list := *all
	if n == 0 || !list.together() {
		for i := range list {
			list[i].run(p, n, gy, gx, nil, noLow, add)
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
	b.tile = &l.tile
	for i, end := call.tasks.from(task), call.tasks.from(task+1); i < end; i++ {
		for j := range *all {
			c := &(*all)[j]
			c.take(b, i, call.pool.space(thread, c.scratch()))
			if j == 0 && i+1 < end {
				all.prefetch(b, i+1)
			}
			for o := 0; o < c.outputs; o += c.isa.cols {
				c.panel(b, o)
			}
		}
	}
	*b.tile, *b = tile{}, block{}
}

// prefetch has the tiles of all phases of b fetch the maps of block i.
func (all phases) prefetch(b *block, i int) {
	c, rounds := &all[0], 0
	for j := range all {
		rounds += c.rounds(b, all[j].kh, all[j].kw*c.summed())
	}
	rounds *= newPartition(c.outputs, c.isa.cols).parts
	c.prefetch(b.tile, i, rounds)
	first, end := c.blockPixels(i)
	area := c.out.strideH * c.out.strideW
	b.tile.fetch[1].maps(c.call.out.from(first*area), (end-first)*area, c.outputs, rounds)
}
