package split

import (
	"cmp"
	"slices"

	"convoy/internal/numeric/rng"
)

// regroup changes the choice of held-out examples so that duplicates are in the same split, and
// reports whether it had to. first maps each example to the first one with the same image. The
// examples are chosen first and regrouped afterwards, so that a data set keeps its digest unless
// duplicates would be on both sides.
//
// Groups that lie on both sides return to training. Then they are set aside whole, in a random
// order, where that brings their classes nearer to the chosen numbers. A class that is left with
// nothing aside gives its smallest group. Every class keeps a training example.
func (a Aside) regroup(aside []bool, s strata, first []int32, draw uint64) (changed bool) {
	divided := make([]bool, len(first))
	for i, f := range first {
		if aside[i] != aside[f] {
			divided[f], changed = true, true
		}
	}
	if !changed {
		return false
	}
	r := regrouping{s, aside, make([]int, len(s.sizes)), make([]int, len(s.sizes))}
	members := make([][]int, len(first))
	for i, f := range first {
		members[f] = append(members[f], i)
		for _, c := range s.of(i) {
			if aside[i] {
				r.chosen[c]++
			}
			if aside[i] && !divided[f] {
				r.taken[c]++
			}
		}
		aside[i] = aside[i] && !divided[f]
	}
	var kept [][]int
	order := rng.PermutationOf(a.Seed, rng.Validation, uint64(len(s.sizes)), draw, len(first))
	for k := range first {
		f := order.At(k)
		if divided[f] {
			r.move(members[f], r.nearer)
		}
		if members[f] != nil && !aside[f] {
			kept = append(kept, members[f])
		}
	}
	slices.SortStableFunc(kept, func(a, b []int) int { return cmp.Compare(len(a), len(b)) })
	for _, group := range kept {
		r.move(group, r.fills)
	}
	return true
}

// regrouping counts the examples of each stratum that were chosen, and that are aside.
type regrouping struct {
	strata
	aside         []bool
	chosen, taken []int
}

// newRegrouping returns one in which no example is aside.
func newRegrouping(s strata) regrouping {
	return regrouping{s, make([]bool, len(s.labels)), make([]int, len(s.sizes)), make([]int, len(s.sizes))}
}

// move sets a group aside if the gains of its strata add up to more than 0, and none loses all its
// training examples.
func (r regrouping) move(group []int, gain func(c int32, n int) int) {
	counts, sum := map[int32]int{}, 0
	for _, i := range group {
		for _, c := range r.of(i) {
			counts[c]++
		}
	}
	for c, n := range counts {
		sum += gain(c, n)
		if r.taken[c]+n == r.sizes[c] {
			return
		}
	}
	if sum <= 0 {
		return
	}
	for c, n := range counts {
		r.taken[c] += n
	}
	for _, i := range group {
		r.aside[i] = true
	}
}

// nearer returns how much nearer to its chosen number n more examples bring a stratum.
func (r regrouping) nearer(c int32, n int) int {
	lack := r.chosen[c] - r.taken[c]
	return max(lack, -lack) - max(lack-n, n-lack)
}

// fills returns n if a stratum has lost all its chosen examples.
func (r regrouping) fills(c int32, n int) int {
	if r.chosen[c] > 0 && r.taken[c] == 0 {
		return n
	}
	return 0
}
