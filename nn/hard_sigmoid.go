package nn

import "convoy/kernels"

// HardSigmoid is min(max(x + 3, 0), 6)/6. Its derivative is 0 at −3 and at 3, as in PyTorch.
type HardSigmoid struct{}

func (HardSigmoid) String() string   { return "HardSigmoid" }
func (HardSigmoid) typeName() string { return "hard_sigmoid" }
func (HardSigmoid) fusedActivation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedHardSigmoid}
}

var hardSigmoidSchema = newLayerSchema(HardSigmoid{}, Shape{8, 3, 4}, "Hard sigmoid activation: min(max(x + 3, 0), 6)/6.")

func (l HardSigmoid) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return newConstantScaleOp(in, 1, l.fusedActivation()), nil
}
