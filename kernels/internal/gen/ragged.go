//go:build generator

package main

import "math/bits"

// emitRagged emits the loop of columnLoops for rows of any length. It computes one vector at a time. The
// sums of a partial last vector stay in registers, because a load would wait long for a masked store.
// That vector reads whole vectors of coefficients, which the gaps between the planes allow.
func (k *columnKernel) emitRagged() {
	rows := k.begin()
	last := k.lastVector(k.argument(offsetOf("columns.n")))
	k.single = true
	if k.summing {
		k.lastSums = k.take(2)
		k.moveLastSums(last, last.load)
	}
	k.ahead = k.beginLineFetch(offsetOf("columns.fetch"))
	k.loop(rows, func() {
		k.beginRow(k.lanes)
		k.unrolled(k.count, 1, func(int) { k.body(rowGroup{k}) }, func(int) {
			k.ahead.advance(lineCycles / 3)
			k.advance(1, k.bytes())
		})
		k.part = last
		last.unlessEmpty(func() { k.body(rowGroup{k}) })
		for _, o := range k.operands {
			k.fetchAhead(o, 1)
			k.either("LEAQ (%s)(%s*4), %[1]s", "ADD %[2]s<<2, %[1]s, %[1]s", k.maps[o], last.count)
			k.addArgument(k.maps[o], operandField("skips", o))
		}
	})
	k.ahead.finish()
	if k.summing {
		k.moveLastSums(last, last.store)
	}
}

// moveLastSums loads or stores the sums of the last vector.
func (k *columnKernel) moveLastSums(last portion, move func(v vec, m mem)) {
	last.unlessEmpty(func() {
		k.beginRow(k.lanes)
		k.shiftLeft(k.count, bits.TrailingZeros(uint(k.bytes())))
		k.add(k.sums, k.count)
		for plane, v := range k.lastSums {
			move(v, k.inPlane(k.sums, plane))
		}
	})
}
