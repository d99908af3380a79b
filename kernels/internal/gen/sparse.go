//go:build generator

package main

import "fmt"

// These are the constants of the same names in package gemm.
const sparseDepth, sparseAhead = 64, 3

// sparse emits the loops for sparse rows, for amd64 alone.
func sparse(w *writer) {
	if w.arch != "amd64" {
		return
	}
	panel, fewest, most := 16, 3, 6
	if w.lanes == 16 {
		panel, fewest, most = 64, 2, 2
	}
	w.set(".SparsePanel", panel)
	w.kernel(".MaskRows", "maskRows", "m *MaskScan", maskRows)
	w.kernel(".MaskColumns", "maskColumns", "m *MaskScan", maskColumns)
	w.kernel(".FindInfinite", "findInfinite", "m *MaskScan", findInfinite)
	for _, form := range []tileForm{ofRows, ofColumns} {
		for panels := fewest; panels <= most; panels++ {
			w.kernel(fmt.Sprintf(".Sparse%s[%d]", form, panels), fmt.Sprintf("sparse%s%d", form, panels*panel), "s *SparseRows", func(a *asm) {
				newSparseKernel(a, form, panels, panel).emit()
			})
		}
	}
}

func scanField(name string) int { return offsetOf("maskScan." + name) }

// The predicates of comparisons that hold for a NaN.
const notEqual, unordered = 4, 3

// laneBits sets a bit of p for each lane of k that is set.
func (a *asm) laneBits(p ptr, k mask) {
	if a.lanes == 16 {
		a.line("KMOVW K%d, %s", k, p)
	} else {
		a.line("VMOVMSKPS %s, %s", a.reg(vec(k)), p)
	}
}

// eachVectorAt emits body for each vector of the groups of maskScan from x on, and then advance. It advances x.
func (a *asm) eachVectorAt(x ptr, body func(i int, x mem), advance func()) {
	groups := a.argument(scanField("groups"))
	a.loop(groups, func() {
		each(16/a.lanes, func(i int) { body(i, at(x, i*a.bytes())) })
		a.addConst(x, cacheLine)
		advance()
	})
}

func maskRows(a *asm) {
	row, mask, x, to := a.argument(scanField("x")), a.argument(scanField("mask")), a.pointer(), a.pointer()
	bits, zero, k := a.pointer(), a.vector(), a.mask()
	a.zero(zero)
	a.loop(a.argument(scanField("rows")), func() {
		a.move(x, row)
		a.move(to, mask)
		a.eachVectorAt(x, func(i int, x mem) {
			a.line("VCMPPS $%d, %v, %s, %s", notEqual, x, a.reg(zero), a.maskName(k))
			a.laneBits(bits, k)
			a.line("%s %s, %v", map[int]string{8: "MOVB", 16: "MOVW"}[a.lanes], bits, at(to, i))
		}, func() { a.addConst(to, 2) })
		a.addArgument(row, scanField("xRow"))
		a.addArgument(mask, scanField("maskStep"))
	})
}

// findInfinite collects the bits of x − x, which is +0 for a finite x.
func findInfinite(a *asm) {
	found, v, bits, k := a.take(16/a.lanes), a.vector(), a.pointer(), a.mask()
	a.zero(found...)
	a.eachVectorAt(a.argument(scanField("x")), func(i int, x mem) {
		a.load(v, x)
		a.subv(v, v, v)
		a.or(found[i], found[i], v)
	}, func() {})
	a.line("VCMPPS $%d, %s, %s, %s", unordered, a.reg(found[0]), a.reg(found[len(found)-1]), a.maskName(k))
	a.laneBits(bits, k)
	a.line("MOVL %s, %v", bits, at(a.args, scanField("infinite")))
}

