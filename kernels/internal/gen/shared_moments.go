package main

import "fmt"

// stripMoments emits the loop of a momentsStrip. Its sums stay in registers.
func stripMoments(w *writer) string {
	f := w.kernel("stripMoments", "s *stripSums", func(a *asm) {
		n := 32 / a.lanes
		means, sums, products, d := a.take(n), a.take(n), a.take(n), a.vector()
		field := func(name string, i int) mem { return at(a.args, offsetOf("stripSums."+name)+i*a.bytes()) }
		each(n, func(i int) {
			a.load(means[i], field("mean", i))
			a.zero(sums[i])
			a.zero(products[i])
		})
		x, step := a.argument(offsetOf("stripSums.x")), a.argument(offsetOf("stripSums.step"))
		a.loop(a.argument(offsetOf("stripSums.rows")), func() {
			each(n, func(i int) {
				a.load(d, at(x, i*a.bytes()))
				a.subv(d, d, means[i])
				a.addv(sums[i], d, sums[i])
				a.fma(products[i], d, d)
			})
			a.add(x, step)
		})
		each(n, func(i int) {
			a.store(sums[i], field("sums", i))
			a.store(products[i], field("products", i))
		})
	})
	return fmt.Sprintf("\nvar %sStripMoments = %s\n", w.name, f)
}
