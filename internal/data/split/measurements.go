package split

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
)

// Equal ages or coordinates repeat as the numbers of patients do, and their rows may share labels too. This file
// tells them apart by the values alone.

// quantity matches a number, its fraction unless that is 0, and a unit.
var quantity = regexp.MustCompile(`^(-?[0-9]+)(?:[.,]0*([0-9]*))?[^0-9]*$`)

// A point is a group whose value is a number.
type point struct {
	number float64
	group  int32
}

// measurement reports whether the values are amounts.
func (t *tally) measurement() bool {
	if !t.most(quantity.MatchString) {
		return false
	}
	var all, shared []point
	fractions := 0
	for g, value := range t.values {
		parts := quantity.FindStringSubmatch(value)
		if parts == nil {
			continue
		}
		number, _ := strconv.ParseFloat(parts[1], 64) // it has only digits
		all = append(all, point{number, int32(g)})
		if t.sizes[g] > 1 {
			shared, fractions = append(shared, point{number, int32(g)}), fractions+min(len(parts[2]), 1)
		}
	}
	for _, points := range [][]point{all, shared} {
		slices.SortStableFunc(points, func(a, b point) int { return cmp.Compare(a.number, b.number) })
	}
	if 4*fractions > len(shared) {
		return true
	}
	if t.ordered(shared) { // so are numbers that were given out class by class
		givenOut := !t.halves && t.pure() && (2*t.adjacent >= t.repeats() || t.even())
		return !givenOut || t.peaked(all)
	}
	return t.coincides() || !t.pure() && !t.together() && t.peaked(all)
}

// ordered reports whether the next value tells about as much about a row's label as its own.
func (t *tally) ordered(shared []point) bool {
	next := make([]int32, len(t.values))
	for k, p := range shared {
		next[p.group] = shared[min(k+1, len(shared)-1)].group
	}
	nearby := t.mean(func(g, label int32) float64 { return share(t.cells[[2]int32{next[g], label}], t.sizes[next[g]]) })
	return t.agreement-nearby < max(leastKappa*(1-t.chance), (t.agreement-t.chance)/2)
}

// together reports whether nearly all rows of each group follow each other.
func (t *tally) together() bool { return 20*t.adjacent >= 19*t.repeats() }

// coincides reports whether the rows come in runs of one value, as those of a patient do, and a value returns in
// other runs without their label. So do the ages of patients, but not their numbers.
func (t *tally) coincides() bool {
	if 4*t.adjacent < t.repeats() {
		return false
	}
	runs := make([]int32, len(t.group))
	for row := 1; row < len(runs); row++ {
		runs[row] = int32(row)
		if t.group[row] == t.group[row-1] {
			runs[row] = runs[row-1]
		}
	}
	once := t.oncePer(runs)
	byClass := once.agreement < once.chance/4 // the images of a patient lie in several class folders
	return 10*once.repeats() >= once.rows && once.shared >= fewestGroups && !byClass && once.kappa() < t.kappa()/2
}

// peaked reports whether the rows are dense among the middle values, and thin out towards both ends. Numbers that
// were given out are equally dense throughout. Medians ignore their gaps, and patients with many rows.
func (t *tally) peaked(points []point) bool {
	const fewestPoints = 24
	n := len(points)
	if n < fewestPoints {
		return false
	}
	density := func(first, end int) float64 {
		var all []float64
		for k := first; k+2 < end; k++ {
			all = append(all, float64(t.sizes[points[k].group]+t.sizes[points[k+2].group])/max(points[k+2].number-points[k].number, 1))
		}
		slices.Sort(all)
		return all[len(all)/2]
	}
	tail := 2 + n/10
	middle, low, high := density(n/4, n-n/4), density(0, tail), density(n-tail, n)
	return middle >= 1.5*max(low, high) && middle*middle >= 6*low*high
}
