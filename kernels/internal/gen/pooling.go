package main

import (
	"math/bits"
	"strings"
)

// poolings emits the loops of pooling.
func poolings(w *writer) {
	for _, k := range []windowsKernel{
		{op: "MaxPool", max: true},
		{op: "MaxPoolArg", max: true, arg: true, positions: true},
		{op: "MaxPoolBackward", arg: true, positions: true, backward: true},
		{op: "MaxPoolBackwardStream", arg: true, positions: true, backward: true, stream: true},
		{op: "AvgPool"},
		{op: "AvgPoolBackward", backward: true},
		{op: "AvgPoolBackwardStream", backward: true, stream: true},
	} {
		w.kernel("["+strings.Replace(k.op, "Pool", "", 1)+"]", k.op+"Windows", "w *windows", func(a *asm) {
			k.asm = a
			k.emit()
		})
	}
}

// A windowsKernel is the registers of one loop of pooling.
type windowsKernel struct {
	*asm
	op             string
	max            bool // the result is a maximum, else a sum
	arg, positions bool // it reads or writes arg; it knows the position in the window
	backward       bool
	stream         bool // writes the results past the cache, and adds nothing

	x, y, a              ptr // the first channel of the pixel, or of its window
	offset, argOffset    ptr // of the channels of this block, in bytes
	px, pa, rows, cols   ptr
	sums, where          []vec // of the block
	position, kCol, kSeg vec
	value, t             vec
	m, m2                mask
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
	if k.max && k.arg {
		k.where = k.take(k.block())
	}
	if k.positions {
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
			k.addConst(k.argOffset, n*k.lanes)
		}
	}
	n := k.block()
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
}

// windows computes the window of one pixel for n vectors of channels.
func (k *windowsKernel) windows(n int) {
	k.begin(n)
	none := k.label()
	k.jumpIfUnset(k.rows, offsetOf("windows.rows"), none)
	k.loop(k.rows, func() {
		k.loadPointer(k.cols, k.args, offsetOf("windows.cols"))
		k.loop(k.cols, func() {
			for u := range n {
				k.visit(u)
			}
			k.step(offsetOf("windows.xCol"), offsetOf("windows.argCol"), k.kCol)
		})
		k.step(offsetOf("windows.xSeg"), offsetOf("windows.argSeg"), k.kSeg)
	})
	k.place(none)
	k.finish(n)
}

func (k *windowsKernel) begin(n int) {
	k.move(k.px, k.x)
	k.add(k.px, k.offset)
	if k.arg {
		k.move(k.pa, k.a)
		k.add(k.pa, k.argOffset)
	}
	if k.positions {
		k.broadcast(k.position, at(k.args, offsetOf("windows.k")))
	}
	for u := range n {
		if !k.max {
			k.zero(k.sums[u])
			continue
		}
		k.load(k.sums[u], at(k.px, u*k.bytes()))
		if k.arg {
			k.copy(k.where[u], k.position)
		}
	}
	if !k.max && !k.positions {
		k.broadcast(k.t, at(k.args, offsetOf("windows.count")))
	}
}

// step advances to another pixel of the window.
func (k *windowsKernel) step(x, arg int, position vec) {
	k.addArgument(k.px, x)
	if k.arg && k.backward {
		k.addArgument(k.pa, arg)
	}
	if k.positions {
		k.addi(k.position, k.position, position)
	}
}

// visit includes the u-th vector of a pixel in the result.
func (k *windowsKernel) visit(u int) {
	k.load(k.value, at(k.px, u*k.bytes()))
	switch {
	case k.max:
		k.notAbove(k.m, k.value, k.sums[u], k.m2)
		k.choose(k.sums[u], k.m, k.sums[u], k.value)
		if k.arg {
			k.choose(k.where[u], k.m, k.where[u], k.position)
		}
		return
	case k.positions:
		k.loadBytes(k.t, at(k.pa, u*k.lanes))
		k.equalInts(k.m, k.t, k.position)
		k.keep(k.value, k.m, k.value)
	case k.backward:
		k.divv(k.value, k.value, k.t)
	}
	k.addv(k.sums[u], k.sums[u], k.value)
}

// finish stores the results.
func (k *windowsKernel) finish(n int) {
	k.move(k.px, k.y)
	k.add(k.px, k.offset)
	for u := range n {
		switch {
		case k.max && k.arg:
			k.broadcast(k.t, at(k.args, offsetOf("windows.none")))
			k.or(k.t, k.t, k.where[u])
			k.zero(k.value)
			k.compare(k.m, "gt", k.sums[u], k.value)
			k.choose(k.where[u], k.m, k.where[u], k.t)
			k.storeBytes(k.where[u], at(k.pa, u*k.lanes), k.t)
		case !k.max && !k.backward:
			k.divv(k.sums[u], k.sums[u], k.t)
		}
	}
	if k.backward && !k.stream {
		set := k.label()
		k.jumpIfUnset(k.rows, offsetOf("windows.add"), set)
		for u := range n {
			k.addMem(k.sums[u], k.sums[u], at(k.px, u*k.bytes()), k.t)
		}
		k.place(set)
	}
	for u := range n {
		if k.stream {
			k.storeStream(k.sums[u], at(k.px, u*k.bytes()))
		} else {
			k.store(k.sums[u], at(k.px, u*k.bytes()))
		}
	}
}
