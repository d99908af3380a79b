package core

import (
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/job"
)

func TestOverview(t *testing.T) {
	m := Manifest{Classes: 2, ClassNames: []string{"cat", "dog"}, Target: job.TargetSeveral, LabelSets: [][]int32{{}, {0}, {0, 1}}}
	got := overviewOf(m, dataset.Set{
		LabelsFrom: "the column tags of a.csv",
		Train:      dataset.Examples{Labels: []int32{2, 1, 0}, Files: []string{"a", "b", "c"}},
		Test:       dataset.Examples{Labels: []int32{1}, Files: []string{"d"}},
	}).Lines()
	want := []string{"labels from the column tags of a.csv", "images per class: cat (3), dog (1)", "for example: c → no class; d → cat; a → cat, dog"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	got = overviewOf(Manifest{Classes: 1000}, dataset.Set{Train: dataset.Examples{Labels: []int32{11, 999, 999}}}).Lines()
	if len(got) != 1 || !strings.HasSuffix(got[0], "11 (1) and 988 more (0 to 2)") {
		t.Errorf("1,000 classes without files: %q", got)
	}
}
