package split

import (
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"convoy/internal/data/dataset"
	"convoy/internal/target"
	"convoy/internal/test/property"
)

func TestRegroup(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		images := rapid.SliceOfN(rapid.IntRange(0, 20), 2, 60).Draw(t, "images")
		labels, first := make([]int32, len(images)), make([]int32, len(images))
		for i, image := range images {
			labels[i], first[i] = int32(image%3), int32(slices.Index(images, image))
		}
		a, s := Aside{rapid.IntRange(1, 9_999).Draw(t, "share"), rapid.Uint64().Draw(t, "seed")}, exclusive(labels, 3)
		aside := a.choose(s, dataset.Test)
		a.regroup(aside, s, first, 0)
		var distinct, taken [3]int
		for i, f := range first {
			if aside[i] != aside[f] {
				t.Fatalf("examples %d and %d are equal and on both sides", f, i)
			}
			if int(f) == i {
				if distinct[labels[i]]++; aside[i] {
					taken[labels[i]]++
				}
			}
		}
		for class, n := range distinct {
			if n > 0 && taken[class] == n || n > 1 && taken[class] == 0 {
				t.Fatalf("class %d has %d of %d different images aside", class, taken[class], n)
			}
		}
	})
}

func TestStratify(t *testing.T) {
	const classes, n = 60, 3_000
	random, labels, sets := rand.New(rand.NewPCG(1, 2)), make([]int32, n), make([][]int32, n)
	for i := range labels {
		labels[i] = int32(i)
		for class := range int32(classes) {
			if random.IntN(int(2+class*class/2)) == 0 {
				sets[i] = append(sets[i], class)
			}
		}
	}
	s, taken, all := newStrata(labels, classes, sets), make([]int, classes+1), 0
	for i, aside := range (Aside{Of10000: 1_000}).choose(s, dataset.Val) {
		if aside {
			all++
			for _, c := range s.of(i) {
				taken[c]++
			}
		}
	}
	for class, size := range s.sizes {
		if off := 10*taken[class] - size; size > 1 && (taken[class] == 0 || taken[class] == size || max(off, -off) > 10+size/10) {
			t.Errorf("class %d has %d of %d examples aside", class, taken[class], size)
		}
	}
	if all < 270 || all > 330 {
		t.Errorf("%d of %d examples are aside, want about a tenth", all, n)
	}
}

// targetsOf returns single-label targets for nil.
func targetsOf(sets [][]int32) (t dataset.Targets) {
	if sets != nil {
		t.Kind, t.Sets = target.Several, sets
	}
	return t
}
