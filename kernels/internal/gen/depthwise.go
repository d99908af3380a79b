//go:build generator

package main

import "fmt"

// These are MaxTile and MaxLines of package depthwise.
const (
	depthwiseTile  = 8
	depthwiseLines = 5
)

// depthwise emits the loops of depthwise convolutions. Even numbers of columns are for the phases of
// backward-data with a stride of 2.
func depthwise(w *writer) {
	w.set(".lanes", w.lanes)
	w.kernel(".fetchPixels", "fetchPixels", "a *pixelFetch", fetchPixels)
	for _, columns := range []int{1, 2, 3, 4, 5, 7, 9, 11} {
		depthwiseLoops(w, columns, 1)
		if columns == 3 || columns == 5 || columns == 7 {
			depthwiseLoops(w, columns, 2)
		}
	}
}

func depthwiseLoops(w *writer, columns, stride int) {
	name, entry := fmt.Sprintf("depthwise%dStride%d", columns, stride), fmt.Sprintf(".depthwise[%d][%d]", columns, stride)
	for pixels := 1; pixels <= depthwiseTile; pixels++ {
		w.kernel(fmt.Sprintf("%s.filter[%d]", entry, pixels), fmt.Sprintf("%sTile%d", name, pixels), "a *depthwiseFilter", func(a *asm) {
			newFilterKernel(a, columns, stride, pixels).emit()
		})
	}
	most := 0
	for lines := 1; columns%2 == 1 && lines <= depthwiseLines && (columns == 1 || lines <= columns); lines++ {
		if tile := sumsTile(w.target, columns, stride, lines); tile > 0 {
			w.kernel(fmt.Sprintf("%s.sums[%d]", entry, lines), fmt.Sprintf("%sSums%d", name, lines), "a *depthwiseSums", func(a *asm) {
				newSumsKernel(a, columns, stride, lines).emit(tile)
			})
			most = lines
		}
	}
	w.set(entry+".mostLines", most)
}

func fetchPixels(a *asm) {
	pixel, p, lines := a.argument(offsetOf("pixelFetch.at")), a.pointer(), a.pointer()
	a.loop(a.argument(offsetOf("pixelFetch.pixels")), func() {
		a.move(p, pixel)
		a.loadPointer(lines, a.args, offsetOf("pixelFetch.lines"))
		a.loop(lines, func() {
			a.prefetchSecond(at(p, 0))
			a.addConst(p, cacheLine)
		})
		a.addArgument(pixel, offsetOf("pixelFetch.pitch"))
	})
}

// fetchLines advances the LineFetch that an argument points to, after a tile of some pixels with some
// products each. The loops with the most lines have no registers for it.
func (a *asm) fetchLines(field, pixels, products int) {
	f := a.beginLineFetch(field)
	f.advance(pixels * (products + 4) / 2) // two products in a cycle, and about two cycles for the rest
	f.finish()
}

// A filterKernel is the registers of a loop of depthwiseFilter. It computes all rows for one vector
// of channels after the other.
type filterKernel struct {
	*asm
	columns, stride int
	sums, taps      []vec // taps for which AVX2 has no registers stay in memory
	x               vec

	channel, weights  ptr // of the vector; channel is in bytes
	lines             ptr // of the row
	in, out           ptr // of the tile
	p                 ptr
	inPixel, outPixel ptr
}

func filterField(name string) int { return offsetOf("depthwiseFilter." + name) }

func newFilterKernel(a *asm, columns, stride, pixels int) *filterKernel {
	return &filterKernel{
		asm: a, columns: columns, stride: stride, sums: a.take(pixels), taps: a.take(min(columns, a.vectors-pixels-1)), x: a.vector(),
		channel: a.pointer(), weights: a.argument(filterField("weights")), lines: a.pointer(),
		in: a.pointer(), out: a.pointer(), p: a.pointer(),
		inPixel: a.argument(filterField("inPixel")), outPixel: a.argument(filterField("outPixel")),
	}
}

