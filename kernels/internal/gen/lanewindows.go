package main

import (
	"fmt"
	"strings"
)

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
func (w *writer) laneWindows() string {
	var t strings.Builder
	emit := func(name string, op func(k *laneWindows) func(part int)) {
		f := w.kernel("lane"+name, "w *laneWindows", func(a *asm) {
			k := newLaneWindows(a)
			k.emit(op(k))
		})
		fmt.Fprintf(&t, "%s,\n", f)
	}
	t.WriteString("lanePool: ")
	emit("Pool", func(k *laneWindows) func(part int) { return k.pool })
	t.WriteString("laneRoute: ")
	emit("Route", func(k *laneWindows) func(part int) { return k.route })
	exp := expPool(w)
	t.WriteString("laneAverage: [activationKinds]func(w *laneWindows){\nIdentity: ")
	emit("Average", func(k *laneWindows) func(part int) { return k.average })
	for _, f := range activations {
		fmt.Fprintf(&t, "%s: ", f.name)
		emit("Average"+f.name, func(k *laneWindows) func(part int) { return k.averageOf(&f, exp) })
	}
	t.WriteString("},\nlaneScatter: [activationKinds]func(w *laneWindows){\nIdentity: ")
	emit("Scatter", func(k *laneWindows) func(part int) { return k.scatter })
	t.WriteString("ReLU: ")
	emit("ScatterReLU", (*laneWindows).scatterReLU)
	for _, f := range activations {
		fmt.Fprintf(&t, "%s: ", f.name)
		emit("Scatter"+f.name, func(k *laneWindows) func(part int) { return k.scatterTo(&f, exp) })
	}
	t.WriteString("},\n")
	return t.String()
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
