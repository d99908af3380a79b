//go:build generator

package main

import "math"

// An expEmitter emits exp, sigmoid and tanh on vector registers, for use in any
// kernel. The results are bit-identical to those of the pure Go versions in
// package elementwise. The functions' constants stay in registers if enough
// registers are free. Otherwise each use loads its constant from memory.
type expEmitter struct {
	*assembler
	pool          *constantPool
	poolPtr       intReg
	regByConstant map[string]vecReg
}

// emitExpConstantPool writes the constants of exp, sigmoid and tanh into the
// assembly file, followed by the caller's further constants. A group of kernels
// calls it once for each instruction set.
func emitExpConstantPool(w *kernelGroupWriter, extraNamesAndValues ...any) *constantPool {
	const ln2High = 0x1.62e43p-1
	return w.emitConstantPool("exponential", append([]any{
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
	}, extraNamesAndValues...)...)
}

// newExpEmitter loads the address of the constant pool into a
// general-purpose register. It also broadcasts each constant of
// constantsInRegisters into its own vector register.
func (a *assembler) newExpEmitter(pool *constantPool, constantsInRegisters ...string) *expEmitter {
	e := &expEmitter{assembler: a, pool: pool, poolPtr: a.allocIntReg(), regByConstant: map[string]vecReg{}}
	a.loadPoolAddress(e.poolPtr, pool)
	for _, name := range constantsInRegisters {
		v := a.allocVecReg()
		a.broadcastConstant(v, e.poolPtr, pool, name)
		e.regByConstant[name] = v
	}
	return e
}

// constantsToKeepInRegisters returns which of the named constants get their own
// vector registers: all of them if the instruction set has 32 such registers,
// and otherwise none.
func (a *assembler) constantsToKeepInRegisters(names []string) []string {
	if a.numVecRegs == 32 {
		return names
	}
	return nil
}

var (
	expConstantNames        = []string{"log2e", "magic", "ln2High", "ln2Low", "exp6", "exp5", "exp4", "exp3", "exp2"}
	sigmoidConstantNames    = append([]string{"sign", "sigmoidLow", "sigmoidTop", "one"}, expConstantNames...)
	scaledTanhConstantNames = append([]string{"tanhHeight", "tanhWidth"}, tanhConstantNames...)
	tanhConstantNames       = append([]string{"sign", "tanhLow", "one", "two"}, expConstantNames...)
)

// constantReg returns a vector register with the named constant in all lanes.
// If the constant has no register of its own, it is loaded into tmp.
func (e *expEmitter) constantReg(tmp vecReg, name string) vecReg {
	if k, ok := e.regByConstant[name]; ok {
		return k
	}
	return e.broadcastConstant(tmp, e.poolPtr, e.pool, name)
}

// loadConstant sets all lanes of dst to the named constant.
func (e *expEmitter) loadConstant(dst vecReg, name string) { e.copyVec(dst, e.constantReg(dst, name)) }

// expScaleAndPolynomial computes scale and p such that exp(x) = scale·(1 + p),
// as elementwise.ExpAsPowerOfTwoAndExpm1 does. v holds x before, and p afterwards. tmp[0]
// receives scale, which is a power of two. The other registers of tmp are
// overwritten.
func (e *expEmitter) expScaleAndPolynomial(v vecReg, tmp []vecReg) {
	shifted, k, p, c := tmp[0], tmp[1], tmp[1], tmp[2]
	e.loadConstant(shifted, "magic")
	e.fma(shifted, v, e.constantReg(c, "log2e"))
	e.subVec(k, shifted, e.constantReg(c, "magic"))
	e.shiftLanesLeft(shifted, shifted, 23)
	e.fusedMultiplySubtract(v, k, e.constantReg(c, "ln2High"))
	e.fusedMultiplySubtract(v, k, e.constantReg(c, "ln2Low"))
	e.loadConstant(p, "exp6")
	for _, name := range []string{"exp5", "exp4", "exp3", "exp2"} {
		e.hornerStep(p, v, e.constantReg(c, name), tmp[len(tmp)-1])
	}
	e.mulVec(c, v, v)
	e.fma(v, c, p)
}

// sigmoidInPlace replaces each lane of x by its sigmoid. It overwrites tmp.
func (e *expEmitter) sigmoidInPlace(x vecReg, tmp []vecReg) { e.sigmoid(x, x, tmp) }

