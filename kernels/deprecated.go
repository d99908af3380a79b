package kernels

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// SGD holds the hyperparameters of one step of stochastic gradient descent.
//
// Deprecated: call Descend from a Rule.
type SGD struct {
	LR, Momentum, Decay float32
	Nesterov            bool
	Scale               float32 // multiplies the gradient before the update
}

// Update applies one SGD step with the momentum settings of s to the parameters in b.
func (s SGD) Update(b *Block) { Descend(b, s.Momentum, s.Nesterov) }

func (s SGD) scalars() Scalars { return Scalars{Scale: s.Scale, LR: s.LR, Decay: s.Decay} }

// optimizerSlots returns the per-parameter state of SGD: the velocity, or nil without momentum. op names
// the calling operation in the panic for a velocity of the wrong length.
func (s SGD) optimizerSlots(op string, params, velocity []float32) [][]float32 {
	if s.Momentum == 0 {
		return nil
	}
	tensor.CheckLength(op, "velocity", len(velocity), len(params))
	return [][]float32{velocity}
}

// Update applies one SGD step to params and velocity. The goroutines of p share the work. If p is nil,
// the caller's goroutine does all of it.
//
// Deprecated: use Apply.
func Update(p *Pool, s SGD, params, velocity, grad []float32) {
	const op = "Update"
	tensor.CheckLength(op, "grad", len(grad), len(params))
	slots := s.optimizerSlots(op, params, velocity)
	if p == nil {
		Apply(s, s.scalars(), params, slots, 0, grad)
		return
	}
	p.Run((len(params)+threads.TaskFloats-1)/threads.TaskFloats, func(task int) {
		low := task * threads.TaskFloats
		Apply(s, s.scalars(), params, slots, low, grad[low:min(low+threads.TaskFloats, len(grad))])
	})
}

// Update applies one SGD step with the gradient f to a range of the layer's parameters. params and
// velocity hold that range, which begins at index first of the layer's parameters.
//
// Deprecated: use Apply.
func (f *LinearFactors) Update(s SGD, params, velocity []float32, first int) {
	f.Apply(s, s.scalars(), params, s.optimizerSlots("LinearFactors.Update", params, velocity), 0, len(params), first)
}

// Curve and CurveKind are the former names of FusedActivation and FusedKind.
//
// Deprecated: use FusedActivation and FusedKind.
type (
	Curve     = FusedActivation
	CurveKind = FusedKind
)

// These constants are the former names of the fused activation functions.
//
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
