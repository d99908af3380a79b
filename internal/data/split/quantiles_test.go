package split

import (
	"fmt"
	"path"
	"slices"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/target"
)

// measured returns groups of images, whose label is their group and the rank of their value.
func measured(groups, size int) (set dataset.Set) {
	set.Targets.Kind, set.Targets.Outputs = target.Numbers, 1
	for g := range groups {
		set.Targets.Numbers = append(set.Targets.Numbers, float64(g*g*g))
		for i := range size {
			set.Train.Labels, set.Train.Files = append(set.Train.Labels, int32(g)), append(set.Train.Files, fmt.Sprint(g, "/", i))
		}
	}
	return set
}

func TestSplitsByQuantiles(t *testing.T) {
	for _, c := range []struct{ groups, size, held int }{{2, 1, 1}, {24, 1, 2}, {150, 1, 15}, {1000, 1, 100}, {3, 50, 1}, {12, 40, 1}, {100, 5, 10}} {
		d := Divider{Files: measured(c.groups, c.size), IgnoreDuplicates: true, Groupings: []Grouping{{Given: true, Of: path.Dir}}}
		if err := d.SetTestAside(t.Context(), Aside{Of10000: 1000}); err != nil {
			t.Fatal(err)
		}
		held := slices.Compact(slices.Clone(d.Files.Test.Labels))
		if len(held) != c.held || d.Files.Test.Len() != c.held*c.size || d.Files.Notes != nil {
			t.Errorf("%v: %d images of the groups %v; %q", c, d.Files.Test.Len(), held, d.Files.Notes)
		}
		for k := 0; k < len(held) && c.held%10 == 0; k++ {
			if int(held[k])*10/c.groups != k*10/c.held {
				t.Fatalf("%v: the deciles have unequal shares of %v", c, held)
			}
		}
	}
}

func TestFoldsByQuantiles(t *testing.T) {
	set := measured(100, 1)
	folds, err := Folds(set, set.Train.Labels, 5)
	if err != nil || InOneFold(set, folds) != nil {
		t.Fatal(folds, err)
	}
	for decile := range slices.Chunk(folds, 10) {
		if slices.Sort(decile); !slices.Equal(decile, []byte{0, 0, 1, 1, 2, 2, 3, 3, 4, 4}) {
			t.Errorf("a decile is in the folds %v", decile)
		}
	}
}
