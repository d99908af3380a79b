package nn

import (
	"errors"
	"fmt"
	"math"

	"convoy/kernels"
)

// Regression is a loss for numeric targets: see Targets.Numbers. An example's loss is the mean over its
// targets, as in PyTorch. No answer counts as correct.
type Regression int

// These are the losses of a residual r, the output minus the target.
const (
	SquaredError  Regression = iota // r², as MSELoss
	AbsoluteError                   // |r|, as L1Loss
	Huber                           // r²/2 up to |r| = 1, and |r| − ½ beyond, as HuberLoss
)

func (l Regression) String() string {
	return map[Regression]string{SquaredError: "squared-error", AbsoluteError: "absolute-error", Huber: "huber"}[l]
}

func (l Regression) buildLossFunc(end operator) (lossFunc, error) {
	switch {
	case l.String() == "":
		return nil, fmt.Errorf("number %d is not a regression loss", int(l))
	case end.traits().lowestOutputIsBest:
		return nil, errors.New("the network ends in an RBF layer, which chooses one class: for regression, take a network that ends in a linear layer")
	}
	return l.computeLosses, nil
}

// computeLosses is a lossFunc. It has too little work for a second thread.
func (l Regression) computeLosses(_ *kernels.Pool, outputs int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits {
	for i, label := range labels {
		sum := 0.0
		for j := range outputs {
			loss, slope := l.lossAndDerivative(float64(y[i*outputs+j]) - t.regressionTarget(label, j, outputs))
			sum += loss
			if gy != nil {
				gy[i*outputs+j] = float32(slope / float64(outputs))
			}
		}
		losses[i] = sum / float64(outputs)
	}
	return kernels.Hits{}
}

// lossAndDerivative returns the loss of a residual, and its derivative. A NaN stays one in both.
func (l Regression) lossAndDerivative(r float64) (loss, slope float64) {
	switch size := math.Abs(r); {
	case l == SquaredError:
		return float64(r * r), 2 * r
	case l == Huber && size <= 1, size == 0:
		return float64(r * r / 2), r
	case l == Huber:
		return size - 0.5, r / size
	default:
		return size, r / size
	}
}
