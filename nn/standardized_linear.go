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
func (StandardizedLinear) kind() string     { return "standardized_linear" }

var standardizedLinearForm = newForm(StandardizedLinear{Out: 5}, Shape{7, 1, 1},
	"A last fully connected layer that standardises its inputs by their mean and variance over all training steps.",
	channels("out", func(l *StandardizedLinear) *int { return &l.Out }, "Number of outputs."),
)

func (l StandardizedLinear) bind(b *binder, in Shape) (operator, error) {
	op, err := Linear{Out: l.Out, Init: Gaussian(0, 0)}.bind(b, in)
	if err != nil {
		return nil, err
	}
	return &standardizedLinear{
		linear: op.(*linear), scaler: kernels.NewChannelwise(in.C, 1),
		mean: b.statistic("input_mean", 0, 0, in.C), variance: b.statistic("input_var", 1, 0, in.C),
	}, nil
}

// Fold returns the weights and the bias of the Linear layer that computes the same, except for
// rounding. Its arguments are the layer's four tensors.
func (l StandardizedLinear) Fold(weights, bias, mean, variance []float32) (foldedWeights, foldedBias []float32) {
	for o, b := range bias {
		sum := float64(b)
		for i, w := range weights[o*len(mean):][:len(mean)] {
			w *= inverseDeviation(variance[i])
			foldedWeights, sum = append(foldedWeights, w), sum-float64(float64(w)*float64(mean[i]))
		}
		foldedBias = append(foldedBias, float32(sum))
	}
	return foldedWeights, foldedBias
}

func inverseDeviation(variance float32) float32 {
	return float32(1 / math.Sqrt(float64(variance)+defaultEpsilon))
}

type standardizedLinear struct {
	linear         *linear
	mean, variance window
	scaler         *kernels.Channelwise
	factors, zeros []float32
	scaled         []float32   // the input of linear
	sums           [][]float32 // of a node of micro-batches, and of each level below it
}

func (s *standardizedLinear) out() Shape       { return s.linear.out() }
func (s *standardizedLinear) traits() traits   { return traits{} }
func (s *standardizedLinear) describe(i *Info) { s.linear.describe(i) }

func (s *standardizedLinear) memory(cuts []int) (packed, activations int) {
	packed, _ = s.linear.memory(cuts)
	return packed, 4 * s.linear.s.I * cuts[len(cuts)-1]
}

func (s *standardizedLinear) pack(r *run) {
	s.linear.pack(r)
	s.factors, s.zeros = floats.Grown(s.factors, s.linear.s.I), floats.Grown(s.zeros, s.linear.s.I)
	for i, variance := range s.variance.of(r.params) {
		s.factors[i], s.zeros[i] = inverseDeviation(variance), 0
	}
	s.scaler.Set(s.mean.of(r.params), s.factors, s.zeros)
}

func (s *standardizedLinear) input(r *run) kernels.Maps {
	return r.maps(&s.scaled, Shape{s.linear.s.I, 1, 1})
}

func (s *standardizedLinear) forward(r *run, x, y kernels.Maps) {
	s.scaler.Forward(r.pool, r.n, kernels.FusedActivation{}, x, kernels.Maps{}, s.input(r))
	s.linear.forward(r, s.input(r), y)
}

func (s *standardizedLinear) backward(r *run, x, y, gy, gx kernels.Maps, _ bool) {
	if !s.mean.frozen {
		s.measure(r, x)
	}
	s.linear.backward(r, s.input(r), y, gy, gx, false)
	if s.linear.below {
		s.scaler.Backward(r.pool, r.n, kernels.FusedActivation{}, x, kernels.Maps{}, gx, gx, false)
	}
}

// measure writes the sums of the inputs, and of their squared distances from the mean.
func (s *standardizedLinear) measure(r *run, x kernels.Maps) {
	mean, variance := s.mean.of(r.params), s.variance.of(r.params)
	n, all := len(mean), tree.Node{High: len(r.cuts) - 1}
	for len(s.sums) < bits.Len(uint(all.High)) {
		s.sums = append(s.sums, make([]float32, 2*n))
	}
	tree.Sum(all, s.sums[0], s.sums[1:], func(m int, sums []float32) bool {
		clear(sums)
		for e := r.cuts[m]; e < r.cuts[m+1]; e++ {
			for i, v := range x.V[e*x.Pitch:][:n] {
				square := variance[i]
				if mean[i] != 0 {
					square = float32((v - mean[i]) * (v - mean[i]))
				}
				sums[i], sums[n+i] = sums[i]+v, sums[n+i]+square
			}
		}
		return r.cuts[m] < r.cuts[m+1]
	})
	copy(r.gradientOf(s.mean), s.sums[0][:n])
	copy(r.gradientOf(s.variance), s.sums[0][n:])
}
