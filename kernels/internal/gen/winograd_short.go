//go:build generator

package main

import "fmt"

// These are the layout of package winograd's shortSums.
const (
	shortTile = 37 * squareLine // bytes from one tile to the next
	shortRows = 8               // whose first pass temp holds
)

// shortKernels emits the kernels of winograd.shortSums.
func shortKernels(w *writer) {
	for _, taps := range []int{3, 5} {
		w.kernel(fmt.Sprintf(".short[%d]", taps), fmt.Sprint("shortSums", taps), "s *shortSums", func(a *asm) {
			k := shortKernel{transformKernel: &transformKernel{asm: a, sequence: outputSequence(taps), constants: map[int]vec{}}}
			k.emit()
		})
	}
	w.set(".shortIterations", squareSide/w.lanes*6*squareSide/w.shortHeight())
}

// shortHeight returns for how many rows the sums at six points fit into the registers.
func (t *target) shortHeight() int { return t.vectors / 8 }

// A shortKernel is the registers of one kernel.
type shortKernel struct {
	*transformKernel
	v, d, stack ptr
	fetch       [2]ptr
}

func (k *shortKernel) field(name string) ptr { return k.argument(offsetOf("shortSums." + name)) }

func (k *shortKernel) emit() {
	k.table, k.temp, k.spare = k.field("constants"), k.field("temp"), k.vector()
	k.v, k.d, k.stack = k.field("v"), k.field("d"), k.field("stack")
	k.fetch = [2]ptr{k.field("vAhead"), k.field("dAhead")}
	for i := 0; k.resident() && i < 4; i++ {
		offset := []int{winogradA, winogradB}[i%2] + i/2*8
		k.constants[offset] = k.vector()
		k.broadcast(k.constants[offset], at(k.table, offset))
	}
	k.times(squareSide/shortRows, []advance{{k.v, 4 * shortRows}}, func() {
		k.times(squareSide/k.lanes, []advance{{k.d, k.bytes()}, {k.stack, k.bytes()}}, func() {
			k.times(6, []advance{{k.v, squareLine}, {k.d, squareLine}, {k.temp, k.bytes()}}, func() {
				height := k.shortHeight()
				k.times(shortRows/height, []advance{{k.v, 4 * height}, {k.temp, height * k.out * 6 * k.bytes()}}, k.firstPass)
			})
			k.secondPass()
		})
		k.addConst(k.stack, shortRows*k.out*k.out*squareLine)
	})
}

// An advance is the bytes by which a pointer moves in each round of a loop.
type advance struct {
	p     ptr
	bytes int
}

// times emits a loop of n rounds, after which its pointers are where they began.
func (a *asm) times(n int, advances []advance, body func()) {
	count := a.pointer()
	defer a.free(count)
	a.either("MOVQ $%d, %s", "MOVD $%d, %s", n, count)
	a.loop(count, func() {
		body()
		for _, s := range advances {
			a.addConst(s.p, s.bytes)
		}
	})
	for _, s := range advances {
		a.addConst(s.p, -n*s.bytes)
	}
}

// firstPass sums a column of points for some rows, and transforms it to temp: [row][result][column].
func (k *shortKernel) firstPass() {
	height := k.shortHeight()
	sums, d, t, tiles := k.take(6*height), k.vector(), k.vector(), k.field("tiles")
	k.zero(sums...)
	k.loop(tiles, func() {
		for i, step := range []string{"shortSums.vStep", "shortSums.dStep"} {
			k.prefetchSecond(at(k.fetch[i], 0))
			k.addArgument(k.fetch[i], offsetOf(step))
		}
		for i := range 6 {
			k.load(d, at(k.d, 6*i*squareLine))
			each(height, func(r int) { k.fmaBroadcast(sums[6*r+i], d, at(k.v, 6*i*squareLine+4*r), t) })
		}
		k.addConst(k.v, shortTile)
		k.addConst(k.d, shortTile)
	})
	k.loadPointer(tiles, k.args, offsetOf("shortSums.bytes"))
	k.sub(k.v, tiles)
	k.sub(k.d, tiles)
	k.free(tiles)
	k.release(d, t)
	for r := range height {
		results := k.compute(k.all(), func(i int) vec { return sums[6*r+i] })
		each(k.out, func(i int) { k.store(results[i], at(k.temp, (r*k.out+i)*6*k.bytes())) })
		k.release(results...)
	}
}

// secondPass transforms temp to taps, and adds those on the stack.
func (k *shortKernel) secondPass() {
	k.times(shortRows*k.out, []advance{{k.temp, 6 * k.bytes()}, {k.stack, k.out * squareLine}}, func() {
		taps := k.compute(k.all(), func(j int) vec {
			v := k.vector()
			k.load(v, at(k.temp, j*k.bytes()))
			return v
		})
		top, additions := k.pointer(), k.field("additions")
		k.move(top, k.stack)
		k.unrolled(additions, 1, func(int) {
			k.addConst(top, -squareSide*k.out*k.out*squareLine)
			each(k.out, func(j int) { k.addMem(taps[j], taps[j], at(top, j*squareLine), k.spare) })
		}, func(int) {})
		each(k.out, func(j int) { k.store(taps[j], at(top, j*squareLine)) })
		k.free(top, additions)
		k.release(taps...)
	})
}
