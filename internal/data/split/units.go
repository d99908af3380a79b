package split

import (
	"cmp"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/lists"
	"convoy/internal/notice"
)

// Units is the one grouping of a set's training examples from which the test split, the validation split and the
// folds are drawn. A unit is the examples that are connected by groups, such as patients, and by copies.
type Units struct {
	First []int32 // for each example, the first one of its unit
	// Cut counts the examples whose chain of copies was too long to be one unit.
	Cut int
}

// NoteLongChains names the note of Units.Notes.
const NoteLongChains = "long_chains"

// Notes says so if chains were cut.
func (u Units) Notes() notice.List {
	if u.Cut == 0 {
		return nil
	}
	return notice.List{notice.Notef(NoteLongChains, "%d of %d images look so much alike that keeping all near-duplicates together would leave too little to hold out, so only successive ones stay together", u.Cut, len(u.First)).
		Advise("test on images from another source")}
}

// A chain of near-duplicates may reach most of a class, as with the frames of a video. It is then cut, so that the
// class still has something to hold out.
const (
	// wholeChain is the size up to which a unit is not cut, unless the set then cannot be divided.
	wholeChain = 32
	// A unit may have 1/unitsOfClass of a class. A longer chain is cut into units of 1/piecesOfClass.
	unitsOfClass, piecesOfClass = 2, 20
)

// Unjoined returns the units of n examples that are all independent.
func Unjoined(n int) []int32 {
	first := make([]int32, n)
	for i := range first {
		first[i] = int32(i)
	}
	return first
}

// Draw finds the units of a set's training examples, and passes them to draw, which reports whether it could
// divide them. If it could not, it is called again with short chains cut too. Draw returns the last units.
func Draw(set dataset.Set, groupings []Grouping, draw func(first []int32) bool) Units {
	u := unitsOf(set, groupings, wholeChain)
	if !draw(u.First) {
		if finer := unitsOf(set, groupings, 1); finer.Cut > u.Cut {
			u = finer
			draw(u.First)
		}
	}
	return u
}

// unitsOf never divides a given group. It joins the copies that the set knows of, as far as the bounds allow.
func unitsOf(set dataset.Set, groupings []Grouping, whole int) Units {
	n, copies := set.Train.Len(), set.Train.Copies
	u := Units{First: Unjoined(n)}
	JoinGroups(u.First, groupings, set.Train.Files)
	if copies == nil {
		return u
	}
	if distinct(u.First) == n { // with groups, one blank image in each would join them all
		u.First = FirstDuplicates(copies)
	}
	classSize := classSizes(set.Train.Labels, set.Targets.Exclusive())
	f := newForest(u.First)
	for _, chain := range chainsOf(FirstCopies(copies)) {
		class := classSize(chain)
		limit := max(whole, class/unitsOfClass)
		if units, examples := f.count(chain); units > 1 && examples > limit {
			u.Cut, limit = u.Cut+len(chain), class/piecesOfClass
		}
		for k := 1; k < len(chain); k++ { // neighbours in the set's order, such as successive frames, are the most alike
			f.join(chain[k-1], chain[k], limit)
		}
	}
	for i := range u.First {
		u.First[i] = f.root(int32(i))
	}
	return u
}

// classSizes returns a function that gives the size of the largest class among some examples. Unless each label is one
// class, all examples count as one.
func classSizes(labels []int32, exclusive bool) func(examples []int32) int {
	if !exclusive || len(labels) == 0 {
		return func([]int32) int { return len(labels) }
	}
	sizes := make([]int, slices.Max(labels)+1)
	for _, label := range labels {
		sizes[label]++
	}
	return func(examples []int32) int {
		return slices.Max(lists.Map(examples, func(i int32) int { return sizes[labels[i]] }))
	}
}

// chainsOf returns the members of each group of several examples, the smallest group first.
func chainsOf(first []int32) (chains [][]int32) {
	places := map[int32]int{}
	for i, f := range first {
		if int(f) == i {
			continue
		}
		if _, found := places[f]; !found {
			places[f], chains = len(chains), append(chains, []int32{f})
		}
		chains[places[f]] = append(chains[places[f]], int32(i))
	}
	slices.SortStableFunc(chains, func(a, b []int32) int { return cmp.Compare(len(a), len(b)) })
	return chains
}

// A forest is a disjoint-set forest whose roots are the first examples of their units.
type forest struct {
	parents []int32
	sizes   []int // of each root's unit
}

// newForest takes over first.
func newForest(first []int32) forest { return forest{first, sizesOf(first)} }

// sizesOf returns the size of each unit at the index of its first example.
func sizesOf(first []int32) []int {
	sizes := make([]int, len(first))
	for _, f := range first {
		sizes[f]++
	}
	return sizes
}

func (f forest) root(i int32) int32 {
	for f.parents[i] != i {
		f.parents[i] = f.parents[f.parents[i]]
		i = f.parents[i]
	}
	return i
}

// count returns the number of units in which some examples are, and the size of those together.
func (f forest) count(members []int32) (units, examples int) {
	for _, root := range slices.Compact(slices.Sorted(slices.Values(lists.Map(members, f.root)))) {
		units, examples = units+1, examples+f.sizes[root]
	}
	return units, examples
}

// join joins the units of two examples, unless the result would have more than limit.
func (f forest) join(i, j int32, limit int) {
	if a, b := f.root(i), f.root(j); a != b && f.sizes[a]+f.sizes[b] <= limit {
		f.parents[max(a, b)], f.sizes[min(a, b)] = min(a, b), f.sizes[a]+f.sizes[b]
	}
}

// JoinGroups joins the units of first that share a given group. first has for each example the
// first one that must stay with it.
func JoinGroups(first []int32, groupings []Grouping, files []string) {
	for _, g := range groupings {
		if g.Given {
			Connect(first, g.First(files))
		}
	}
}

// Connect joins the units of first that share a group. In both, an example maps to the first one.
func Connect(first, groups []int32) {
	f := newForest(first)
	for i, g := range groups {
		f.join(int32(i), g, len(first))
	}
	for i := range first {
		first[i] = f.root(int32(i))
	}
}
