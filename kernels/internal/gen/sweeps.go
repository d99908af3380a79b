//go:build generator

package main

import (
	"fmt"
	"slices"
)

// sweepCycles is about how many cycles a sweep takes for a pixel.
const sweepCycles = 6

// sweepLoops emits the loops of a strips.Sweep, with the bodies of columnLoops. They were tuned only for
// AVX2. They gain nothing with long activations, which do not wait for memory.
func sweepLoops(w *writer) {
	if w.target.name != "avx2" {
		return
	}
	constants := w.pool("sweeps", "six", float32(6))
	bounds := fusedActivations[:slices.IndexFunc(fusedActivations, func(c fusedActivation) bool { return c.name == "Leaky" })]
	for _, f := range []struct {
		name, operands   string // in the order of Sweep.Maps, and then the local one
		summing          bool
		planes           []int // of the coefficients that it uses
		fusedActivations []fusedActivation
		body             func(g rowGroup)
	}{
		{"Value", "xy", false, []int{0, 1, 2}, bounds, rowGroup.value},
		{"Input", "gxy", false, []int{0, 1, 3, 4}, bounds[:1], func(g rowGroup) { g.input(false) }},
		{"Moments", "yx", true, []int{0}, bounds[:1], rowGroup.moments},
		{"Slope", "yxg", true, []int{0, 1, 2}, bounds, rowGroup.slope},
	} {
		for kind, c := range f.fusedActivations {
			w.kernel(fmt.Sprintf("[form%s][%d]", f.name, kind), "sweep"+f.name+c.name, "s *strips.Sweep", func(a *asm) {
				k := &columnKernel{fusedKernel: newFusedKernel(a, constants, c), part: a.wholeVector(), operands: f.operands, summing: f.summing, moves: f.summing, body: f.body}
				k.emitSweep(f.planes)
			})
		}
	}
}

func sweepField(name string) int { return offsetOf("sweep." + name) }

// emitSweep emits a loop whose rows are the pixels. Coefficients and sums stay in registers.
func (k *columnKernel) emitSweep(planes []int) {
	k.maps, k.pitches, k.pinned = map[rune]ptr{}, map[rune]ptr{}, map[mem]vec{}
	k.p, k.plane, k.d = k.argument(sweepField("channel")), k.argument(sweepField("plane")), k.vector()
	ofChannel := func(field int) ptr {
		p := k.argument(field)
		k.add(p, k.p)
		return p
	}
	last, mapStep := len(k.operands)-1, k.argument(sweepField("mapStep"))
	for i, o := range k.operands[:last] {
		k.maps[o], k.pitches[o] = ofChannel(sweepField("maps")+8*i), mapStep
	}
	local := rune(k.operands[last])
	k.maps[local], k.pitches[local] = k.argument(sweepField("memory")), k.argument(sweepField("localStep"))
	k.addArgument(k.maps[local], sweepField("local"))

	pin := func(m mem) {
		k.pinned[m] = k.spare()[0]
		k.load(k.pinned[m], m)
	}
	if k.summing {
		k.sums = ofChannel(sweepField("sums"))
		k.eachVector(k.sums, []int{0, 1}, pin)
	} else {
		k.loadThreePlanes()
	}
	k.coefficients = ofChannel(sweepField("table"))
	k.eachVector(k.coefficients, planes, pin)

	k.count, k.ahead = k.argument(sweepField("pixels")), k.beginLineFetch(sweepField("fetch"))
	k.unrolledAs(k.count, maxGroup, func() { k.pixels(maxGroup) }, func(int) { k.pixels(1) }, func(int) {})
	k.ahead.finish()
	if k.summing {
		k.eachVector(k.sums, []int{0, 1}, func(m mem) { k.store(k.pinned[m], m) })
	}
}

// pixels computes n pixels of a sweep, and advances to the next. It stores one line after another.
func (k *columnKernel) pixels(n int) {
	for row := range n {
		for offset := 0; offset < cacheLine; offset += k.bytes() {
			k.allocated(k.spare(), k.p, func() { k.body(rowGroup{k.virtualRow(0, row, offset)}) })
		}
	}
	k.ahead.advance(n * sweepCycles)
	for _, o := range k.operands {
		each(n/2, func(int) { k.line("LEAQ %v, %s", k.inRow(k.maps[o], o, 2, 0), k.maps[o]) })
		each(n%2, func(int) { k.add(k.maps[o], k.pitches[o]) })
	}
}

// eachVector calls f for the 16 columns of some planes.
func (k *columnKernel) eachVector(base ptr, planes []int, f func(m mem)) {
	for _, plane := range planes {
		for k.offset = 0; k.offset < cacheLine; k.offset += k.bytes() {
			f(k.inPlane(base, plane))
		}
	}
}
