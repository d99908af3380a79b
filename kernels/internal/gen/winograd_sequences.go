//go:build generator

package main

// Offsets in the struct winogradConstants.
const (
	winogradAB2 = 4 * iota
	winogradSum
	winogradMinusA2
	winogradMinusB2
	winogradA
	winogradB
	winogradA2
	winogradB2
	winogradA3
	winogradB3
	winogradA4
	winogradB4
	winogradG0
	winogradGA
	winogradGB = winogradGA + 20
)

// A term is a value of a sequence. Only the terms that a wanted result needs are computed, and a
// term has a register from then until its last use.
type term struct {
	op       termOp
	x, y     *term
	constant int // its offset
	input    int

	uses     int
	register vec
}

type termOp int

const (
	termInput      termOp = iota
	termSum               // x + y
	termDifference        // x − y
	termProduct           // x · constant
	termFused             // x · constant + y, rounded once
)

func (x *term) plus(y *term) *term       { return &term{op: termSum, x: x, y: y} }
func (x *term) minus(y *term) *term      { return &term{op: termDifference, x: x, y: y} }
func (x *term) times(constant int) *term { return &term{op: termProduct, x: x, constant: constant} }

func (x *term) fused(constant int, y *term) *term {
	return &term{op: termFused, x: x, constant: constant, y: y}
}

// use counts a use of x. With the first it counts those of the operands, and calls visit.
func (x *term) use(visit func(t *term)) {
	if x == nil {
		return
	}
	if x.uses++; x.uses == 1 {
		x.x.use(visit)
		x.y.use(visit)
		visit(x)
	}
}

// A sequence is a one-dimensional transform of package winograd.
type sequence struct {
	in, out int
	results func(d []*term, out int) []*term
	// halves divides the results into two sets that share no arithmetic.
	halves [][]int
}

// terms returns the terms that the wanted results need, each after its operands, and those results.
func (s sequence) terms(wanted []int) (terms, results []*term) {
	d := make([]*term, s.in)
	for i := range d {
		d[i] = &term{input: i}
	}
	all := s.results(d, s.out)
	for _, i := range wanted {
		all[i].use(func(t *term) { terms = append(terms, t) })
		results = append(results, all[i])
	}
	return terms, results
}

// all returns the numbers of all results.
func (s sequence) all() []int { return []int{0, 1, 2, 3, 4, 5}[:s.out] }

// pointHalves are the points 0, a and −a, and b, −b and ∞.
var pointHalves = [][]int{{0, 1, 2}, {3, 4, 5}}

// inputSequence, outputSequence and kernelSequence are those of package winograd.
func inputSequence() sequence {
	return sequence{6, 6, func(d []*term, _ int) []*term {
		ea, oa := d[2].fused(winogradMinusB2, d[4]), d[1].fused(winogradMinusB2, d[3]).times(winogradA)
		eb, ob := d[2].fused(winogradMinusA2, d[4]), d[1].fused(winogradMinusA2, d[3]).times(winogradB)
		return []*term{
			d[0].fused(winogradAB2, d[2].fused(winogradSum, d[4])),
			ea.plus(oa), ea.minus(oa), eb.plus(ob), eb.minus(ob),
			d[1].fused(winogradAB2, d[3].fused(winogradSum, d[5])),
		}
	}, pointHalves}
}

func outputSequence(n int) sequence {
	return sequence{6, n, func(d []*term, n int) []*term {
		a, b := [2]*term{d[1].plus(d[2]), d[1].minus(d[2])}, [2]*term{d[3].plus(d[4]), d[3].minus(d[4])} // even, odd
		out := []*term{d[0].plus(a[0]).plus(b[0])}
		for i := 1; i < n; i++ {
			power := 8 * (i - 1)
			out = append(out, b[i%2].fused(winogradB+power, a[i%2].times(winogradA+power)))
		}
		out[n-1] = out[n-1].plus(d[5])
		return out
	}, [][]int{[]int{0, 2, 4}[:(n+1)/2], []int{1, 3}[:n/2]}}
}

func kernelSequence(n int) sequence {
	return sequence{n, 6, func(d []*term, _ int) []*term {
		out := []*term{d[0].times(winogradG0)}
		for _, g := range []int{winogradGA, winogradGB} {
			sums := [2]*term{d[0].times(g), d[1].times(g + 4)} // even, odd
			for i := 2; i < len(d); i++ {
				sums[i%2] = d[i].fused(g+4*i, sums[i%2])
			}
			out = append(out, sums[0].plus(sums[1]), sums[0].minus(sums[1]))
		}
		return append(out, d[len(d)-1])
	}, pointHalves}
}

// compute emits the wanted results of the sequence and returns their registers, which the caller
// releases. input returns a register with an input, which compute releases or uses again.
func (k *transformKernel) compute(wanted []int, input func(i int) vec) (registers []vec) {
	terms, results := k.terms(wanted)
	for _, t := range terms {
		if t.op == termInput {
			t.register = input(t.input)
		} else {
			k.computeTerm(t)
		}
	}
	for _, t := range results {
		registers = append(registers, t.register)
	}
	return registers
}

// registers returns how many registers compute takes for all results.
func (k *transformKernel) registers() int {
	trial := &transformKernel{asm: newAsm(k.target, k.name), sequence: k.sequence}
	trial.compute(k.all(), func(int) vec { return trial.vector() })
	return trial.mostVectors
}

// computeTerm emits t into the register of an operand that has no further use, or into a new one.
func (k *transformKernel) computeTerm(t *term) {
	if t.op == termFused { // the sum is in y's register, so x must keep its own until then
		t.register = k.last(t.y)
		k.copy(t.register, t.y.register)
		k.fma(t.register, t.x.register, k.constant(t.constant))
		k.done(t.x)
		return
	}
	t.register = k.last(t.x)
	switch t.op {
	case termProduct:
		k.mulv(t.register, t.x.register, k.constant(t.constant))
		return
	case termSum:
		k.addv(t.register, t.x.register, t.y.register)
	case termDifference:
		k.subv(t.register, t.x.register, t.y.register)
	}
	k.done(t.y)
}

// last uses t, and returns its register if that was the last use, or else a new one.
func (k *transformKernel) last(t *term) vec {
	if t.uses--; t.uses == 0 {
		return t.register
	}
	return k.vector()
}

// done uses t, and releases its register if that was the last use.
func (k *transformKernel) done(t *term) {
	if t.uses--; t.uses == 0 {
		k.release(t.register)
	}
}
