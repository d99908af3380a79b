//go:build generator

package main

import "slices"

// This file emits what a micro-kernel does with its finished sums.

// finishPresent is finish for the columns that are present. It has a variant for each vector in
// which they can end.
func (k *tileKernel) finishPresent() {
	all, done, present := k.label(), k.label(), k.rowPtrs[0]
	k.jumpIfUnset(present, offsetOf("tile.present"), all)
	k.release(k.t[1]) // for a mask
	k.last = k.lastVector(present)
	first := (k.width - 1) &^ (16/k.lanes - 1)
	for k.wholeVectors = k.width - 1; k.wholeVectors >= first; k.wholeVectors-- {
		fewer := k.label()
		if k.wholeVectors > first {
			k.jumpIfBelow(offsetOf("tile.present"), (k.wholeVectors-first)*k.lanes, fewer)
		}
		k.finish()
		k.jump(done)
		k.place(fewer)
	}
	k.last = portion{}
	k.place(all)
	k.finish()
	k.place(done)
}

// within emits f with the lanes of a sum that are present, if there are any.
func (k *tileKernel) within(sum vec, f func(lanes portion)) {
	switch j := slices.Index(k.sums, sum) % k.width; {
	case k.last.whole() || j < k.wholeVectors:
		f(k.wholeVector())
	case j == k.wholeVectors && k.arm():
		k.last.unlessEmpty(func() { f(k.last) })
	case j == k.wholeVectors:
		f(k.last)
	}
}

// finish adds init to the sums, and stores the results.
func (k *tileKernel) finish() {
	k.withOperand("tile.init", func(p, row ptr) { k.eachRow(p, row, k.addTo) })
	k.storeResults()
}

func (k *tileKernel) addTo(v vec, m mem) {
	k.within(v, func(lanes portion) { lanes.addMem(v, v, m, k.b[0]) })
}

// storeResults adds the shortcut, applies low and high, and stores the sums.
func (k *tileKernel) storeResults() {
	k.eachShortcut(k.addTo)
	k.clamp()
	p, row := k.operands.first("tile.c"), k.argument(offsetOf("tile.cRow"))
	k.eachRow(p, row, func(v vec, m mem) { k.within(v, func(lanes portion) { lanes.store(v, m) }) })
	k.free(p, row)
}

// clamp applies low and high.
func (k *tileKernel) clamp() {
	const noLow = -1 << 23 // the bits of −∞
	clamped := k.label()
	k.bound("tile.low", noLow, clamped, k.atLeast)
	if k.fuses() {
		k.bound("tile.high", 0, clamped, k.atMost)
	}
	k.place(clamped)
}

// eachShortcut emits f for each vector of the tile and its place in the shortcut, to run if
// there is one.
func (k *tileKernel) eachShortcut(f func(v vec, m mem)) {
	if k.fuses() {
		k.withOperand("tile.shortcut", func(p, row ptr) { k.eachRow(p, row, f) })
	}
}

// withOperand emits f with the first row of an operand and the bytes to the next, to run if there is one.
func (k *tileKernel) withOperand(field string, f func(p, row ptr)) {
	p, none := k.operands.first(field), k.label()
	k.jumpIfZero(p, none)
	row := k.argument(offsetOf(field + "Row"))
	f(p, row)
	k.place(none)
	k.free(p, row)
}

// bound limits the sums by a field of the tile. If that has the bits none, it jumps to skip
// instead: a maximum costs as much as a product.
func (k *tileKernel) bound(field string, none int, skip string, limit func(v, bound, t vec)) {
	t, m := k.pointer(), at(k.args, offsetOf(field))
	k.either("MOVLQSX %v, %s", "MOVW %v, %s", m, t)
	k.addConst(t, -none)
	k.jumpIfZero(t, skip)
	k.free(t)
	k.broadcast(k.b[0], m)
	for _, v := range k.sums {
		limit(v, k.b[0], k.t[0])
	}
}

// eachRow emits f for each vector of the tile and its place, row by row from p on. It advances
// p.
func (k *tileKernel) eachRow(p, row ptr, f func(v vec, m mem)) {
	whole, half := k.target, *k.target
	half.lanes /= 2
	for i := range k.rows {
		for j := range k.width {
			m := k.operands.column(p, j)
			if k.paired && j == k.width-1 && k.last.whole() {
				k.target = &half
			}
			f(k.sums[i*k.width+j], m)
			k.target = whole
		}
		if i < k.rows-1 {
			k.add(p, row)
		}
	}
}
