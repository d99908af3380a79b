//go:build generator

package main

import (
	"fmt"
	"math/bits"
)

// linear emits the loops that fully connected layers need beside the tiles: transposition, and
// sums over micro-batches.
func linear(w *writer) {
	w.kernel(".transpose", "transpose", "m *matrices", transpose)
	w.kernel(".gather", "gatherPanels", "p *PanelGather", gatherPanels)
	rows, columns := w.tileSize()
	for c := 1; c <= columns; c++ {
		for r := 1; r <= rows; r++ {
			w.kernel(fmt.Sprintf(".trees[%d][%d]", c, r), fmt.Sprintf("tree%dx%d", r, 16*c), "t *TreeTile", func(a *asm) { treeKernel(a, r, c) })
		}
	}
}

// transpose emits the transposition of a matrix, a square of vectors at a time.
func transpose(a *asm) {
	src, dst := a.argument(offsetOf("matrices.src")), a.argument(offsetOf("matrices.dst"))
	srcRow, dstRow := a.argument(offsetOf("matrices.srcRow")), a.argument(offsetOf("matrices.dstRow"))
	columns := a.argument(offsetOf("matrices.columns"))
	squares := bits.Len(uint(16/a.lanes)) - 1 // log2 of vectors in 16 floats
	if squares > 0 {
		a.shiftLeft(columns, squares)
	}
	rows, s, d, p := a.pointer(), a.pointer(), a.pointer(), a.pointer()
	v, t := a.take(a.lanes), a.take(a.lanes)
	a.loop(columns, func() {
		a.move(s, src)
		a.move(d, dst)
		a.loadPointer(rows, a.args, offsetOf("matrices.rows"))
		if squares > 0 {
			a.shiftLeft(rows, squares)
		}
		a.loop(rows, func() {
			for _, r := range v {
				a.load(r, at(s, 0))
				a.add(s, srcRow)
			}
			out := a.square(v, t)
			a.move(p, d)
			for _, r := range out {
				a.store(r, at(p, 0))
				a.add(p, dstRow)
			}
			a.addConst(d, a.bytes())
		})
		a.addConst(src, a.bytes())
		a.move(p, dstRow)
		a.shiftLeft(p, bits.Len(uint(a.lanes))-1)
		a.add(dst, p)
	})
}

// square transposes the square of the vectors v with the help of as many others, and returns
// the vectors that hold the result.
func (a *asm) square(v, t []vec) []vec {
	for i := 0; i < len(v); i += 2 { // pairs of rows
		a.interleave("PS", false, t[i], v[i], v[i+1])
		a.interleave("PS", true, t[i+1], v[i], v[i+1])
	}
	for i := 0; i < len(v); i += 4 { // v[i+j] has column j of each quarter, rows i to i+3
		a.interleave("PD", false, v[i], t[i], t[i+2])
		a.interleave("PD", true, v[i+1], t[i], t[i+2])
		a.interleave("PD", false, v[i+2], t[i+1], t[i+3])
		a.interleave("PD", true, v[i+3], t[i+1], t[i+3])
	}
	switch a.lanes {
	case 8:
		for j := range 4 {
			a.line("VPERM2F128 $0x20, %s, %s, %s", a.reg(v[4+j]), a.reg(v[j]), a.reg(t[j]))
			a.line("VPERM2F128 $0x31, %s, %s, %s", a.reg(v[4+j]), a.reg(v[j]), a.reg(t[4+j]))
		}
		return t
	case 16:
		quarters := func(select4 int, d, x, y vec) {
			a.line("VSHUFF32X4 $0x%02x, %s, %s, %s", select4, a.reg(y), a.reg(x), a.reg(d))
		}
		for j := range 4 {
			quarters(0x44, t[j], v[j], v[4+j])
			quarters(0xee, t[4+j], v[j], v[4+j])
			quarters(0x44, t[8+j], v[8+j], v[12+j])
			quarters(0xee, t[12+j], v[8+j], v[12+j])
		}
		for j := range 4 {
			quarters(0x88, v[j], t[j], t[8+j])
			quarters(0xdd, v[4+j], t[j], t[8+j])
			quarters(0x88, v[8+j], t[4+j], t[12+j])
			quarters(0xdd, v[12+j], t[4+j], t[12+j])
		}
	}
	return v
}

