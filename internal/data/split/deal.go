package split

import (
	"cmp"
	"math"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/numeric/rng"
	"convoy/job"
)

// A Role is the use that earlier runs have made of an image. Of several, the lowest counts.
type Role byte

// These are the roles. The first three are in the order of dataset.Splits. Runs store their numbers.
const (
	Trained Role = iota
	Validated
	Tested
	Related // it is new, but its group has trained
	Unsure  // it looks like a trained image, but also like others
	Unused
	Excluded // the corrections of the last run have kept it out, so it is not new either
)

// preferred lists the roles that a split may take. It first takes those that it had before, so
// that figures stay comparable and new images train.
var preferred = map[string][]Role{
	dataset.Test: {Tested, Unused, Validated, Unsure},
	dataset.Val:  {Validated, Tested, Unused, Unsure},
}

// A unit is the examples that must stay in one split.
type unit struct {
	members []int
	rank    int // of its role in preferred
	rarest  int // the size of its smallest stratum
}

// units returns those that a split may take, in the order in which it considers them: rare classes
// first, since common ones can still correct their shares later, and otherwise at random. first maps
// each example to the first one of its unit. roles may be nil.
func (a Aside) units(s strata, first []int32, roles []Role, split string) (units []unit) {
	members := make([][]int, len(first))
	for i, f := range first {
		members[f] = append(members[f], i)
	}
	order := rng.PermutationOf(a.Seed, rng.Validation, uint64(len(s.sizes)), drawOf(split), len(first))
	for k := range first {
		u, role := unit{members: members[order.At(k)], rarest: math.MaxInt}, Unused
		for _, i := range u.members {
			if roles != nil {
				role = min(role, roles[i])
			}
			for _, c := range s.of(i) {
				u.rarest = min(u.rarest, s.sizes[c])
			}
		}
		if u.rank = slices.Index(preferred[split], role); u.members != nil && u.rank >= 0 {
			units = append(units, u)
		}
	}
	slices.SortStableFunc(units, func(a, b unit) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.rarest, b.rarest)) })
	return units
}

// deal marks whole units to set aside: those that fit into the shares of their classes, then those
// that still bring the classes nearer to their shares, and last the smallest unit of each class
// that has none. If the units are few, it leaves their part to a later split of later in 10,000.
func (a Aside) deal(s strata, units []unit, later int) []bool {
	r := newRegrouping(s)
	free := make([]int64, len(s.sizes))
	for _, u := range units {
		for _, i := range u.members {
			for _, c := range s.of(i) {
				free[c]++
			}
		}
	}
	both := int64(a.withLater(later))
	for c, n := range s.sizes {
		r.chosen[c] = min(a.take(n), int((free[c]*int64(a.Of10000)+both-1)/both))
	}
	pass := func(gain func(c int32, n int) int) {
		for _, u := range units {
			if !r.aside[u.members[0]] {
				r.move(u.members, gain)
			}
		}
	}
	pass(r.fits)
	slices.SortStableFunc(units, func(a, b unit) int { return cmp.Compare(len(a.members), len(b.members)) })
	pass(r.nearer)
	pass(r.fills)
	return r.aside
}

// withLater returns how many of 10,000 examples this split and a later one take together.
func (a Aside) withLater(later int) int {
	return a.Of10000 + later*(job.ValidationUnit-a.Of10000)/job.ValidationUnit
}

// fits outweighs all other strata if n more examples exceed a stratum's chosen number.
func (r regrouping) fits(c int32, n int) int {
	if r.taken[c]+n > r.chosen[c] {
		return -len(r.sizes)
	}
	return 1
}
