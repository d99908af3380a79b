//go:build generator

package main

import "math"

// An exponential computes the functions that need exp on whole registers, as
// activation.go in package elementwise does. Kernels of any group may use it. Its
// constants stay in registers if there are enough. Otherwise each use reads
// them from memory.
type exponential struct {
	*asm
	pool  *pool
	table ptr
	kept  map[string]vec
}

// expPool writes the constants of exponentials into a group's file, once for
// each target. more are further names and values.
func expPool(w *writer, more ...any) *pool {
	const ln2High = 0x1.62e43p-1
	return w.pool("exponential", append([]any{
		"sign", uint32(1 << 31),
		"sigmoidLow", float32(-87),
		"sigmoidTop", float32(89),
		"tanhLow", float32(-20),
		"log2e", float32(math.Log2E),
		"magic", float32(3<<22 + 127),
		"ln2High", float32(ln2High),
		"ln2Low", float32(math.Ln2 - ln2High),
		"exp6", float32(0x1.6cd79p-10),
		"exp5", float32(0x1.122c52p-7),
		"exp4", float32(0x1.555538p-5),
		"exp3", float32(0x1.5554aap-3),
		"exp2", float32(0.5),
		"one", float32(1),
		"two", float32(2),
		"tanhHeight", float32(1.7159),
		"tanhWidth", float32(2.0 / 3),
		"tanhSlope", float32(2 / (3 * 1.7159)),
	}, more...)...)
}

// exponential allocates an integer register for the address of the constants,
// and a vector for each constant of keep.
func (a *asm) exponential(p *pool, keep ...string) *exponential {
	e := &exponential{asm: a, pool: p, table: a.pointer(), kept: map[string]vec{}}
	a.poolAddress(e.table, p)
	for _, name := range keep {
		v := a.vector()
		a.constant(v, e.table, p, name)
		e.kept[name] = v
	}
	return e
}

// keeps returns the constants to keep in registers: all of names if the target
// has 32 vectors, else none.
func (a *asm) keeps(names []string) []string {
	if a.vectors == 32 {
		return names
	}
	return nil
}

var (
	partsConstants      = []string{"log2e", "magic", "ln2High", "ln2Low", "exp6", "exp5", "exp4", "exp3", "exp2"}
	sigmoidConstants    = append([]string{"sign", "sigmoidLow", "sigmoidTop", "one"}, partsConstants...)
	scaledTanhConstants = append([]string{"tanhHeight", "tanhWidth"}, tanhConstants...)
	tanhConstants       = append([]string{"sign", "tanhLow", "one", "two"}, partsConstants...)
)

// get returns a register with a constant: the constant's own register, or v.
func (e *exponential) get(v vec, name string) vec {
	if k, ok := e.kept[name]; ok {
		return k
	}
	return e.constant(v, e.table, e.pool, name)
}

// set puts a constant into v.
func (e *exponential) set(v vec, name string) { e.copy(v, e.get(v, name)) }

// parts is ExpParts. v has x before and p afterwards. t[0] becomes the scale,
// and the others are overwritten.
func (e *exponential) parts(v vec, t []vec) {
	shifted, k, p, c := t[0], t[1], t[1], t[2]
	e.set(shifted, "magic")
	e.fma(shifted, v, e.get(c, "log2e"))
	e.subv(k, shifted, e.get(c, "magic"))
	e.shl(shifted, shifted, 23)
	e.fms(v, k, e.get(c, "ln2High"))
	e.fms(v, k, e.get(c, "ln2Low"))
	e.set(p, "exp6")
	for _, name := range []string{"exp5", "exp4", "exp3", "exp2"} {
		e.horner(p, v, e.get(c, name), t[len(t)-1])
	}
	e.mulv(c, v, v)
	e.fma(v, c, p)
}

// sigmoid replaces x by its sigmoid.
func (e *exponential) sigmoid(x vec, t []vec) { e.sigmoidOf(x, x, t) }

// sigmoidOf sets x to the sigmoid of u.
func (e *exponential) sigmoidOf(x, u vec, t []vec) {
	scale, c := t[0], t[1]
	e.xor(x, u, e.get(c, "sign"))
	e.atLeast(x, e.get(c, "sigmoidLow"), scale)
	e.atMost(x, e.get(c, "sigmoidTop"), scale)
	e.parts(x, t)
	one := e.get(c, "one")
	e.addv(x, x, one)
	e.horner(x, scale, one, t[len(t)-1])
	e.divv(x, one, x)
}

// tanh replaces x by its hyperbolic tangent.
func (e *exponential) tanh(x vec, t []vec) {
	v, scale, c := t[3], t[0], t[1]
	e.or(v, x, e.get(c, "sign"))
	e.atLeast(v, e.get(c, "tanhLow"), scale)
	e.addv(v, v, v)
	e.parts(v, t)
	e.subv(t[2], scale, e.get(c, "one"))
	e.fma(t[2], scale, v)
	e.addv(scale, t[2], e.get(c, "two"))
	e.divv(v, t[2], scale) // −tanh |x|
	s := e.get(c, "sign")
	e.and(x, x, s)
	e.or(v, v, s)
	e.xor(v, v, s)
	e.or(x, x, v)
}

// scaledTanh replaces x by its scaled hyperbolic tangent.
func (e *exponential) scaledTanh(x vec, t []vec) {
	e.mulv(x, x, e.get(t[0], "tanhWidth"))
	e.tanh(x, t)
	e.mulv(x, x, e.get(t[0], "tanhHeight"))
}

// An activation is a function that needs exp, with its derivative. Both work on registers.
// They are emitted into loops over rows and over windows of the lanes.
type activation struct {
	name      string // its name in package elementwise
	constants []string
	temporary int // vectors that forward overwrites; one more on arm64
	forward   func(e *exponential, x vec, t []vec)
	// slope replaces y by the derivative at y, and overwrites t.
	slope          func(e *exponential, y, t vec)
	slopeConstants []string
}

var activations = []activation{
	{"Sigmoid", sigmoidConstants, 3, (*exponential).sigmoid, (*exponential).sigmoidSlope, []string{"one"}},
	{"Tanh", tanhConstants, 4, (*exponential).tanh, (*exponential).tanhSlope, []string{"one"}},
	{"ScaledTanh", scaledTanhConstants, 4, (*exponential).scaledTanh, (*exponential).scaledTanhSlope, []string{"tanhHeight", "tanhSlope"}},
}

// apply replaces each vector of x by its activation. It computes as many at a time as there
// are registers for.
func (f *activation) apply(e *exponential, x []vec) {
	each, together := f.temporary, len(x)
	if e.arm() {
		each++
	}
	for together*each > len(e.freeVectors) {
		together /= 2
	}
	t := e.take(together * each)
	for ; len(x) > 0; x = x[together:] {
		e.interleaved(together, func(i int) { f.forward(e, x[i], t[i*each:][:each]) })
	}
	e.release(t...)
}

func (e *exponential) sigmoidSlope(y, t vec) {
	e.subv(t, e.kept["one"], y)
	e.mulv(y, y, t)
}

func (e *exponential) tanhSlope(y, t vec) {
	one := e.kept["one"]
	e.subv(t, one, y)
	e.addv(y, one, y)
	e.mulv(y, t, y)
}

func (e *exponential) scaledTanhSlope(y, t vec) {
	height := e.kept["tanhHeight"]
	e.subv(t, height, y)
	e.addv(y, height, y)
	e.mulv(y, t, y)
	e.mulv(y, e.kept["tanhSlope"], y)
}