// interleave takes elements of x and y in turn, from the lower or the upper half
// of each quarter of 128 bits: floats for PS, pairs of floats for PD.
func (a *asm) interleave(size string, upper bool, d, x, y vec) {
	if a.arm() {
		op := uint32(0x4e803800) // ZIP1, of four
		if size == "PD" {
			op |= 0x00400000
		}
		if upper {
			op |= 0x00004000
		}
		a.word(op, d, x, y)
		return
	}
	half := "L"
	if upper {
		half = "H"
	}
	a.line("VUNPCK%s%s %s, %s, %s", half, size, a.reg(y), a.reg(x), a.reg(d))
}

// gatherPanels emits the copy of a matrix to panels, row by row. Rows are too far apart for
// the processor to predict the next one, so the loop prefetches the eighth from here.
func gatherPanels(a *asm) {
	src, srcRow := a.argument(offsetOf("panelGather.src")), a.argument(offsetOf("panelGather.srcRow"))
	dst, dstPanel := a.argument(offsetOf("panelGather.dst")), a.argument(offsetOf("panelGather.dstPanel"))
	rows, panels, width := a.argument(offsetOf("panelGather.rows")), a.pointer(), a.pointer()
	from, to, p, ahead := a.pointer(), a.pointer(), a.pointer(), a.pointer()
	v := a.take(16 / a.lanes)
	a.loop(rows, func() {
		a.move(from, src)
		a.move(ahead, srcRow)
		a.shiftLeft(ahead, 3)
		a.add(ahead, src)
		a.move(to, dst)
		a.loadPointer(panels, a.args, offsetOf("panelGather.panels"))
		a.loop(panels, func() {
			a.move(p, to)
			a.loadPointer(width, a.args, offsetOf("panelGather.width"))
			a.loop(width, func() {
				a.prefetchSecond(at(ahead, 0))
				a.addConst(ahead, 64)
				for i, r := range v {
					a.load(r, at(from, i*a.bytes()))
				}
				for i, r := range v {
					a.store(r, at(p, i*a.bytes()))
				}
				a.addConst(from, 64)
				a.addConst(p, 64)
			})
			a.add(to, dstPanel)
		})
		a.add(src, srcRow)
		a.loadPointer(width, a.args, offsetOf("panelGather.width"))
		a.shiftLeft(width, 6)
		a.add(dst, width)
	})
}

// treeKernel emits the sums of a tile over the leaves of a tree. The sums of a leaf are in
// registers. The sums that wait for their sibling are on a stack.
func treeKernel(a *asm, rows, columns16 int) {
	k := newTileKernel(a, rows, columns16, ofColumns)
	ap, b := k.rowPtrs[0], a.argument(offsetOf("treeTile.b"))
	k.bPtr, k.bStep, k.aStep = a.pointer(), a.argument(offsetOf("treeTile.bStep")), a.argument(offsetOf("treeTile.aStep"))
	c, groups := a.argument(offsetOf("treeTile.c")), a.argument(offsetOf("treeTile.groups"))
	t := treeRegisters{leaf: a.pointer(), left: a.pointer(), stack: a.pointer(), count: a.pointer()}
	if t.prefetches = rows > 8 && columns16 == 2; t.prefetches {
		t.next = a.argument(offsetOf("treeTile.next"))
		a.add(t.next, b)
	}
	a.loop(groups, func() {
		k.prefetchAhead(c, t)
		a.move(k.bPtr, b)
		a.loadPointer(ap, a.args, offsetOf("treeTile.a"))
		a.loadPointer(t.leaf, a.args, offsetOf("treeTile.leaves"))
		a.loadPointer(t.left, a.args, offsetOf("treeTile.count"))
		a.loadPointer(t.stack, a.args, offsetOf("treeTile.stack"))
		if n := len(k.sums); n <= len(a.freeVectors) {
			second := a.take(n)
			k.pairedLeaves(t, second)
			a.release(second...)
		} else {
			k.leaves(t)
		}
		k.storeTree(c, t.leaf, t.left)
		a.addConst(b, k.width*a.bytes())
		a.addConst(c, k.width*a.bytes())
	})
	cached := a.label()
	a.jumpIfUnset(t.count, offsetOf("treeTile.stream"), cached)
	a.fence()
	a.place(cached)
}

// treeRegisters hold the position of a kernel in the tree: its leaf, the number of leaves
// left, the end of the stack, and a counter.
type treeRegisters struct {
	leaf, left, stack, count ptr
	prefetches               bool // only the large tiles of AVX-512 have the time to
	next                     ptr
}

