package optim

import (
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/gradient"
)

// unfrozen returns the elements of v that belong to tensors that are not frozen, and the others.
func unfrozen(layout []gradient.Tensor, v []float32) (trained, frozen []float32) {
	for _, t := range layout {
		if t.Frozen {
			frozen = append(frozen, v[:t.Len()]...)
		} else {
			trained = append(trained, v[:t.Len()]...)
		}
		v = v[t.Len():]
	}
	return trained, frozen
}

// A state with frozen tensors is updated like one that lacks them, by the same gradient.
func TestFrozen(t *testing.T) {
	mean := []gradient.Tensor{{Name: "mean", Dims: []int{7}, Role: gradient.Statistic, Momentum: 0.1}}
	layout := slices.Concat(linear("0", 300, 300), mean, weights(40_000), mean, linear("1", 300, 300), linear("2", 300, 300), mean, weights(5))
	for _, i := range []int{0, 1, 4, 8, 10} {
		layout[i].Frozen = true
	}
	rest := slices.DeleteFunc(slices.Clone(layout), func(t gradient.Tensor) bool { return t.Frozen })
	rest[4].Factors = false // its bias is frozen
	rule := SGD{Momentum: 0.9, WeightDecay: 0.1, ClipNorm: 1}
	params := wave((&State{Layout: layout}).Form(1).Params, 1)
	trained, frozen := unfrozen(layout, params)
	got, want := StateOf(rule, layout, params), StateOf(rule, rest, trained)
	var clips []float64
	for _, s := range []*State{got, want} {
		o, form := New(rule, nil), s.Form(1)
		g := gradient.Vector{Form: form, Cuts: []int{0, 1}, Data: wave(form.Len(1), 2)}
		_, clip := o.Gradient(g, digest.Sums{})
		clips = append(clips, float64(clip))
		o.Apply(s, g, Step{LR: 0.1, Clip: 0.5}, false)
	}
	sum := wave(len(params), 3)
	shorter, _ := unfrozen(layout, sum)
	rule.ClipNorm = 0
	New(rule, nil).ApplySum(got, sum, 2, Step{LR: 0.1})
	New(rule, nil).ApplySum(want, shorter, 2, Step{LR: 0.1})
	if a, b := unfrozen(layout, got.Params); !slices.Equal(a, want.Params) || !slices.Equal(b, frozen) || math.Abs(clips[0]/clips[1]-1) > 1e-6 {
		t.Errorf("trained alike: %t, frozen unchanged: %t, clip factors %v", slices.Equal(a, want.Params), slices.Equal(b, frozen), clips)
	}
	if got := got.Form(1).Final(300*301+7, 1); got != 7 {
		t.Errorf("final from %d behind a frozen layer and 7 means", got)
	}
}
