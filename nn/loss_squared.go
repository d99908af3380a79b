package nn

import "convoy/kernels"

// SquaredDistance is a classification loss: the squared Euclidean distance
// between the outputs and the label's one-hot vector. The predicted class has
// the highest output.
//
// After an RBF layer, the loss is that layer's output for the label: the
// squared distance between the layer's input and the class's centre (LeCun et
// al., 1998, equation 8, the "mean squared error"). The predicted class then
// has the lowest output.
type SquaredDistance struct{}

func (SquaredDistance) String() string { return "squared-distance" }

func (SquaredDistance) buildLossFunc(lastOp operator) (lossFunc, error) {
	if lastOp.traits().lowestOutputIsBest {
		return withClassWeights(kernels.RightPenalty), nil
	}
	return withClassWeights(kernels.SquaredDistance), nil
}
