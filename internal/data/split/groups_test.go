package split

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"path"
	"testing"

	"convoy/internal/data/dataset"
)

func TestGroupsAreStratified(t *testing.T) {
	for _, sets := range [][][]int32{nil, {{}, {0}, {0, 1}, {0, 2}, {1, 3}, {4}, {2, 5}, {6, 7}}} {
		random := rand.New(rand.NewPCG(1, 2))
		label := func() int32 { return random.Int32N(1 + random.Int32N(8)) }
		d := Divider{Files: dataset.Set{Classes: 8, Targets: targetsOf(sets)}, Groupings: []Grouping{{Given: true, Of: path.Dir}}}
		for group, e := 0, &d.Files.Train; group < 1_000; group++ {
			usual := label()
			for range 1 + random.IntN(8) {
				image := random.Int32N(100_000) // some are equal
				e.Labels = append(e.Labels, []int32{usual, usual, label()}[random.IntN(3)])
				e.Files, e.Copies = append(e.Files, fmt.Sprint(group, "/", image)), append(e.Copies, dataset.Copy{Equal: image, Near: image})
			}
		}
		sizes := ClassSizes(d.Files, dataset.Train)
		if err := cmp.Or(d.SetTestAside(t.Context(), Aside{Of10000: 2_000}), d.SetValAside(t.Context(), Aside{Of10000: 2_500})); err != nil {
			t.Fatal(err)
		}
		home := map[string]string{}
		for _, split := range dataset.Splits {
			for _, file := range d.Files.Split(split).Files {
				group, image := path.Split(file)
				if cmp.Or(home[group], split) != split || cmp.Or(home[image], split) != split {
					t.Fatalf("the group or the image of %s is in two splits", file)
				}
				home[group], home[image] = split, split
			}
			for class, n := range ClassSizes(d.Files, split) {
				if off := n - sizes[class]/5; split != dataset.Train && max(off, -off) > 2 {
					t.Errorf("%s has %d of the %d examples of class %d, want a fifth", split, n, sizes[class], class)
				}
			}
		}
	}
}
