package nn

import "convoy/kernels"

// SiLU is x·sigmoid(x), also called swish (Elfwing, Uchibe and Doya, "Sigmoid-weighted
// linear units", 2017).
type SiLU struct{}

func (SiLU) String() string   { return "SiLU" }
func (SiLU) typeName() string { return "silu" }
func (SiLU) fusedActivation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedSiLU}
}

var siluSchema = newLayerSchema(SiLU{}, Shape{2, 3, 4}, "SiLU (swish) activation: x·sigmoid(x).")

func (l SiLU) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return newConstantScaleOp(in, 1, l.fusedActivation()), nil
}
