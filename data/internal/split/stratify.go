package split

import (
	"math"
	"slices"

	"convoy/data/internal/formats"
	"convoy/internal/numeric/rng"
)

// strata are the groups of examples that each give a share to a split: the classes, and as the last
// one the examples without a class.
type strata struct {
	labels     []int32
	sets       [][]int32 // the strata of each label
	sizes      []int
	multiLabel bool
}

// newStrata takes sets as in formats.Set.LabelSets.
func newStrata(labels []int32, classes int, sets [][]int32) strata {
	s := strata{labels, slices.Clone(sets), make([]int, classes+1), sets != nil}
	for class := 0; !s.multiLabel && class < classes; class++ {
		s.sets = append(s.sets, []int32{int32(class)})
	}
	for label, set := range s.sets {
		if len(set) == 0 {
			s.sets[label] = []int32{int32(classes)}
		}
	}
	for i := range labels {
		for _, c := range s.of(i) {
			s.sizes[c]++
		}
	}
	return s
}

// ClassSizes returns the number of a split's examples in each class.
func ClassSizes(set formats.Set, split string) []int {
	return newStrata(set.Split(split).Labels, set.Classes, set.LabelSets).sizes[:set.Classes]
}

// of returns the strata of example i.
func (s strata) of(i int) []int32 { return s.sets[s.labels[i]] }

// stratify marks the examples to set aside, if the set is multi-label. It is the iterative
// stratification of Sechidis, Tsoumakas and Vlahavas, 2011: the class with the fewest undecided
// examples goes first, since commoner classes can still correct their shares later. In addition, a
// class's last example goes to the side that has none of the class.
func (a Aside) stratify(s strata, draw uint64) []bool {
	members, order := make([][]int32, len(s.sizes)), rng.PermutationOf(a.Seed, rng.Validation, 0, draw, len(s.labels))
	for k := range s.labels {
		i := order.At(k)
		for _, c := range s.of(i) {
			members[c] = append(members[c], int32(i))
		}
	}
	aside, decided := make([]bool, len(s.labels)), make([]bool, len(s.labels))
	taken, undecided := make([]int, len(s.sizes)), slices.Clone(s.sizes)
	for class := rarest(undecided); class >= 0; class = rarest(undecided) {
		for _, i := range members[class] {
			if decided[i] {
				continue
			}
			var noneAside, noneKept bool
			for _, c := range s.of(int(i)) {
				undecided[c]--
				if undecided[c] == 0 {
					noneAside, noneKept = noneAside || taken[c] == 0, noneKept || taken[c] == s.sizes[c]-1
				}
			}
			decided[i], aside[i] = true, !noneKept && (noneAside || taken[class] < a.take(s.sizes[class]))
			if aside[i] {
				for _, c := range s.of(int(i)) {
					taken[c]++
				}
			}
		}
	}
	return aside
}

// rarest returns the first class with the fewest undecided examples, or −1 if all are decided.
func rarest(undecided []int) (class int) {
	class, fewest := -1, math.MaxInt
	for c, n := range undecided {
		if n > 0 && n < fewest {
			class, fewest = c, n
		}
	}
	return class
}
