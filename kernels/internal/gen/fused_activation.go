//go:build generator

package main

import (
	"math"
	"slices"
)

// A fusedActivation emits an activation function that is fused into a
// normalisation kernel (see norm.Activation). forward replaces the
// pre-activation value by the activation's output. backward multiplies the
// gradient by the derivative at the pre-activation value. Both functions are
// nil for the identity.
type fusedActivation struct {
	name              string
	constantNames     []string
	forward, backward func(k *activationEmitter)
}

// fusedActivations lists the activations that normalisation kernels can fuse.
// The order must match the constants of norm.ActivationKind, because the index selects
// the entry in the dispatch table.
var fusedActivations = []fusedActivation{
	{},
	{"ReLU", nil, (*activationEmitter).relu, func(k *activationEmitter) { k.zeroGradUnlessGreater(k.preActivation, k.zeroVec) }},
	{"ReLU6", []string{"six"}, func(k *activationEmitter) {
		k.relu()
		k.clampMax(k.preActivation, k.constantReg(k.tmp[0], "six"), k.tmp[1])
	}, func(k *activationEmitter) {
		k.zeroGradUnlessGreater(k.preActivation, k.zeroVec)
		k.zeroGradUnlessGreater(k.constantReg(k.tmp[0], "six"), k.preActivation)
	}},
	{"Leaky", nil, func(k *activationEmitter) { k.applyLeakySlope(k.preActivation) }, func(k *activationEmitter) { k.applyLeakySlope(k.grad) }},
	selfGatedActivation("SiLU", sigmoidConstantNames, (*activationEmitter).siluGate),
	selfGatedActivation("GELU", append([]string{"sign", "one", "minusHalf", "normalLow", "density", "b1", "b2", "b3", "b4"}, expConstantNames...), (*activationEmitter).normalCDFGate),
	selfGatedActivation("GELUTanh", append([]string{"geluLinear"}, sigmoidConstantNames...), (*activationEmitter).geluTanhGate),
	{"HardSigmoid", hardSigmoidConstantNames, func(k *activationEmitter) {
		k.hardSigmoidGate(false)
		k.copyVec(k.preActivation, k.gate)
	}, func(k *activationEmitter) {
		k.hardSigmoidDerivative()
		k.mulVec(k.grad, k.grad, k.gateDerivative)
	}},
	selfGatedActivation("HardSwish", hardSigmoidConstantNames, (*activationEmitter).hardSigmoidGate),
}

var hardSigmoidConstantNames = []string{"three", "minusThree", "six", "sixth"}

const geluTanhLinearCoefficient = 2 * math.Sqrt2 / math.SqrtPi

var fusedActivationConstants = []any{
	"six", float32(6),
	"geluLinear", float32(geluTanhLinearCoefficient),
	"geluCubic", float32(0.044715 * geluTanhLinearCoefficient),
	"geluCubic3", float32(3 * 0.044715 * geluTanhLinearCoefficient),
	"minusHalf", float32(-0.5),
	"normalLow", float32(-40),
	"density", float32(1 / (math.Sqrt2 * math.SqrtPi)),
	"minusP", float32(-0.2316419),
	"b5", float32(1.330274429),
	"b4", float32(-1.821255978),
	"b3", float32(1.781477937),
	"b2", float32(-0.356563782),
	"b1", float32(0.319381530),
	"three", float32(3),
	"minusThree", float32(-3),
	"sixth", float32(1.0 / 6),
}

// An activationEmitter holds the registers with which a kernel computes a fused
// activation function and its derivative.
type activationEmitter struct {
	*expEmitter
	activation                   fusedActivation
	preActivation, grad, zeroVec vecReg
	gate, gateDerivative         vecReg
	tmp                          []vecReg
	compareMask                  maskReg
}

func newActivationEmitter(a *assembler, constants *constantPool, activation fusedActivation) *activationEmitter {
	kept := activation.constantNames
	if activation.needsManyInstructions() {
		kept = a.constantsToKeepInRegisters(kept)
	}
	k := &activationEmitter{
		expEmitter: a.newExpEmitter(constants, kept...), activation: activation,
		preActivation: a.allocVecReg(), grad: a.allocVecReg(), zeroVec: a.allocVecReg(), gate: a.allocVecReg(), gateDerivative: a.allocVecReg(), tmp: a.allocVecRegs(4), compareMask: a.allocMaskReg(),
	}
	k.zero(k.zeroVec)
	return k
}

// needsManyInstructions reports whether the activation needs a long sequence of
// instructions, as GELU does, rather than one or two clamps, as ReLU does.
func (c fusedActivation) needsManyInstructions() bool { return len(c.constantNames) > 1 }

// cloneWithVirtualRegs returns a copy of the emitter whose working registers
// are virtual. Each copyIndex has its own registers, so that the copies'
// instructions can be interleaved.
func (e *activationEmitter) cloneWithVirtualRegs(copyIndex int) *activationEmitter {
	c := *e
	c.tmp, c.compareMask = slices.Clone(e.tmp), maskReg(virtualRegister(vecReg(e.compareMask), copyIndex))
	for _, v := range []*vecReg{&c.preActivation, &c.grad, &c.gate, &c.gateDerivative, &c.tmp[0], &c.tmp[1], &c.tmp[2], &c.tmp[3]} {
		*v = virtualRegister(*v, copyIndex)
	}
	return &c
}

func (e *activationEmitter) relu() { e.clampMin(e.preActivation, e.zeroVec, e.tmp[0]) }

