package core

import (
	"slices"
	"testing"

	"convoy/internal/target"
)

func TestStratifiedSample(t *testing.T) {
	for _, c := range []struct {
		name       string
		sizes      []int // of the classes
		size       int
		wantCounts []int // of the classes in the sample, sorted
	}{
		{"all", []int{5, 3}, 600, []int{3, 5}},
		{"in proportion", []int{900, 90, 10}, 100, []int{1, 9, 90}},
		{"some of many classes", slices.Repeat([]int{50}, 500), 30, []int{10, 10, 10}},
		{"whole tiny classes", slices.Repeat([]int{2}, 500), 8, []int{2, 2, 2, 2}},
	} {
		var labels []int32
		for class, n := range c.sizes {
			labels = append(labels, slices.Repeat([]int32{int32(class)}, n)...)
		}
		sample, counts := stratifiedSample(labels, target.Table{Outputs: len(c.sizes)}, c.size), make([]int, len(c.sizes))
		for _, i := range slices.Compact(sample) {
			counts[labels[i]]++
		}
		counts = slices.DeleteFunc(counts, func(n int) bool { return n == 0 })
		if slices.Sort(counts); !slices.Equal(counts, c.wantCounts) {
			t.Errorf("%s: the classes have %v examples, want %v", c.name, counts, c.wantCounts)
		}
	}
}

// The rows of a table are numbered over all splits, so other test labels can renumber them.
func TestSampleIgnoresTheNumberingOfTargets(t *testing.T) {
	const n = 50
	labels, reversed := make([]int32, n), make([]int32, n)
	table := target.Table{Kind: target.Numbers, Outputs: 1, Numbers: make([]float64, n)}
	for i := range labels {
		labels[i], reversed[i], table.Numbers[i] = int32(i), int32(n-1-i), float64(i*7%n)
	}
	want := stratifiedSample(labels, table, 7)
	slices.Reverse(table.Numbers)
	if got := stratifiedSample(reversed, table, 7); !slices.Equal(got, want) {
		t.Errorf("the sample is %v, and with other numbers of rows %v", want, got)
	}
}
