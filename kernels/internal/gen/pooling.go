//go:build generator

package main

import "math/bits"

// poolingPiece is split.Piece: after how many terms a sum is cut.
const poolingPiece = 256

// poolings emits the loops of pooling.
func poolings(w *writer) {
	for _, k := range []windowsKernel{
		{op: "Max", max: true},
		{op: "MaxArg", max: true, arg: true},
		{op: "MaxBackward", arg: true, backward: true},
		{op: "MaxSpread", arg: true, backward: true, spreads: true},
		{op: "Avg"},
		{op: "AvgBackward", backward: true},
		{op: "AvgSpread", backward: true, spreads: true},
	} {
		emit := func(variant string) {
			w.kernel("["+k.op+"]["+variant+"]", variant+"Pool"+k.op, "w *windows", func(a *asm) {
				k.asm, k.stream, k.wide, k.square = a, variant == "streamed", variant == "wide", variant == "square"
				k.emit()
			})
		}
		emit("plain")
		if k.max || k.spreads {
			emit("square")
		}
		if k.backward {
			emit("streamed")
		}
		if k.arg && k.op != "MaxBackward" {
			emit("wide")
		}
	}
}

// A windowsKernel is the registers of one loop of pooling.
type windowsKernel struct {
	*asm
	op       string
	max      bool // the result is a maximum, else a sum
	arg      bool // it reads or writes arg, and knows the position in the window
	wide     bool // a position has four bytes
	square   bool // the windows are 2×2, and nothing is added
	backward bool
	spreads  bool // it reads y, and writes the windows in x
	stream   bool // writes the results past the cache, and adds nothing

	x, y, a              ptr // the first channel of the pixel, or of its window
	offset, argOffset    ptr // of the channels of this block, in bytes
	px, pa, rows, cols   ptr
	sums, where          []vec // of the block
	position, kCol, kSeg vec
	value, t             vec
	m, m2                mask
	part, last           portion // of the present vectors, and of a pixel's last vector
	terms                ptr     // that the present piece of a sum still takes; empty if sums are not cut
	totals               []vec   // of the finished pieces
}

// block returns how many vectors of channels are computed at a time.
func (k *windowsKernel) block() int {
	if k.vectors == 32 {
		return 4
	}
	return 2
}

func (k *windowsKernel) emit() {
	k.sums, k.value, k.t, k.m, k.m2 = k.take(k.block()), k.vector(), k.vector(), k.mask(), k.mask()
	k.last = k.lastVector(k.argument(offsetOf("windows.n")))
	if !k.max && !k.arg && !k.spreads {
		k.terms, k.totals = k.pointer(), k.take(k.block())
	}
	if k.arg {
		k.where = k.take(k.block())
		k.position, k.kCol, k.kSeg = k.vector(), k.vector(), k.vector()
		k.broadcast(k.kCol, at(k.args, offsetOf("windows.kCol")))
		k.broadcast(k.kSeg, at(k.args, offsetOf("windows.kSeg")))
	}
	k.x, k.y = k.argument(offsetOf("windows.x")), k.argument(offsetOf("windows.y"))
	if k.arg {
		k.a, k.argOffset, k.pa = k.argument(offsetOf("windows.arg")), k.pointer(), k.pointer()
	}
	k.offset, k.px, k.rows, k.cols = k.pointer(), k.pointer(), k.pointer(), k.pointer()
	pixels, groups := k.argument(offsetOf("windows.pixels")), k.pointer()
	k.loop(pixels, func() {
		k.loadPointer(groups, k.args, offsetOf("windows.n"))
		k.shiftRight(groups, bits.TrailingZeros(uint(k.lanes)))
		k.blocks(groups)
		k.addArgument(k.x, offsetOf("windows.xStep"))
		k.addArgument(k.y, offsetOf("windows.yStep"))
		if k.arg {
			k.addArgument(k.a, offsetOf("windows.argStep"))
		}
	})
	if k.stream {
		k.fence()
	}
}

