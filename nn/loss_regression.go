package nn

import (
	"errors"
	"fmt"
	"math"

	"convoy/kernels"
)

// Regression is a loss for numeric targets (see Targets.Numbers). An example's
// loss is the mean over its outputs, as in PyTorch. The counts of correct
// predictions are always 0.
type Regression int

// These constants select the regression loss. Each is a function of the
// residual r, which is the output minus the target.
const (
	// SquaredError is the square of the residual, like PyTorch's MSELoss.
	SquaredError Regression = iota
	// AbsoluteError is the absolute value of the residual, like PyTorch's
	// L1Loss.
	AbsoluteError
	// Huber is r²/2 for a residual |r| ≤ 1, and |r| − ½ for larger residuals,
	// like PyTorch's HuberLoss.
	Huber
)

func (l Regression) String() string {
	return map[Regression]string{SquaredError: "squared-error", AbsoluteError: "absolute-error", Huber: "huber"}[l]
}

func (l Regression) buildLossFunc(lastOp operator) (lossFunc, error) {
	switch {
	case l.String() == "":
		return nil, fmt.Errorf("number %d is not a regression loss", int(l))
	case lastOp.traits().lowestOutputIsBest:
		return nil, errors.New("the network ends in an RBF layer, which chooses one class: for regression, take a network that ends in a linear layer")
	}
	return l.computeLosses, nil
}

// computeLosses computes each example's regression loss, and the gradient gy of
// the outputs unless gy is nil. It uses only one thread, because the work is
// too small to divide.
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

// lossAndDerivative returns the regression loss of a residual (output minus
// target), and the loss's derivative. A NaN residual gives NaN for both.
func (l Regression) lossAndDerivative(residual float64) (loss, slope float64) {
	switch size := math.Abs(residual); {
	case l == SquaredError:
		return float64(residual * residual), 2 * residual
	case l == Huber && size <= 1, size == 0:
		return float64(residual * residual / 2), residual
	case l == Huber:
		return size - 0.5, residual / size
	default:
		return size, residual / size
	}
}
