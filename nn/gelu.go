package nn

import "convoy/kernels"

// GELU is x·Φ(x), with the normal distribution Φ (Hendrycks and Gimpel, "Gaussian error
// linear units", 2016).
type GELU struct {
	Tanh bool // approximate Φ by the paper's formula with tanh
}

func (l GELU) String() string {
	if l.Tanh {
		return "GELU, by tanh"
	}
	return "GELU"
}

func (GELU) typeName() string { return "gelu" }

var geluSchema = newLayerSchema(GELU{}, Shape{2, 3, 4}, "GELU activation: x·Φ(x), where Φ is the standard normal CDF.",
	boolAttribute("tanh", func(l *GELU) *bool { return &l.Tanh }, "Uses the approximation by tanh."),
)

func (l GELU) fusedActivation() kernels.FusedActivation {
	if l.Tanh {
		return kernels.FusedActivation{Kind: kernels.FusedGELUTanh}
	}
	return kernels.FusedActivation{Kind: kernels.FusedGELU}
}

func (l GELU) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return newChannelAffineOp(in, 1, l.fusedActivation()), nil
}
