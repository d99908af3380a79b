package split

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/internal/data/dataset"
	"convoy/internal/text"
)

// Folds deals the training examples of a set into k folds, and returns the fold of each. first is as
// in Units. As in scikit-learn's StratifiedGroupKFold, large units go first, each to the fold
// that has the smallest share of its classes. The result depends only on the labels and the units.
func Folds(set dataset.Set, first []int32, k int) ([]byte, error) {
	s := strataOf(set, distinct(first)/k)
	units := Aside{}.units(s, first, nil, dataset.Test)
	if len(units) < k {
		return nil, TooFewGroups{Folds: k, Groups: len(units), Images: len(first)}
	}
	slices.SortStableFunc(units, func(a, b unit) int { return cmp.Compare(len(b.members), len(a.members)) })
	const whole = 1 << 30 // the share of a stratum that all folds have together
	folds, sizes, shares := make([]byte, len(first)), make([]int, k), make([]int64, k*len(s.sizes))
	for _, u := range units {
		costs, best := make([]int64, k), 0
		for f := range k {
			for _, i := range u.members {
				for _, c := range s.of(i) {
					costs[f] += shares[int(c)*k+f]
				}
			}
			if cmp.Or(cmp.Compare(costs[f], costs[best]), cmp.Compare(sizes[f], sizes[best])) < 0 {
				best = f
			}
		}
		for _, i := range u.members {
			folds[i] = byte(best)
			for _, c := range s.of(i) {
				shares[int(c)*k+best] += whole / int64(s.sizes[c])
			}
		}
		sizes[best] += len(u.members)
	}
	return folds, nil
}

// TooFewGroups is the error of a set that has fewer independent groups of examples than folds.
type TooFewGroups struct{ Folds, Groups, Images int }

func (e TooFewGroups) Error() string {
	remedy := "add images"
	if e.Groups < e.Images {
		remedy += " of other groups"
	}
	if e.Groups > 1 {
		remedy = fmt.Sprintf("give --folds %d or fewer, or %s", e.Groups, remedy)
	}
	if e.Groups == e.Images {
		return fmt.Sprintf("%d folds need as many training images, and there are %d: %s", e.Folds, e.Images, remedy)
	}
	return fmt.Sprintf("%d folds need as many independent groups, and the %d training images form %s, counting duplicates as one: %s", e.Folds, e.Images, text.NumberOf(e.Groups, "group"), remedy)
}

// InOneFold returns the classes whose training examples all lie in one fold.
func InOneFold(set dataset.Set, folds []byte) (classes []int) {
	in := make([]uint32, set.Classes)
	for i, fold := range folds {
		for _, c := range set.Targets.ClassesOf(int(set.Train.Labels[i])) {
			in[c] |= 1 << fold
		}
	}
	for class, bits := range in {
		if bits != 0 && bits&(bits-1) == 0 {
			classes = append(classes, class)
		}
	}
	return classes
}

// HoldOut makes the examples of a fold the set's test examples, in place of its own, and those of the
// other folds its training examples.
func HoldOut(set *dataset.Set, folds []byte, fold int) {
	var kept, taken []int
	for i, of := range folds {
		if int(of) == fold {
			taken = append(taken, i)
		} else {
			kept = append(kept, i)
		}
	}
	set.Train, set.Test = Selected(set.Train, kept), Selected(set.Train, taken)
}

// Beyond returns the examples after the first n.
func Beyond(e dataset.Examples, n int) dataset.Examples {
	var rest []int
	for i := n; i < e.Len(); i++ {
		rest = append(rest, i)
	}
	return Selected(e, rest)
}