func (k *filterKernel) emit() {
	rows, tiles, again := k.pointer(), k.pointer(), k.label()
	k.sub(k.channel, k.channel)
	k.place(again)
	k.ofChannel(k.out, "out")
	k.loadPointer(k.lines, k.args, filterField("lines"))
	k.loadPointer(rows, k.args, filterField("rows"))
	k.loop(rows, func() {
		k.ofChannel(k.in, "in")
		k.loadPointer(tiles, k.args, filterField("tiles"))
		k.loop(tiles, func() {
			k.multiply()
			k.fetchLines(filterField("fetch"), len(k.sums), k.columns*k.columns)
			k.finish()
			k.addArgument(k.in, filterField("inTile"))
		})
		k.addArgument(k.out, filterField("outSkip"))
		k.addArgument(k.lines, filterField("linesRow"))
	})
	k.addArgument(k.weights, filterField("vector"))
	k.addConst(k.channel, k.bytes())
	k.ifBelow(k.channel, filterField("channels"), func() { k.jump(again) })
}

// ofChannel sets p to the present vector of the maps in a field.
func (k *filterKernel) ofChannel(p ptr, field string) {
	k.loadPointer(p, k.args, filterField(field))
	k.add(p, k.channel)
}

// multiply computes the sums of a tile.
func (k *filterKernel) multiply() {
	w, line, depth := k.pointer(), k.pointer(), k.argument(filterField("depth"))
	defer k.free(w, line, depth)
	k.move(w, k.weights)
	k.move(line, k.lines)
	k.zero(k.sums...)
	k.loop(depth, func() {
		k.loadPointer(k.p, line, 0)
		k.add(k.p, k.in)
		for column := range (len(k.sums)-1)*k.stride + k.columns {
			if column > 0 {
				k.add(k.p, k.inPixel)
			}
			if column < len(k.taps) {
				k.load(k.taps[column], at(w, column*k.bytes()))
			}
			k.load(k.x, at(k.p, 0))
			for q, sum := range k.sums {
				if j := column - q*k.stride; j >= 0 && j < len(k.taps) {
					k.fma(sum, k.x, k.taps[j])
				} else if j >= 0 && j < k.columns {
					k.fmaMem(sum, k.x, at(w, j*k.bytes()), k.x)
				}
			}
		}
		k.addConst(w, k.columns*k.bytes())
		k.addConst(line, 8)
	})
}

// outputs emits access for each sum of the tile, while p advances from one output to the next. The last
// vector of the channels may be partial.
func (k *filterKernel) outputs(p ptr, access func(part portion, sum vec)) {
	all := func(part portion) {
		for _, v := range k.sums {
			access(part, v)
			k.add(p, k.outPixel)
		}
	}
	done := k.label()
	k.ifBelow(k.channel, filterField("whole"), func() {
		all(k.wholeVector())
		k.jump(done)
	})
	k.release(k.x) // for the mask
	count := k.argument(filterField("channels"))
	k.shiftRight(count, 2)
	last := k.lastVector(count)
	all(last)
	last.drop()
	k.x = k.vector()
	k.place(done)
}

// finish adds init to the sums, applies the bounds, and stores them.
func (k *filterKernel) finish() {
	t, bias, bounds, store := k.taps[0], k.label(), k.label(), k.label()
	k.jumpIfUnset(k.p, filterField("add"), bias)
	k.move(k.p, k.out)
	k.outputs(k.p, func(part portion, sum vec) { part.addMem(sum, sum, at(k.p, 0), t) })
	k.jump(bounds)
	k.place(bias)
	k.jumpIfUnset(k.p, filterField("bias"), bounds)
	k.add(k.p, k.channel)
	k.load(t, at(k.p, 0))
	for _, v := range k.sums {
		k.addv(v, v, t)
	}
	k.place(bounds)
	k.jumpIfUnset(k.p, filterField("bounded"), store)
	k.broadcast(t, at(k.args, filterField("low")))
	for _, v := range k.sums {
		k.atLeast(v, t, k.x)
	}
	k.broadcast(t, at(k.args, filterField("high")))
	for _, v := range k.sums {
		k.atMost(v, t, k.x)
	}
	k.place(store)
	k.outputs(k.out, func(part portion, sum vec) { part.store(sum, at(k.out, 0)) })
}

