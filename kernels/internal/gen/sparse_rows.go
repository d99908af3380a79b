package main

// A sparseKernel computes a tile of one row after the other. It changes no argument but the prefetches.
type sparseKernel struct {
	*tileKernel
	panel                      int // its vectors
	row, x, marks, carry, base ptr // row counts from 0; base is that of B
}

func sparseField(name string) int { return offsetOf("sparseRows." + name) }

func newSparseKernel(a *asm, form tileForm, panels, panel int) *sparseKernel {
	k := &sparseKernel{tileKernel: &tileKernel{asm: a, rows: 1, width: panels * panel / a.lanes, form: form}, panel: panel / a.lanes}
	k.sums, k.b, k.t = a.take(k.width), a.take(1), a.take(1)
	k.row, k.x, k.base = a.pointer(), a.argument(offsetOf("tile.a")), a.argument(offsetOf("tile.b"))
	k.marks, k.carry = a.argument(sparseField("marks")), a.argument(sparseField("carry"))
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
	k.addArgument(k.marks, sparseField("marksRow"))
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

func (k *sparseKernel) loadMarks(bits ptr) {
	if k.form == ofRows {
		k.loadPointer(bits, k.marks, 0)
	} else {
		high := k.pointer()
		k.line("MOVL %v, %s", at(k.marks, 0), bits)
		k.line("MOVL %v, %s", at(k.marks, cacheLine), high)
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
	if k.fetches(); k.form == ofColumns {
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

// products begins the sums, and adds the products that are marked, or all, from the first on.
func (k *sparseKernel) products(marked bool) {
	bits, i, p, panel := k.pointer(), k.pointer(), k.pointer(), k.pointer()
	defer k.free(bits, i, p, panel)
	again, begins, begun, done := k.label(), k.label(), k.label(), k.label()
	if marked {
		k.loadMarks(bits)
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
