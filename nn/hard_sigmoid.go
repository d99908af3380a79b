package nn

import "convoy/kernels"

// HardSigmoid is min(max(x + 3, 0), 6)/6. Its derivative is 0 at −3 and at 3, as in PyTorch.
type HardSigmoid struct{}

func (HardSigmoid) String() string { return "HardSigmoid" }
func (HardSigmoid) kind() string   { return "hard_sigmoid" }
func (HardSigmoid) activation() kernels.FusedActivation {
	return kernels.FusedActivation{Kind: kernels.FusedHardSigmoid}
}

var hardSigmoidForm = newForm(HardSigmoid{}, Shape{8, 3, 4}, "Hard sigmoid activation: min(max(x + 3, 0), 6)/6.")

func (l HardSigmoid) bind(_ *binder, in Shape) (operator, error) {
	return newChannelwise(in, 1, l.activation()), nil
}