// zeroGradUnlessGreater sets the gradient register to 0, except in the lanes in
// which x > y.
func (e *activationEmitter) zeroGradUnlessGreater(x, y vecReg) {
	e.compare(e.compareMask, "gt", x, y)
	e.copyMaskedOrZero(e.grad, e.compareMask, e.grad)
}

// applyLeakySlope multiplies v by leaky ReLU's negative slope, except in the
// lanes in which the pre-activation value is positive.
func (e *activationEmitter) applyLeakySlope(v vecReg) {
	e.broadcast(e.tmp[0], memAt(e.argStructPtr, offsetOf("columns.leakyReLUSlope")))
	e.mulVec(e.tmp[0], e.tmp[0], v)
	e.compare(e.compareMask, "gt", e.preActivation, e.zeroVec)
	e.blend(v, e.compareMask, v, e.tmp[0])
}

// selfGatedActivation returns an activation of the form u·gate(u), such as SiLU
// or GELU. emitGate computes gate(u) and, on request, the gate's derivative.
func selfGatedActivation(name string, constantNames []string, emitGate func(k *activationEmitter, withDerivative bool)) fusedActivation {
	return fusedActivation{name, constantNames, func(k *activationEmitter) {
		emitGate(k, false)
		k.mulVec(k.preActivation, k.preActivation, k.gate)
	}, func(k *activationEmitter) {
		emitGate(k, true)
		k.fma(k.gate, k.preActivation, k.gateDerivative)
		k.mulVec(k.grad, k.grad, k.gate)
	}}
}

// hardSigmoidGate sets the register gate to the hard sigmoid of the
// pre-activation value u, which is clamp(u + 3, 0, 6)/6. On request, it also
// computes the derivative.
func (e *activationEmitter) hardSigmoidGate(withDerivative bool) {
	e.addVec(e.gate, e.preActivation, e.constantReg(e.tmp[0], "three"))
	e.clampMin(e.gate, e.zeroVec, e.tmp[0])
	e.clampMax(e.gate, e.constantReg(e.tmp[0], "six"), e.tmp[1])
	e.mulVec(e.gate, e.gate, e.constantReg(e.tmp[0], "sixth"))
	if withDerivative {
		e.hardSigmoidDerivative()
	}
}

func (e *activationEmitter) hardSigmoidDerivative() {
	e.compare(e.compareMask, "gt", e.preActivation, e.constantReg(e.tmp[0], "minusThree"))
	e.copyMaskedOrZero(e.gateDerivative, e.compareMask, e.constantReg(e.tmp[0], "sixth"))
	e.compare(e.compareMask, "gt", e.constantReg(e.tmp[0], "three"), e.preActivation)
	e.copyMaskedOrZero(e.gateDerivative, e.compareMask, e.gateDerivative)
}

func (e *activationEmitter) siluGate(withDerivative bool) {
	e.sigmoidGate(e.preActivation, withDerivative)
}

// sigmoidGate sets the register gate to the sigmoid of v. On request, it also
// sets gateDerivative to gate·(1 − gate).
func (e *activationEmitter) sigmoidGate(v vecReg, withDerivative bool) {
	e.sigmoid(e.gate, v, e.tmp)
	if withDerivative {
		e.subVec(e.gateDerivative, e.constantReg(e.tmp[0], "one"), e.gate)
		e.mulVec(e.gateDerivative, e.gate, e.gateDerivative)
	}
}

func (e *activationEmitter) geluTanhGate(withDerivative bool) {
	parabola := func(factor string) vecReg {
		e.mulVec(e.tmp[0], e.preActivation, e.preActivation)
		e.hornerStep(e.tmp[0], e.constantReg(e.tmp[1], factor), e.constantReg(e.tmp[2], "geluLinear"), e.tmp[3])
		return e.tmp[0]
	}
	e.mulVec(e.gate, e.preActivation, parabola("geluCubic"))
	e.sigmoidGate(e.gate, withDerivative)
	if withDerivative {
		e.mulVec(e.gateDerivative, e.gateDerivative, parabola("geluCubic3"))
	}
}

func (e *activationEmitter) normalCDFGate(bool) {
	density, tail, tmp, c, spare := e.gateDerivative, e.gate, e.tmp[0], e.tmp[1], e.tmp[3]
	e.mulVec(density, e.preActivation, e.preActivation)
	e.mulVec(density, density, e.constantReg(c, "minusHalf"))
	low := e.constantReg(c, "normalLow")
	e.compare(e.compareMask, "gt", density, low)
	e.clampMin(density, low, spare)
	e.expScaleAndPolynomial(density, e.tmp)
	e.hornerStep(density, tmp, tmp, spare)
	e.mulVec(density, density, e.constantReg(c, "density"))
	e.copyMaskedOrZero(density, e.compareMask, density)

	one := e.constantReg(e.tmp[2], "one")
	e.or(tmp, e.preActivation, e.constantReg(c, "sign"))
	e.hornerStep(tmp, e.constantReg(c, "minusP"), one, spare)
	e.divVec(tmp, one, tmp)
	e.loadConstant(tail, "b5")
	for _, name := range []string{"b4", "b3", "b2", "b1"} {
		e.hornerStep(tail, tmp, e.constantReg(c, name), spare)
	}
	e.mulVec(tail, tail, tmp)
	e.mulVec(tail, tail, density)
	e.subVec(tmp, one, tail)
	e.compare(e.compareMask, "gt", e.preActivation, e.zeroVec)
	e.blend(e.gate, e.compareMask, tmp, tail)
}
