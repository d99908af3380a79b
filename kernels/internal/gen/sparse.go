package main

import "fmt"

// These are the constants of the same names in package kernels.
const (
	sparseDepth, sparsePanel, sparseOutputs = 64, 64, 128
	sparseAhead, sparseRounds               = 3, 3
)

// sparse emits the loops for sparse rows, for AVX-512 alone.
func sparse(w *writer) string {
	if w.name != "avx512" {
		return ""
	}
	mark, multiply := w.kernel("sparseMark", "s *sparseRows", sparseMark), w.kernel("sparseMultiply", "s *sparseRows", sparseMultiply)
	return fmt.Sprintf("\nvar %sSparse = sparseVectors{%s, %s}\n", w.name, mark, multiply)
}

func sparseMark(a *asm) {
	x, offsets, masks := a.argument(offsetOf("tile.a")), a.argument(offsetOf("sparseRows.offsets")), a.argument(offsetOf("sparseRows.masks"))
	rows, step := a.argument(offsetOf("sparseRows.rows")), a.argument(offsetOf("sparseRows.rows"))
	row, ahead, to, chunks, zero := a.pointer(), a.pointer(), a.pointer(), a.pointer(), a.vector()
	a.shiftLeft(step, 3)
	a.zero(zero)
	eachChunk := func(body func()) {
		a.loop(chunks, func() {
			body()
			a.add(to, step)
		})
	}
	a.loop(rows, func() {
		outside, done := a.label(), a.label()
		a.loadPointer(row, offsets, 0)
		a.loadPointer(ahead, offsets, 8*sparseAhead)
		a.loadPointer(chunks, a.args, offsetOf("tile.k"))
		a.move(to, masks)
		a.jumpIfBelowZero(row, outside)
		a.add(row, x)
		a.add(ahead, x)
		eachChunk(func() {
			const notEqual = 4 // holds for a NaN too
			for i := range 4 {
				a.prefetch(at(ahead, i*cacheLine))
				a.line("VCMPPS $%d, %v, %s, K%d", notEqual, at(row, i*cacheLine), a.reg(zero), 1+i)
			}
			a.line("KUNPCKWD K1, K2, K1")
			a.line("KUNPCKWD K3, K4, K3")
			a.line("KUNPCKDQ K1, K3, K1")
			a.line("KMOVQ K1, %v", at(to, 0))
			a.addConst(row, 4*sparseDepth)
			a.addConst(ahead, 4*sparseDepth)
		})
		a.jump(done)
		a.place(outside)
		eachChunk(func() { a.line("MOVQ $0, %v", at(to, 0)) })
		a.place(done)
		a.addConst(offsets, 8)
		a.addConst(masks, 8)
	})
}

// A sparseKernel computes a tile of one row after the other.
type sparseKernel struct {
	*tileKernel
	x, offsets, masks, carry ptr
	panels                   [2]ptr
}

func sparseMultiply(a *asm) {
	k := sparseKernel{tileKernel: &tileKernel{asm: a, rows: 1, width: sparseOutputs / a.lanes, form: ofRows}}
	k.sums, k.b, k.t = a.take(k.width), a.take(1), a.take(1)
	k.x, k.offsets, k.masks = a.argument(offsetOf("tile.a")), a.argument(offsetOf("sparseRows.offsets")), a.argument(offsetOf("sparseRows.masks"))
	k.carry = a.argument(offsetOf("sparseRows.carry"))
	k.panels = [2]ptr{a.argument(offsetOf("tile.b")), a.argument(offsetOf("sparseRows.second"))}
	k.beginFetches()
	rows, next, first := a.argument(offsetOf("sparseRows.rows")), a.label(), a.label()
	a.jump(first)
	a.place(next)
	k.nextRow() // not after the last: the garbage collector may look at the pointers
	a.place(first)
	k.prefetchRow()
	k.begin()
	k.products()
	k.finish()
	a.countDown(rows, 1, next, true)
}

func (k sparseKernel) nextRow() {
	k.addConst(k.offsets, 8)
	k.addConst(k.masks, 8)
	for _, field := range []string{"tile.c", "tile.init", "tile.shortcut"} {
		step := k.argument(offsetOf(field + "Row"))
		k.line("ADDQ %s, %v", step, at(k.args, offsetOf(field)))
		k.free(step)
	}
}

// prefetchRow fetches the operands of a later row, and some of the next weights.
func (k sparseKernel) prefetchRow() {
	p := k.pointer()
	k.loadPointer(p, k.offsets, 8*sparseAhead)
	for i := 0; i < 4*sparseDepth; i += cacheLine {
		k.prefetch(mem{base: k.x, index: p, scale: 1, offset: i})
	}
	for _, field := range []string{"tile.c", "tile.shortcut"} {
		none := k.label()
		k.loadPointer(p, k.args, offsetOf(field+"Row"))
		k.jumpIfZero(p, none)
		k.line("IMUL3Q $%d, %s, %s", sparseAhead, p, p)
		k.addArgument(p, offsetOf(field))
		for i := 0; i < 4*sparseOutputs; i += cacheLine {
			k.prefetch(at(p, i))
		}
		k.place(none)
	}
	k.free(p)
	for range sparseRounds {
		k.fetches()
	}
}

// begin sets the sums to zeros or to the carry.
func (k sparseKernel) begin() {
	none := k.label()
	for _, v := range k.sums {
		k.zero(v)
	}
	k.jumpIfZero(k.carry, none)
	for j, v := range k.sums {
		k.load(v, at(k.carry, j*k.bytes()))
	}
	k.addConst(k.carry, 4*sparseOutputs)
	k.place(none)
}

// products adds a product for each bit of the row's mask, from the lowest on.
func (k sparseKernel) products() {
	row, mask, i, again, done := k.pointer(), k.pointer(), k.pointer(), k.label(), k.label()
	k.loadPointer(row, k.offsets, 0)
	k.add(row, k.x)
	k.loadPointer(mask, k.masks, 0)
	k.jumpIfZero(mask, done)
	k.line("PCALIGN $64")
	k.place(again)
	k.line("TZCNTQ %s, %s", mask, i)
	k.broadcast(k.t[0], mem{base: row, index: i, scale: 4})
	k.line("SHLQ $8, %s", i) // the bytes of sparsePanel weights
	for j, sum := range k.sums {
		column := j * k.lanes
		k.fmaMem(sum, k.t[0], mem{base: k.panels[column/sparsePanel], index: i, scale: 1, offset: 4 * (column % sparsePanel)}, k.b[0])
	}
	k.line("BLSRQ %s, %s", mask, mask)
	k.line("JNE %s", again)
	k.place(done)
	k.free(row, mask, i)
}
