package main

import "fmt"

// These are the constants of the same names in package kernels.
const sparseDepth, sparseAhead = 64, 3

// sparse emits the loops for sparse rows, for amd64 alone.
func sparse(w *writer) string {
	if w.arch != "amd64" {
		return ""
	}
	panel, fewest, most := 16, 3, 6
	if w.lanes == 16 {
		panel, fewest, most = 64, 2, 2
	}
	table := fmt.Sprintf("\nvar %sSparse = sparseVectors{\n%d,\n%s,\n%s,\n%s,\n", w.name, panel,
		w.kernel("markRows", "m *zeroMarks", markRows), w.kernel("markColumns", "m *zeroMarks", markColumns),
		w.kernel("findInfinite", "m *zeroMarks", findInfinite))
	for _, form := range []tileForm{ofRows, ofColumns} {
		table += "sparseLoops{\n"
		for panels := fewest; panels <= most; panels++ {
			table += fmt.Sprintf("%d: %s,\n", panels, w.kernel(fmt.Sprintf("sparse%s%d", form, panels*panel), "s *sparseRows", func(a *asm) {
				newSparseKernel(a, form, panels, panel).emit()
			}))
		}
		table += "},\n"
	}
	return table + "}\n"
}

func marksField(name string) int { return offsetOf("zeroMarks." + name) }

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

// maskName names the register of k.
func (a *asm) maskName(k mask) string {
	if a.lanes == 16 {
		return fmt.Sprintf("K%d", k)
	}
	return a.reg(vec(k))
}

// eachVectorAt emits body for each vector of the groups of zeroMarks from x on, and then advance. It advances x.
func (a *asm) eachVectorAt(x ptr, body func(i int, x mem), advance func()) {
	groups := a.argument(marksField("groups"))
	a.loop(groups, func() {
		each(16/a.lanes, func(i int) { body(i, at(x, i*a.bytes())) })
		a.addConst(x, cacheLine)
		advance()
	})
}

func markRows(a *asm) {
	row, marks, x, to := a.argument(marksField("x")), a.argument(marksField("marks")), a.pointer(), a.pointer()
	bits, zero, k := a.pointer(), a.vector(), a.mask()
	a.zero(zero)
	a.loop(a.argument(marksField("rows")), func() {
		a.move(x, row)
		a.move(to, marks)
		a.eachVectorAt(x, func(i int, x mem) {
			a.line("VCMPPS $%d, %v, %s, %s", notEqual, x, a.reg(zero), a.maskName(k))
			a.laneBits(bits, k)
			a.line("%s %s, %v", map[int]string{8: "MOVB", 16: "MOVW"}[a.lanes], bits, at(to, i))
		}, func() { a.addConst(to, 2) })
		a.addArgument(row, marksField("xRow"))
		a.addArgument(marks, marksField("marksStep"))
	})
}

// findInfinite collects the bits of x − x, which is +0 for a finite x.
func findInfinite(a *asm) {
	found, v, bits, k := a.take(16/a.lanes), a.vector(), a.pointer(), a.mask()
	each(len(found), func(i int) { a.zero(found[i]) })
	a.eachVectorAt(a.argument(marksField("x")), func(i int, x mem) {
		a.load(v, x)
		a.subv(v, v, v)
		a.or(found[i], found[i], v)
	}, func() {})
	a.line("VCMPPS $%d, %s, %s, %s", unordered, a.reg(found[0]), a.reg(found[len(found)-1]), a.maskName(k))
	a.laneBits(bits, k)
	a.line("MOVL %s, %v", bits, at(a.args, marksField("infinite")))
}

// markColumns goes from the last row to the first, and shifts the marks of each in.
func markColumns(a *asm) {
	x, marks, copies, offsets := a.argument(marksField("x")), a.argument(marksField("marks")), a.argument(marksField("copy")), a.argument(marksField("offsets"))
	rows, from, to, words, v, zero, k := a.pointer(), a.pointer(), a.pointer(), a.take(16/a.lanes), a.vector(), a.vector(), a.mask()
	a.zero(zero)
	a.loop(a.argument(marksField("groups")), func() {
		each(len(words), func(i int) { a.zero(words[i]) })
		a.loadPointer(rows, a.args, marksField("rows"))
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
		each(len(words), func(i int) { a.store(words[i], at(marks, i*a.bytes())) })
		a.addConst(x, cacheLine)
		a.addArgument(marks, marksField("marksStep"))
		a.addArgument(copies, marksField("marksStep"))
	})
}
