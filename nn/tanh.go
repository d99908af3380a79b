package nn

import "convoy/kernels"

// Tanh is the hyperbolic tangent.
type Tanh struct{}

func (Tanh) String() string   { return "Tanh" }
func (Tanh) typeName() string { return "tanh" }

var tanhSchema = newLayerSchema(Tanh{}, Shape{2, 3, 4}, "Hyperbolic tangent.")

func (Tanh) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return &activationOp{in, kernels.Tanh, backwardNeedsOutputValues, kernels.TanhForward, kernels.TanhBackward}, nil
}
