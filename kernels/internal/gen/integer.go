//go:build generator

package main

import "fmt"

// integerTiles emits the micro-kernels of gemm.Integers.
func integerTiles(w *writer) { emitIntegerTiles(w, "integer", false) }

// vnniTiles emits them again for the processors with VNNI. Go's assembler has only its AVX-512 encoding.
func vnniTiles(w *writer) {
	if w.name == "avx512" {
		emitIntegerTiles(w, "vnni", true)
	}
}

// integerSizes are the tallest integer tiles of each target, for 16 columns and for 32.
var integerSizes = map[string][]int{"avx512": {12, 12}, "avx2": {6, 3}, "neon": {3}}

func emitIntegerTiles(w *writer, name string, vnni bool) {
	for _, form := range []tileForm{ofRows, ofColumns} {
		for i, rows := range integerSizes[w.name] {
			for c, r := i+1, 1; r <= rows; r++ {
				w.kernel(fmt.Sprintf(".Tile%s[%d][%d]", form, c, r), fmt.Sprintf("%s%s%dx%d", name, form, r, 16*c), "t *Tile", func(a *asm) {
					k := newIntegerKernel(a, r, c, form, vnni)
					k.repeat(k.tile)
				})
			}
		}
	}
}

// An integerKernel is the registers of one micro-kernel. It has more instructions for a k than those of
// float32, so many that a core can hardly issue them. Therefore its pointers advance only every few k.
type integerKernel struct {
	*tileKernel
	vnni bool
	// NEON adds the two products of a pair only at the end. sums has the lower half of the columns.
	upperSums []vec
	// wide says that the sums leave no registers for B. The products read it from memory, and b holds
	// the rows of A instead.
	wide   bool
	triple ptr // three times aStep
}

func newIntegerKernel(a *asm, rows, columns16 int, form tileForm, vnni bool) *integerKernel {
	k := &integerKernel{tileKernel: newTileSums(a, rows, columns16, form), vnni: vnni, wide: a.lanes == 8 && columns16 == 2}
	if k.wide {
		k.t = k.b[len(k.b)-1:]
	} else {
		k.t = a.take(2)
	}
	if a.arm() {
		k.upperSums = a.take(len(k.sums))
	}
	return k
}

func (k *integerKernel) tile() {
	k.prefetchShortcut()
	k.zero(k.sums...)
	k.zero(k.upperSums...)
	k.loadOperands()
	k.beginPrefetches()
	count := k.pointer()
	k.spreadRows(count)
	k.triple = k.bStep
	if k.form == ofColumns && !k.arm() {
		k.line("LEAQ (%s)(%[1]s*2), %s", k.aStep, k.triple)
	}
	k.loadPointer(count, k.args, offsetOf("tile.k"))
	_, columns := k.tileSize()
	n := 8 / columns
	advance := func(n int) {
		k.advance(n)
		k.addConst(k.bPtr, n*k.width*k.bytes())
	}
	k.groups(count, n, func() {
		k.prefetches()
		each(n, func(u int) { k.step(u, n) })
	}, advance)
	k.rest(count, k.prefetches, func(int) { k.step(0, 1) }, advance)
	k.endFetches()
	k.free(count)
	k.convertSums()
	if k.form == ofRows {
		k.fuseInit()
		k.storeResults()
	} else {
		k.scaleColumns()
		k.finish()
	}
}

// left returns the place of A's row i at pair u of an iteration, and right that of B's vector j.
func (k *integerKernel) left(i, u int) mem {
	m := k.element(i, u)
	switch {
	case k.form == ofRows || k.arm() || u%4 == 0:
	case u%4 == 3:
		m.index, m.scale = k.triple, 1
	default:
		m.index, m.scale = k.aStep, u%4
	}
	return m
}

func (k *integerKernel) right(j, u int) mem { return at(k.bPtr, (u*k.width+j)*k.bytes()) }

// step adds the products of pair u of an iteration of n.
func (k *integerKernel) step(u, n int) {
	if k.wide {
		k.addWideProducts(u)
	} else {
		k.addProducts(u)
	}
	switch {
	case k.form == ofRows:
	case k.arm() || n == 1:
		k.add(k.rowPtrs[0], k.aStep)
	case u%4 == 3:
		k.line("LEAQ (%s)(%s*4), %[1]s", k.rowPtrs[0], k.aStep)
	}
}

func (k *integerKernel) addProducts(u int) {
	each(k.width, func(j int) { k.load(k.b[j], k.right(j, u)) })
	for i := range k.rows {
		k.broadcast(k.t[1], k.left(i, u))
		k.addRow(i, k.t[1])
	}
}

// addRow adds the products of the pairs in x and in b to the sums of row i. On Zen 3, other orders
// of these instructions are up to a tenth slower.
func (k *integerKernel) addRow(i int, x vec) {
	first := i * k.width
	for j, b := range k.b {
		switch {
		case k.arm():
			k.word(0x0e608000, k.sums[first+j], x, b)      // SMLAL
			k.word(0x4e608000, k.upperSums[first+j], x, b) // SMLAL2
		case k.vnni:
			k.binary("VPDPWSSD", 0, k.sums[first+j], x, b)
		default:
			k.binary("VPMADDWD", 0, k.t[j], x, b)
		}
	}
	if !k.arm() && !k.vnni {
		each(k.width, func(j int) { k.addi(k.sums[first+j], k.sums[first+j], k.t[j]) })
	}
}

func (k *integerKernel) addWideProducts(u int) {
	each(k.rows, func(i int) { k.broadcast(k.b[i], k.left(i, u)) })
	for j := range k.width {
		for i := range k.rows {
			sum := k.sums[i*k.width+j]
			k.line("VPMADDWD %v, %s, %s", k.right(j, u), k.reg(k.b[i]), k.reg(k.t[0]))
			k.addi(sum, sum, k.t[0])
		}
	}
}

// convertSums multiplies the sums by the units of A, and loads those of B. Both follow the last k.
func (k *integerKernel) convertSums() {
	for i, v := range k.sums {
		if i%k.width == 0 {
			k.broadcast(k.t[0], k.left(i/k.width, 0))
		}
		if k.arm() {
			k.word(0x4ea0bc00, v, v, k.upperSums[i]) // ADDP
		}
		k.convert("VCVTDQ2PS", 0x4e21d800, v) // SCVTF
		k.mulv(v, v, k.t[0])
	}
	each(k.width, func(j int) { k.load(k.b[j], k.right(j, 0)) })
}

func (k *integerKernel) scaleColumns() {
	for i, v := range k.sums {
		k.mulv(v, v, k.b[i%k.width])
	}
}

// fuseInit is scaleColumns and the addition of init, rounded once.
func (k *integerKernel) fuseInit() {
	done, i := k.label(), 0
	k.withOperand("tile.init", func(p, row ptr) {
		k.eachRow(p, row, func(v vec, m mem) {
			if unit := k.b[i%k.width]; k.arm() {
				k.load(k.t[0], m)
				k.horner(v, unit, k.t[0], k.t[1])
			} else {
				k.line("VFMADD213PS %v, %s, %s", m, k.reg(unit), k.reg(v))
			}
			i++
		})
		k.jump(done)
	})
	k.scaleColumns()
	k.place(done)
}

// convert emits a conversion between floats and integers, in place. It rounds to the nearest, and ties to even.
func (a *asm) convert(amd64 string, arm64 uint32, v vec) {
	if a.arm() {
		a.word(arm64, v, v, 0)
	} else {
		a.line("%s %s, %[2]s", amd64, a.reg(v))
	}
}
