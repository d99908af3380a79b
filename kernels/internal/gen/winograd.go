//go:build generator

package main

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

// transforms emits Winograd's transforms.
func transforms(w *writer) {
	squares(w)
	shortKernels(w)
	emit := func(form string, s sequence) {
		w.kernel(".transforms["+strings.ToUpper(form[:1])+form[1:]+"]", "transform"+strings.ToUpper(form[:1])+form[1:], "t *transform", func(a *asm) {
			output := form == "outputs2" || form == "outputs4"
			variant := func(outside ptr, emit func(k *transformKernel)) {
				pointers, vectors := slices.Clone(a.freePointers), slices.Clone(a.freeVectors)
				k := &transformKernel{asm: a, sequence: s, output: output, part: a.wholeVector(), constants: map[int]vec{}}
				if k.output {
					k.dstOutside = outside
				} else {
					k.srcOutside = outside
				}
				emit(k)
				a.freePointers, a.freeVectors = pointers, vectors
			}
			if s.in%2 == 0 && s.out%2 == 0 { // the forms that read or write maps
				outside, inside := a.argument(offsetOf("transform.outside")), a.label()
				if output {
					whole := a.label()
					a.jumpIfBelow(offsetOf("transform.rest"), 1, whole)
					variant(outside, (*transformKernel).emitRest)
					a.end()
					a.place(whole)
				}
				a.jumpIfZero(outside, inside)
				variant(outside, (*transformKernel).emit)
				a.end()
				a.place(inside)
			}
			variant("", (*transformKernel).emit)
		})
	}
	emit("inputs6", inputSequence())
	for n := 2; n <= 5; n++ {
		emit(fmt.Sprintf("outputs%d", n), outputSequence(n))
		emit(fmt.Sprintf("kernel%d", n), kernelSequence(n))
	}
}

// A transformKernel is the registers of one transform.
//
// Stores limit the speed of a transform. So with 32 vector registers, the results of the first pass
// stay in them. If they are too many, both passes run for one half of the rows, and then for the
// other. With 16 registers they go through temp.
type transformKernel struct {
	*asm
	sequence
	output       bool        // it has init, shortcut and low
	constants    map[int]vec // those kept in registers, by offset
	table, temp  ptr
	offset       ptr // of the current channels, in bytes
	spare        vec
	part         portion // the current lanes of dst, init and the shortcut
	intermediate [6][6]vec

	// The argument outside, if it applies to src or to dst.
	srcOutside, dstOutside ptr
}

// residentResults is how many results of the first pass fit into 32 registers.
const residentResults = 18

func (k *transformKernel) resident() bool { return k.vectors == 32 }

func (k *transformKernel) emit() {
	groups := k.begin("transform.groups")
	k.shiftLeft(groups, bits.TrailingZeros(uint(16/k.lanes)))
	k.loop(groups, k.transformVector)
}

// emitRest is emit for channels that fill no group.
func (k *transformKernel) emitRest() {
	last := k.lastVector(k.argument(offsetOf("transform.rest")))
	vectors := k.begin("transform.rest")
	if k.lanes < 16 {
		k.shiftRight(vectors, bits.TrailingZeros(uint(k.lanes)))
		k.unrolled(vectors, 1, func(int) { k.transformVector() }, func(int) {})
	}
	k.part = last
	last.unlessEmpty(k.transformVector)
}

// begin loads the registers that all vectors share, and returns one with a field.
func (k *transformKernel) begin(field string) ptr {
	k.table, k.offset, k.spare = k.argument(offsetOf("transform.constants")), k.pointer(), k.vector()
	k.sub(k.offset, k.offset)
	if !k.resident() {
		k.temp = k.argument(offsetOf("transform.temp"))
	}
	k.keepConstants()
	return k.argument(offsetOf(field))
}

// transformVector transforms the channels at offset, and advances that.
func (k *transformKernel) transformVector() {
	parts := [][]int{k.all()}
	if k.resident() && k.in*k.out > residentResults {
		parts = k.halves
	}
	for _, rows := range parts {
		k.columns(rows)
		k.rows(rows)
	}
	k.addConst(k.offset, k.bytes())
}

// keepConstants loads the constants of the sequence into the registers that its values leave free.
func (k *transformKernel) keepConstants() {
	terms, _ := k.terms(k.all())
	values := k.registers()
	for _, t := range terms {
		if _, kept := k.constants[t.constant]; !kept && (t.op == termProduct || t.op == termFused) && len(k.freeVectors) > values {
			k.constants[t.constant] = k.vector()
			k.broadcast(k.constants[t.constant], at(k.table, t.constant))
		}
	}
}

// constant returns a register with a constant in all lanes. It is valid until
// the next call.
func (k *transformKernel) constant(offset int) vec {
	if v, ok := k.constants[offset]; ok {
		return v
	}
	k.broadcast(k.spare, at(k.table, offset))
	return k.spare
}

// ifInside emits body for the element of row i and column j, to run unless that is outside.
func (k *transformKernel) ifInside(outside ptr, i, j int, body func()) {
	if outside == "" {
		body()
		return
	}
	k.unlessBits(outside, i, 8+j, body)
}

// A series is six places, step bytes apart.
type series struct {
	*asm
	first, fourth, step ptr
	t                   ptr // on arm64
}

