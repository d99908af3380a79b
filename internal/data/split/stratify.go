package split

import (
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/numeric/rng"
	"convoy/internal/target"
)

// strata are the groups of examples that each give a share to a split: the classes or quantiles, and
// as the last one the examples without a class.
type strata struct {
	labels []int32
	sets   [][]int32 // the strata of each label
	sizes  []int
	choose func(a Aside, s strata, draw uint64) []bool
}

// strataOf returns the strata of a set's training examples. held is the number of independent units
// that a split or a fold should get.
func strataOf(set dataset.Set, held int) strata {
	return target.Choose(set.Targets.Kind, byClasses, byCombinations, byQuantiles)(set, held)
}

func byClasses(set dataset.Set, _ int) strata { return exclusive(set.Train.Labels, set.Classes) }

func byCombinations(set dataset.Set, _ int) strata {
	return newStrata(set.Train.Labels, set.Classes, set.Targets.Sets)
}

// exclusive returns a stratum for each of n labels.
func exclusive(labels []int32, n int) strata {
	sets := make([][]int32, n)
	for label := range sets {
		sets[label] = []int32{int32(label)}
	}
	s := newStrata(labels, n, sets)
	s.choose = Aside.byClass
	return s
}

// newStrata takes the classes of each label.
func newStrata(labels []int32, classes int, sets [][]int32) strata {
	s := strata{labels, slices.Clone(sets), make([]int, classes+1), Aside.stratify}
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
func ClassSizes(set dataset.Set, split string) []int {
	sizes := make([]int, set.Classes)
	for _, label := range set.Split(split).Labels {
		for _, class := range set.Targets.ClassesOf(int(label)) {
			sizes[class]++
		}
	}
	return sizes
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
	queue := make(tournament, 2*len(undecided))
	for c, n := range undecided {
		queue.set(c, n)
	}
	for class := queue.rarest(); undecided[class] > 0; class = queue.rarest() {
		for _, i := range members[class] {
			if decided[i] {
				continue
			}
			var noneAside, noneKept bool
			for _, c := range s.of(int(i)) {
				undecided[c]--
				queue.set(int(c), undecided[c])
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

// A tournament is a binary tree with a leaf for each class, and its root at index 1. A node has the
// smallest key below it: the undecided examples in its high half, and the class in its low half.
type tournament []uint64

func (t tournament) set(class, undecided int) {
	leaf := len(t)/2 + class
	t[leaf] = uint64(undecided-1)<<32 | uint64(class) // 0 wraps around, so decided classes come last
	for i := leaf / 2; i > 0; i /= 2 {
		t[i] = min(t[2*i], t[2*i+1])
	}
}

// rarest returns the first class with the fewest undecided examples, or any if all are decided.
func (t tournament) rarest() int { return int(uint32(t[1])) }
