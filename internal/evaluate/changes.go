package evaluate

import (
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
)

// Counts compare the right answers of an old and a new network.
type Counts struct {
	Examples     int
	Old, New     int // right answers
	Gained, Lost int // examples that only the new network, or only the old one, gets right
}

func (c *Counts) add(p pair) {
	c.Examples++
	c.Old += oneIf(p.oldRight)
	c.New += oneIf(p.newRight)
	c.Gained += oneIf(p.newRight && !p.oldRight)
	c.Lost += oneIf(p.oldRight && !p.newRight)
}

func (c Counts) share(examples int) float64 { return float64(examples) / float64(c.Examples) }

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}

// A pair says whether each network has answered one example rightly.
type pair struct {
	group              int // a number that dependent examples share
	oldRight, newRight bool
}

// A Change compares the share of right answers on some examples.
type Change struct {
	Counts
	Test   measure.PairedResult
	Groups int // independent ones, which the test has used
}

// changeOf returns the zero value for no pairs.
func changeOf(pairs []pair) (c Change) {
	if len(pairs) == 0 {
		return c
	}
	var sums []measure.PairedGroup
	index := map[int]int{}
	for _, p := range pairs {
		c.add(p)
		if _, found := index[p.group]; !found {
			index[p.group], sums = len(sums), append(sums, measure.PairedGroup{})
		}
		sum := &sums[index[p.group]]
		sum.Examples++
		sum.Gain += oneIf(p.newRight) - oneIf(p.oldRight)
	}
	c.Test, c.Groups = measure.PairedTest(sums), len(sums)
	return c
}

// ClassChanges are about the examples of one class. An answer is right if it includes the class.
type ClassChanges struct {
	Change
	Class              int // of the data set
	OldFalse, NewFalse int // false positives: other examples for which the class is predicted
}

// RateChanges compare how two networks find a positive class.
type RateChanges struct {
	Class string
	// Sensitivity is about the examples of the class, and Specificity about all others. Each may have no examples.
	Sensitivity, Specificity Change
}

// Changes say how the answers of a new network differ from those of an old one.
type Changes struct {
	Change
	Improved bool           // the difference of all examples favours the new network
	ByClass  []ClassChanges // for each class of the data set
	Rates    *RateChanges   // nil unless a network has a positive class that the data set has too

	targets int // of regression models
}

// compareAnswers counts and tests the changes between two networks' answers for the same examples of the set m.
// groups has a number for each example, which dependent examples share. positive is a class of m, or negative.
func compareAnswers(m core.Manifest, older, newer scoring.Answers, groups []int, positive int) Changes {
	var all, negatives []pair
	byClass := make([][]pair, m.Classes)
	for i, old := range older.List {
		classes := m.ClassesOf(int(old.Label))
		all = append(all, pair{groups[i], old.Right, newer.List[i].Right})
		for _, class := range classes {
			byClass[class] = append(byClass[class], pair{groups[i], older.Predicts(i, class), newer.Predicts(i, class)})
		}
		if class := int32(positive); positive >= 0 && !slices.Contains(classes, class) {
			negatives = append(negatives, pair{groups[i], !older.Predicts(i, class), !newer.Predicts(i, class)})
		}
	}
	c := Changes{Change: changeOf(all)}
	c.Improved = c.New > c.Old
	for class, own := range lists.Map(byClass, changeOf) {
		c.ByClass = append(c.ByClass, ClassChanges{own, class, older.PredictedAs(class) - own.Old, newer.PredictedAs(class) - own.New})
	}
	if positive >= 0 {
		c.Rates = &RateChanges{m.NamesOfClasses()[positive], c.ByClass[positive].Change, changeOf(negatives)}
	}
	return c
}
