//go:build generator

package main

import "fmt"

// laneBytes is the size of one value of all 16 examples.
const laneBytes = 64

const laneTaps = 5

// lanes emits the inner loops on 16 examples in the lanes.
func lanes(w *writer) {
	most := 6
	if w.vectors == 16 {
		most = 3
	}
	w.set(".laneWidth", w.lanes)
	w.set(".laneMost", most)
	for _, pooled := range []string{"", "Max"} {
		for o := 1; o <= most; o++ {
			w.kernel(fmt.Sprintf(".laneTile%s[%d]", pooled, o), fmt.Sprintf("laneTile%s%d", pooled, o), "t *laneTile", func(a *asm) { newLaneTile(a, o).emit(pooled != "") })
		}
	}
	w.laneSums()
	w.laneWindows()
	for _, op := range []string{"Load", "Save"} {
		w.kernel(".lane"+op, "lane"+op, "b *laneBlocks", func(a *asm) { laneBlocks(a, op == "Load") })
	}
	w.lanePoints()
	for log := 2; log <= 4; log++ {
		w.kernel(fmt.Sprintf(".laneFold[%d]", log), fmt.Sprintf("laneFold%d", 1<<log), "f *laneFold", func(a *asm) { laneFold(a, 1<<log) })
	}
}

// pixels are the places of the four pixels of a square: on amd64 two pointers
// and an index, on arm64 four pointers.
type pixels struct {
	*asm
	p   []ptr
	col ptr
}

func (a *asm) pixels() *pixels {
	s := &pixels{asm: a, col: a.pointer()}
	n := 2
	if a.arm() {
		n = 4
	}
	for range n {
		s.p = append(s.p, a.pointer())
	}
	return s
}

// start sets the square's upper left pixel to p. The arguments have the
// strides.
func (s *pixels) start(p ptr, colOffset, rowOffset int) {
	s.loadPointer(s.col, s.args, colOffset)
	s.loadPointer(s.p[1], s.args, rowOffset)
	s.move(s.p[0], p)
	s.add(s.p[1], p)
	if s.arm() {
		s.move(s.p[2], s.p[1]) // below
		s.move(s.p[1], p)
		s.add(s.p[1], s.col)
		s.move(s.p[3], s.p[2])
		s.add(s.p[3], s.col)
	}
}

// at returns the place of pixel q.
func (s *pixels) at(q int) mem {
	switch {
	case s.arm():
		return at(s.p[q], 0)
	case q&1 == 0:
		return at(s.p[q/2], 0)
	}
	return mem{base: s.p[q/2], index: s.col, scale: 1}
}

func (s *pixels) moveBy(n int) {
	for _, p := range s.p {
		s.addConst(p, n)
	}
}

func (s *pixels) moveOn(by ptr) {
	for _, p := range s.p {
		s.add(p, by)
	}
}

// A laneTile is the registers of a micro-kernel of correlation.
type laneTile struct {
	*asm
	outputs int
	sums    []vec // [output][pixel]
	w       []vec
	t       []vec
	x       *pixels
	wPtr    ptr
	tmp     ptr
}

func newLaneTile(a *asm, outputs int) *laneTile {
	k := &laneTile{asm: a, outputs: outputs}
	k.sums, k.w = a.take(4*outputs), a.take(outputs)
	k.t = a.take(min(2, len(a.freeVectors)))
	return k
}

func (k *laneTile) emit(pooled bool) {
	start, y, tiles := k.argument(offsetOf("laneTile.x")), k.argument(offsetOf("laneTile.y")), k.argument(offsetOf("laneTile.tiles"))
	var arg ptr
	if pooled {
		arg = k.argument(offsetOf("laneTile.arg"))
	}
	k.x, k.wPtr, k.tmp = k.pixels(), k.pointer(), k.pointer()
	planes, rows, taps := k.pointer(), k.pointer(), k.tmp
	k.loop(tiles, func() {
		k.zero(k.sums...)
		k.x.start(start, offsetOf("laneTile.xCol"), offsetOf("laneTile.xRow"))
		k.loadPointer(k.wPtr, k.args, offsetOf("laneTile.w"))
		k.loadPointer(planes, k.args, offsetOf("laneTile.planes"))
		k.loop(planes, func() {
			k.loadPointer(rows, k.args, offsetOf("laneTile.rows"))
			k.loop(rows, func() {
				k.loadPointer(taps, k.args, offsetOf("laneTile.taps"))
				k.loop(taps, k.step)
				k.skip(offsetOf("laneTile.xRowSkip"), offsetOf("laneTile.wRowSkip"))
			})
			k.skip(offsetOf("laneTile.xPlaneSkip"), offsetOf("laneTile.wPlaneSkip"))
		})
		k.addArgument(start, offsetOf("laneTile.xNext"))
		if pooled {
			k.finishMax(y, arg, planes, rows)
			k.addConst(arg, laneBytes)
		} else {
			k.finish(y, planes)
		}
		k.addArgument(y, offsetOf("laneTile.yNext"))
	})
}

