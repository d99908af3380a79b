package nn

import "convoy/kernels"

// HardSwish is x·HardSigmoid(x) (Howard et al., "Searching for MobileNetV3", 2019, section 5.2).
// Its derivative is 0 at −3 and 1 at 3, as in PyTorch.
type HardSwish struct{}

func (HardSwish) String() string   { return "HardSwish" }
func (HardSwish) typeName() string { return "hard_swish" }
func (HardSwish) fusedActivation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedHardSwish}
}

var hardSwishSchema = newLayerSchema(HardSwish{}, Shape{8, 3, 4}, "Hard swish activation: x·min(max(x + 3, 0), 6)/6.")

func (l HardSwish) buildOp(_ *opBuilder, in Shape) (operator, error) {
	return newConstantScaleOp(in, 1, l.fusedActivation()), nil
}
