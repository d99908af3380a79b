package nn

import (
	"errors"
	"fmt"

	"convoy/kernels"
)

// A Loss is what training minimises. It also decides which output is the answer. It
// belongs to one example; Pass adds up the losses.
type Loss interface {
	// buildLossFunc returns the kernel for a network whose last operator is end, or an error if
	// the loss does not fit such a network.
	buildLossFunc(end operator) (lossFunc, error)
	// String returns the name that a job file uses.
	String() string
}

// A lossFunc is like kernels.SoftmaxCrossEntropy, with what the labels stand for.
type lossFunc func(p *kernels.Pool, classes int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits

// buildLossOrDefault binds l, or the default for a network that ends in end if l is nil.
func buildLossOrDefault(l Loss, end operator) (Loss, lossFunc, error) {
	if l == nil {
		l = CrossEntropy{}
		if end.traits().lowestOutputIsBest {
			l = Discriminative{}
		}
	}
	f, err := l.buildLossFunc(end)
	if err != nil {
		return nil, nil, fmt.Errorf("loss %s: %w", l, err)
	}
	return l, f, nil
}

// CrossEntropy is the cross-entropy of the outputs' softmax, in natural logarithms. The
// greatest output is the answer. It is the default for networks that end in logits.
type CrossEntropy struct {
	// Smoothing is the share of the target that is spread evenly over all classes, as
	// label_smoothing in PyTorch.
	Smoothing float32
}

func (CrossEntropy) String() string { return "cross-entropy" }

func (l CrossEntropy) buildLossFunc(end operator) (lossFunc, error) {
	if err := checkLabelSmoothing(l.Smoothing); err != nil {
		return nil, err
	}
	switch penalties := end.traits().lowestOutputIsBest; {
	case l.Smoothing > 0 && penalties:
		return nil, errors.New("the network ends in an RBF layer, whose outputs are penalties: leave out label_smoothing")
	case l.Smoothing > 0:
		return withClassWeights(kernels.SmoothedCrossEntropy(l.Smoothing)), nil
	case penalties:
		return nil, fmt.Errorf("the network ends in an RBF layer, whose outputs are penalties: choose %s or %s", Discriminative{}, SquaredDistance{})
	}
	return withClassWeights(kernels.SoftmaxCrossEntropy), nil
}

func checkLabelSmoothing(share float32) error {
	if !(share >= 0 && share < 1) {
		return fmt.Errorf("label smoothing %v: want 0 to below 1", share)
	}
	return nil
}
