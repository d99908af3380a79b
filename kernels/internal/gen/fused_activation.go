//go:build generator

package main

import (
	"math"
	"slices"
)

// A fusedActivation emits the methods of norm.Activation. at replaces u by
// the value. backward multiplies g by the derivative at u. Both are nil for the identity.
type fusedActivation struct {
	name         string
	constants    []string
	at, backward func(k *fusedKernel)
}

// fusedActivations has the order of norm.Kind.
var fusedActivations = []fusedActivation{
	{},
	{"ReLU", nil, (*fusedKernel).rectify, func(k *fusedKernel) { k.passIf(k.u, k.nought) }},
	{"ReLU6", []string{"six"}, func(k *fusedKernel) {
		k.rectify()
		k.atMost(k.u, k.get(k.t[0], "six"), k.t[1])
	}, func(k *fusedKernel) {
		k.passIf(k.u, k.nought)
		k.passIf(k.get(k.t[0], "six"), k.u)
	}},
	{"Leaky", nil, func(k *fusedKernel) { k.leak(k.u) }, func(k *fusedKernel) { k.leak(k.g) }},
	gated("SiLU", sigmoidConstants, (*fusedKernel).logistic),
	gated("GELU", append([]string{"sign", "one", "minusHalf", "normalLow", "density", "b1", "b2", "b3", "b4"}, partsConstants...), (*fusedKernel).gaussian),
	gated("GELUTanh", append([]string{"geluLinear"}, sigmoidConstants...), (*fusedKernel).cubicLogistic),
	{"HardSigmoid", rampConstants, func(k *fusedKernel) {
		k.ramp(false)
		k.copy(k.u, k.gate)
	}, func(k *fusedKernel) {
		k.rampSlope()
		k.mulv(k.g, k.g, k.gateSlope)
	}},
	gated("HardSwish", rampConstants, (*fusedKernel).ramp),
}

var rampConstants = []string{"three", "minusThree", "six", "sixth"}

const geluLinear = 2 * math.Sqrt2 / math.SqrtPi

