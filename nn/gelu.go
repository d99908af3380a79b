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

func (GELU) kind() string { return "gelu" }

var geluForm = newForm(GELU{}, Shape{2, 3, 4}, "GELU activation: x·Φ(x), where Φ is the standard normal CDF.",
	truth("tanh", func(l *GELU) *bool { return &l.Tanh }, "Uses the approximation by tanh."),
)

func (l GELU) activation() kernels.FusedActivation {
	if l.Tanh {
		return kernels.FusedActivation{Kind: kernels.FusedGELUTanh}
	}
	return kernels.FusedActivation{Kind: kernels.FusedGELU}
}

func (l GELU) bind(_ *binder, in Shape) (operator, error) {
	return newChannelwise(in, 1, l.activation()), nil
}
