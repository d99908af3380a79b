//go:build generator

package main

import "strings"

// A laneWindows is the registers of a loop over windows of 2×2.
type laneWindows struct {
	*asm
	v           []vec
	constant, t vec
	won         mask
	small, arg  ptr
	big         [2]ptr // of a window's two rows
	y           []ptr  // likewise, or none
}

// laneWindows emits the loops over windows, those of averages with each activation.
func (w *writer) laneWindows() {
	emit := func(name, activation string, op func(k *laneWindows) func(part int)) {
		entry := ".lane" + name
		if activation != "" {
			entry += "[elementwise." + activation + "]"
		}
		w.kernel(entry, "lane"+name+strings.TrimPrefix(activation, "Identity"), "w *laneWindows", func(a *asm) {
			k := newLaneWindows(a)
			k.emit(op(k))
		})
	}
	emit("Pool", "", func(k *laneWindows) func(part int) { return k.pool })
	emit("Route", "", func(k *laneWindows) func(part int) { return k.route })
	exp := expPool(w)
	emit("Average", "Identity", func(k *laneWindows) func(part int) { return k.average })
	for _, f := range activations {
		emit("Average", f.name, func(k *laneWindows) func(part int) { return k.averageOf(&f, exp) })
	}
	emit("Scatter", "Identity", func(k *laneWindows) func(part int) { return k.scatter })
	emit("Scatter", "ReLU", (*laneWindows).scatterReLU)
	for _, f := range activations {
		emit("Scatter", f.name, func(k *laneWindows) func(part int) { return k.scatterTo(&f, exp) })
	}
}

func newLaneWindows(a *asm) *laneWindows {
	return &laneWindows{
		asm: a, v: a.take(4), constant: a.vector(), t: a.vector(), won: a.mask(),
		small: a.pointer(), arg: a.argument(offsetOf("laneWindows.arg")),
		big: [2]ptr{a.pointer(), a.pointer()},
	}
}

// emit emits a loop over windows. op computes one vector of a window's lanes, which begins
// part bytes after the first lane.
func (k *laneWindows) emit(op func(part int)) {
	small, big := k.argument(offsetOf("laneWindows.small")), k.argument(offsetOf("laneWindows.big"))
	var y ptr
	if k.y != nil {
		y = k.argument(offsetOf("laneWindows.y"))
	}
	rows, cols := k.argument(offsetOf("laneWindows.rows")), k.pointer()
	tmp := cols
	k.loop(rows, func() {
		k.move(k.small, small)
		k.loadPointer(tmp, k.args, offsetOf("laneWindows.smallRow"))
		k.add(small, tmp)
		k.twoRows(k.big[:], big, tmp, offsetOf("laneWindows.bigRow"))
		k.twoRows(k.y, y, tmp, offsetOf("laneWindows.yRow"))
		k.loadPointer(cols, k.args, offsetOf("laneWindows.cols"))
		k.loop(cols, func() {
			for part := 0; part < laneBytes; part += k.bytes() {
				op(part)
			}
			k.addConst(k.small, laneBytes)
			k.addConst(k.arg, laneBytes)
			for _, p := range append(k.big[:], k.y...) {
				k.addConst(p, 2*laneBytes)
			}
		})
	})
}

// twoRows sets p to first and the row after it, and advances first by both rows.
func (k *laneWindows) twoRows(p []ptr, first, tmp ptr, rowOffset int) {
	if len(p) == 0 {
		return
	}
	k.loadPointer(tmp, k.args, rowOffset)
	for _, row := range p {
		k.move(row, first)
		k.add(first, tmp)
	}
}

// pixel returns the place of a part of pixel q of the window.
func (k *laneWindows) pixel(q, part int) mem { return pixelOf(k.big[:], q, part) }

func pixelOf(rows []ptr, q, part int) mem { return at(rows[q/2], q%2*laneBytes+part) }

func (k *laneWindows) loadPixels(part int) {
	for q, v := range k.v {
		k.load(v, k.pixel(q, part))
	}
}

func (k *laneWindows) argumentOf(offset int) vec {
	k.broadcast(k.constant, at(k.args, offset))
	return k.constant
}

func (k *laneWindows) pool(part int) {
	v := k.v[0]
	k.loadPixels(part)
	k.largest(k.v, k.constant, k.won, k.t, offsetOf("laneWindows.one"))
	k.addv(v, v, k.argumentOf(offsetOf("laneWindows.bias")))
	k.atLeast(v, k.argumentOf(offsetOf("laneWindows.low")), k.t)
	k.store(v, at(k.small, part))
	k.store(k.v[1], at(k.arg, part))
}

func (k *laneWindows) average(part int) {
	k.loadPixels(part)
	k.mean(part)
}

// averageOf applies f to the pixels of a window and stores their mean.
func (k *laneWindows) averageOf(f *activation, exp *pool) func(part int) {
	e := k.exponential(exp, k.keeps(f.constants)...)
	return func(part int) {
		k.loadPixels(part)
		f.apply(e, k.v)
		for q, v := range k.v {
			k.store(v, k.pixel(q, part))
		}
		k.mean(part)
	}
}

