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

func emitIntegerTiles(w *writer, name string, vnni bool) {
	rows := map[string]int{"avx512": 12, "avx2": 6, "neon": 3}[w.name]
	_, columns := w.tileSize()
	for _, form := range []tileForm{ofRows, ofColumns} {
		for c := 1; c <= columns; c++ {
			for r := 1; r <= rows; r++ {
				w.kernel(fmt.Sprintf(".Tile%s[%d][%d]", form, c, r), fmt.Sprintf("%s%s%dx%d", name, form, r, 16*c), "t *Tile", func(a *asm) {
					k := &integerKernel{tileKernel: newTileKernel(a, r, c, form), vnni: vnni}
					if a.arm() {
						k.upperSums = a.take(len(k.sums))
					}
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
	left      stride // in the form of columns
	right     stride
}

// A stride is an operand whose k are step bytes apart.
type stride struct {
	*asm
	first, step, triple ptr
}

func (a *asm) newStride(first, step ptr) stride {
	s := stride{a, first, step, a.pointer()}
	if !a.arm() {
		a.line("LEAQ (%s)(%[1]s*2), %s", step, s.triple)
	}
	return s
}

// at returns a place in k number u of an iteration.
func (s stride) at(u, offset int) mem {
	switch {
	case s.arm() || u%4 == 0:
		return at(s.first, offset)
	case u%4 == 3:
		return mem{s.first, s.triple, 1, offset}
	}
	return mem{s.first, s.step, u % 4, offset}
}

// leave follows k number u of an iteration of n.
func (s stride) leave(u, n int) {
	switch {
	case s.arm() || n == 1:
		s.add(s.first, s.step)
	case u%4 == 3:
		s.line("LEAQ (%s)(%s*4), %[1]s", s.first, s.step)
	}
}

func (k *integerKernel) tile() {
	k.prefetchShortcut()
	k.zero(k.sums...)
	k.zero(k.upperSums...)
	k.loadOperands()
	k.beginPrefetches()
	count := k.pointer()
	k.spreadRows(count)
	k.right = k.newStride(k.bPtr, k.bStep)
	if k.form == ofColumns {
		k.left = k.newStride(k.rowPtrs[0], k.aStep)
	}
	k.loadPointer(count, k.args, offsetOf("tile.k"))
	_, columns := k.tileSize()
	n := 8 / columns
	k.groups(count, n, func() {
		k.prefetches()
		each(n, func(u int) { k.step(u, n) })
	}, k.advance)
	k.rest(count, k.prefetches, func(int) { k.step(0, 1) }, k.advance)
	k.endFetches()
	k.free(count, k.right.triple, k.cFetch)
	k.convertSums()
	if k.form == ofRows {
		k.fuseInit()
		k.storeResults()
	} else {
		k.scaleColumns()
		k.finish()
	}
}

func (k *integerKernel) element(i, u int) mem {
	if k.form == ofColumns {
		return k.left.at(u, 4*i)
	}
	return k.tileKernel.element(i, u)
}

// step adds the products of pair u of an iteration of n.
func (k *integerKernel) step(u, n int) {
	for j, v := range k.b {
		k.load(v, k.right.at(u, j*k.bytes()))
	}
	for i := range k.rows {
		k.broadcast(k.t[1], k.element(i, u))
		k.addProducts(i * k.width)
	}
	k.right.leave(u, n)
	if k.form == ofColumns {
		k.left.leave(u, n)
	}
}

// addProducts adds the products of the pairs in t[1] and in b to the sums from first on. On Zen 3,
// other orders of these instructions are up to a tenth slower.
func (k *integerKernel) addProducts(first int) {
	x := k.t[1]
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
	for j := 0; j < k.width && !k.arm() && !k.vnni; j++ {
		k.addi(k.sums[first+j], k.sums[first+j], k.t[j])
	}
}

// convertSums multiplies the sums by the units of A, and loads those of B. Both follow the last k.
func (k *integerKernel) convertSums() {
	for j, v := range k.b {
		k.load(v, at(k.bPtr, j*k.bytes()))
	}
	for i, v := range k.sums {
		if i%k.width == 0 {
			k.broadcast(k.t[0], k.element(i/k.width, 0))
		}
		if k.arm() {
			k.word(0x4ea0bc00, v, v, k.upperSums[i]) // ADDP
		}
		k.convert("VCVTDQ2PS", 0x4e21d800, v) // SCVTF
		k.mulv(v, v, k.t[0])
	}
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
