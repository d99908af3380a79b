//go:build generator

package main

import "fmt"

// indirectUnrolled is that of package gemm.
const indirectUnrolled = 4

// indirectTiles emits the micro-kernels for gemm.IndirectTile. Each row takes an integer register.
func indirectTiles(w *writer) {
	rows, widest := 8, 3
	if w.vectors < 32 {
		rows, widest = 6, 2
	}
	w.set(".Lanes", w.lanes)
	w.set(".Rows", rows)
	w.set(".Vectors", widest)
	for log := 0; 1<<log <= w.lanes; log++ {
		for width := 1; width <= widest; width++ {
			for half := range 2 {
				entry, name := fmt.Sprintf(".tiles[%d][%d][%d]", log, width, half), fmt.Sprintf("indirect%dx%dBy%d", rows>>half, width*w.lanes, 1<<log)
				w.kernel(entry, name, "t *IndirectTile", func(a *asm) { newIndirectKernel(a, rows>>half, width, 1<<log).emit() })
			}
		}
	}
}

// An indirectKernel is the registers of one micro-kernel.
type indirectKernel struct {
	tileKernel
	floats          int // of an element of A
	product, offset ptr // the next entry of the table of products, and its value
}

func newIndirectKernel(a *asm, rows, width, floats int) *indirectKernel {
	k := &indirectKernel{tileKernel: tileKernel{asm: a, rows: rows, width: width}, floats: floats}
	k.sums, k.b, k.t = a.take(rows*width), a.take(width), a.take(2)
	each(rows, func(int) { k.rowPtrs = append(k.rowPtrs, a.pointer()) })
	k.product, k.offset = a.pointer(), a.pointer()
	return k
}

func (k *indirectKernel) emit() {
	again, done := k.label(), k.label()
	k.beginFetches()
	k.place(again)
	k.zero(k.sums...)
	k.ifSet("indirectTile.resume", func() {
		k.locate("tile.c", "indirectRow.c")
		k.eachSum(k.load)
	})
	k.multiply()
	k.storeSums()
	k.jumpIfUnset(k.offset, offsetOf("tile.below"), done)
	k.addConst(k.offset, -1)
	k.setArgument(offsetOf("tile.below"), k.offset)
	k.addConst(k.product, k.rows*sizeOf("indirectRow"))
	k.setArgument(offsetOf("indirectTile.rows"), k.product)
	k.jump(again)
	k.place(done)
	k.endFetches()
}

// ifSet emits body, to run if a field is not 0. offset then has the field.
func (k *indirectKernel) ifSet(field string, body func()) {
	skip := k.label()
	k.jumpIfUnset(k.offset, offsetOf(field), skip)
	body()
	k.place(skip)
}

// locate points the rows' registers into a matrix. It leaves the table of rows in product.
func (k *indirectKernel) locate(matrix, field string) {
	k.loadPointer(k.product, k.args, offsetOf("indirectTile.rows"))
	k.loadPointer(k.offset, k.args, offsetOf(matrix))
	for i, p := range k.rowPtrs {
		k.loadPointer(p, k.product, i*sizeOf("indirectRow")+offsetOf(field))
		k.add(p, k.offset)
	}
}

func (k *indirectKernel) eachSum(f func(v vec, m mem)) {
	for i, v := range k.sums {
		f(v, at(k.rowPtrs[i/k.width], i%k.width*k.bytes()))
	}
}

func (k *indirectKernel) multiply() {
	k.locate("tile.a", "indirectRow.a")
	k.bPtr = k.argument(offsetOf("tile.b"))
	defer k.free(k.bPtr)
	k.loadPointer(k.product, k.args, offsetOf("indirectTile.products"))
	until := func(end string, n int, first func()) {
		again := k.label()
		k.place(again)
		k.ifBelow(k.product, offsetOf(end), func() {
			first()
			each(n, k.addProduct)
			k.addConst(k.product, 8*n)
			k.jump(again)
		})
	}
	until("indirectTile.wholeEnd", indirectUnrolled, k.fetches)
	k.ifBelow(k.product, offsetOf("indirectTile.end"), func() {
		k.fetches()
		until("indirectTile.end", 1, func() {})
	})
}

// addProduct adds the products of entry u of the table.
func (k *indirectKernel) addProduct(u int) {
	k.loadPointer(k.offset, k.product, 8*u)
	for j, v := range k.b {
		k.load(v, at(k.bPtr, j*k.bytes()))
	}
	k.addArgument(k.bPtr, offsetOf("tile.bStep"))
	for i, row := range k.rowPtrs {
		k.indexed(row, k.offset, func(m mem) { k.repeatFloats(k.t[i%2], m, k.floats) })
		for j, b := range k.b {
			k.fma(k.sums[i*k.width+j], k.t[i%2], b)
		}
	}
}

// storeSums loads all of C before it stores any, because the last rows may be the same.
func (k *indirectKernel) storeSums() {
	k.locate("tile.c", "indirectRow.c")
	added := k.label()
	k.ifSet("indirectTile.add", func() {
		k.eachSum(k.addTo)
		k.jump(added)
	})
	k.ifSet("tile.init", func() { k.eachSum(func(v vec, m mem) { k.addTo(v, at(k.offset, m.offset)) }) })
	k.place(added)
	k.clamp()
	k.eachSum(k.store)
}

// indexed emits f with the place offset bytes after base.
func (a *asm) indexed(base, offset ptr, f func(m mem)) {
	if !a.arm() {
		f(mem{base: base, index: offset, scale: 1})
		return
	}
	p := a.pointer()
	a.line("ADD %s, %s, %s", offset, base, p)
	f(at(p, 0))
	a.free(p)
}

// repeatFloats fills a vector with copies of n floats, a power of two. It costs no more than a load.
func (a *asm) repeatFloats(v vec, m mem, n int) {
	switch {
	case n == a.lanes:
		a.load(v, m)
	case a.arm():
		a.line("VLD1R %v, [V%d.%s]", m, v, map[int]string{1: "S4", 2: "D2"}[n])
	case a.lanes == 8 && n == 4:
		a.line("VBROADCASTF128 %v, %s", m, a.reg(v))
	default:
		a.line("VBROADCAST%s %v, %s", map[int]string{1: "SS", 2: "SD", 4: "F32X4", 8: "F32X8"}[n], m, a.reg(v))
	}
}
