package optim

import (
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/job"
)

// The factors by depth multiply the rate, and a frozen layer between others has no slots.
func TestStageUpdatesByDepth(t *testing.T) {
	r := job.Recipe{
		Data: job.Data{Train: 2}, Epochs: 1, Batch: 1, Optimizer: job.Optimizer{Momentum: 0.5},
		Stages: []job.Stage{{Freeze: []string{"b"}, BackboneLRFactor: [2]float32{0.125, 0.5}}},
	}
	var layout []gradient.Tensor
	for _, name := range []string{"a", "b", "c", "head"} {
		layout = append(layout, gradient.Tensor{Name: name + ".weight", Dims: []int{1, 1}, Role: gradient.Weight})
	}
	s := StateFor(r, layout, make([]float32, 4))
	s.Enter(0)
	New(RuleOf(r.Optimizer), nil).Apply(s, gradient.Vector{Form: s.currentTrainingStage.gradientLayout, Data: []float32{1, 2, 3}}, Step{LR: 8, Clip: 1}, false)
	if !slices.Equal(s.Params, []float32{-1, 0, -8, -24}) || !slices.Equal(s.Slots[0], []float32{1, 2, 3}) {
		t.Errorf("parameters %v, velocity %v", s.Params, s.Slots)
	}
}

// Only the head decays, and a statistic without a momentum is the mean of all steps.
func TestStageOfAStandardizedHead(t *testing.T) {
	r := job.Recipe{Data: job.Data{Train: 3}, Epochs: 1, Batch: 1, Optimizer: job.Optimizer{WeightDecay: 0.5}, Stages: []job.Stage{{NoBackboneDecay: true}}}
	s := StateFor(r, []gradient.Tensor{
		{Name: "a.weight", Dims: []int{1, 1}, Role: gradient.Weight},
		{Name: "head.weight", Dims: []int{1, 1}, Role: gradient.Weight},
		{Name: "head.input_mean", Dims: []int{1}, Role: gradient.Statistic},
	}, []float32{8, 8, 100})
	s.Enter(0)
	for step, measured := range []float32{1, 3, 8} {
		New(RuleOf(r.Optimizer), nil).Apply(s, gradient.Vector{Form: s.currentTrainingStage.gradientLayout, Data: []float32{0, 0, measured}}, Step{Before: step, LR: 1, Clip: 1}, false)
	}
	if !slices.Equal(s.Params, []float32{8, 1, 4}) {
		t.Errorf("parameters %v", s.Params)
	}
}
