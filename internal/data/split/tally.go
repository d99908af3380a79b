package split

import "slices"

// A tally describes how some values, such as the cells of a column, divide labelled rows into groups.
type tally struct {
	values []string // of the groups
	sizes  []int
	group  []int32 // of each row, or −1 if it has no value
	labels []int32
	cells  map[[2]int32]int // the rows of a group that have a label
	halves bool             // the labels are the halves of a numeric target

	rows     int // with a value
	shared   int // groups of several rows
	adjacent int // rows that follow another of their group
	// agreement is how often another row of a row's group has its label, and chance is how often any
	// other row has. concentration is the share of its class that is in its group.
	agreement, chance, concentration float64
}

// tallyOf calls value for each row. A row without a value has "".
func tallyOf(labels []int32, value func(row int) string) tally {
	t := tally{group: make([]int32, len(labels)), labels: labels, cells: map[[2]int32]int{}}
	places := map[string]int32{}
	for row := range labels {
		v := value(row)
		t.group[row] = -1
		if v == "" {
			continue
		}
		g, seen := places[v]
		if !seen {
			g = int32(len(t.values))
			places[v], t.values, t.sizes = g, append(t.values, v), append(t.sizes, 0)
		}
		t.group[row], t.sizes[g], t.rows = g, t.sizes[g]+1, t.rows+1
		if t.sizes[g] == 2 {
			t.shared++
		}
		if row > 0 && t.group[row-1] == g {
			t.adjacent++
		}
	}
	if t.shared > 0 {
		t.compareLabels()
	}
	return t
}

func (t *tally) compareLabels() {
	classes := make([]int, slices.Max(t.labels)+1)
	for row, g := range t.group {
		if g >= 0 {
			classes[t.labels[row]]++
		}
		if t.isShared(row) {
			t.cells[[2]int32{g, t.labels[row]}]++
		}
	}
	t.agreement = t.mean(func(g, label int32) float64 { return share(t.cells[[2]int32{g, label}]-1, t.sizes[g]-1) })
	t.chance = t.mean(func(_, label int32) float64 { return share(classes[label]-1, t.rows-1) })
	t.concentration = t.mean(func(g, label int32) float64 { return share(t.cells[[2]int32{g, label}], classes[label]) })
}

func share(part, all int) float64 { return float64(part) / float64(max(all, 1)) }

func (t *tally) isShared(row int) bool { return t.group[row] >= 0 && t.sizes[t.group[row]] > 1 }

// mean averages over the rows that share their group.
func (t *tally) mean(of func(g, label int32) float64) (sum float64) {
	for row, g := range t.group {
		if t.isShared(row) {
			sum += of(g, t.labels[row])
		}
	}
	return sum / float64(max(t.sharing(), 1))
}

// repeats counts the rows that are not the first of their group.
func (t *tally) repeats() int { return t.rows - len(t.sizes) }

// sharing counts the rows in groups of several.
func (t *tally) sharing() int { return t.repeats() + t.shared }

// size returns the mean size of the groups of several rows.
func (t *tally) size() int { return t.sharing() / max(t.shared, 1) }

// most reports whether the values of most rows that share theirs have a property.
func (t *tally) most(has func(value string) bool) bool {
	rows := 0
	for g, value := range t.values {
		if t.sizes[g] > 1 && has(value) {
			rows += t.sizes[g]
		}
	}
	return 2*rows > t.sharing()
}

// kappa is Cohen's: it is 0 if labels agree within groups as by chance, and 1 if they always do.
func (t *tally) kappa() float64 { return (t.agreement - t.chance) / max(1-t.chance, 1e-9) }

// pure reports whether the rows of a group nearly always have one label.
func (t *tally) pure() bool { return t.kappa() >= 0.8 }

// leastKappa is a slight agreement, which camera traps and patients with mixed labels still reach.
const leastKappa = 0.15

// predictsLabels reports whether labels agree within groups clearly more than by chance: by
// leastKappa, and by three standard errors.
func (t *tally) predictsLabels() bool {
	gain := t.agreement - t.chance
	return t.kappa() >= leastKappa && gain*gain*float64(t.repeats()) >= 9*t.chance*(1-t.chance)
}

// even reports whether nine in ten rows are in groups of one size, which random values never are.
func (t *tally) even() bool {
	rows := map[int]int{}
	for _, size := range t.sizes {
		if rows[size] += size; size > 1 && 10*rows[size] >= 9*t.rows {
			return true
		}
	}
	return false
}
