package main

import (
	"fmt"
	"strings"
)

// laneSums emits the micro-kernels of gradients for every number of taps and as
// many outputs as there are registers for.
func (w *writer) laneSums() string {
	var t, most strings.Builder
	t.WriteString("laneSum: [laneTaps + 1][laneOutputs + 1]func(s *laneSum){\n")
	for taps := 1; taps <= laneTaps; taps++ {
		outputs := min(6, (w.vectors-1)/taps-1)
		if w.vectors == 32 {
			outputs = min(6, (w.vectors-2)/taps-1)
		}
		fmt.Fprintf(&most, "%d: %d, ", taps, outputs)
		fmt.Fprintf(&t, "%d: {\n", taps)
		for o := 1; o <= outputs; o++ {
			f := w.kernel(fmt.Sprintf("laneSum%dx%d", o, taps), "s *laneSum", func(a *asm) { newLaneSum(a, o, taps).emit() })
			fmt.Fprintf(&t, "%d: %s,\n", o, f)
		}
		t.WriteString("},\n")
	}
	return fmt.Sprintf("laneSumMost: [laneTaps + 1]int{%s},\n%s},\n", most.String(), t.String())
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
	for _, v := range k.sums {
		k.zero(v)
	}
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
	k.loadPointer(add, k.args, offsetOf("laneSum.add"))
	k.jumpIfZero(add, whole)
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