// blocks computes the channels of one pixel.
func (k *windowsKernel) blocks(groups ptr) {
	k.move(k.offset, groups)
	k.sub(k.offset, groups)
	if k.arg {
		k.move(k.argOffset, k.offset)
	}
	done, few, many := k.label(), k.label(), k.label()
	next := func(n int) {
		k.addConst(k.offset, n*k.bytes())
		if k.arg {
			k.addConst(k.argOffset, n*k.argBytes())
		}
	}
	n := k.block()
	k.part = k.wholeVector()
	k.addConst(groups, -n)
	k.jumpIfBelowZero(groups, few)
	k.place(many)
	k.windows(n)
	next(n)
	k.countDown(groups, n, many, false)
	k.place(few)
	k.addConst(groups, n)
	k.jumpIfZero(groups, done)
	k.loop(groups, func() {
		k.windows(1)
		next(1)
	})
	k.place(done)
	if !k.stream {
		k.part = k.last
		k.last.unlessEmpty(func() { k.windows(1) })
	}
}

// argBytes is the size of the positions of a vector.
func (k *windowsKernel) argBytes() int {
	if k.wide {
		return k.bytes()
	}
	return k.lanes
}

// windows computes the window of one pixel for n vectors of channels.
func (k *windowsKernel) windows(n int) {
	k.begin(n)
	if k.square {
		k.visitSquare(n)
	} else {
		k.visitAll(n)
	}
	if !k.spreads {
		k.finish(n)
	}
}

func (k *windowsKernel) visitAll(n int) {
	none := k.label()
	k.jumpIfUnset(k.rows, offsetOf("windows.rows"), none)
	k.loop(k.rows, func() {
		k.loadPointer(k.cols, k.args, offsetOf("windows.cols"))
		k.loop(k.cols, func() {
			for u := range n {
				k.visit(u)
			}
			k.countTerm(n)
			k.step(offsetOf("windows.xCol"), offsetOf("windows.argCol"), k.kCol)
		})
		k.step(offsetOf("windows.xSeg"), offsetOf("windows.argSeg"), k.kSeg)
	})
	k.place(none)
}

// visitSquare is visitAll without loops. It prefetches the window below.
func (k *windowsKernel) visitSquare(n int) {
	k.loadPointer(k.cols, k.args, offsetOf("windows.below"))
	for i := range 4 {
		for u := range n {
			if u*k.bytes()%cacheLine == 0 {
				k.indexed(k.px, k.cols, func(m mem) {
					m.offset = u * k.bytes()
					k.prefetchSecond(m)
				})
			}
			if i > 0 || !k.max { // a maximum begins with the first
				k.visit(u)
			}
		}
		if i < 3 {
			k.step(offsetOf("windows.xCol"), offsetOf("windows.argCol"), k.kCol)
		}
		if i == 1 {
			k.addArgument(k.px, offsetOf("windows.xSeg"))
		}
	}
}

func (k *windowsKernel) begin(n int) {
	k.move(k.px, k.x)
	k.add(k.px, k.offset)
	if k.arg {
		k.move(k.pa, k.a)
		k.add(k.pa, k.argOffset)
	}
	if k.arg {
		k.broadcast(k.position, at(k.args, offsetOf("windows.k")))
	}
	if !k.max && !k.arg {
		k.broadcast(k.t, at(k.args, offsetOf("windows.count")))
	}
	switch {
	case k.spreads:
		k.loadGradients(n)
	case k.max:
		for u := range n {
			k.part.load(k.sums[u], at(k.px, u*k.bytes()))
			if k.arg {
				k.copy(k.where[u], k.position)
			}
		}
	case k.arg:
		k.zero(k.sums[:n]...)
	default:
		k.zero(k.totals[:n]...)
		k.beginPiece(n)
	}
}