// mean stores the mean of v.
func (k *laneWindows) mean(part int) {
	v := k.v[0]
	k.addv(v, v, k.v[1])
	k.addv(k.v[2], k.v[2], k.v[3])
	k.addv(v, v, k.v[2])
	k.mulv(v, v, k.argumentOf(offsetOf("laneWindows.quarter")))
	k.store(v, at(k.small, part))
}

func (k *laneWindows) route(part int) {
	small, arg, v := k.v[0], k.v[1], k.v[2]
	k.load(small, at(k.small, part))
	k.load(arg, at(k.arg, part))
	k.zero(k.constant)
	for q := range 4 {
		place := k.constant
		if q > 0 {
			place = k.argumentOf(offsetOf("laneWindows.one") + 4*(q-1))
		}
		k.compare(k.won, "eq", arg, place)
		k.keep(v, k.won, small)
		k.store(v, k.pixel(q, part))
	}
}

func (k *laneWindows) scatter(part int) {
	v := k.v[0]
	k.load(v, at(k.small, part))
	k.mulv(v, v, k.argumentOf(offsetOf("laneWindows.quarter")))
	for q := range 4 {
		k.store(v, k.pixel(q, part))
	}
}

// withY makes the loop go over the activated pixels too.
func (k *laneWindows) withY() { k.y = []ptr{k.pointer(), k.pointer()} }

func (k *laneWindows) scatterReLU() func(part int) {
	k.withY()
	zero := k.vector()
	k.zero(zero)
	return func(part int) {
		g, y := k.v[0], k.v[1]
		k.load(g, at(k.small, part))
		k.mulv(g, g, k.argumentOf(offsetOf("laneWindows.quarter")))
		for q := range 4 {
			k.load(y, pixelOf(k.y, q, part))
			k.compare(k.won, "gt", y, zero)
			k.keep(y, k.won, g)
			k.store(y, k.pixel(q, part))
		}
	}
}

// scatterTo is scatter, with each pixel's gradient multiplied by the derivative of f.
func (k *laneWindows) scatterTo(f *activation, exp *pool) func(part int) {
	k.withY()
	e := k.exponential(exp, f.slopeConstants...)
	return func(part int) {
		g := k.t
		k.load(g, at(k.small, part))
		k.mulv(g, g, k.argumentOf(offsetOf("laneWindows.quarter")))
		for q, y := range k.v {
			k.load(y, pixelOf(k.y, q, part))
			f.slope(e, y, k.constant)
			k.mulv(y, g, y)
			k.store(y, k.pixel(q, part))
		}
	}
}

// pairs4 sets d to the sums of neighbouring pairs: the two of x, then the two
// of y.
func (a *asm) pairs4(d, x, y vec) {
	if a.arm() {
		a.word(0x6e20d400, d, x, y) // FADDP
	} else {
		a.line("VHADDPS X%d, X%d, X%d", y, x, d)
	}
}

// laneBlocks emits a loop that transposes blocks of 4×4.
func laneBlocks(a *asm, load bool) {
	var examples []ptr
	for i := range 4 {
		examples = append(examples, a.argument(offsetOf("laneBlocks.examples")+8*i))
	}
	lanes, rows := a.argument(offsetOf("laneBlocks.lanes")), a.argument(offsetOf("laneBlocks.rows"))
	exampleSkip, lanesSkip := a.argument(offsetOf("laneBlocks.exampleSkip")), a.argument(offsetOf("laneBlocks.lanesSkip"))
	cols, v := a.pointer(), a.take(4)
	block := func() {
		from, to := func(i int) mem { return at(examples[i], 0) }, func(i int) mem { return at(lanes, laneBytes*i) }
		if !load {
			from, to = to, from
		}
		each(4, func(i int) { a.load4(v[i], from(i)) })
		a.transpose4(v)
		each(4, func(i int) { a.store4(v[i], to(i)) })
		for _, p := range examples {
			a.addConst(p, 16)
		}
		a.addConst(lanes, 4*laneBytes)
	}
	a.loop(rows, func() {
		a.loadPointer(cols, a.args, offsetOf("laneBlocks.cols"))
		a.loop(cols, block)
		for _, p := range examples {
			a.add(p, exampleSkip)
		}
		a.add(lanes, lanesSkip)
	})
}

// laneFold emits a loop that sums some lanes of four vectors as binary trees.
func laneFold(a *asm, lanes int) {
	x, y, n := a.argument(offsetOf("laneFold.x")), a.argument(offsetOf("laneFold.y")), a.argument(offsetOf("laneFold.n"))
	rows := make([][]vec, 4)
	for i := range rows {
		rows[i] = a.take(lanes / 4)
	}
	again := a.label()
	a.place(again)
	for i, row := range rows {
		for j, v := range row {
			a.load4(v, at(x, laneBytes*i+16*j))
		}
		for n := len(row); n > 1; n /= 2 {
			for j := range n / 2 {
				a.pairs4(row[j], row[2*j], row[2*j+1])
			}
		}
	}
	// Four sums are left of each vector.
	a.pairs4(rows[0][0], rows[0][0], rows[1][0])
	a.pairs4(rows[2][0], rows[2][0], rows[3][0])
	a.pairs4(rows[0][0], rows[0][0], rows[2][0])
	a.store4(rows[0][0], at(y, 0))
	a.addConst(x, 4*laneBytes)
	a.addConst(y, 16)
	a.countDown(n, 4, again, true)
}
