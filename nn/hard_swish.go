package nn

import "convoy/kernels"

// HardSwish is x·HardSigmoid(x) (Howard et al., "Searching for MobileNetV3", 2019, section 5.2).
// Its derivative is 0 at −3 and 1 at 3, as in PyTorch.
type HardSwish struct{}

func (HardSwish) String() string { return "HardSwish" }
func (HardSwish) kind() string   { return "hard_swish" }
func (HardSwish) activation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedHardSwish}
}

var hardSwishForm = newForm(HardSwish{}, Shape{8, 3, 4}, "Hard swish activation: x·min(max(x + 3, 0), 6)/6.")

func (l HardSwish) bind(_ *binder, in Shape) (operator, error) {
	return newChannelwise(in, 1, l.activation()), nil
}