// loadGradients loads what a window spreads. Each gradient is a sum of one term, which starts at +0.
func (k *windowsKernel) loadGradients(n int) {
	k.move(k.rows, k.y)
	k.add(k.rows, k.offset)
	k.zero(k.value)
	for u, sum := range k.sums[:n] {
		k.part.load(sum, at(k.rows, u*k.bytes()))
		switch arg := at(k.pa, u*k.argBytes()); {
		case k.wide:
			k.part.load(k.where[u], arg)
		case k.arg:
			k.part.loadBytes(k.where[u], arg)
		default:
			k.divv(sum, sum, k.t)
		}
		k.addv(sum, k.value, sum)
	}
}

func (k *windowsKernel) beginPiece(n int) {
	k.zero(k.sums[:n]...)
	k.either("MOVQ $%d, %s", "MOVD $%d, %s", poolingPiece, k.terms)
}

// countTerm cuts the sums if their piece is full. No piece is −0, so totals that start at +0 and an
// empty last piece change no bits.
func (k *windowsKernel) countTerm(n int) {
	if k.terms == "" {
		return
	}
	open := k.label()
	k.countDown(k.terms, 1, open, true)
	each(n, func(u int) { k.addv(k.totals[u], k.totals[u], k.sums[u]) })
	k.beginPiece(n)
	k.place(open)
}

// step advances to another pixel of the window.
func (k *windowsKernel) step(x, arg int, position vec) {
	k.addArgument(k.px, x)
	if k.arg && k.backward && !k.spreads {
		k.addArgument(k.pa, arg)
	}
	if k.arg {
		k.addi(k.position, k.position, position)
	}
}

// visit includes the u-th vector of a pixel in the result, or spreads a gradient to it.
func (k *windowsKernel) visit(u int) {
	if k.spreads {
		k.spread(u)
		return
	}
	k.part.load(k.value, at(k.px, u*k.bytes()))
	switch {
	case k.max:
		k.notAbove(k.m, k.value, k.sums[u], k.m2)
		k.choose(k.sums[u], k.m, k.sums[u], k.value)
		if k.arg {
			k.choose(k.where[u], k.m, k.where[u], k.position)
		}
		return
	case k.arg:
		k.part.loadBytes(k.t, at(k.pa, u*k.lanes))
		k.equalInts(k.m, k.t, k.position)
		k.keep(k.value, k.m, k.value)
	}
	k.addv(k.sums[u], k.sums[u], k.value)
}

func (k *windowsKernel) spread(u int) {
	if k.arg {
		k.equalInts(k.m, k.where[u], k.position)
		k.keep(k.value, k.m, k.sums[u])
	} else {
		k.copy(k.value, k.sums[u])
	}
	k.write(k.value, at(k.px, u*k.bytes()))
}

// finish stores the results.
func (k *windowsKernel) finish(n int) {
	k.move(k.px, k.y)
	k.add(k.px, k.offset)
	for u := range n {
		if k.terms != "" {
			k.addv(k.sums[u], k.totals[u], k.sums[u])
		}
		switch {
		case k.max && k.arg:
			k.broadcast(k.t, at(k.args, offsetOf("windows.none")))
			k.or(k.t, k.t, k.where[u])
			k.zero(k.value)
			k.compare(k.m, "gt", k.sums[u], k.value)
			k.choose(k.where[u], k.m, k.where[u], k.t)
			if arg := at(k.pa, u*k.argBytes()); k.wide {
				k.part.store(k.where[u], arg)
			} else {
				k.part.storeBytes(k.where[u], arg, k.t)
			}
		case !k.max && !k.backward:
			k.divv(k.sums[u], k.sums[u], k.t)
		}
		k.write(k.sums[u], at(k.px, u*k.bytes()))
	}
}

// write stores a result, or adds it if a backward loop is asked to.
func (k *windowsKernel) write(v vec, m mem) {
	if k.stream {
		k.storeStream(v, m)
		return
	}
	if k.backward && !k.square {
		set := k.label()
		k.jumpIfBelow(offsetOf("windows.add"), 1, set)
		k.part.addMem(v, v, m, k.t)
		k.place(set)
	}
	k.part.store(v, m)
}