// newSeries returns the places from first on. The step is a field of the argument.
func (a *asm) newSeries(first ptr, step string) series {
	s := series{asm: a, first: first, fourth: a.pointer(), step: a.argument(offsetOf(step))}
	if a.arm() {
		s.t = a.pointer()
		a.line("ADD %s<<1, %s, %s", s.step, s.step, s.fourth)
	} else {
		a.line("LEAQ (%s)(%s*2), %s", s.step, s.step, s.fourth)
	}
	a.add(s.fourth, first)
	return s
}

// at returns place i. It is valid until the next call.
func (s series) at(i int) mem {
	base := []ptr{s.first, s.fourth}[i/3]
	switch {
	case i%3 == 0:
		return at(base, 0)
	case s.arm():
		s.line("ADD %s<<%d, %s, %s", s.step, i%3-1, base, s.t)
		return at(s.t, 0)
	}
	return mem{base: base, index: s.step, scale: i % 3}
}

// advance moves all places by p bytes.
func (s series) advance(p ptr) {
	s.add(s.first, p)
	s.add(s.fourth, p)
}

// close frees the registers, first included.
func (s series) close() {
	s.free(s.first, s.fourth, s.step)
	if s.arm() {
		s.free(s.t)
	}
}

// columns is the first pass, for some rows of its results.
func (k *transformKernel) columns(rows []int) {
	first, column := k.argument(offsetOf("transform.src")), k.argument(offsetOf("transform.srcColumn"))
	k.add(first, k.offset)
	if k.srcOutside != "" {
		k.addArgument(first, offsetOf("transform.origin"))
	}
	src := k.newSeries(first, "transform.srcRow")
	for j := range k.in {
		results := k.compute(rows, func(i int) vec {
			v := k.vector()
			if k.srcOutside != "" {
				k.zero(v)
			}
			k.ifInside(k.srcOutside, i, j, func() { k.loadSource(v, src.at(i)) })
			return v
		})
		for n, i := range rows {
			k.intermediate[i][j] = results[n]
			if !k.resident() {
				k.store(results[n], at(k.temp, (i*k.in+j)*k.bytes()))
				k.release(results[n])
			}
		}
		if j < k.in-1 {
			src.advance(column)
		}
	}
	src.close()
	k.free(column)
}

// loadSource loads a vector of src. With 16 registers a transform is too long for the core to reach the
// next loads early, so it prefetches the next channels of maps and weights.
func (k *transformKernel) loadSource(v vec, m mem) {
	k.load(v, m)
	if !k.resident() && k.out == 6 {
		m.offset = cacheLine
		k.prefetch(m)
	}
}

// ahead is how many bytes ahead the memory of outputs is prefetched. The
// processor does not recognize that many streams by itself.
const ahead = 128

// rows is the second pass.
func (k *transformKernel) rows(rows []int) {
	first, row := k.argument(offsetOf("transform.dst")), k.argument(offsetOf("transform.dstRow"))
	k.add(first, k.offset)
	dst, current := k.newSeries(first, "transform.dstColumn"), 0
	for _, i := range rows {
		for ; current < i; current++ {
			dst.advance(row)
		}
		u := k.compute(k.all(), func(j int) vec {
			if k.resident() {
				return k.intermediate[i][j]
			}
			v := k.vector()
			k.load(v, at(k.temp, (i*k.in+j)*k.bytes()))
			return v
		})
		if k.output {
			k.finish(i, u)
		}
		for j, v := range u {
			k.ifInside(k.dstOutside, i, j, func() {
				m := dst.at(j)
				k.part.store(v, m)
				m.offset = ahead
				k.prefetch(m)
			})
		}
		k.release(u...)
	}
	dst.close()
	k.free(row)
}

// finish applies init, the shortcut and low to row i of the outputs.
func (k *transformKernel) finish(i int, u []vec) {
	k.addRow("transform.init", i, u)
	k.addRow("transform.shortcut", i, u)
	t := k.vector()
	k.broadcast(k.spare, at(k.args, offsetOf("transform.low")))
	for _, v := range u {
		k.atLeast(v, k.spare, t)
	}
	k.release(t)
}

// addRow adds row i of the initial values or of the shortcut to u, if that field is not nil.
func (k *transformKernel) addRow(field string, i int, u []vec) {
	none, p := k.label(), k.argument(offsetOf(field))
	k.jumpIfZero(p, none)
	k.add(p, k.offset)
	step := k.argument(offsetOf(field + "Row"))
	for range i {
		k.add(p, step)
	}
	k.loadPointer(step, k.args, offsetOf(field+"Column"))
	for j, v := range u {
		k.ifInside(k.dstOutside, i, j, func() { k.part.addMem(v, v, at(p, 0), k.spare) })
		if j < len(u)-1 {
			k.add(p, step)
		}
	}
	k.free(p, step)
	k.place(none)
}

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
	multiply := func(rows, iterations int) {
		each(rows*width, func(i int) { a.zero(sums[i]) })
		for k := range squareSide {
			if k*iterations%squareSide < iterations {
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
	fetcher.endFetches()
}

// squares emits the products of 16 channels and 16 outputs.
func squares(w *writer) {
	w.kernel(".squareRows", "squareRows", "t *gemm.Tile", squareRows)
	if w.lanes == squareSide {
		w.kernel(".squareColumns", "squareColumns", "t *gemm.Tile", func(a *asm) { newTileKernel(a, squareSide, 1, ofColumns).emit() })
	}
}
