package nn

import (
	"fmt"
	"math"
	"math/bits"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/kernels"
)

// StandardizedLinear is a fully connected layer that first standardises each
// input to mean 0 and variance 1. As the head of a frozen backbone, it is
// scikit-learn's StandardScaler followed by LogisticRegression. So one weight
// penalty and one learning rate suit all features and data sets. Its weights
// start at 0, which suits only a network's last layer.
//
// Unlike BatchNorm, the layer never normalises with the statistics of a
// micro-batch, so training and evaluation compute the same function. The
// tensors input_mean and input_var are averages over all steps so far. Each
// step measures the variance about the mean of the earlier steps. While an
// input's mean is still 0, its variance stays unchanged.
type StandardizedLinear struct {
	// Out is the number of outputs of the fully connected layer.
	Out int
}

func (l StandardizedLinear) String() string { return fmt.Sprintf("Linear %d, standardised", l.Out) }
func (StandardizedLinear) typeName() string { return "standardized_linear" }

var standardizedLinearSchema = newLayerSchema(StandardizedLinear{Out: 5}, Shape{7, 1, 1},
	"A last fully connected layer that standardises its inputs by their mean and variance over all training steps.",
	channelCountAttribute("out", func(l *StandardizedLinear) *int { return &l.Out }, "Number of outputs."),
)

func (l StandardizedLinear) buildOp(b *opBuilder, in Shape) (operator, error) {
	op, err := Linear{Out: l.Out, Init: Gaussian(0, 0)}.buildOp(b, in)
	if err != nil {
		return nil, err
	}
	return &standardizedLinearOp{
		linear: op.(*linearOp), standardisationKernel: kernels.NewChannelwise(in.C, 1),
		inputMean: b.addRunningStatTensor("input_mean", 0, 0, in.C), inputVariance: b.addRunningStatTensor("input_var", 1, 0, in.C),
	}, nil
}

// Fold folds the input standardisation into the weights and the bias. A plain
// Linear layer with the results computes the same function, except for
// rounding. The arguments are the StandardizedLinear layer's four tensors.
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
	return float32(1 / math.Sqrt(float64(variance)+defaultNormEpsilon))
}

// standardizedLinearOp is the operator of a fully connected layer that first
// standardises each input feature with a stored mean and variance.
type standardizedLinearOp struct {
	linear                     *linearOp
	inputMean, inputVariance   paramRange
	standardisationKernel      *kernels.Channelwise
	inverseStdDevs, zeroShifts []float32
	// standardisedInput holds the input after standardisation to mean 0 and
	// variance 1, which the fully connected operator reads.
	standardisedInput []float32
	// inputStatsTreeSumBuffers holds the input statistics while they are summed over the
	// micro-batches. The first buffer gets the total, and each further buffer
	// serves one level of the reduction tree.
	inputStatsTreeSumBuffers [][]float32
}

func (s *standardizedLinearOp) outShape() Shape         { return s.linear.outShape() }
func (s *standardizedLinearOp) traits() opTraits        { return opTraits{} }
func (s *standardizedLinearOp) fillSummaryInfo(i *Info) { s.linear.fillSummaryInfo(i) }

func (s *standardizedLinearOp) memoryBytes(microBatchOffsets []int) (packedBytes, activationBytes int) {
	packedBytes, _ = s.linear.memoryBytes(microBatchOffsets)
	return packedBytes, 4 * s.linear.geometry.I * microBatchOffsets[len(microBatchOffsets)-1]
}

func (s *standardizedLinearOp) prepareWeights(r *runContext) {
	s.linear.prepareWeights(r)
	s.standardisationKernel.Set(s.standardisationCoefficients(r))
}

// standardisationCoefficients returns the vectors with which (x − mean)·scale + shift standardises the inputs.
func (s *standardizedLinearOp) standardisationCoefficients(r *runContext) (mean, scale, shift []float32) {
	s.inverseStdDevs, s.zeroShifts = floats.Grown(s.inverseStdDevs, s.linear.geometry.I), floats.Grown(s.zeroShifts, s.linear.geometry.I)
	for i, variance := range s.inputVariance.slice(r.params) {
		s.inverseStdDevs[i], s.zeroShifts[i] = inverseStdDev(variance), 0
	}
	return s.inputMean.slice(r.params), s.inverseStdDevs, s.zeroShifts
}

func (s *standardizedLinearOp) standardisedInputMaps(r *runContext) kernels.Maps {
	return r.mapsInBuffer(&s.standardisedInput, Shape{s.linear.geometry.I, 1, 1})
}

func (s *standardizedLinearOp) forward(r *runContext, x, y kernels.Maps) {
	s.standardisationKernel.Forward(r.pool, r.numExamples, kernels.FusedActivation{}, x, kernels.Maps{}, s.standardisedInputMaps(r))
	s.linear.forward(r, s.standardisedInputMaps(r), y)
}

func (s *standardizedLinearOp) backward(r *runContext, x, y, gy, gx kernels.Maps, _ bool) {
	if !s.inputMean.frozen {
		s.writeInputStatsToGradBuffer(r, x)
	}
	s.linear.backward(r, s.standardisedInputMaps(r), y, gy, gx, false)
	if s.linear.needsInputGrad {
		s.standardisationKernel.Backward(r.pool, r.numExamples, kernels.FusedActivation{}, x, kernels.Maps{}, gx, gx, false)
	}
}

// writeInputStatsToGradBuffer sums the inputs x, and their squared deviations from the
// running mean, over all examples. It writes the sums into the gradient vector,
// from which the update step computes the new running mean and variance.
func (s *standardizedLinearOp) writeInputStatsToGradBuffer(r *runContext, x kernels.Maps) {
	mean, variance := s.inputMean.slice(r.params), s.inputVariance.slice(r.params)
	n, all := len(mean), tree.Node{High: len(r.microBatchOffsets) - 1}
	for len(s.inputStatsTreeSumBuffers) < bits.Len(uint(all.High)) {
		s.inputStatsTreeSumBuffers = append(s.inputStatsTreeSumBuffers, make([]float32, 2*n))
	}
	tree.Sum(all, s.inputStatsTreeSumBuffers[0], s.inputStatsTreeSumBuffers[1:], func(m int, sums []float32) bool {
		clear(sums)
		for e := r.microBatchOffsets[m]; e < r.microBatchOffsets[m+1]; e++ {
			for i, v := range x.V[e*x.Pitch:][:n] {
				square := variance[i]
				if mean[i] != 0 {
					square = float32((v - mean[i]) * (v - mean[i]))
				}
				sums[i], sums[n+i] = sums[i]+v, sums[n+i]+square
			}
		}
		return r.microBatchOffsets[m] < r.microBatchOffsets[m+1]
	})
	copy(r.paramGrad(s.inputMean), s.inputStatsTreeSumBuffers[0][:n])
	copy(r.paramGrad(s.inputVariance), s.inputStatsTreeSumBuffers[0][n:])
}
