//go:build generator

package main

import (
	"fmt"
	"math"
)

// roundingLoops emits the loops of package integer.
func roundingLoops(w *writer) {
	constants := w.pool("rounding", "one", float32(1), "infinity", float32(math.Inf(1)), "lowHalf", uint32(0xffff))
	kernel := func(entry, name string, body func(k roundingKernel)) {
		w.kernel(entry, name, "a *rounding", func(a *asm) { body(roundingKernel{a, constants}) })
	}
	kernel(".measureRows", "measureRows", roundingKernel.measureRows)
	kernel(".roundRows", "roundRows", roundingKernel.roundRows)
	for groups := 1; groups <= 2; groups++ {
		vectors := 16 * groups / w.lanes
		kernel(fmt.Sprintf(".measureColumns[%d]", groups), fmt.Sprint("measureColumns", 16*groups), func(k roundingKernel) { k.measureColumns(vectors) })
		kernel(fmt.Sprintf(".roundColumns[%d]", groups), fmt.Sprint("roundColumns", 16*groups), func(k roundingKernel) { k.roundColumns(vectors) })
	}
}

type roundingKernel struct {
	*asm
	constants *pool
}

func roundingField(name string) int { return offsetOf("rounding." + name) }

func (k roundingKernel) field(name string) ptr { return k.argument(roundingField(name)) }

// results returns a copy of the argument's address, for a loop to move through its arrays.
func (k roundingKernel) results() ptr {
	p := k.pointer()
	k.move(p, k.args)
	return p
}

func (k roundingKernel) storeLane(v vec, m mem) { k.either("VMOVSS X%d, %v", "FMOVS F%d, %v", v, m) }

// along emits body for each group of some rows, and advances their pointers.
func (k roundingKernel) along(rows []ptr, body func()) {
	runs, groups := k.field("runs"), k.pointer()
	k.loop(runs, func() {
		k.loadPointer(groups, k.args, roundingField("groups"))
		k.loop(groups, func() {
			body()
			each(len(rows), func(i int) { k.addConst(rows[i], 64) })
		})
		each(len(rows), func(i int) { k.addArgument(rows[i], roundingField("gap")) })
	})
	k.free(runs, groups)
}

// measureRows takes four rows at a time, because each has few FMA chains.
func (k roundingKernel) measureRows() {
	src, n, out, width := k.field("src"), k.field("n"), k.results(), 16/k.lanes
	measure := func(rows int) {
		var p []ptr
		for i := range rows {
			p = append(p, k.pointer())
			k.move(p[i], src)
			k.addArgument(src, roundingField("srcStep"))
		}
		sums, x := k.take(rows*width), k.vector()
		k.zero(sums...)
		k.along(p, func() {
			for i, sum := range sums {
				k.load(x, at(p[i/width], i%width*k.bytes()))
				k.fma(sum, x, x)
			}
		})
		each(rows, func(i int) { k.storeLane(k.total(sums[i*width:][:width], x), at(out, roundingField("squares")+4*i)) })
		k.free(p...)
		k.release(append(sums, x)...)
	}
	k.unrolledAs(n, 4, func() { measure(4) }, func(int) { measure(1) }, func(rows int) { k.addConst(out, 4*rows) })
	k.loadPointer(n, k.args, roundingField("n"))
	k.addConst(n, 15)
	k.shiftRight(n, 4)
	k.scale(func(group func()) { k.loop(n, group) })
}

// scale emits rounding.scale. repeat emits its argument for each group of 16.
func (k roundingKernel) scale(repeat func(group func())) {
	p, table, holds := k.results(), k.pointer(), k.mask()
	least, radius, one, infinity, regular, v, t := k.vector(), k.vector(), k.vector(), k.vector(), k.vector(), k.vector(), k.vector()
	k.poolAddress(table, k.constants)
	k.constant(one, table, k.constants, "one")
	k.constant(infinity, table, k.constants, "infinity")
	k.broadcast(least, at(k.args, roundingField("leastSquares")))
	k.broadcast(radius, at(k.args, roundingField("radius")))
	k.zero(regular)
	repeat(func() {
		for range 16 / k.lanes {
			k.load(v, at(p, roundingField("squares")))
			k.compare(holds, "gt", v, least)
			k.keep(t, holds, one)
			k.compare(holds, "gt", infinity, v)
			k.keep(t, holds, t)
			k.addv(regular, regular, t)
			k.addv(v, v, least)
			k.sqrt(v, v)
			k.divv(t, radius, v)
			k.store(t, at(p, roundingField("scales")))
			k.divv(t, v, radius)
			k.store(t, at(p, roundingField("units")))
			k.addConst(p, k.bytes())
		}
	})
	k.storeLane(k.total([]vec{regular}, t), at(k.args, roundingField("regular")))
}

