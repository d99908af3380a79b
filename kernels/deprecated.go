package kernels

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// SGD is one step of stochastic gradient descent.
//
// Deprecated: call Descend from a Rule.
type SGD struct {
	LR, Momentum, Decay float32
	Nesterov            bool
	Scale               float32 // multiplies the gradient
}

// Update calls Descend with the settings of s.
func (s SGD) Update(b *Block) { Descend(b, s.Momentum, s.Nesterov) }

func (s SGD) scalars() Scalars { return Scalars{Scale: s.Scale, LR: s.LR, Decay: s.Decay} }

// slots returns the optimizer's slots: the velocity, or none without momentum. op is the
// caller's name for a panic.
func (s SGD) slots(op string, params, velocity []float32) [][]float32 {
	if s.Momentum == 0 {
		return nil
	}
	tensor.Length(op, "velocity", len(velocity), len(params))
	return [][]float32{velocity}
}

// Update applies one step of s to params and velocity. The goroutines of p share the work. If
// p is nil, the caller's goroutine does it all.
//
// Deprecated: use Apply.
func Update(p *Pool, s SGD, params, velocity, grad []float32) {
	const op = "Update"
	tensor.Length(op, "grad", len(grad), len(params))
	slots := s.slots(op, params, velocity)
	if p == nil {
		Apply(s, s.scalars(), params, slots, 0, grad)
		return
	}
	p.Run((len(params)+threads.TaskFloats-1)/threads.TaskFloats, func(task int) {
		low := task * threads.TaskFloats
		Apply(s, s.scalars(), params, slots, low, grad[low:min(low+threads.TaskFloats, len(grad))])
	})
}

// Update applies one step of s with this gradient to a window of the layer's parameters, which
// begins with parameter first, and to the same window of the velocity.
//
// Deprecated: use Apply.
func (f *LinearFactors) Update(s SGD, params, velocity []float32, first int) {
	f.Apply(s, s.scalars(), params, s.slots("LinearFactors.Update", params, velocity), 0, len(params), first)
}

// These are the former names of fused activations.
//
// Deprecated: use FusedActivation and FusedKind.
type (
	Curve     = FusedActivation
	CurveKind = FusedKind
)

// Deprecated: use FusedIdentity and the other values of FusedKind.
const (
	CurveIdentity = FusedIdentity
	CurveReLU     = FusedReLU
	CurveReLU6    = FusedReLU6
	CurveLeaky    = FusedLeaky
	CurveSiLU     = FusedSiLU
	CurveGELU     = FusedGELU
	CurveGELUTanh = FusedGELUTanh
)