// maskColumns goes from the last row to the first, and shifts the mask of each in.
func maskColumns(a *asm) {
	x, mask, copies, offsets := a.argument(scanField("x")), a.argument(scanField("mask")), a.argument(scanField("copy")), a.argument(scanField("offsets"))
	rows, from, to, words, v, zero, k := a.pointer(), a.pointer(), a.pointer(), a.take(16/a.lanes), a.vector(), a.vector(), a.mask()
	a.zero(zero)
	a.loop(a.argument(scanField("groups")), func() {
		a.zero(words...)
		a.loadPointer(rows, a.args, scanField("rows"))
		a.move(to, rows)
		a.shiftLeft(to, 6)
		a.add(to, copies)
		a.loop(rows, func() {
			a.line("MOVQ %v, %s", mem{offsets, rows, 8, -8}, from)
			a.add(from, x)
			a.addConst(to, -cacheLine)
			a.prefetch(at(from, 2*cacheLine))
			for i, word := range words {
				a.load(v, at(from, i*a.bytes()))
				a.store(v, at(to, i*a.bytes()))
				a.line("VCMPPS $%d, %s, %s, %s", notEqual, a.reg(v), a.reg(zero), a.maskName(k))
				minusOne := vec(k)
				if a.lanes == 16 {
					minusOne = v
					a.line("VPMOVM2D K%d, %s", k, a.reg(v))
				}
				a.addi(word, word, word)
				a.binary("VPSUBD", 0, word, word, minusOne)
			}
		})
		each(len(words), func(i int) { a.store(words[i], at(mask, i*a.bytes())) })
		a.addConst(x, cacheLine)
		a.addArgument(mask, scanField("maskStep"))
		a.addArgument(copies, scanField("maskStep"))
	})
}

// A sparseKernel computes a tile of one row after the other. It changes no argument but the prefetches.
type sparseKernel struct {
	*tileKernel
	panel                        int // its vectors
	row, x, nonZero, carry, base ptr // row counts from 0; base is that of B
}

func sparseField(name string) int { return offsetOf("sparseRows." + name) }

func newSparseKernel(a *asm, form tileForm, panels, panel int) *sparseKernel {
	k := &sparseKernel{tileKernel: &tileKernel{asm: a, rows: 1, width: panels * panel / a.lanes, form: form}, panel: panel / a.lanes}
	k.sums, k.b, k.t = a.take(k.width), a.take(1), a.take(1)
	k.row, k.x, k.base = a.pointer(), a.argument(offsetOf("tile.a")), a.argument(offsetOf("tile.b"))
	k.nonZero, k.carry = a.argument(sparseField("mask")), a.argument(sparseField("carry"))
	k.operands = k
	return k
}

// first is nil for an operand that is nil, because its rows are 0 bytes apart.
func (k *sparseKernel) first(field string) ptr {
	p := k.argument(offsetOf(field + "Row"))
	k.line("IMULQ %s, %s", k.row, p)
	k.addArgument(p, offsetOf(field))
	return p
}

func (k *sparseKernel) column(p ptr, j int) mem {
	if k.form == ofRows {
		return at(p, j*k.bytes())
	}
	if j > 0 && j%k.panel == 0 {
		k.addArgument(p, sparseField("panel"))
	}
	return at(p, j%k.panel*k.bytes())
}

func (k *sparseKernel) emit() {
	again, exact, redo, ends, next, done := k.label(), k.label(), k.label(), k.label(), k.label(), k.label()
	k.sub(k.row, k.row)
	k.beginFetches()
	k.place(again)
	k.products(true)
	k.ifNegativeZero(redo)
	k.place(exact)
	k.line("CMPQ %v, $0", at(k.args, offsetOf("tile.c")))
	k.line("JNE %s", ends)
	each(k.width, func(j int) { k.store(k.sums[j], at(k.carry, j*k.bytes())) })
	k.place(next)
	k.addArgument(k.x, offsetOf("tile.aRow"))
	k.addArgument(k.nonZero, sparseField("maskRow"))
	k.addConst(k.carry, k.width*k.bytes())
	k.addConst(k.row, 1)
	k.ifBelow(k.row, sparseField("rows"), func() { k.jump(again) })
	k.jump(done)

	k.place(ends)
	k.prefetchOutputs()
	k.finish()
	k.jump(next)

	k.place(redo)
	k.products(false)
	k.jump(exact)
	k.place(done)
	k.endFetches()
}

func (k *sparseKernel) loadMask(bits ptr) {
	if k.form == ofRows {
		k.loadPointer(bits, k.nonZero, 0)
	} else {
		high := k.pointer()
		k.line("MOVL %v, %s", at(k.nonZero, 0), bits)
		k.line("MOVL %v, %s", at(k.nonZero, cacheLine), high)
		k.shiftLeft(high, 32)
		k.line("ORQ %s, %s", high, bits)
		k.free(high)
	}
	k.line("ANDQ %v, %s", at(k.args, sparseField("all")), bits)
}

