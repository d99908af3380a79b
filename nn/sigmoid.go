package nn

import "convoy/kernels"

// Sigmoid is 1/(1+e⁻ˣ).
type Sigmoid struct{}

func (Sigmoid) String() string   { return "Sigmoid" }
func (Sigmoid) typeName() string { return "sigmoid" }

var sigmoidSchema = newLayerSchema(Sigmoid{}, Shape{2, 3, 4}, "Sigmoid activation: 1 ÷ (1 + exp(−x)).")

func (Sigmoid) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return &activationOp{in, kernels.Sigmoid, backwardNeedsOutputValues, kernels.SigmoidForward, kernels.SigmoidBackward}, nil
}
