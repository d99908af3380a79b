package main

import (
	"fmt"
	"strings"
)

// columnOperands names the maps of the struct columns.
const columnOperands = "xzgy"

// columnsAhead is how many bytes ahead of a loop its maps are fetched. The processor's own
// prefetcher stops at the end of each page.
const columnsAhead = 1024

// columnLoops emits the loops of Channelwise and Normalisation.
func columnLoops(w *writer) string {
	var table strings.Builder
	constants := expPool(w, fusedConstants...)
	fmt.Fprintf(&table, "\nvar %sColumnLoops = columnVectors{[columnForms][fusedKinds]func(a *columns){\n", w.name)
	for _, f := range []struct {
		name, operands   string
		fusedActivations []fusedActivation
		body             func(k *columnKernel)
	}{
		{"Moments", "x", fusedActivations[:1], func(k *columnKernel) { k.sum(k.d) }},
		{"Value", "xy", fusedActivations, (*columnKernel).value},
		{"ValueOfSum", "xzy", fusedActivations, (*columnKernel).value},
		{"Slope", "xgy", fusedActivations, (*columnKernel).slope},
		{"SlopeOfSum", "xzgy", fusedActivations, (*columnKernel).slope},
		{"Input", "xgy", fusedActivations[:1], func(k *columnKernel) { k.input(false) }},
		{"InputAdded", "xgy", fusedActivations[:1], func(k *columnKernel) { k.input(true) }},
	} {
		fmt.Fprintf(&table, "\tform%s: {", f.name)
		for _, c := range f.fusedActivations {
			table.WriteString(w.kernel("column"+f.name+c.name, "a *columns", func(a *asm) {
				k := &columnKernel{fusedKernel: newFusedKernel(a, constants, c), maps: map[rune]ptr{}}
				k.emit(f.operands, f.body)
			}) + ", ")
		}
		table.WriteString("},\n")
	}
	return table.String() + "}}\n"
}

// A columnKernel is the registers of one loop. An iteration computes 16 columns.
type columnKernel struct {
	*fusedKernel
	maps                         map[rune]ptr
	coefficients, sums, plane, p ptr
	offset                       int // bytes of the present vector in the iteration
	d                            vec // x − mean
}

func (k *columnKernel) emit(operands string, body func(k *columnKernel)) {
	for _, o := range operands {
		k.maps[o] = k.argument(offsetOf("columns.maps") + 8*strings.IndexRune(columnOperands, o))
	}
	rows, count := k.argument(offsetOf("columns.rows")), k.pointer()
	k.coefficients, k.sums, k.plane, k.p, k.d = k.pointer(), k.pointer(), k.argument(offsetOf("columns.plane")), k.pointer(), k.vector()
	k.loop(rows, func() {
		k.loadPointer(k.coefficients, k.args, offsetOf("columns.table"))
		k.loadPointer(k.sums, k.args, offsetOf("columns.sums"))
		k.loadPointer(count, k.args, offsetOf("columns.n"))
		k.shiftRight(count, 4)
		k.loop(count, func() {
			for k.offset = 0; k.offset < 64; k.offset += k.bytes() {
				k.load(k.d, k.operand('x'))
				k.load(k.t[0], k.inPlane(k.coefficients, 0))
				k.subv(k.d, k.d, k.t[0])
				body(k)
			}
			for _, o := range operands {
				k.prefetch(at(k.maps[o], columnsAhead))
				k.addConst(k.maps[o], 64)
			}
			k.addConst(k.coefficients, 64)
			k.addConst(k.sums, 64)
		})
		for _, o := range operands {
			k.addArgument(k.maps[o], offsetOf("columns.skips")+8*strings.IndexRune(columnOperands, o))
		}
	})
}

func (k *columnKernel) operand(o rune) mem { return at(k.maps[o], k.offset) }

// inPlane returns the place of the present vector in a plane. It is valid until the next call.
func (k *columnKernel) inPlane(base ptr, plane int) mem {
	if plane == 0 {
		return at(base, k.offset)
	}
	if !k.arm() && plane != 3 {
		return mem{base, k.plane, plane, k.offset}
	}
	k.move(k.p, base)
	each(plane, func(int) { k.add(k.p, k.plane) })
	return at(k.p, k.offset)
}

// affine computes u = FMA(d, a, b), with a and b from two planes that follow each other.
func (k *columnKernel) affine(plane int) {
	k.load(k.t[0], k.inPlane(k.coefficients, plane))
	k.load(k.u, k.inPlane(k.coefficients, plane+1))
	k.fma(k.u, k.d, k.t[0])
	if _, ok := k.maps['z']; ok {
		k.addMem(k.u, k.u, k.operand('z'), k.t[0])
	}
}

// sum adds v and v·d to the sums.
func (k *columnKernel) sum(v vec) {
	s := k.t[0]
	k.addMem(s, v, k.inPlane(k.sums, 0), s)
	k.store(s, k.inPlane(k.sums, 0))
	products := k.inPlane(k.sums, 1)
	k.load(s, products)
	k.fma(s, v, k.d)
	k.store(s, products)
}

func (k *columnKernel) value() {
	k.affine(1)
	if k.fusedActivation.at != nil {
		k.fusedActivation.at(k.fusedKernel)
	}
	k.store(k.u, k.operand('y'))
}

func (k *columnKernel) slope() {
	k.load(k.g, k.operand('g'))
	if k.fusedActivation.backward != nil {
		k.affine(1)
		k.fusedActivation.backward(k.fusedKernel)
		k.store(k.g, k.operand('y'))
	}
	k.sum(k.g)
}

func (k *columnKernel) input(add bool) {
	k.affine(3)
	k.load(k.g, k.operand('g'))
	k.load(k.t[0], k.inPlane(k.coefficients, 1))
	k.fma(k.u, k.g, k.t[0])
	if add {
		k.addMem(k.u, k.u, k.operand('y'), k.t[0])
	}
	k.store(k.u, k.operand('y'))
}
