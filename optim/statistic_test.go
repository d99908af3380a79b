package optim

import (
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
)

// A running mean moves towards what a step measures. The optimizer, clipping, decay and
// rounding pass it over, beside a layer with factors too.
func TestStatistic(t *testing.T) {
	layout := slices.Concat(linear("0", 600, 600), []gradient.Tensor{
		{Name: "1.weight", Dims: []int{3}, Role: gradient.Scale},
		{Name: "1.running_mean", Dims: []int{3}, Role: gradient.Statistic, Momentum: 0.4},
		{Name: "2.weight", Dims: []int{2, 3}, Role: gradient.Weight},
	})
	rule := SGD{Momentum: 0.9, WeightDecay: 0.5, ClipNorm: 1}
	o, s := New(rule, nil), &State{Layout: layout}
	form := s.Form(1)
	s = StateOf(rule, layout, make([]float32, form.Params))
	mean := form.Params - 9
	copy(s.Params[mean:], []float32{1, 2, 3})
	g := gradient.Vector{Form: form, Cuts: []int{0, 1}, Data: make([]float32, form.Len(1))}
	measured := []float32{1.001, -2e9, 0} // 1.001 is no bfloat16
	copy(g.Data[form.Sums-9:], measured)
	g.Data[form.Sums-1] = 0.5
	_, clip, finite := o.Mean(true, g, nil, digest.Sums{Examples: 1})
	if clip != 1 || !finite || !slices.Equal(g.Data[form.Sums-9:][:3], measured) {
		t.Fatalf("clip factor %v, finite %t, the step measured %v", clip, finite, g.Data[form.Sums-9:][:3])
	}
	o.Apply(s, g, Step{LR: 100, Clip: clip}, false)
	for i, was := range []float32{1, 2, 3} {
		want := 0.6*float64(was) + 0.4*float64(measured[i])
		if got := float64(s.Params[mean+i]); math.Abs(got-want) > 1e-6*math.Abs(want) {
			t.Errorf("running mean %d is %v, want %v", i, got, want)
		}
	}
	if s.Params[form.Params-1] != -50 || !slices.Equal(s.Slots[0][mean:][:3], []float32{0, 0, 0}) {
		t.Errorf("the weight behind is %v, the statistic's velocity %v", s.Params[form.Params-1], s.Slots[0][mean:][:3])
	}
}
