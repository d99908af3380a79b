package nn

import (
	"fmt"

	"convoy/kernels"
)

// Targets say what the labels of a Pass stand for. With the zero value, a label is a class, and all
// classes weigh the same.
type Targets struct {
	// Sets has the classes of each label in ascending order, like data.Manifest.LabelSets. It needs
	// the loss BinaryCrossEntropy.
	Sets [][]int32
	// Weights is nil, or has a weight for each class. Evaluations ignore them. An example's loss is
	// multiplied by the weight of its class. BinaryCrossEntropy multiplies only the terms of the
	// classes that an example has, like pos_weight in PyTorch.
	Weights []float32
	// Numbers has the wanted outputs for each label, [labels][Classes]. It needs a Regression loss. If it
	// is nil, such a loss takes the label itself for all outputs.
	Numbers []float32

	lossScale float64 // see Batch.Scale
}

func (t *Targets) regressionTarget(label int32, output, outputs int) float64 {
	if t.Numbers == nil {
		return float64(label)
	}
	return float64(t.Numbers[int(label)*outputs+output])
}

// SetTargets sets the targets of all further computations. p keeps the slices. It panics if they do
// not suit the network.
func (p *Pass) SetTargets(t Targets) {
	if t.Weights != nil && len(t.Weights) != p.net.Classes() {
		panic(fmt.Sprintf("nn: %d weights for %d classes", len(t.Weights), p.net.Classes()))
	}
	if _, binary := unwrapCriterion(p.net.loss).(BinaryCrossEntropy); t.Sets != nil && !binary {
		panic(fmt.Sprintf("nn: sets of classes with the loss %s: want %s", p.net.loss, BinaryCrossEntropy{}))
	}
	if _, numeric := unwrapCriterion(p.net.loss).(Regression); t.Numbers != nil && !numeric {
		panic(fmt.Sprintf("nn: numeric targets with the loss %s: want one such as %s", p.net.loss, SquaredError))
	}
	*p.run.sharedTargets = t
}

// currentTargets returns the targets of this pass.
func (r *runContext) currentTargets() Targets {
	if r.training {
		t := *r.sharedTargets
		t.lossScale = r.lossScale
		return t
	}
	return Targets{Sets: r.sharedTargets.Sets, Numbers: r.sharedTargets.Numbers}
}

// withClassWeights adds the weights of classes to a kernel such as kernels.SoftmaxCrossEntropy.
func withClassWeights(kernel func(*kernels.Pool, int, []float32, []int32, []float64, []float32) kernels.Hits) lossFunc {
	return func(p *kernels.Pool, classes int, y []float32, labels []int32, t Targets, losses []float64, gy []float32) kernels.Hits {
		hits := kernel(p, classes, y, labels, losses, gy)
		if t.Weights == nil {
			return hits
		}
		for i, label := range labels {
			losses[i] *= float64(t.Weights[label])
			for j := i * classes; j < (i+1)*classes; j++ {
				gy[j] *= t.Weights[label]
			}
		}
		return hits
	}
}
