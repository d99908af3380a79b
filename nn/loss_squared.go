package nn

import "convoy/kernels"

// SquaredDistance is the squared Euclidean distance between the outputs and a target,
// which is 1 for the label and 0 for the other classes. The greatest output is the
// answer. After an RBF layer it is the layer's output for the label: the distance of the
// layer's input to the label's code (LeCun et al., 1998, equation 8, the "mean squared
// error"). Then the least output is the answer.
type SquaredDistance struct{}

func (SquaredDistance) String() string { return "squared-distance" }

func (SquaredDistance) buildLossFunc(end operator) (lossFunc, error) {
	if end.traits().lowestOutputIsBest {
		return withClassWeights(kernels.RightPenalty), nil
	}
	return withClassWeights(kernels.SquaredDistance), nil
}
