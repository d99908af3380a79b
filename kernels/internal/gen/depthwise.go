package main

import (
	"fmt"
	"strings"
)

// depthwiseTile is maxDepthwiseTile of package kernels.
const depthwiseTile = 7

// depthwiseRows emits the loops of depthwiseRow.
func depthwiseRows(w *writer) string {
	var table strings.Builder
	fmt.Fprintf(&table, "\nvar %sDepthwise = depthwiseVectors{[maxDepthwise + 1][maxDepthwiseStride + 1]depthwiseLoops{\n", w.name)
	for _, kernel := range []int{3, 5} {
		fmt.Fprintf(&table, "%d: {\n", kernel)
		for stride := 1; stride <= 2; stride++ {
			fmt.Fprintf(&table, "%d: {\n", stride)
			for pixels := 1; pixels <= depthwiseTile; pixels++ {
				f := w.kernel(fmt.Sprintf("depthwise%dStride%dTile%d", kernel, stride, pixels), "a *depthwiseRow", func(a *asm) {
					newDepthwiseKernel(a, kernel, stride, pixels).emit()
				})
				fmt.Fprintf(&table, "%d: %s,\n", pixels, f)
			}
			table.WriteString("},\n")
		}
		table.WriteString("},\n")
	}
	return table.String() + "}}\n"
}

// A depthwiseKernel is the registers of one loop. It computes all tiles for one vector of
// channels after the other.
type depthwiseKernel struct {
	*asm
	kernel, stride int
	sums           []vec
	x, low, high   vec
	// kept says that weights has the bias and all taps. Otherwise it has one kernel row at a time.
	kept    bool
	weights []vec

	channel                ptr // in bytes
	in, out, p, w          ptr // in is the tile's offset in each row
	inPixel, outPixel, tap ptr
}

func newDepthwiseKernel(a *asm, kernel, stride, pixels int) *depthwiseKernel {
	k := &depthwiseKernel{
		asm: a, kernel: kernel, stride: stride, sums: a.take(pixels), x: a.vector(), low: a.vector(), high: a.vector(),
		channel: a.pointer(), in: a.pointer(), out: a.pointer(), p: a.pointer(), w: a.pointer(),
		inPixel: a.argument(offsetOf("depthwiseRow.inPixel")), outPixel: a.argument(offsetOf("depthwiseRow.outPixel")),
		tap: a.argument(offsetOf("depthwiseRow.tap")),
	}
	if k.kept = len(a.freeVectors) > kernel*kernel; k.kept {
		k.weights = a.take(1 + kernel*kernel)
	} else {
		k.weights = a.take(kernel)
	}
	return k
}

func (k *depthwiseKernel) emit() {
	k.broadcast(k.low, at(k.args, offsetOf("depthwiseRow.low")))
	k.broadcast(k.high, at(k.args, offsetOf("depthwiseRow.high")))
	channels, tiles, again := k.argument(offsetOf("depthwiseRow.channels")), k.pointer(), k.label()
	k.sub(k.channel, k.channel)
	k.place(again)
	if k.kept {
		k.address(k.w, offsetOf("depthwiseRow.weights"), k.channel)
		k.loadWeights(k.weights)
	}
	k.move(k.in, k.channel)
	k.address(k.out, offsetOf("depthwiseRow.out"), k.channel)
	k.loadPointer(tiles, k.args, offsetOf("depthwiseRow.tiles"))
	k.loop(tiles, k.tile)
	k.addConst(k.channel, k.bytes())
	k.countDown(channels, k.lanes, again, true)
}

// address sets p to the pointer at an offset of the argument struct, plus some bytes.
func (k *depthwiseKernel) address(p ptr, offset int, bytes ptr) {
	k.loadPointer(p, k.args, offset)
	k.add(p, bytes)
}

// loadWeights loads the next taps.
func (k *depthwiseKernel) loadWeights(taps []vec) {
	for _, v := range taps {
		k.load(v, at(k.w, 0))
		k.add(k.w, k.tap)
	}
}

func (k *depthwiseKernel) tile() {
	for _, v := range k.sums {
		k.zero(v)
	}
	if !k.kept {
		k.address(k.w, offsetOf("depthwiseRow.weights"), k.channel)
		k.add(k.w, k.tap)
	}
	for i := range k.kernel {
		k.kernelRow(i)
	}
	if !k.kept {
		k.address(k.w, offsetOf("depthwiseRow.weights"), k.channel)
		k.load(k.weights[0], at(k.w, 0))
	}
	for _, v := range k.sums {
		k.addv(v, k.weights[0], v)
		k.atLeast(v, k.low, k.x)
		k.atMost(v, k.high, k.x)
		k.store(v, at(k.out, 0))
		k.add(k.out, k.outPixel)
	}
}

// kernelRow adds the products of kernel row i. The last one also advances in to the next tile.
func (k *depthwiseKernel) kernelRow(i int) {
	taps, step := k.weights, len(k.sums)*k.stride
	if k.kept {
		taps = k.weights[1+i*k.kernel:][:k.kernel]
	} else {
		k.loadWeights(taps)
	}
	row := offsetOf("depthwiseRow.in") + 8*i
	k.address(k.p, row, k.in)
	for column := range step - k.stride + k.kernel {
		if column > 0 {
			k.add(k.p, k.inPixel)
		}
		if column == step && i == k.kernel-1 {
			k.move(k.in, k.p)
			k.loadPointer(k.w, k.args, row)
			k.sub(k.in, k.w)
		}
		k.load(k.x, at(k.p, 0))
		for q, sum := range k.sums {
			if j := column - q*k.stride; j >= 0 && j < k.kernel {
				k.fma(sum, k.x, taps[j])
			}
		}
	}
}
