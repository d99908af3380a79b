package split

import (
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/dataset"
)

// labelledSet returns a set with that many examples in each class, and units of size examples.
func labelledSet(size int, counts ...int) (set dataset.Set, first []int32) {
	set.Classes = len(counts)
	for class, n := range counts {
		for k := range n {
			first = append(first, int32(len(first)-k%size))
			set.Train.Labels = append(set.Train.Labels, int32(class))
		}
	}
	return set, first
}

func TestFoldsAreStratifiedAndKeepUnits(t *testing.T) {
	for _, size := range []int{1, 3} {
		set, first := labelledSet(size, 103, 31, 15)
		folds, err := Folds(set, first, 5)
		if err != nil {
			t.Fatal(err)
		}
		var counts [3][5]int
		for i, fold := range folds {
			counts[set.Train.Labels[i]][fold]++
			if fold != folds[first[i]] {
				t.Errorf("example %d is in fold %d, its unit in fold %d", i, fold, folds[first[i]])
			}
		}
		for class, in := range counts {
			if slices.Max(in[:])-slices.Min(in[:]) > size {
				t.Errorf("with units of %d, class %d has %v examples in the folds", size, class, in)
			}
		}
	}
}

func TestFoldsSpreadRareLabels(t *testing.T) {
	set := dataset.Set{Classes: 3, Targets: targetsOf([][]int32{{}, {0}, {0, 1}, {0, 2}, {1}})}
	var first []int32
	for label, n := range []int{10, 60, 20, 4, 12} {
		for range n {
			first, set.Train.Labels = append(first, int32(len(first))), append(set.Train.Labels, int32(label))
		}
	}
	folds, err := Folds(set, first, 4)
	if rare := slices.Sorted(slices.Values(folds[90:94])); err != nil || !slices.Equal(rare, []byte{0, 1, 2, 3}) {
		t.Errorf("the examples of the rare class are in the folds %v: %v", rare, err)
	}
}

func TestTooFewForFolds(t *testing.T) {
	for size, want := range map[int]string{1: "there are 4: give --folds 4 or fewer", 2: "form 2 groups"} {
		set, first := labelledSet(size, 2, 2)
		if _, err := Folds(set, first, 5); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with units of %d: %v, want %q", size, err, want)
		}
	}
	set, first := labelledSet(2, 6, 2)
	if folds, _ := Folds(set, first, 2); !slices.Equal(InOneFold(set, folds), []int{1}) {
		t.Errorf("classes in one of the folds %v: %v", folds, InOneFold(set, folds))
	}
}
