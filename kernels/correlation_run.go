package kernels

import "unsafe"

// A correlationJob computes some panels of some blocks per task.
type correlationJob correlation

func (j *correlationJob) do(thread, task int) {
	c := (*correlation)(j)
	call := &c.call
	l, scratch := &call.pool.locals[thread], call.pool.space(thread, c.scratch())
	b, marked := &l.block, c.markedFloats()
	// The last spans of a block prefetch the next. The weights of more would evict it again.
	first, spans := call.shares.part(task % call.shares.parts)
	task /= call.shares.parts
	last := min(spans, max(cacheFloats/(call.spans.longest()*c.isa.cols*c.depth()), 2))
	for i, end := call.tasks.from(task), call.tasks.from(task+1); i < end; i++ {
		low, high := c.blockPixels(i)
		c.take(l, low, high, scratch[marked:])
		rounds := c.rounds(b, c.kh, c.kw*c.channels)
		if call.sparse {
			b.tile, rounds = &l.sparse.tile, c.sparseRounds(b)
			c.mark(l, scratch[:marked])
		}
		for span := first; span < first+spans; span++ {
			if span == first+spans-last && i+1 < end {
				c.prefetch(b, i+1, last*rounds)
			}
			if call.sparse {
				c.span(l, call.spans, span)
			} else {
				c.panel(b, span*c.isa.cols)
			}
		}
		if o := call.spans.from(first) * c.isa.cols; c.dense() {
			call.out.finished(l, strip{low, high - low, o, min(call.spans.from(first+spans)*c.isa.cols, c.outputs) - o})
		}
	}
	l.release()
}

// release drops the addresses that a task's tiles had.
func (l *local) release() {
	l.tile, l.block, l.ahead, l.sparse, l.marks = tile{}, block{}, fetchQueue{}, sparseRows{}, zeroMarks{}
}

// A samplesJob computes a sample of the sink per task, with its row unless the call is flat.
type samplesJob correlation

func (j *samplesJob) do(thread, task int) {
	c, n := (*correlation)(j), j.width
	if c.call.flat {
		n = 1
	}
	samples := c.call.out.samples
	if task > 0 && samples[task-1]/n == samples[task]/n {
		return
	}
	l, first := &c.call.pool.locals[thread], samples[task]/n*n
	c.take(l, first, first+n, c.call.pool.space(thread, c.scratch()))
	for o := 0; o < c.outputs; o += c.isa.cols {
		c.panel(&l.block, o)
	}
	l.release()
}

// rounds returns how many prefetch iterations all tiles of b take for segments of k products.
func (c *correlation) rounds(b *block, segments, k int) int {
	return len(b.lines) * b.tiles.parts * segments * c.isa.rounds(k)
}

// setPiece sets b's tile to piece i of the sums for the panel of outputs from o on. It returns
// the micro-kernels, and the bytes from a pixel's first input to that of the piece. toC says
// that init must be C.
func (c *correlation) setPiece(b *block, o, width, i int) (f *[maxRows + 1]micro, in int, toC bool) {
	t, k := b.tile, c.pieces[i]
	weights := c.panels[o*c.depth()+(k.row*c.kw*c.channels+k.first)*width:]
	t.b, t.bStep = unsafe.Pointer(&weights[0]), uintptr(4*width)
	if size := k.rows * k.n * width; b.cold || !c.cached() {
		t.fetch[1].spread(weights[size:min(2*size, len(weights))], c.rounds(b, k.rows, k.n))
	}
	const step = 4
	f = &c.isa.tileRows[width/16]
	if c.halves(o, width) {
		f = &c.isa.tileHalves[width/16]
	}
	t.aRow, t.aStep, t.aSeg = uintptr(b.inPixel), step, uintptr(b.inLine-step*k.n)
	t.k, t.segs = uintptr(k.n), uintptr(k.rows)
	return f, k.row*b.inLine + step*k.first, c.setEnding(t, o, i)
}

// setEnding sets what t adds piece i to, for the outputs from o on, and the bounds of the last
// piece. It clears the shortcut. toC says that init must be C.
func (c *correlation) setEnding(t *tile, o, i int) (toC bool) {
	t.init, t.initRow, t.shortcut, t.low, t.high = nil, 0, nil, noLow, 0
	if i == len(c.pieces)-1 {
		t.low, t.high = c.call.low, c.call.high
	}
	if toC = i > 0 || c.call.add; toC {
		t.initRow = t.cRow
	} else if c.call.bias != nil {
		t.init = unsafe.Pointer(&c.call.bias[o])
	}
	return toC
}

// halves reports whether the panel from output o on has tiles of that form.
func (c *correlation) halves(o, width int) bool {
	return o+width-8 == c.outputs && c.isa.tileHalves[width/16][1] != nil
}

// panel computes the panel of outputs from o on.
func (c *correlation) panel(b *block, o int) {
	t, width := b.tile, panelWidth(c.outputs-o, c.isa.cols)
	narrow := o+width > c.outputs && !c.halves(o, width)
	t.cRow, t.shortcutRow = uintptr(b.outPixel), uintptr(b.shortcutPixel)
	if narrow {
		t.cRow, t.shortcutRow = uintptr(4*width), uintptr(4*width)
	}
	for i := range c.pieces {
		f, in, toC := c.setPiece(b, o, width, i)
		sums := c.call.shortcut.V != nil && i == len(c.pieces)-1
		for _, line := range b.lines {
			a, out := unsafe.Add(line.in, in), unsafe.Add(line.out, 4*(o-b.firstOutput))
			for j := 0; j < b.tiles.parts; {
				q, n := b.tiles.part(j)
				t.a, t.c = unsafe.Add(a, q*b.inPixel), unsafe.Add(out, q*b.outPixel)
				if toC {
					t.init = t.c
				}
				if sums {
					t.shortcut = unsafe.Add(line.shortcut, 4*o+q*b.shortcutPixel)
				}
				if narrow {
					b.narrowTile(f[n], n, c.outputs-o, toC)
					j++
				} else {
					j += t.run(c.isa, f[n], b.tiles.alike(j), b.ahead)
				}
			}
		}
	}
}

// narrowTile computes a tile of n pixels in scratch memory, and copies the outputs that are
// present to C.
func (b *block) narrowTile(f micro, n, present int, toC bool) {
	t := b.tile
	out, width := t.c, int(t.cRow/4)
	pixel := func(first unsafe.Pointer, bytes int) []float32 {
		return unsafe.Slice((*float32)(unsafe.Add(first, bytes)), present)
	}
	gather := func(to []float32, first unsafe.Pointer, step int) unsafe.Pointer {
		for i := range n {
			copy(to[i*width:], pixel(first, i*step))
		}
		return unsafe.Pointer(&to[0])
	}
	t.c = unsafe.Pointer(&b.narrow[0])
	if toC {
		t.init = gather(b.narrow, out, b.outPixel)
	}
	if t.shortcut != nil {
		t.shortcut = gather(b.narrow[n*width:], t.shortcut, b.shortcutPixel)
	}
	f(t)
	b.ahead.renew(t)
	for i := range n {
		copy(pixel(out, i*b.outPixel), b.narrow[i*width:])
	}
}