// prefetchInputs fetches the inputs of a later row, and a row of the next B.
func (k *sparseKernel) prefetchInputs() {
	p := k.argument(sparseField("aAhead"))
	defer k.free(p)
	if k.form == ofColumns { // 16 rows fetch the next 16
		r := k.pointer()
		k.line("IMUL3Q $%d, %s, %s", 4*sparseDepth-4, k.row, r)
		k.add(p, r)
		k.free(r)
	}
	each(4*sparseDepth/cacheLine, func(i int) { k.prefetch(mem{k.x, p, 1, i * cacheLine}) })
	k.fetches()
	if k.form == ofColumns {
		return
	}
	k.ifBelow(k.row, sparseField("bRows"), func() {
		k.line("IMUL3Q $%d, %s, %s", k.panel*k.bytes(), k.row, p)
		k.addArgument(p, sparseField("bAhead"))
		for range k.width / k.panel {
			each(k.panel*k.bytes()/cacheLine, func(i int) { k.prefetchSecond(at(p, i*cacheLine)) })
			k.addArgument(p, sparseField("panel"))
		}
	})
}

// prefetchOutputs fetches C and the shortcut of a later row.
func (k *sparseKernel) prefetchOutputs() {
	fetch := func(p, step ptr) {
		each(sparseAhead, func(int) { k.add(p, step) })
		for j := 0; j < k.width; j += cacheLine / k.bytes() {
			k.prefetch(k.column(p, j))
		}
	}
	k.withOperand("tile.c", fetch)
	if k.fuses() {
		k.withOperand("tile.shortcut", fetch)
	}
}

// products begins the sums, and adds the products that the mask has, or all, from the first on.
func (k *sparseKernel) products(masked bool) {
	bits, i, p, panel := k.pointer(), k.pointer(), k.pointer(), k.pointer()
	defer k.free(bits, i, p, panel)
	again, begins, begun, done := k.label(), k.label(), k.label(), k.label()
	if masked {
		k.loadMask(bits)
		k.prefetchInputs()
	} else {
		k.loadPointer(bits, k.args, sparseField("all"))
	}
	k.jumpIfBelow(sparseField("continues"), 1, begins)
	each(k.width, func(j int) { k.load(k.sums[j], at(k.carry, j*k.bytes())) })
	k.jump(begun)
	k.place(begins)
	each(k.width, func(j int) { k.zero(k.sums[j]) })
	k.place(begun)
	k.jumpIfZero(bits, done)
	k.loadPointer(panel, k.args, sparseField("panel"))
	k.line("PCALIGN $32")
	k.place(again)
	k.line("TZCNTQ %s, %s", bits, i)
	k.product(i, p, panel)
	k.line("BLSRQ %s, %s", bits, bits)
	k.line("JNE %s", again)
	k.place(done)
}

// product adds product i. Addresses have no index, which costs an operation for each load.
func (k *sparseKernel) product(i, p, panel ptr) {
	run, x := k.panel, mem{base: k.x, index: i, scale: 4}
	if k.form == ofColumns {
		run, x.scale = k.width, 1
	}
	k.line("IMUL3Q $%d, %s, %s", run*k.bytes(), i, p)
	if k.form == ofColumns {
		k.shiftLeft(i, 6)
	}
	k.broadcast(k.t[0], x)
	k.add(p, k.base)
	for j, sum := range k.sums {
		if j > 0 && j%run == 0 {
			k.add(p, panel)
		}
		k.fmaMem(sum, k.t[0], at(p, j%run*k.bytes()), k.b[0])
	}
}

// ifNegativeZero jumps to a label if a sum is −0. As an integer that is the least, and the only one whose
// absolute value is negative.
func (k *sparseKernel) ifNegativeZero(label string) {
	least, bits := k.b[0], k.pointer()
	defer k.free(bits)
	k.binary("VPMINSD", 0, least, k.sums[0], k.sums[1])
	for _, v := range k.sums[2:] {
		k.binary("VPMINSD", 0, least, least, v)
	}
	k.line("VPABSD %s, %s", k.reg(least), k.reg(least))
	signs := mask(least)
	if k.lanes == 16 {
		signs = k.mask()
		k.line("VPMOVD2M %s, K%d", k.reg(least), signs)
	}
	k.laneBits(bits, signs)
	k.line("TESTL %s, %s", bits, bits)
	k.line("JNE %s", label)
}
