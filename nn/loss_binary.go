package nn

import (
	"errors"

	"convoy/kernels"
)

// BinaryCrossEntropy is the loss for multi-label classification (see
// Targets.Sets). It is the sum over the classes of the cross-entropy of each
// output's sigmoid. PyTorch's BCEWithLogitsLoss takes the mean instead, so its
// learning rate has to grow with the number of classes. The predicted classes
// are those with a positive output.
type BinaryCrossEntropy struct {
	// Smoothing moves each binary target this fraction of the way towards ½,
	// like label_smoothing in Keras.
	Smoothing float32
}

func (BinaryCrossEntropy) String() string { return "binary-cross-entropy" }

func (l BinaryCrossEntropy) buildLossFunc(lastOp operator) (lossFunc, error) {
	if lastOp.traits().lowestOutputIsBest {
		return nil, errors.New("the network ends in an RBF layer, which chooses one class: for several labels, take a network that ends in a linear layer")
	}
	return func(p *kernels.Pool, classes int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits {
		return kernels.BinaryCrossEntropy(p, classes, y, labels, kernels.BinaryTargets{Sets: t.Sets, Positive: t.Weights, Smoothing: l.Smoothing}, losses, gy)
	}, checkLabelSmoothing(l.Smoothing)
}