var fusedConstants = []any{
	"six", float32(6),
	"geluLinear", float32(geluLinear),
	"geluCubic", float32(0.044715 * geluLinear),
	"geluCubic3", float32(3 * 0.044715 * geluLinear),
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

// A fusedKernel is the registers of a fused activation.
type fusedKernel struct {
	*exponential
	fusedActivation fusedActivation
	u, g, nought    vec
	gate, gateSlope vec
	t               []vec
	holds           mask
}

func newFusedKernel(a *asm, constants *pool, c fusedActivation) *fusedKernel {
	kept := c.constants
	if c.long() {
		kept = a.keeps(kept)
	}
	k := &fusedKernel{
		exponential: a.exponential(constants, kept...), fusedActivation: c,
		u: a.vector(), g: a.vector(), nought: a.vector(), gate: a.vector(), gateSlope: a.vector(), t: a.take(4), holds: a.mask(),
	}
	k.zero(k.nought)
	return k
}

// long reports whether the activation is a long formula, not a bound or two.
func (c fusedActivation) long() bool { return len(c.constants) > 1 }

// virtual returns copy i of k, with virtual registers.
func (k *fusedKernel) virtual(i int) *fusedKernel {
	c := *k
	c.t, c.holds = slices.Clone(k.t), mask(virtual(vec(k.holds), i))
	for _, v := range []*vec{&c.u, &c.g, &c.gate, &c.gateSlope, &c.t[0], &c.t[1], &c.t[2], &c.t[3]} {
		*v = virtual(*v, i)
	}
	return &c
}

func (k *fusedKernel) rectify() { k.atLeast(k.u, k.nought, k.t[0]) }

// passIf sets g to 0 unless x > y.
func (k *fusedKernel) passIf(x, y vec) {
	k.compare(k.holds, "gt", x, y)
	k.keep(k.g, k.holds, k.g)
}

// leak multiplies v by the slope unless u > 0.
func (k *fusedKernel) leak(v vec) {
	k.broadcast(k.t[0], at(k.args, offsetOf("columns.slope")))
	k.mulv(k.t[0], k.t[0], v)
	k.compare(k.holds, "gt", k.u, k.nought)
	k.choose(v, k.holds, v, k.t[0])
}

// gated is the activation u·gate(u). f computes the gate and, if asked, its slope.
func gated(name string, constants []string, f func(k *fusedKernel, slope bool)) fusedActivation {
	return fusedActivation{name, constants, func(k *fusedKernel) {
		f(k, false)
		k.mulv(k.u, k.u, k.gate)
	}, func(k *fusedKernel) {
		f(k, true)
		k.fma(k.gate, k.u, k.gateSlope)
		k.mulv(k.g, k.g, k.gate)
	}}
}

// ramp is the gate of the hard sigmoid.
func (k *fusedKernel) ramp(slope bool) {
	k.addv(k.gate, k.u, k.get(k.t[0], "three"))
	k.atLeast(k.gate, k.nought, k.t[0])
	k.atMost(k.gate, k.get(k.t[0], "six"), k.t[1])
	k.mulv(k.gate, k.gate, k.get(k.t[0], "sixth"))
	if slope {
		k.rampSlope()
	}
}

func (k *fusedKernel) rampSlope() {
	k.compare(k.holds, "gt", k.u, k.get(k.t[0], "minusThree"))
	k.keep(k.gateSlope, k.holds, k.get(k.t[0], "sixth"))
	k.compare(k.holds, "gt", k.get(k.t[0], "three"), k.u)
	k.keep(k.gateSlope, k.holds, k.gateSlope)
}

func (k *fusedKernel) logistic(slope bool) { k.squash(k.u, slope) }

// squash sets the gate to the sigmoid of v.
func (k *fusedKernel) squash(v vec, slope bool) {
	k.sigmoidOf(k.gate, v, k.t)
	if slope {
		k.subv(k.gateSlope, k.get(k.t[0], "one"), k.gate)
		k.mulv(k.gateSlope, k.gate, k.gateSlope)
	}
}

func (k *fusedKernel) cubicLogistic(slope bool) {
	parabola := func(factor string) vec {
		k.mulv(k.t[0], k.u, k.u)
		k.horner(k.t[0], k.get(k.t[1], factor), k.get(k.t[2], "geluLinear"), k.t[3])
		return k.t[0]
	}
	k.mulv(k.gate, k.u, parabola("geluCubic"))
	k.squash(k.gate, slope)
	if slope {
		k.mulv(k.gateSlope, k.gateSlope, parabola("geluCubic3"))
	}
}

func (k *fusedKernel) gaussian(bool) {
	density, tail, t, c, spare := k.gateSlope, k.gate, k.t[0], k.t[1], k.t[3]
	k.mulv(density, k.u, k.u)
	k.mulv(density, density, k.get(c, "minusHalf"))
	low := k.get(c, "normalLow")
	k.compare(k.holds, "gt", density, low)
	k.atLeast(density, low, spare)
	k.parts(density, k.t)
	k.horner(density, t, t, spare)
	k.mulv(density, density, k.get(c, "density"))
	k.keep(density, k.holds, density)

	one := k.get(k.t[2], "one")
	k.or(t, k.u, k.get(c, "sign"))
	k.horner(t, k.get(c, "minusP"), one, spare)
	k.divv(t, one, t)
	k.set(tail, "b5")
	for _, name := range []string{"b4", "b3", "b2", "b1"} {
		k.horner(tail, t, k.get(c, name), spare)
	}
	k.mulv(tail, tail, t)
	k.mulv(tail, tail, density)
	k.subv(t, one, tail)
	k.compare(k.holds, "gt", k.u, k.nought)
	k.choose(k.gate, k.holds, t, tail)
}
