package main

// squareSide is the channels and outputs of a square product, and squareLine their bytes.
const (
	squareSide = 16
	squareLine = 4 * squareSide
)

// squareRows emits winogradVectors.squareRows. All steps are constants, and B stays in
// registers if there are enough. So nearly every instruction is a product.
func squareRows(a *asm) {
	width, fetcher := squareSide/a.lanes, &tileKernel{asm: a}
	rows, resident := 6, width == 1
	if resident {
		rows = 8
	}
	pa, pb, pc := a.argument(offsetOf("tile.a")), a.argument(offsetOf("tile.b")), a.argument(offsetOf("tile.c"))
	sums, t, b := a.take(rows*width), a.take(2), a.take(width)
	if resident {
		b = append(b, a.take(squareSide-1)...)
		each(squareSide, func(k int) { a.load(b[k], at(pb, k*squareLine)) })
	}
	step := func(rows, k int) {
		if resident {
			each(rows, func(i int) { a.fmaBroadcast(sums[i], b[k], at(pa, i*squareLine+4*k), t[0]) })
			return
		}
		each(width, func(j int) { a.load(b[j], at(pb, k*squareLine+j*a.bytes())) })
		for i := range rows {
			a.broadcast(t[i%2], at(pa, i*squareLine+4*k))
			each(width, func(j int) { a.fma(sums[i*width+j], t[i%2], b[j]) })
		}
	}
	multiply := func(rows, rounds int) {
		each(rows*width, func(i int) { a.zero(sums[i]) })
		for k := range squareSide {
			if k*rounds%squareSide < rounds {
				fetcher.fetches()
			}
			step(rows, k)
		}
		each(rows*width, func(i int) { a.store(sums[i], at(pc, i*a.bytes())) })
	}
	fetcher.beginFetches()
	a.unrolledAs(a.argument(offsetOf("tile.k")), rows, func() { multiply(rows, 2) }, func(int) { multiply(1, 0) }, func(n int) {
		a.addConst(pa, n*squareLine)
		a.addConst(pc, n*squareLine)
	})
	for i, p := range fetcher.fetch {
		a.setArgument(offsetOf("tile.fetch")+i*sizeOf("prefetch")+offsetOf("prefetch.at"), p)
	}
}

// squares emits the products of 16 channels and 16 outputs, and returns them as fields of a table.
func squares(w *writer) string {
	fields := "squareRows: " + w.kernel("squareRows", "t *tile", squareRows) + ",\n"
	if w.lanes == squareSide {
		tall := func(a *asm) { newTileKernel(a, squareSide, 1, ofColumns).emit() }
		fields += "squareColumns: " + w.kernel("squareColumns", "t *tile", tall) + ",\n"
	}
	return fields
}