// A sumsKernel is the registers of a loop of depthwiseSums.
type sumsKernel struct {
	*asm
	columns, stride int
	sums            []vec
	bias, x         vec
	g               []vec // the gradients that a column of x meets, in turn

	lines           []ptr
	gy              ptr
	xPixel, gyPixel ptr
}

func sumsField(name string) int { return offsetOf("depthwiseSums." + name) }

// sumsTile returns how many pixels a tile of sums has, or 0 if the registers are too few.
func sumsTile(t *target, columns, stride, lines int) int {
	switch free := t.vectors - lines*columns - 2; {
	case free >= (columns+stride-1)/stride:
		return 7
	case free >= 4, lines == 1:
		return free
	}
	return 0
}

func newSumsKernel(a *asm, columns, stride, lines int) *sumsKernel {
	k := &sumsKernel{
		asm: a, columns: columns, stride: stride, sums: a.take(lines * columns), bias: a.vector(), x: a.vector(),
		gy: a.pointer(), xPixel: a.argument(sumsField("xPixel")), gyPixel: a.argument(sumsField("gyPixel")),
	}
	k.g = a.take(min(len(a.freeVectors), columns))
	for range lines {
		k.lines = append(k.lines, a.pointer())
	}
	return k
}

func (k *sumsKernel) emit(tile int) {
	k.eachSum(k.load)
	lines, gyLines, pixels := k.argument(sumsField("lines")), k.argument(sumsField("gyLines")), k.pointer()
	k.loop(k.argument(sumsField("rows")), func() {
		for i, p := range k.lines {
			k.loadPointer(p, lines, 8*i)
			k.addArgument(p, sumsField("x"))
		}
		k.loadPointer(k.gy, gyLines, 0)
		k.addArgument(k.gy, sumsField("gy"))
		k.loadPointer(pixels, k.args, sumsField("pixels"))
		k.unrolledAs(pixels, tile, func() {
			k.tile(tile)
			k.fetchLines(sumsField("fetch"), tile, len(k.sums))
		}, func(int) { k.tile(1) }, func(int) {
			for _, p := range k.lines {
				k.addArgument(p, sumsField("xBack"))
			}
		})
		k.addArgument(lines, sumsField("linesRow"))
		k.addConst(gyLines, 8)
	})
	k.eachSum(k.store)
}

func (k *sumsKernel) eachSum(f func(v vec, m mem)) {
	k.loadPointer(k.gy, k.args, sumsField("sums"))
	for i, v := range k.sums {
		f(v, at(k.gy, i*k.bytes()))
	}
	k.loadPointer(k.gy, k.args, sumsField("bias"))
	f(k.bias, at(k.gy, 0))
}

// tile adds the products of some pixels. It takes all lines column by column, so that all chains
// advance together.
func (k *sumsKernel) tile(pixels int) {
	for column := range (pixels-1)*k.stride + k.columns {
		if q := column / k.stride; column%k.stride == 0 && q < pixels {
			k.load(k.g[q%len(k.g)], at(k.gy, 0))
			k.add(k.gy, k.gyPixel)
			k.addv(k.bias, k.bias, k.g[q%len(k.g)])
		}
		for i, p := range k.lines {
			k.load(k.x, at(p, 0))
			k.add(p, k.xPixel)
			for q := range pixels {
				if j := column - q*k.stride; j >= 0 && j < k.columns {
					k.fma(k.sums[i*k.columns+j], k.x, k.g[q%len(k.g)])
				}
			}
		}
	}
}
