package nn

import "convoy/kernels"

// ReLU6 is min(max(x, 0), 6); its gradient at 0 and at 6 is 0.
type ReLU6 struct{}

func (ReLU6) String() string   { return "ReLU6" }
func (ReLU6) typeName() string { return "relu6" }
func (ReLU6) fusedActivation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedReLU6}
}

var relu6Schema = newLayerSchema(ReLU6{}, Shape{8, 4, 5}, "ReLU6 activation: min(max(x, 0), 6).")

func (l ReLU6) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return newConstantScaleOp(in, 1, l.fusedActivation()), nil
}