// prefetchAhead prefetches two other matrices, which are used next, in the place of the tile
// that begins at c.
func (k *tileKernel) prefetchAhead(c ptr, t treeRegisters) {
	const line = 64
	none := k.label()
	p, row := t.leaf, t.left
	for _, matrix := range []int{offsetOf("treeTile.ahead"), offsetOf("treeTile.ahead") + 8} {
		k.jumpIfUnset(p, matrix, none)
		k.loadPointer(row, k.args, offsetOf("treeTile.c"))
		k.add(p, c)
		k.sub(p, row)
		k.loadPointer(row, k.args, offsetOf("treeTile.aheadRow"))
		for i := range k.rows {
			for j := 0; j < k.width*k.bytes(); j += line {
				k.prefetchSecond(at(p, j))
			}
			if i < k.rows-1 {
				k.add(p, row)
			}
		}
	}
	k.place(none)
}

// leaves pushes the sums of each leaf on the stack when the next one begins.
func (k *tileKernel) leaves(t treeRegisters) {
	first, next, whole := k.label(), k.label(), k.label()
	k.jump(first)
	k.place(next)
	k.push(t)
	k.place(first)
	k.leafSums(t)
	k.loadPointer(t.count, t.leaf, offsetOf("treeLeaf.additions"))
	k.jumpIfZero(t.count, whole)
	k.loop(t.count, func() { k.addTop(t) })
	k.place(whole)
	k.addConst(t.leaf, sizeOf("treeLeaf"))
	k.countDown(t.left, 1, next, true)
}

// pairedLeaves keeps the top of the stack in registers. The sums of a leaf that is added to it
// are in second.
func (k *tileKernel) pairedLeaves(t treeRegisters, second []vec) {
	first, next, apart, done, more := k.label(), k.label(), k.label(), k.label(), k.label()
	k.jump(first)
	k.place(apart)
	k.push(t)
	k.place(first)
	k.leafSums(t)
	k.place(next)
	k.addConst(t.leaf, sizeOf("treeLeaf"))
	k.countDown(t.left, 1, more, true)
	k.jump(done)
	k.place(more)
	k.loadPointer(t.count, t.leaf, offsetOf("treeLeaf.additions"))
	k.jumpIfZero(t.count, apart)
	k.sums, second = second, k.sums
	k.leafSums(t)
	k.sums, second = second, k.sums
	for i, v := range k.sums {
		k.addv(v, v, second[i])
	}
	k.loadPointer(t.count, t.leaf, offsetOf("treeLeaf.additions"))
	k.addConst(t.count, -1)
	k.jumpIfZero(t.count, next)
	k.loop(t.count, func() { k.addTop(t) })
	k.jump(next)
	k.place(done)
}

// leafSums sums the products of a leaf.
func (k *tileKernel) leafSums(t treeRegisters) {
	k.zero(k.sums...)
	sum := func(step func(u int)) {
		k.loadPointer(t.count, t.leaf, offsetOf("treeLeaf.k"))
		k.unrolled(t.count, 4, step, k.advance)
	}
	if !t.prefetches {
		sum(k.step)
		return
	}
	plain, done := k.label(), k.label()
	k.jumpIfUnset(t.count, offsetOf("treeTile.nextStep"), plain)
	sum(func(u int) {
		k.prefetchSecond(at(t.next, 0))
		k.line("ADDQ %d(%s), %s", offsetOf("treeTile.nextStep"), k.args, t.next) // no register is left
		k.step(u)
	})
	k.jump(done)
	k.place(plain)
	sum(k.step)
	k.place(done)
}

// push pushes the sums on the stack.
func (k *tileKernel) push(t treeRegisters) {
	for i, v := range k.sums {
		k.store(v, at(t.stack, i*k.bytes()))
	}
	k.addConst(t.stack, len(k.sums)*k.bytes())
}

// addTop pops the top of the stack and adds it to the sums.
func (k *tileKernel) addTop(t treeRegisters) {
	k.addConst(t.stack, -len(k.sums)*k.bytes())
	for i, v := range k.sums {
		k.addMem(v, v, at(t.stack, i*k.bytes()), k.t[0])
	}
}

// storeTree stores the sums of a tile to c; p and t are registers for it.
func (k *tileKernel) storeTree(c, p, t ptr) {
	stored, plain := k.label(), k.label()
	k.move(p, c)
	k.jumpIfUnset(t, offsetOf("treeTile.stream"), plain)
	k.loadPointer(t, k.args, offsetOf("treeTile.cRow"))
	k.eachRow(p, t, k.storeStream)
	k.jump(stored)
	k.place(plain)
	k.loadPointer(t, k.args, offsetOf("treeTile.cRow"))
	k.eachRow(p, t, k.store)
	k.place(stored)
}
