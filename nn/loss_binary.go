package nn

import (
	"errors"

	"convoy/kernels"
)

// BinaryCrossEntropy is the loss for multi-label classification: see Targets. It is the sum over
// the classes of the cross-entropy of each output's sigmoid. PyTorch's BCEWithLogitsLoss takes
// the mean, with which a learning rate would have to grow with the number of classes. The answer
// is the classes with a positive output.
type BinaryCrossEntropy struct {
	// Smoothing moves each target this share of the way to ½, as label_smoothing in Keras.
	Smoothing float32
}

func (BinaryCrossEntropy) String() string { return "binary-cross-entropy" }

func (l BinaryCrossEntropy) buildLossFunc(end operator) (lossFunc, error) {
	if end.traits().lowestOutputIsBest {
		return nil, errors.New("the network ends in an RBF layer, which chooses one class: for several labels, take a network that ends in a linear layer")
	}
	return func(p *kernels.Pool, classes int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits {
		return kernels.BinaryCrossEntropy(p, classes, y, labels, kernels.BinaryTargets{Sets: t.Sets, Positive: t.Weights, Smoothing: l.Smoothing}, losses, gy)
	}, checkLabelSmoothing(l.Smoothing)
}
