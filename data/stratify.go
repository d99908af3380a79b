package data

import (
	"cmp"
	"container/heap"
	"slices"

	"convoy/internal/numeric/rng"
)

// strata are the groups of examples that each give a share to a split: the classes, and as the last
// one the examples without a class.
type strata struct {
	labels  []int32
	sets    [][]int32 // the strata of each label
	sizes   []int
	several bool
}

// newStrata takes sets as in formats.Set.LabelSets.
func newStrata(labels []int32, classes int, sets [][]int32) strata {
	s := strata{labels, slices.Clone(sets), make([]int, classes+1), sets != nil}
	for class := 0; !s.several && class < classes; class++ {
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

// of returns the strata of example i.
func (s strata) of(i int) []int32 { return s.sets[s.labels[i]] }

// stratify marks the examples to set aside, if they have several classes. It is the iterative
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
	taken, queue := make([]int, len(s.sizes)), newRarest(s.sizes)
	for queue.Len() > 0 {
		class := heap.Pop(queue).(int32)
		for _, i := range members[class] {
			if decided[i] {
				continue
			}
			var noneAside, noneKept bool
			for _, c := range s.of(int(i)) {
				if queue.decide(c) == 0 {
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

// rarest is a heap of classes, by their undecided examples.
type rarest struct {
	classes   []int32
	undecided []int // by class
	place     []int // by class, in classes; −1 after Pop
}

func newRarest(sizes []int) *rarest {
	r := &rarest{undecided: slices.Clone(sizes), place: make([]int, len(sizes))}
	for c := range sizes {
		heap.Push(r, int32(c))
	}
	return r
}

// decide counts an example of a class as decided, and returns how many are left.
func (r *rarest) decide(class int32) int {
	if r.undecided[class]--; r.place[class] >= 0 {
		heap.Fix(r, r.place[class])
	}
	return r.undecided[class]
}

func (r *rarest) Len() int { return len(r.classes) }

func (r *rarest) Less(i, k int) bool {
	a, b := r.classes[i], r.classes[k]
	return cmp.Or(r.undecided[a]-r.undecided[b], int(a-b)) < 0
}

func (r *rarest) Swap(i, k int) {
	r.classes[i], r.classes[k] = r.classes[k], r.classes[i]
	r.place[r.classes[i]], r.place[r.classes[k]] = i, k
}

func (r *rarest) Push(class any) {
	r.place[class.(int32)], r.classes = len(r.classes), append(r.classes, class.(int32))
}

func (r *rarest) Pop() any {
	class := r.classes[len(r.classes)-1]
	r.place[class], r.classes = -1, r.classes[:len(r.classes)-1]
	return class
}