// addArgument adds an argument to p.
func (k *laneTile) addArgument(p ptr, offset int) {
	k.loadPointer(k.tmp, k.args, offset)
	k.add(p, k.tmp)
}

func (k *laneTile) skip(x, w int) {
	k.loadPointer(k.tmp, k.args, x)
	k.x.moveOn(k.tmp)
	k.addArgument(k.wPtr, w)
}

// step adds one tap's products.
func (k *laneTile) step() {
	for o, w := range k.w {
		k.broadcast(w, at(k.wPtr, 4*o))
	}
	for q := range 4 {
		t := k.t[q%len(k.t)]
		k.load(t, k.x.at(q))
		for o, w := range k.w {
			k.fma(k.sums[4*o+q], t, w)
		}
	}
	k.x.moveBy(laneBytes)
	k.addConst(k.wPtr, 4*k.outputs)
}

// eachPixel emits f for the place of each output and pixel in y.
func (k *laneTile) eachPixel(y ptr, f func(o, q int, m mem)) {
	k.x.start(y, offsetOf("laneTile.yCol"), offsetOf("laneTile.yRow"))
	for o := range k.outputs {
		for q := range 4 {
			f(o, q, k.x.at(q))
		}
		if o < k.outputs-1 {
			k.loadPointer(k.tmp, k.args, offsetOf("laneTile.yO"))
			k.x.moveOn(k.tmp)
		}
	}
}

func (k *laneTile) finish(y, p ptr) {
	whole := k.label()
	k.jumpIfUnset(p, offsetOf("laneTile.add"), whole)
	k.eachPixel(y, func(o, q int, m mem) { k.addMem(k.sums[4*o+q], k.sums[4*o+q], m, k.t[0]) })
	k.place(whole)
	k.loadPointer(p, k.args, offsetOf("laneTile.bias"))
	for o := range k.outputs {
		k.broadcast(k.t[0], at(p, 4*o))
		for _, v := range k.sums[4*o : 4*o+4] {
			k.addv(v, v, k.t[0])
		}
	}
	low := k.w[0]
	k.broadcast(low, at(k.args, offsetOf("laneTile.low")))
	k.eachPixel(y, func(o, q int, m mem) {
		k.atLeast(k.sums[4*o+q], low, k.t[0])
		k.store(k.sums[4*o+q], m)
	})
}

func (k *laneTile) finishMax(y, arg, yo, argo ptr) {
	k.release(k.w...)
	k.release(k.t...)
	bias := k.wPtr
	k.loadPointer(bias, k.args, offsetOf("laneTile.bias"))
	k.move(yo, y)
	k.move(argo, arg)
	constant, t, won := k.vector(), k.vector(), k.mask()
	for o := range k.outputs {
		v := k.sums[4*o : 4*o+4]
		k.largest(v, constant, won, t, offsetOf("laneTile.one"))
		k.broadcast(constant, at(bias, 4*o))
		k.addv(v[0], v[0], constant)
		k.broadcast(constant, at(k.args, offsetOf("laneTile.low")))
		k.atLeast(v[0], constant, t)
		k.store(v[0], at(yo, 0))
		k.store(v[1], at(argo, 0))
		if o < k.outputs-1 {
			k.addArgument(yo, offsetOf("laneTile.yO"))
			k.addArgument(argo, offsetOf("laneTile.argO"))
		}
	}
	k.unmask(won)
	k.release(constant, t)
	k.w, k.t = k.take(len(k.w)), k.take(len(k.t))
}

// largest sets v[0] to the first maximum of the four vectors v, and v[1] to its
// place. one is the offset of the floats 1, 2 and 3 in the arguments.
func (a *asm) largest(v []vec, constant vec, won mask, t vec, one int) {
	a.beats(won, v[1], v[0], t)
	a.choose(v[0], won, v[1], v[0])
	a.broadcast(constant, at(a.args, one))
	a.keep(v[1], won, constant)
	a.beats(won, v[3], v[2], t)
	a.choose(v[2], won, v[3], v[2])
	a.broadcast(v[3], at(a.args, one+4))
	a.broadcast(constant, at(a.args, one+8))
	a.choose(v[3], won, constant, v[3])
	a.beats(won, v[2], v[0], t)
	a.choose(v[0], won, v[2], v[0])
	a.choose(v[1], won, v[3], v[1])
}

