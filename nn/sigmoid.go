package nn

import "convoy/kernels"

// Sigmoid is 1/(1+e⁻ˣ).
type Sigmoid struct{}

func (Sigmoid) String() string { return "Sigmoid" }
func (Sigmoid) kind() string   { return "sigmoid" }

var sigmoidForm = newForm(Sigmoid{}, Shape{2, 3, 4}, "Sigmoid activation: 1 ÷ (1 + exp(−x)).")

func (Sigmoid) bind(_ *binder, in Shape) (operator, error) {
	return &elementwise{in, values, kernels.SigmoidForward, kernels.SigmoidBackward}, nil
}
