package nn

import (
	"fmt"
	"math"
	"math/bits"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/kernels"
)

// StandardizedLinear is a fully connected layer that first brings each input to mean 0 and
// variance 1. As the head of a frozen backbone it is scikit-learn's StandardScaler followed by
// LogisticRegression, so one penalty and one learning rate suit all features and data sets. Its
// weights start at 0, which suits only a network's last layer.
//
// Unlike BatchNorm it never uses the statistics of a micro-batch, so training and evaluation
// compute the same function. The tensors input_mean and input_var are averages over all steps so
// far. A step measures the variance about the mean of the steps before it. While a mean is still
// 0, its variance stays as it is.
type StandardizedLinear struct {
	Out int // values
}

func (l StandardizedLinear) String() string { return fmt.Sprintf("Linear %d, standardised", l.Out) }
func (StandardizedLinear) typeName() string { return "standardized_linear" }

var standardizedLinearSchema = newLayerSchema(StandardizedLinear{Out: 5}, Shape{7, 1, 1},
	"A last fully connected layer that standardises its inputs by their mean and variance over all training steps.",
	channelsAttribute("out", func(l *StandardizedLinear) *int { return &l.Out }, "Number of outputs."),
)

func (l StandardizedLinear) buildOp(b *opBuilder, in Shape) (operator, error) {
	op, err := Linear{Out: l.Out, Init: Gaussian(0, 0)}.buildOp(b, in)
	if err != nil {
		return nil, err
	}
	return &standardizedLinearOp{
		linear: op.(*linearOp), scaler: kernels.NewChannelwise(in.C, 1),
		mean: b.addRunningStat("input_mean", 0, 0, in.C), variance: b.addRunningStat("input_var", 1, 0, in.C),
	}, nil
}

// Fold returns the weights and the bias of the Linear layer that computes the same, except for
// rounding. Its arguments are the layer's four tensors.
func (l StandardizedLinear) Fold(weights, bias, mean, variance []float32) (foldedWeights, foldedBias []float32) {
	for o, b := range bias {
		sum := float64(b)
		for i, w := range weights[o*len(mean):][:len(mean)] {
			w *= inverseStdDev(variance[i])
			foldedWeights, sum = append(foldedWeights, w), sum-float64(float64(w)*float64(mean[i]))
		}
		foldedBias = append(foldedBias, float32(sum))
	}
	return foldedWeights, foldedBias
}

func inverseStdDev(variance float32) float32 {
	return float32(1 / math.Sqrt(float64(variance)+defaultEpsilon))
}

type standardizedLinearOp struct {
	linear                *linearOp
	mean, variance        paramRange
	scaler                *kernels.Channelwise
	inverseStdDevs, zeros []float32
	standardisedInput     []float32   // the input of linear
	treeSumBuffers        [][]float32 // of a node of micro-batches, and of each level below it
}

func (s *standardizedLinearOp) outShape() Shape  { return s.linear.outShape() }
func (s *standardizedLinearOp) traits() opTraits { return opTraits{} }
func (s *standardizedLinearOp) fillInfo(i *Info) { s.linear.fillInfo(i) }

func (s *standardizedLinearOp) memoryBytes(cuts []int) (packed, activations int) {
	packed, _ = s.linear.memoryBytes(cuts)
	return packed, 4 * s.linear.geometry.I * cuts[len(cuts)-1]
}

func (s *standardizedLinearOp) packWeights(r *runContext) {
	s.linear.packWeights(r)
	s.inverseStdDevs, s.zeros = floats.Grown(s.inverseStdDevs, s.linear.geometry.I), floats.Grown(s.zeros, s.linear.geometry.I)
	for i, variance := range s.variance.slice(r.params) {
		s.inverseStdDevs[i], s.zeros[i] = inverseStdDev(variance), 0
	}
	s.scaler.Set(s.mean.slice(r.params), s.inverseStdDevs, s.zeros)
}

func (s *standardizedLinearOp) standardisedInputMaps(r *runContext) kernels.Maps {
	return r.mapsInBuffer(&s.standardisedInput, Shape{s.linear.geometry.I, 1, 1})
}

func (s *standardizedLinearOp) forward(r *runContext, x, y kernels.Maps) {
	s.scaler.Forward(r.pool, r.numExamples, kernels.FusedActivation{}, x, kernels.Maps{}, s.standardisedInputMaps(r))
	s.linear.forward(r, s.standardisedInputMaps(r), y)
}

func (s *standardizedLinearOp) backward(r *runContext, x, y, gy, gx kernels.Maps, _ bool) {
	if !s.mean.frozen {
		s.writeInputStats(r, x)
	}
	s.linear.backward(r, s.standardisedInputMaps(r), y, gy, gx, false)
	if s.linear.needsInputGrad {
		s.scaler.Backward(r.pool, r.numExamples, kernels.FusedActivation{}, x, kernels.Maps{}, gx, gx, false)
	}
}

// writeInputStats writes the sums of the inputs, and of their squared distances from the mean.
func (s *standardizedLinearOp) writeInputStats(r *runContext, x kernels.Maps) {
	mean, variance := s.mean.slice(r.params), s.variance.slice(r.params)
	n, all := len(mean), tree.Node{High: len(r.microBatchCuts) - 1}
	for len(s.treeSumBuffers) < bits.Len(uint(all.High)) {
		s.treeSumBuffers = append(s.treeSumBuffers, make([]float32, 2*n))
	}
	tree.Sum(all, s.treeSumBuffers[0], s.treeSumBuffers[1:], func(m int, sums []float32) bool {
		clear(sums)
		for e := r.microBatchCuts[m]; e < r.microBatchCuts[m+1]; e++ {
			for i, v := range x.V[e*x.Pitch:][:n] {
				square := variance[i]
				if mean[i] != 0 {
					square = float32((v - mean[i]) * (v - mean[i]))
				}
				sums[i], sums[n+i] = sums[i]+v, sums[n+i]+square
			}
		}
		return r.microBatchCuts[m] < r.microBatchCuts[m+1]
	})
	copy(r.paramGrad(s.mean), s.treeSumBuffers[0][:n])
	copy(r.paramGrad(s.variance), s.treeSumBuffers[0][n:])
}
