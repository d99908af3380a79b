package nn

import (
	"errors"

	"convoy/kernels"
)

// Discriminative is the loss of LeCun et al., 1998, equation 9, and the default
// for networks that end in an RBF layer. Such a layer outputs a penalty (a
// squared distance) for each class, and the predicted class has the lowest
// penalty. The loss is the penalty of the label's class, plus the logarithm of
// Σ e⁻ʸ over the penalties y of all classes and of a constant "rubbish" class
// (kernels.RubbishPenalty). The second term raises the penalties of the wrong
// classes.
type Discriminative struct{}

func (Discriminative) String() string { return "rbf" }

func (Discriminative) buildLossFunc(lastOp operator) (lossFunc, error) {
	if !lastOp.traits().lowestOutputIsBest {
		return nil, errors.New("it compares the penalties of an RBF layer, which the network does not end in: choose cross-entropy or squared-distance")
	}
	return withClassWeights(kernels.DiscriminativePenalty), nil
}