// round sets v to the integers of the vector at m.
func (k roundingKernel) round(v vec, m mem, scale vec) {
	if k.arm() {
		k.load(v, m)
		k.mulv(v, v, scale)
	} else {
		k.line("VMULPS %v, %s, %s", m, k.reg(scale), k.reg(v))
	}
	k.convert("VCVTPS2DQ", 0x4e21a800, v) // FCVTNS
}

func (k roundingKernel) roundRows() {
	src, dst, in, from, to := k.field("src"), k.field("dst"), k.results(), k.pointer(), k.pointer()
	x, scale := k.take(16/k.lanes), k.vector()
	k.loop(k.field("n"), func() {
		k.move(from, src)
		k.move(to, dst)
		k.broadcast(scale, at(in, roundingField("scales")))
		k.along([]ptr{from}, func() {
			each(len(x), func(i int) { k.round(x[i], at(from, i*k.bytes()), scale) })
			k.storeHalves(x, to)
			k.addConst(to, 32)
		})
		k.broadcast(scale, at(in, roundingField("units")))
		k.storeLane(scale, at(to, 0))
		k.addConst(in, 4)
		k.addArgument(src, roundingField("srcStep"))
		k.addArgument(dst, roundingField("dstStep"))
	})
}

// storeHalves stores 16 lanes as integers of 16 bits. It overwrites them.
func (k roundingKernel) storeHalves(x []vec, dst ptr) {
	switch k.lanes {
	case 16:
		k.line("VPMOVDW Z%d, %v", x[0], at(dst, 0))
	case 8:
		k.line("VPACKSSDW Y%d, Y%d, Y%[2]d", x[1], x[0])
		k.line("VPERMQ $0xd8, Y%d, Y%[1]d", x[0])
		k.store(x[0], at(dst, 0))
	default:
		for i := 0; i < len(x); i += 2 {
			k.line("VUZP1 V%d.H8, V%d.H8, V%[2]d.H8", x[i+1], x[i])
			k.store(x[i], at(dst, 8*i))
		}
	}
}

// down emits body for each pair of a column, with the addresses of its one or two elements.
func (k roundingKernel) down(body func(elements []ptr)) {
	src, offsets, n, p := k.field("src"), k.field("offsets"), k.field("n"), []ptr{k.pointer(), k.pointer()}
	pair := func(elements []ptr) {
		for i, e := range elements {
			k.loadPointer(e, offsets, 8*i)
			k.add(e, src)
		}
		body(elements)
	}
	k.unrolled(n, 1, func(int) { pair(p) }, func(int) { k.addConst(offsets, 16) })
	even := k.label()
	k.jumpIfUnset(n, roundingField("odd"), even)
	pair(p[:1])
	k.place(even)
}

func (k roundingKernel) measureColumns(vectors int) {
	sums, seen, x := k.take(2*vectors), k.take(vectors), k.vector()
	k.zero(sums...)
	k.zero(seen...)
	k.down(func(elements []ptr) {
		for i, sum := range sums[:len(elements)*vectors] {
			k.load(x, at(elements[i/vectors], i%vectors*k.bytes()))
			k.fma(sum, x, x)
			k.or(seen[i%vectors], seen[i%vectors], x)
		}
	})
	table, empty, one := k.pointer(), k.mask(), k.vector()
	k.poolAddress(table, k.constants)
	k.constant(one, table, k.constants, "one")
	k.zero(x)
	for j, v := range sums[:vectors] {
		k.addv(v, v, sums[vectors+j])
		k.compare(empty, "eq", seen[j], x)
		k.choose(v, empty, one, v)
		k.store(v, at(k.args, roundingField("squares")+j*k.bytes()))
	}
	k.release(append(sums, x)...)
	k.scale(func(group func()) { each(vectors*k.lanes/16, func(int) { group() }) })
}

func (k roundingKernel) roundColumns(vectors int) {
	dst, step, table := k.field("dst"), k.field("dstStep"), k.pointer()
	scales, first, second, lowHalf := k.take(vectors), k.take(vectors), k.vector(), k.vector()
	k.poolAddress(table, k.constants)
	k.constant(lowHalf, table, k.constants, "lowHalf")
	each(vectors, func(j int) { k.load(scales[j], at(k.args, roundingField("scales")+j*k.bytes())) })
	k.down(func(elements []ptr) {
		for j, v := range first {
			k.round(v, at(elements[0], j*k.bytes()), scales[j])
			if len(elements) == 1 || k.lanes != 8 {
				k.and(v, v, lowHalf)
			}
			if len(elements) == 1 {
				continue
			}
			k.round(second, at(elements[1], j*k.bytes()), scales[j])
			k.shl(second, second, 16)
			if k.lanes == 8 {
				k.line("VPBLENDW $0xaa, Y%d, Y%d, Y%[2]d", second, v)
			} else {
				k.or(v, v, second)
			}
		}
		each(vectors, func(j int) { k.store(first[j], at(dst, j*k.bytes())) })
		k.add(dst, step)
	})
	for j := range vectors {
		k.load(second, at(k.args, roundingField("units")+j*k.bytes()))
		k.store(second, at(dst, j*k.bytes()))
	}
}
