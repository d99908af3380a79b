package nn

import "convoy/kernels"

// SiLU is x·sigmoid(x), also called swish (Elfwing, Uchibe and Doya, "Sigmoid-weighted
// linear units", 2017).
type SiLU struct{}

func (SiLU) String() string { return "SiLU" }
func (SiLU) kind() string   { return "silu" }
func (SiLU) activation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedSiLU}
}

var siluForm = newForm(SiLU{}, Shape{2, 3, 4}, "SiLU (swish) activation: x·sigmoid(x).")

func (l SiLU) bind(_ *binder, in Shape) (operator, error) {
	return newChannelwise(in, 1, l.activation()), nil
}
