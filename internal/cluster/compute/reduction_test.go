package compute

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/nn"
)

// epochOf returns the gradient of each step of an epoch, if 4 micro-batches are computed in blocks of a width.
func epochOf(t *testing.T, r job.Recipe, width int) (steps [][]float32) {
	r.MicroBatches, r.Batch = 4, frozenTrain/2+2
	c, params := rareJob(t, r, 5-width)
	c.UseFeatureCache(NewFeatureCache(1<<20), 1<<20)
	for step := range r.Sequence().TrainingPerEpoch() {
		grad, _ := inNodes(c, params, step, tree.Node{Low: 0, High: 4}, width)
		steps = append(steps, grad)
	}
	return steps
}

func TestCriteriaGiveOneResult(t *testing.T) {
	var all [][]float32
	for _, change := range []func(r *job.Recipe){
		func(r *job.Recipe) { r.Criterion.Reduction, r.LabelSmoothing = job.ReductionWeighted, 0.1 },
		func(r *job.Recipe) { r.Criterion.Reduction, r.Criterion.Softmax = job.ReductionSum, true },
		func(r *job.Recipe) { r.Loss, r.Criterion.PosWeight = job.LossBinary, []float32{2} },
		func(r *job.Recipe) { r.Data.Target = job.TargetSeveral },
		func(r *job.Recipe) { r.Loss, r.Criterion.Delta = job.LossHuber, 0.5 },
	} {
		r := frozenRecipe()
		r.Criterion = job.Criterion{Reduction: job.ReductionMean, Weight: []float32{0.5, 3}}
		change(&r)
		whole := epochOf(t, r, 4)
		if !slices.EqualFunc(whole, epochOf(t, r, 1), slices.Equal) {
			t.Errorf("%+v: other bits in smaller nodes", r.Criterion)
		}
		all = append(all, whole...)
	}
	if got, want := digest.Of(fmt.Append(nil, all)).String()[:16], "a3450c7f8c74f815"; got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

func TestReductionsFollowTheBatch(t *testing.T) {
	r := frozenRecipe()
	plain := epochOf(t, r, 4)
	for reduction, factors := range map[string][2]int{
		job.ReductionMean: {3, 3}, job.ReductionWeighted: {1, 1}, job.ReductionSum: {3 * (frozenTrain/2 + 2), 3 * (frozenTrain - frozenTrain/2 - 2)},
	} {
		r.Criterion = job.Criterion{Reduction: reduction, Weight: []float32{3}}
		for step, grad := range epochOf(t, r, 2) {
			if got := float64(slices.Max(grad) / slices.Max(plain[step])); !(math.Abs(got-float64(factors[step])) < 1e-3) {
				t.Errorf("%s, step %d: %v times the plain gradient, want %d", reduction, step, got, factors[step])
			}
		}
	}
}

// Frozen layers that measure give the statistics and the head's gradient of a network without frozen layers.
func TestFrozenLayersUpdateTheirStatistics(t *testing.T) {
	r, conv := frozenRecipe(), nn.Conv{Out: 4, Kernel: 3, Pad: 1}
	r.Layers = job.List(nn.Chain{
		conv, nn.BatchNorm{}, nn.ReLU{}, nn.Residual{Layers: nn.Chain{conv, nn.BatchNorm{}}}, nn.GlobalAvgPool{}, nn.Linear{Out: 2},
	})
	r.Algorithm = job.AlgorithmDirect // otherwise a frozen first layer rounds differently
	c, _ := rareJob(t, r, 1)
	var want []float32
	whole, tensors := epochOf(t, r, 4)[0], c.net.Tensors()
	for i, tensor := range tensors {
		if tensor.Role == gradient.Statistic || i >= len(tensors)-2 {
			want = append(want, whole[tensor.Offset:][:tensor.Len]...)
		}
	}
	r.Weights.Freeze, r.UpdateStatistics = []string{nn.Backbone}, []string{nn.Backbone}
	if got := epochOf(t, r, 2)[0]; !slices.Equal(got, want) {
		t.Errorf("gradient %v, want %v", got, want)
	}
}
