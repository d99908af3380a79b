package main

// The tiles of package integer have integerRows rows, and two vectors of columns.
const integerRows, integerVectors = 6, 2

// integerLoops emits the loops of package integer.
func integerLoops(w *writer) {
	w.set(".columns", integerVectors*w.lanes)
	w.kernel(".roundRow", "roundRow", "a *rowRounding", roundRow)
	w.kernel(".multiply", "multiplyIntegers", "a *panelProduct", multiplyIntegers)
}

func roundRow(a *asm) {
	field := func(name string) int { return offsetOf("rowRounding." + name) }
	src, dst, count := a.argument(field("src")), a.argument(field("dst")), a.argument(field("groups"))
	squares, x, scale, t := a.take(16/a.lanes), a.take(16/a.lanes), a.vector(), a.vector()
	a.zero(squares...)
	a.loop(count, func() {
		a.prefetch(at(src, pixelsAhead))
		for i, sum := range squares {
			a.load(x[i], at(src, i*a.bytes()))
			a.fma(sum, x[i], x[i])
		}
		a.addConst(src, 64)
	})
	length := a.total(squares, t)
	a.broadcast(t, at(a.args, field("leastSquares")))
	a.addv(length, length, t)
	a.sqrt(length, length)
	a.broadcast(t, at(a.args, field("radius")))
	a.divv(scale, t, length)
	a.divv(t, length, t)
	a.subv(length, length, length) // 0, or NaN if the length is infinite
	a.addv(t, t, length)
	a.either("VMOVSS X%d, %v", "FMOVS F%d, %v", t, at(a.args, field("unit")))

	a.loadPointer(src, a.args, field("src"))
	a.loadPointer(count, a.args, field("groups"))
	step := a.argument(field("dstStep"))
	a.loop(count, func() {
		for i, v := range x {
			a.load(v, at(src, i*a.bytes()))
			a.mulv(v, v, scale)
			a.convert("VCVTPS2DQ", 0x4e21a800, v) // FCVTNS
		}
		a.storeHalves(x, dst)
		a.addConst(src, 64)
		a.add(dst, step)
	})
}

// convert emits a conversion between floats and integers, in place. It rounds to the nearest, and ties to even.
func (a *asm) convert(amd64 string, arm64 uint32, v vec) {
	if a.arm() {
		a.word(arm64, v, v, 0)
	} else {
		a.line("%s %s, %[2]s", amd64, a.reg(v))
	}
}

// storeHalves stores 16 lanes as integers of 16 bits. It overwrites them.
func (a *asm) storeHalves(x []vec, dst ptr) {
	switch a.lanes {
	case 16:
		a.line("VPMOVDW Z%d, %v", x[0], at(dst, 0))
	case 8:
		a.line("VPACKSSDW Y%d, Y%d, Y%[2]d", x[1], x[0])
		a.line("VPERMQ $0xd8, Y%d, Y%[1]d", x[0])
		a.store(x[0], at(dst, 0))
	default:
		for i := 0; i < len(x); i += 2 {
			a.line("VUZP1 V%d.H8, V%d.H8, V%[2]d.H8", x[i+1], x[i])
			a.store(x[i], at(dst, 8*i))
		}
	}
}

// An integerTile is the registers of multiplyIntegers.
type integerTile struct {
	*asm
	x, w, next, nextStep ptr
	// NEON adds the two products of a pair only at the end. So it has two vectors for each of these sums.
	sums    [integerRows][integerVectors][]vec
	weights []vec
	t       []vec // two
}

func integerField(name string) int { return offsetOf("panelProduct." + name) }

func multiplyIntegers(a *asm) {
	k := &integerTile{asm: a, x: a.argument(integerField("x")), w: a.pointer(), next: a.argument(integerField("next")), nextStep: a.argument(integerField("nextStep"))}
	var all []vec
	for r := range k.sums {
		for v := range k.sums[r] {
			k.sums[r][v] = a.take(max(8/a.lanes, 1))
			all = append(all, k.sums[r][v]...)
		}
	}
	k.weights, k.t = a.take(integerVectors), a.take(2)
	y, units, rows, count := a.argument(integerField("y")), a.argument(integerField("xUnits")), a.argument(integerField("rows")), a.pointer()
	tile, done := a.label(), a.label()
	a.place(tile)
	a.zero(all...)
	a.loadPointer(k.w, a.args, integerField("w"))
	a.loadPointer(count, a.args, integerField("groups"))
	a.line("PCALIGN $32")
	a.loop(count, k.group)

	bias := count
	a.loadPointer(k.w, a.args, integerField("wUnits"))
	a.loadPointer(bias, a.args, integerField("bias"))
	each(integerVectors, func(v int) { a.load(k.weights[v], at(k.w, v*a.bytes())) })
	for r := range integerRows {
		a.broadcast(k.t[0], at(units, 4*r))
		for v, sum := range k.sums[r] {
			if a.arm() {
				a.word(0x4ea0bc00, sum[0], sum[0], sum[1]) // ADDP
			}
			a.convert("VCVTDQ2PS", 0x4e21d800, sum[0]) // SCVTF
			a.mulv(sum[0], sum[0], k.t[0])
			a.load(k.t[1], at(bias, v*a.bytes()))
			a.fma(k.t[1], sum[0], k.weights[v])
			a.store(k.t[1], at(y, v*a.bytes()))
		}
		a.addArgument(y, integerField("yRow"))
		a.addConst(rows, -1)
		a.jumpIfZero(rows, done)
	}
	a.addConst(units, 4*integerRows)
	a.jump(tile)
	a.place(done)
}

// group emits the products of 16 channels.
func (k *integerTile) group() {
	const pairs = 8
	k.prefetchSecond(at(k.next, 0))
	k.add(k.next, k.nextStep)
	for pair := range pairs {
		each(integerVectors, func(v int) { k.load(k.weights[v], at(k.w, (pair*integerVectors+v)*k.bytes())) })
		for r := range k.sums {
			k.broadcast(k.t[1], at(k.x, 4*(r*pairs+pair)))
			k.addProducts(&k.sums[r])
		}
	}
	k.addConst(k.x, 4*integerRows*pairs)
	k.addConst(k.w, pairs*integerVectors*k.bytes())
}

// addProducts adds the products of the pairs in t[1] and in the weights to the sums of a row. On Zen 3,
// other orders of these instructions are up to a tenth slower.
func (k *integerTile) addProducts(sums *[integerVectors][]vec) {
	x := k.t[1]
	if k.arm() {
		for v, w := range k.weights {
			k.word(0x0e608000, sums[v][0], x, w) // SMLAL
			k.word(0x4e608000, sums[v][1], x, w) // SMLAL2
		}
		return
	}
	each(integerVectors, func(v int) { k.binary("VPMADDWD", 0, k.t[v], x, k.weights[v]) })
	each(integerVectors, func(v int) { k.addi(sums[v][0], sums[v][0], k.t[v]) })
}
