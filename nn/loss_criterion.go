package nn

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/internal/numeric/fmath"
	"convoy/kernels"
)

// Criterion is another Loss in the form that PyTorch gives it. Use it as a pointer. A Pass knows only its
// own examples, so a reduction that depends on the whole batch also needs Batch.Scale.
type Criterion struct {
	Of Loss // CrossEntropy, BinaryCrossEntropy or a Regression
	// Weight multiplies the term of each output, and PosWeight only the positive part of a binary term.
	// They have a number for each output, or one for all, or none.
	Weight, PosWeight []float32
	// Sum adds the losses of an example's outputs, which are otherwise averaged. Batch.Scale then changes
	// only the gradient, so that a loss stays that of one example.
	Sum bool
	// Relative says that Batch.Scale divides by the batch's weights. Evaluations have no batches, so they
	// leave Weight out.
	Relative bool
	Delta    float32 // where Huber becomes linear; unset: 1
	Softmax  bool    // CrossEntropy takes the softmax of the outputs for its logits
}

func (l *Criterion) String() string { return l.Of.String() }

// unwrapCriterion returns a loss without its Criterion.
func unwrapCriterion(l Loss) Loss {
	if c, ok := l.(*Criterion); ok {
		return c.Of
	}
	return l
}

// An exampleLossFunc returns the loss of one example's outputs z, and replaces them by its gradient.
type exampleLossFunc func(z []float64, label int32, t Targets, weights []float32) float64

func (l *Criterion) buildLossFunc(end operator) (lossFunc, error) {
	plain, err := l.Of.buildLossFunc(end)
	if err != nil {
		return nil, err
	}
	switch l.Of.(type) {
	case CrossEntropy:
		return l.newLossFunc(plain, l.crossEntropy), nil
	case BinaryCrossEntropy:
		return l.newLossFunc(withArgmaxHitsIfSingleLabel(plain), l.reduceOverOutputs(l.binaryCrossEntropyTerm)), nil
	case Regression:
		return l.newLossFunc(plain, l.reduceOverOutputs(l.regressionTerm)), nil
	}
	return nil, fmt.Errorf("PyTorch has no such loss: take one such as %s", CrossEntropy{})
}

// withArgmaxHitsIfSingleLabel counts the greatest output as the answer if each example has one class.
func withArgmaxHitsIfSingleLabel(binary lossFunc) lossFunc {
	return func(p *kernels.Pool, classes int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits {
		if t.Sets == nil {
			return kernels.SoftmaxCrossEntropy(p, classes, y, labels, losses, gy)
		}
		return binary(p, classes, y, labels, t, losses, gy)
	}
}

// newLossFunc returns a lossFunc with the hits of another one.
func (l *Criterion) newLossFunc(counting lossFunc, each exampleLossFunc) lossFunc {
	return func(p *kernels.Pool, classes int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits {
		hits := counting(p, classes, y, labels, Targets{Sets: t.Sets, Numbers: t.Numbers}, losses, nil)
		z, weights, scale := make([]float64, classes), l.Weight, cmp.Or(t.lossScale, 1)
		if l.Relative && gy == nil {
			weights = nil
		}
		for i, label := range labels {
			for j := range z {
				z[j] = float64(y[i*classes+j])
			}
			ofClass := 1.0
			if t.Sets == nil {
				ofClass = weightAt(t.Weights, int(label))
			}
			losses[i] = ofClass * each(z, label, t, weights)
			if !l.Sum {
				losses[i] *= scale
			}
			for j := range min(classes, len(gy)) {
				gy[i*classes+j] = float32(ofClass * scale * z[j])
			}
		}
		return hits
	}
}

func weightAt(weights []float32, output int) float64 {
	if len(weights) == 0 {
		return 1
	}
	return float64(weights[output%len(weights)])
}

// crossEntropy is an exampleLossFunc. As in PyTorch, each share of a smoothed target has its own class's weight.
func (l *Criterion) crossEntropy(z []float64, label int32, _ Targets, weights []float32) (loss float64) {
	var probabilities []float64
	if l.Softmax {
		all := logSumExp(z)
		for j := range z {
			z[j] = fmath.Exp(z[j] - all)
		}
		probabilities = slices.Clone(z)
	}
	smoothing := float64(l.Of.(CrossEntropy).Smoothing)
	wanted := func(j int) float64 {
		share := smoothing / float64(len(z))
		if j == int(label) {
			share += 1 - smoothing
		}
		return float64(share * weightAt(weights, j))
	}
	all, mass := logSumExp(z), 0.0
	for j := range z {
		loss += float64(wanted(j) * (all - z[j]))
		mass += wanted(j)
	}
	for j := range z {
		z[j] = float64(mass*fmath.Exp(z[j]-all)) - wanted(j)
	}
	softmaxBackward(probabilities, z)
	return loss
}

// softmaxBackward turns the gradient of some probabilities, which may be none, into that of their logits.
func softmaxBackward(probabilities, gradient []float64) {
	mean := 0.0
	for j, p := range probabilities {
		mean += float64(p * gradient[j])
	}
	for j, p := range probabilities {
		gradient[j] = p * (gradient[j] - mean)
	}
}

// reduceOverOutputs returns the exampleLossFunc that has a term for each output j.
func (l *Criterion) reduceOverOutputs(term func(z []float64, j int, label int32, t Targets) (loss, slope float64)) exampleLossFunc {
	return func(z []float64, label int32, t Targets, weights []float32) (sum float64) {
		for j := range z {
			w := weightAt(weights, j)
			if !l.Sum {
				w /= float64(len(z))
			}
			loss, slope := term(z, j, label, t)
			sum += float64(w * loss)
			z[j] = w * slope
		}
		return sum
	}
}

func (l *Criterion) binaryCrossEntropyTerm(z []float64, j int, label int32, t Targets) (loss, slope float64) {
	has, positive := j == int(label), weightAt(l.PosWeight, j)
	if t.Sets != nil {
		_, has = slices.BinarySearch(t.Sets[label], int32(j))
		positive *= weightAt(t.Weights, j)
	}
	yes := float64(float64(l.Of.(BinaryCrossEntropy).Smoothing) / 2)
	if has {
		yes = 1 - yes
	}
	rest := fmath.Log(1 + fmath.Exp(-math.Abs(z[j])))
	ifPresent, ifAbsent := max(-z[j], 0)+rest, max(z[j], 0)+rest
	loss = float64(positive*yes*ifPresent) + float64((1-yes)*ifAbsent)
	return loss, float64((1-yes)*fmath.Exp(-ifPresent)) - float64(positive*yes*fmath.Exp(-ifAbsent))
}

func (l *Criterion) regressionTerm(z []float64, j int, label int32, t Targets) (loss, slope float64) {
	unit := 1.0
	if l.Of == Huber {
		unit = float64(cmp.Or(l.Delta, 1))
	}
	loss, slope = l.Of.(Regression).lossAndDerivative((z[j] - t.regressionTarget(label, j, len(z))) / unit)
	return unit * unit * loss, unit * slope
}
