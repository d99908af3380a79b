package split

import (
	"cmp"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/lists"
	"convoy/job"
)

// In an update, only new images can join a held-out split, and they are also why the user trains. So a
// split keeps the images that it had, and takes its share of the new ones. It takes up to a third of them
// if it lacks a class, or has too few images to measure anything. The splits together never take half,
// unless their shares ask for that.
//
// Runs record this rule as job.HeldOutExtended, so a change here changes their digests.

// enoughImages is the size to which a split may grow by more than its share.
const enoughImages = 30

// An extension chooses one split of an update.
type extension struct {
	Aside
	regrouping
	roles []Role
	units map[Role][]unit
	later int // as in deal

	usual     int // the size of the split without earlier runs
	newImages int // that it may take
	heldNew   int // new images that the test split has taken before
}

// extend marks the examples of a split. It marks trained ones if no others can be spared. usual is the
// choice without earlier runs, and the other arguments are those of units and deal.
func (d *Divider) extend(a Aside, s strata, usual []bool, first []int32, split string, later int) []bool {
	roles := d.Roles[dataset.Train]
	e := extension{Aside: a, regrouping: newRegrouping(s), roles: roles, units: map[Role][]unit{}, later: later, heldNew: d.heldNew}
	e.usual, e.newImages = max(countOf(usual, true), a.take(len(usual))), countOf(roles, Unused)
	for _, u := range a.units(s, first, nil, split) {
		role := slices.Min(pick(roles, u.members))
		e.units[role] = append(e.units[role], u)
	}
	own, other := Tested, Validated
	if split == dataset.Val {
		own, other = other, own
	}
	e.keep(e.units[own])
	e.addNew()
	if later > 0 && e.leavesNothing() {
		e.aside = a.deal(s, lists.Where(slices.Concat(e.units[own], e.units[Unused]), e.has), later)
	}
	if !slices.Contains(e.aside, true) {
		e.aside = a.deal(s, slices.Concat(e.units[other], e.units[Unsure]), later)
	}
	if !slices.Contains(e.aside, true) {
		e.aside = a.deal(s, slices.Concat(e.units[Related], e.units[Trained]), 0)
	}
	d.heldNew += e.takenNew()
	return e.aside
}

// keep marks the units that the split had. If they are far more than its share, it marks only that.
func (e *extension) keep(had []unit) {
	images := 0
	for _, u := range had {
		images += len(u.members)
	}
	if 2*images > 3*e.usual {
		dealt := e.deal(e.strata, slices.Clone(had), 0)
		had = lists.Where(had, func(u unit) bool { return dealt[u.members[0]] })
	}
	for _, u := range had {
		e.move(u.members, always)
	}
}

// addNew marks new units: first for the classes that the split lacks, then for those below their share, so
// that the split resembles the whole set, and last any.
func (e *extension) addNew() {
	units, offered := e.inProportion(e.units[Unused])
	for c, n := range e.sizes {
		e.chosen[c] = min(e.take(n), e.taken[c]+max(int(offered[c]/2), 1))
	}
	taken := e.takenNew()
	old := countOf(e.aside, true) - taken
	share := (2*e.newImages*e.Of10000 + job.ValidationUnit) / (2 * job.ValidationUnit)
	third := ((e.newImages+e.heldNew)/3 - e.heldNew) * e.Of10000 / e.withLater(e.later)
	generous := max(third, share, 1)
	wanted := min(max(share, enoughImages-old), e.usual-old, generous)
	most := max(e.belowHalf(), e.newImages*e.Of10000/job.ValidationUnit)

	add := func(u unit, gain func(c int32, n int) int) {
		if !e.has(u) && taken+len(u.members) <= most {
			if e.move(u.members, gain); e.has(u) {
				taken += len(u.members)
			}
		}
	}
	for _, u := range units {
		if taken < generous {
			add(u, e.fills)
		}
	}
	for _, gain := range []func(int32, int) int{e.fits, always} {
		for _, u := range units {
			if comesNearer := 2*(wanted-taken) > len(u.members); comesNearer {
				add(u, gain)
			}
		}
	}
}

// inProportion orders units so that any first ones have the strata in the proportions of all. That is
// Sainte-Laguë's method, in which a unit counts for its rarest stratum. It also counts the images of each.
func (e *extension) inProportion(units []unit) ([]unit, []int64) {
	type ranked struct {
		unit
		stratum int32
		middle  int64 // twice the place of its middle among the images of that stratum
	}
	images, all := make([]int64, len(e.sizes)), make([]ranked, len(units))
	for k, u := range units {
		var strata []int32
		for _, i := range u.members {
			strata = append(strata, e.of(i)...)
		}
		rarest := slices.MinFunc(strata, func(a, b int32) int { return cmp.Compare(e.sizes[a], e.sizes[b]) })
		before := images[rarest]
		for _, c := range strata {
			images[c]++
		}
		all[k] = ranked{u, rarest, before + images[rarest]}
	}
	slices.SortStableFunc(all, func(a, b ranked) int { return cmp.Compare(a.middle*images[b.stratum], b.middle*images[a.stratum]) })
	return lists.Map(all, func(r ranked) unit { return r.unit }), images
}

// leavesNothing reports whether a later split could take only trained images.
func (e *extension) leavesNothing() bool {
	free := func(u unit) bool { return !e.has(u) }
	room := e.belowHalf() - e.takenNew()
	return !slices.ContainsFunc(slices.Concat(e.units[Validated], e.units[Tested], e.units[Unsure]), free) &&
		!slices.ContainsFunc(e.units[Unused], func(u unit) bool { return free(u) && len(u.members) <= room })
}

// belowHalf returns how many new images the split can take, so that most still train.
func (e *extension) belowHalf() int { return (e.newImages+e.heldNew-1)/2 - e.heldNew }

func (e *extension) has(u unit) bool { return e.aside[u.members[0]] }

// takenNew counts the marked new images, also those in the group of an old one.
func (e *extension) takenNew() (n int) {
	for i, role := range e.roles {
		if e.aside[i] && role == Unused {
			n++
		}
	}
	return n
}

// always is the gain of a unit that is wanted whatever its strata are.
func always(int32, int) int { return 1 }

func countOf[T comparable](all []T, value T) int {
	return len(lists.Where(all, func(v T) bool { return v == value }))
}
