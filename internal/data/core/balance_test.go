package core

import (
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/test/property"
	"convoy/job"
)

func TestBalanceGivesEachClassAnEqualShare(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		labels := rapid.SliceOfN(rapid.SampledFrom([]int32{0, 0, 0, 0, 0, 0, 1, 1, 3}), 1, 40).Draw(t, "labels")
		b := NewBalance(Manifest{Classes: 4}, labels, rapid.Uint64().Draw(t, "seed"))
		ever, seen := make([]int, len(labels)), map[[2]int]bool{}
		for epoch := range 3 {
			o, now, shares := b.Order(epoch), make([]int, len(labels)), map[int32]int{}
			for position := range labels {
				i := o.At(position)
				version := [2]int{i, o.EpochAt(epoch, position)}
				if seen[version] {
					t.Fatalf("example %d gets the same random changes twice", i)
				}
				seen[version], now[i], ever[i], shares[labels[i]] = true, now[i]+1, ever[i]+1, shares[labels[i]]+1
			}
			for i := range labels {
				for j := range labels {
					if shares[labels[i]] > shares[labels[j]]+1 || labels[i] == labels[j] && (now[i] > now[j]+1 || ever[i] > ever[j]+1) {
						t.Fatalf("epoch %d draws the examples %v times, %v in all", epoch, now, ever)
					}
				}
			}
		}
	})
}

// tags has the labels nothing, common, and common with rare. Its third class has no examples.
var tags = Manifest{Classes: 3, Target: job.TargetSeveral, LabelSets: [][]int32{{}, {0}, {0, 1}}}

func TestMultiLabelBalance(t *testing.T) {
	labels := []int32{1, 1, 1, 2, 1, 1, 0, 1, 1, 1, 1, 1}
	o, times, rounds := NewBalance(tags, labels, 1).Order(0), make([]int, 3), map[int]bool{}
	for position := range labels {
		label := labels[o.At(position)]
		if times[label]++; label == 2 {
			rounds[o.EpochAt(0, position)] = true
		}
	}
	if times[0] != 4 || times[2] < 4 || times[2] > 5 || len(rounds) != times[2] {
		t.Errorf("the labels are drawn %v times, the rare one in %d rounds", times, len(rounds))
	}
}

func TestClassWeights(t *testing.T) {
	pets := Manifest{Classes: 3, ClassNames: []string{"cat", "dog", "yak"}}
	few, tagged := []int32{1, 1, 0, 1}, []int32{0, 1, 1, 1, 2}
	balanced, cats := job.ClassWeights{Balanced: true}, job.ClassWeights{ByName: map[string]float32{"cat": 5, "1": 4}}
	for name, c := range map[string]struct {
		m       Manifest
		labels  []int32
		w       job.ClassWeights
		sampled bool
		want    []float32
	}{
		"none":               {pets, few, job.ClassWeights{}, false, nil},
		"as in scikit-learn": {pets, few, balanced, false, []float32{4. / (2 * 1), 4. / (2 * 3), 0.5}},
		"with a mean of 1":   {pets, few, cats, false, []float32{2.5, 0.5, 0.5}},
		"already balanced":   {pets, few, balanced, true, []float32{1, 1, 0.5}},
		"as sampled":         {pets, few, cats, true, []float32{5. / 3, 1. / 3, 1. / 3}},
		"pos_weight":         {tags, tagged, balanced, false, []float32{1. / 4, 4, 1}},
		"in all examples":    {tags, []int32{1, 2, 1}, balanced, true, []float32{1, 0.5, 1}},
		"by number":          {tags, tagged, cats, false, []float32{1, 4, 1}},
	} {
		var b *Balance
		if c.sampled {
			b = NewBalance(c.m, c.labels, 1)
		}
		got := ClassWeights(c.m, c.labels, c.w, b)
		if !slices.EqualFunc(got, c.want, func(a, b float32) bool { return math.Abs(float64(a-b)) < 1e-6 }) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
