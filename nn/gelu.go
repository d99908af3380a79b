package nn

import "convoy/kernels"

// GELU is the activation x·Φ(x), where Φ is the standard normal CDF (Hendrycks
// and Gimpel, "Gaussian error linear units", 2016).
type GELU struct {
	// Tanh selects the tanh approximation of GELU, like approximate="tanh" in
	// PyTorch.
	Tanh bool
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
	return newConstantScaleOp(in, 1, l.fusedActivation()), nil
}
