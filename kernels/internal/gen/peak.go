package main

// peakSums is how many independent sums the peak's loop has. That is more than
// the latency of an FMA times how many begin in a cycle, on any processor so
// far.
const peakSums = 12

// clockAdds is how many additions the clock's loop has. Each needs the result
// of the one before.
const clockAdds = 64

// peaks emits the two loops of Peak.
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
