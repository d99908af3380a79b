package nn

import (
	"errors"
	"fmt"

	"convoy/kernels"
)

// A Loss is the function that training minimises. It also decides which output
// is the predicted class. A Loss is defined for one example, and Pass sums the
// losses of a batch.
type Loss interface {
	// buildLossFunc returns the function that computes this loss for a network
	// that ends in the operator lastOp. It returns an error if the loss does
	// not suit that operator's outputs.
	buildLossFunc(lastOp operator) (lossFunc, error)
	// String returns the loss's name in job files, such as "cross-entropy".
	String() string
}

// A lossFunc computes each example's loss from the network's outputs y, and the
// gradient gy of those outputs unless gy is nil. It returns the top-1 and top-5
// counts. t maps the labels to label sets or regression targets, and holds the
// class weights.
type lossFunc func(p *kernels.Pool, classes int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits

// buildLossOrDefault returns the loss l and the function that computes it, for
// a network that ends in lastOp. If l is nil, it uses Discriminative after an
// RBF layer, and CrossEntropy otherwise.
func buildLossOrDefault(l Loss, lastOp operator) (Loss, lossFunc, error) {
	if l == nil {
		l = CrossEntropy{}
		if lastOp.traits().lowestOutputIsBest {
			l = Discriminative{}
		}
	}
	f, err := l.buildLossFunc(lastOp)
	if err != nil {
		return nil, nil, fmt.Errorf("loss %s: %w", l, err)
	}
	return l, f, nil
}

// CrossEntropy is the softmax cross-entropy loss, in natural logarithms. The
// predicted class has the highest output. It is the default loss for networks
// that end in logits.
type CrossEntropy struct {
	// Smoothing is the fraction of the target probability that is spread evenly
	// over all classes, like label_smoothing in PyTorch.
	Smoothing float32
}

func (CrossEntropy) String() string { return "cross-entropy" }

func (l CrossEntropy) buildLossFunc(lastOp operator) (lossFunc, error) {
	if err := checkLabelSmoothing(l.Smoothing); err != nil {
		return nil, err
	}
	switch penalties := lastOp.traits().lowestOutputIsBest; {
	case l.Smoothing > 0 && penalties:
		return nil, errors.New("the network ends in an RBF layer, whose outputs are penalties: leave out label_smoothing")
	case l.Smoothing > 0:
		return withClassWeights(kernels.SmoothedCrossEntropy(l.Smoothing)), nil
	case penalties:
		return nil, fmt.Errorf("the network ends in an RBF layer, whose outputs are penalties: choose %s or %s", Discriminative{}, SquaredDistance{})
	}
	return withClassWeights(kernels.SoftmaxCrossEntropy), nil
}

func checkLabelSmoothing(smoothing float32) error {
	if !(smoothing >= 0 && smoothing < 1) {
		return fmt.Errorf("label smoothing %v: want 0 to below 1", smoothing)
	}
	return nil
}
