//go:build generator

package main

import "slices"

// peakSums is how many independent sums the peak's loop has. That is more than
// the latency of an FMA times how many begin in a cycle, on any processor so
// far.
const peakSums = 12

// clockAdds is how many additions the clock's loop has. Each needs the result
// of the one before.
const clockAdds = 64

// peaks emits the loops of Peak and IntegerPeak.
func peaks(w *writer) {
	w.kernel(".fma", "peakFMA", "n *uintptr", func(a *asm) {
		sums, x, y := a.take(peakSums), a.vector(), a.vector()
		a.zero(append(sums, x, y)...)
		a.loop(a.argument(0), func() {
			for _, v := range sums {
				a.fma(v, x, y)
			}
		})
	})
	integers := func(entry, name string, vnni bool) {
		w.kernel(entry, name, "n *uintptr", func(a *asm) {
			k := newIntegerKernel(a, peakSums/(16/a.lanes), 1, ofRows, vnni)
			k.zero(slices.Concat(k.sums, k.upperSums, k.b, k.t)...)
			a.loop(a.argument(0), func() { each(k.rows, func(i int) { k.addRow(i, k.b[0]) }) })
		})
	}
	integers(".integers", "peakIntegers", false)
	if w.name == "avx512" {
		integers(".vnni", "peakVNNI", true)
	}
	w.kernel(".clock", "peakClock", "n *uintptr", func(a *asm) {
		p, q := a.argument(0), a.argument(0)
		a.loop(a.argument(0), func() {
			for range clockAdds {
				a.add(p, q)
			}
		})
	})
	w.set(".flops", 2*peakSums*w.lanes)
	w.set(".cycles", clockAdds)
}