// sigmoid computes dst = 1/(1 + exp(−src)) in each lane. It overwrites tmp.
func (e *expEmitter) sigmoid(dst, src vecReg, tmp []vecReg) {
	scale, c := tmp[0], tmp[1]
	e.xor(dst, src, e.constantReg(c, "sign"))
	e.clampMin(dst, e.constantReg(c, "sigmoidLow"), scale)
	e.clampMax(dst, e.constantReg(c, "sigmoidTop"), scale)
	e.expScaleAndPolynomial(dst, tmp)
	one := e.constantReg(c, "one")
	e.addVec(dst, dst, one)
	e.hornerStep(dst, scale, one, tmp[len(tmp)-1])
	e.divVec(dst, one, dst)
}

// tanhInPlace replaces each lane of x by its hyperbolic tangent. It overwrites
// tmp.
func (e *expEmitter) tanhInPlace(x vecReg, tmp []vecReg) {
	v, scale, c := tmp[3], tmp[0], tmp[1]
	e.or(v, x, e.constantReg(c, "sign"))
	e.clampMin(v, e.constantReg(c, "tanhLow"), scale)
	e.addVec(v, v, v)
	e.expScaleAndPolynomial(v, tmp)
	e.subVec(tmp[2], scale, e.constantReg(c, "one"))
	e.fma(tmp[2], scale, v)
	e.addVec(scale, tmp[2], e.constantReg(c, "two"))
	e.divVec(v, tmp[2], scale) // v is −tanh(|x|); the code below restores the sign of x
	s := e.constantReg(c, "sign")
	e.and(x, x, s)
	e.or(v, v, s)
	e.xor(v, v, s)
	e.or(x, x, v)
}

// scaledTanhInPlace replaces each lane of x by the scaled hyperbolic tangent
// 1.7159·tanh(2x/3). It overwrites tmp.
func (e *expEmitter) scaledTanhInPlace(x vecReg, tmp []vecReg) {
	e.mulVec(x, x, e.constantReg(tmp[0], "tanhWidth"))
	e.tanhInPlace(x, tmp)
	e.mulVec(x, x, e.constantReg(tmp[0], "tanhHeight"))
}

// An expActivation emits an activation function that is based on exp, and its
// derivative, on vector registers. The elementwise kernels use it, and so do
// the pooling kernels that have 16 examples in their SIMD lanes.
type expActivation struct {
	// name is the activation's identifier in package elementwise, such as
	// Sigmoid.
	name          string
	constantNames []string
	// numTmpRegs is the number of temporary vector registers that the forward
	// function overwrites on amd64. arm64 needs one more.
	numTmpRegs int
	forward    func(e *expEmitter, x vecReg, tmp []vecReg)
	// derivativeFromOutput replaces the activation's output y by the derivative
	// at that point. It overwrites tmp.
	derivativeFromOutput    func(e *expEmitter, y, tmp vecReg)
	derivativeConstantNames []string
}

var expActivations = []expActivation{
	{"Sigmoid", sigmoidConstantNames, 3, (*expEmitter).sigmoidInPlace, (*expEmitter).sigmoidDerivative, []string{"one"}},
	{"Tanh", tanhConstantNames, 4, (*expEmitter).tanhInPlace, (*expEmitter).tanhDerivative, []string{"one"}},
	{"ScaledTanh", scaledTanhConstantNames, 4, (*expEmitter).scaledTanhInPlace, (*expEmitter).scaledTanhDerivative, []string{"tanhHeight", "tanhSlope"}},
}

// applyInPlace applies the activation function to each vector of x. It
// interleaves the instructions of as many vectors as the free registers allow.
func (f *expActivation) applyInPlace(e *expEmitter, x []vecReg) {
	each, together := f.numTmpRegs, len(x)
	if e.isARM64() {
		each++
	}
	for together*each > len(e.freeVecRegs) {
		together /= 2
	}
	tmp := e.allocVecRegs(together * each)
	for ; len(x) > 0; x = x[together:] {
		e.interleaveInstructions(together, func(i int) { f.forward(e, x[i], tmp[i*each:][:each]) })
	}
	e.releaseVecRegs(tmp...)
}

func (e *expEmitter) sigmoidDerivative(y, tmp vecReg) {
	e.subVec(tmp, e.regByConstant["one"], y)
	e.mulVec(y, y, tmp)
}

func (e *expEmitter) tanhDerivative(y, tmp vecReg) {
	one := e.regByConstant["one"]
	e.subVec(tmp, one, y)
	e.addVec(y, one, y)
	e.mulVec(y, tmp, y)
}

func (e *expEmitter) scaledTanhDerivative(y, tmp vecReg) {
	height := e.regByConstant["tanhHeight"]
	e.subVec(tmp, height, y)
	e.addVec(y, height, y)
	e.mulVec(y, tmp, y)
	e.mulVec(y, e.regByConstant["tanhSlope"], y)
}
