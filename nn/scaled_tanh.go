package nn

import "convoy/kernels"

// ScaledTanh is 1.7159·tanh(2x/3), the squashing function of LeCun, Bottou, Bengio
// and Haffner, "Gradient-based learning applied to document recognition", 1998,
// appendix A.
type ScaledTanh struct{}

func (ScaledTanh) String() string   { return "ScaledTanh" }
func (ScaledTanh) typeName() string { return "scaled_tanh" }

var scaledTanhSchema = newLayerSchema(ScaledTanh{}, Shape{2, 3, 4}, "LeNet-5's activation: 1.7159·tanh(2x/3).")

func (ScaledTanh) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return &activationOp{in, kernels.ScaledTanh, backwardNeedsOutputValues, kernels.ScaledTanhForward, kernels.ScaledTanhBackward}, nil
}