// laneSums emits the micro-kernels of gradients for every number of taps and as
// many outputs as there are registers for.
func (w *writer) laneSums() {
	for taps := 1; taps <= laneTaps; taps++ {
		outputs := min(6, (w.vectors-1)/taps-1)
		if w.vectors == 32 {
			outputs = min(6, (w.vectors-2)/taps-1)
		}
		w.set(fmt.Sprintf(".laneSumMost[%d]", taps), outputs)
		for o := 1; o <= outputs; o++ {
			w.kernel(fmt.Sprintf(".laneSum[%d][%d]", taps, o), fmt.Sprintf("laneSum%dx%d", o, taps), "s *laneSum", func(a *asm) { newLaneSum(a, o, taps).emit() })
		}
	}
}

// A laneSum is the registers of a micro-kernel of gradients.
type laneSum struct {
	*asm
	outputs, taps int
	sums          []vec // [output][tap]
	x, t          []vec
	g             []ptr // amd64: of outputs 0 and 3; arm64: of each
	gO            ptr
}

func newLaneSum(a *asm, outputs, taps int) *laneSum {
	k := &laneSum{asm: a, outputs: outputs, taps: taps}
	k.sums, k.x = a.take(outputs*taps), a.take(taps)
	k.t = a.take(min(2, len(a.freeVectors)))
	return k
}

func (k *laneSum) emit() {
	k.zero(k.sums...)
	out, outO := k.argument(offsetOf("laneSum.out")), k.argument(offsetOf("laneSum.outO"))
	k.eachSum(out, outO, func(_ vec, m mem) { k.prefetch(m) })
	k.free(out, outO)
	x, step := k.argument(offsetOf("laneSum.x")), k.argument(offsetOf("laneSum.xStep"))
	k.spread()
	rows, cols, tmp := k.argument(offsetOf("laneSum.rows")), k.pointer(), k.pointer()
	k.loop(rows, func() {
		k.loadPointer(cols, k.args, offsetOf("laneSum.cols"))
		k.loop(cols, func() {
			for i, v := range k.x {
				k.load(v, at(x, laneBytes*i))
			}
			for o := range k.outputs {
				t := k.t[o%len(k.t)]
				k.load(t, k.gAt(o))
				for i, v := range k.x {
					k.fma(k.sums[o*k.taps+i], t, v)
				}
			}
			k.add(x, step)
			for _, p := range k.g {
				k.addConst(p, laneBytes)
			}
		})
		k.loadPointer(tmp, k.args, offsetOf("laneSum.xRowSkip"))
		k.add(x, tmp)
		k.loadPointer(tmp, k.args, offsetOf("laneSum.gRowSkip"))
		for _, p := range k.g {
			k.add(p, tmp)
		}
	})
	k.finish(tmp, rows, cols)
}

// spread loads the pointers to the outputs' gradients.
func (k *laneSum) spread() {
	k.g, k.gO = []ptr{k.argument(offsetOf("laneSum.g"))}, k.argument(offsetOf("laneSum.gO"))
	next := func(from ptr) ptr {
		p := k.pointer()
		k.move(p, from)
		k.add(p, k.gO)
		return p
	}
	if k.arm() {
		for len(k.g) < k.outputs {
			k.g = append(k.g, next(k.g[len(k.g)-1]))
		}
	} else if k.outputs > 3 {
		third := next(k.g[0])
		k.add(third, k.gO)
		k.add(third, k.gO)
		k.g = append(k.g, third)
	}
}

// gAt returns the place of output o's gradient.
func (k *laneSum) gAt(o int) mem {
	switch {
	case k.arm():
		return at(k.g[o], 0)
	case o == 0:
		return at(k.g[0], 0)
	case o == 3:
		return at(k.g[1], 0)
	case o == 5:
		return mem{base: k.g[1], index: k.gO, scale: 2}
	}
	return mem{base: k.g[0], index: k.gO, scale: o}
}

func (k *laneSum) finish(out, outO, add ptr) {
	whole := k.label()
	k.loadPointer(outO, k.args, offsetOf("laneSum.outO"))
	k.jumpIfUnset(add, offsetOf("laneSum.add"), whole)
	k.eachSum(out, outO, func(v vec, m mem) { k.addMem(v, v, m, k.t[0]) })
	k.place(whole)
	k.eachSum(out, outO, k.store)
}

func (k *laneSum) eachSum(out, outO ptr, f func(v vec, m mem)) {
	k.loadPointer(out, k.args, offsetOf("laneSum.out"))
	for o := range k.outputs {
		for i := range k.taps {
			f(k.sums[o*k.taps+i], at(out, laneBytes*i))
		}
		if o < k.outputs-1 {
			k.add(out, outO)
		}
	}
}
