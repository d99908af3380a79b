package core

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/job"
)

func TestSamplers(t *testing.T) {
	labels, m := []int32{3, 0, 0, 1, 0, 0, 1, 0}, Manifest{Train: 8, Classes: 4}
	equal := slices.Repeat([]float64{1.0 / 8}, 8)
	for _, c := range []struct {
		sampling string
		length   int
		shares   []float32
		want     []float64 // each example's part of the draws
		within   float64
		golden   string
	}{
		{job.SamplingSequential, 0, nil, equal, 0, "cbd4bd3c4071"},
		{"", 24, nil, equal, 0, "595506083224"},
		{"", 3, nil, equal, 0.02, "c5472536f4be"},
		{job.SamplingReplacement, 0, nil, equal, 0.02, "ce393f81003d"},
		{job.SamplingWeighted, 11, []float32{1, 3, 50}, []float64{0.2, 0.04, 0.04, 0.3, 0.04, 0.04, 0.3, 0.04}, 0.02, "92f945f4b566"},
	} {
		r := job.Recipe{Sampling: c.sampling, Seed: 5, Data: job.Data{Train: m.Train}}
		r.EpochExamples, r.ClassShares = c.length, c.shares
		s, times, seen := NewSampler(&m, r, labels), make([]float64, m.Train), map[[2]int]bool{}
		var all [][2]int
		for epoch := range 1000 {
			o := s.Order(epoch)
			for position := range r.Sequence().Train {
				draw := [2]int{o.At(position), o.EpochAt(epoch, position)}
				if c.sampling == job.SamplingSequential && draw != [2]int{position, epoch} {
					t.Fatalf("position %d of epoch %d has %v", position, epoch, draw)
				}
				all, seen[draw] = append(all, draw), true
				times[draw[0]]++
			}
		}
		if len(seen) != len(all) {
			t.Errorf("%q: %d draws have only %d augmentations", c.sampling, len(all), len(seen))
		}
		if !slices.EqualFunc(times, c.want, func(n, want float64) bool { return math.Abs(n/float64(len(all))-want) <= c.within }) {
			t.Errorf("%q draws the examples %v times, want the parts %v", c.sampling, times, c.want)
		}
		if got := digest.Of(fmt.Append(nil, all)).String()[:12]; got != c.golden {
			t.Errorf("%q: digest %s, want %s", c.sampling, got, c.golden)
		}
	}
}

func TestClassWeightsCountWeightedDraws(t *testing.T) {
	labels, m, r := []int32{0, 0, 0, 0, 1}, Manifest{Train: 5, Classes: 2}, job.Recipe{Sampling: job.SamplingWeighted}
	r.ClassShares = []float32{1, 4}
	got := ClassWeights(m, labels, job.ClassWeights{Balanced: true}, NewSampler(&m, r, labels).Balance)
	if want := []float32{2.5, 0.625}; !slices.Equal(got, want) {
		t.Errorf("weights %v, want %v", got, want)
	}
}
