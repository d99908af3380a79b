package nn

import (
	"errors"

	"convoy/kernels"
)

// Discriminative is the criterion of LeCun et al., 1998, equation 9, for networks that
// end in an RBF layer: the penalty of the label's class, plus the logarithm of Σ e⁻ʸ over
// the penalties y of all classes and of rubbish (kernels.RubbishPenalty). The second term
// raises the penalties of the other classes. The least penalty is the answer. It is the
// default for such networks.
type Discriminative struct{}

func (Discriminative) String() string { return "rbf" }

func (Discriminative) buildLossFunc(end operator) (lossFunc, error) {
	if !end.traits().lowestOutputIsBest {
		return nil, errors.New("it compares the penalties of an RBF layer, which the network does not end in: choose cross-entropy or squared-distance")
	}
	return withClassWeights(kernels.DiscriminativePenalty), nil
}
