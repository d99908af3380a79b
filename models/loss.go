package models

import (
	"cmp"
	"slices"

	"convoy/internal/job/outputs"
	"convoy/internal/target"
	"convoy/job"
	"convoy/nn"
)

// lossForRecipe returns a job's loss function, including the class weights and
// reduction of a PyTorch-style criterion, and the focal factor. It returns nil
// if the job uses the network's default loss.
func lossForRecipe(r job.Recipe) nn.Loss {
	c := r.Criterion
	if c.IsZero() && r.FocalGamma == 0 {
		return unweightedLossForRecipe(r)
	}
	l := &nn.Criterion{
		Of: cmp.Or[nn.Loss](unweightedLossForRecipe(r), nn.CrossEntropy{}), Weight: c.Weight, PosWeight: c.PosWeight, Delta: c.Delta, Softmax: c.Softmax,
		Sum: c.Reduction == job.ReductionSum, Relative: c.Reduction == job.ReductionWeighted, FocalGamma: r.FocalGamma,
		FocalAlpha: c.FocalAlpha,
	}
	if c.IsZero() {
		l.Sum = true // Convoy's own binary cross-entropy adds the terms of the classes
		return l
	}
	// Binary cross-entropy on a single logit equals cross-entropy over two
	// classes, so pos_weight becomes part of the positive class's weight.
	if positive, ok := outputs.SingleLogitClass(r.Layers); ok && r.Loss == job.LossBinary {
		l.Of, l.Weight, l.PosWeight = nn.CrossEntropy{Smoothing: r.LabelSmoothing}, expandToTwoClassWeights(c.Weight), nil
		l.Weight[positive] *= expandToTwoClassWeights(c.PosWeight)[positive]
		l.OneLogit = true
	}
	return l
}

// LossScale returns the factor (nn.Batch.Scale) that implements a criterion's
// reduction for one step. The leader always divides a gradient by the number of
// examples, so for a sum or a weighted mean the factor cancels that division.
// labelOf returns the label of each of the step's examples. If it is nil, a
// weighted mean counts as a plain one.
func LossScale(c job.Criterion, examples int, labelOf func(example int) int32) float64 {
	if c.Reduction == job.ReductionSum {
		return float64(examples)
	}
	if c.Reduction != job.ReductionWeighted || len(c.Weight) == 0 || labelOf == nil {
		return 1
	}
	sum := 0.0
	for i := range examples {
		sum += float64(c.Weight[int(labelOf(i))%len(c.Weight)])
	}
	if sum == 0 { // PyTorch gives NaN if all class weights in the batch are zero
		return 1
	}
	return float64(examples) / sum
}

// expandToTwoClassWeights expands a loss's weight list to exactly two class weights. An
// empty list gives both classes the weight 1, and a single weight applies to
// both.
func expandToTwoClassWeights(weights []float32) []float32 {
	if len(weights) == 0 {
		return []float32{1, 1}
	}
	return []float32{weights[0], weights[len(weights)-1]}
}

func unweightedLossForRecipe(r job.Recipe) nn.Loss {
	if kind := r.Data.Kind(); !kind.Has(target.OwnLoss) && !slices.Contains(kind.Losses(), r.Loss) {
		r.Loss = kind.Losses()[0]
	}
	if r.Loss == job.LossBinary {
		return nn.BinaryCrossEntropy{Smoothing: r.LabelSmoothing}
	}
	if r.LabelSmoothing != 0 {
		return nn.CrossEntropy{Smoothing: r.LabelSmoothing}
	}
	return lossByName[r.Loss]
}

// lossByName maps the loss names of a job file to loss functions. A name that
// is not listed yields nil, which selects the network's default loss.
var lossByName = map[string]nn.Loss{
	job.LossCrossEntropy:    nn.CrossEntropy{},
	job.LossSquaredDistance: nn.SquaredDistance{},
	job.LossRBF:             nn.Discriminative{},
	job.LossSquaredError:    nn.SquaredError,
	job.LossAbsoluteError:   nn.AbsoluteError,
	job.LossHuber:           nn.Huber,
}
