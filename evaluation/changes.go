package evaluation

import (
	"convoy/data/core"
	"convoy/internal/numeric/paired"
	"convoy/scoring"
)

// Counts compare the right answers of an old and a new network.
type Counts struct {
	Examples     int
	Old, New     int // right answers
	Gained, Lost int // examples that only the new network, or only the old one, gets right
}

func (c *Counts) add(oldRight, newRight bool) {
	c.Examples++
	c.Old += oneIf(oldRight)
	c.New += oneIf(newRight)
	c.Gained += oneIf(newRight && !oldRight)
	c.Lost += oneIf(oldRight && !newRight)
}

// ClassChanges are about the examples of one class. An answer is right if it includes the class.
type ClassChanges struct {
	Counts
	Class              int // of the data set
	OldFalse, NewFalse int // false positives: other examples for which the class is predicted
}

// Changes say how the answers of a new network differ from those of an old one.
type Changes struct {
	Counts
	Test     paired.Result
	Improved bool           // the difference favours the new network
	Groups   int            // independent ones, which the test has used
	ByClass  []ClassChanges // for each class of the data set

	targets int // of regression models
}

// compareAnswers counts and tests the changes between two networks' answers for the same examples of the set m.
// groups has a number for each example, which dependent examples share.
func compareAnswers(m core.Manifest, older, newer scoring.Answers, groups []int) Changes {
	c := Changes{ByClass: make([]ClassChanges, m.Classes)}
	var sums []paired.Group
	index := map[int]int{}
	for i, old := range older.List {
		c.add(old.Right, newer.List[i].Right)
		for _, class := range m.ClassesOf(int(old.Label)) {
			c.ByClass[class].add(older.Predicts(i, class), newer.Predicts(i, class))
		}
		if _, found := index[groups[i]]; !found {
			index[groups[i]], sums = len(sums), append(sums, paired.Group{})
		}
		sum := &sums[index[groups[i]]]
		sum.Examples++
		sum.Gain += oneIf(newer.List[i].Right) - oneIf(old.Right)
	}
	for class := range c.ByClass {
		own := &c.ByClass[class]
		own.Class, own.OldFalse, own.NewFalse = class, older.PredictedAs(class)-own.Old, newer.PredictedAs(class)-own.New
	}
	c.Test, c.Groups = paired.Test(sums), len(sums)
	c.Improved = c.New > c.Old
	return c
}

func oneIf(holds bool) int {
	if holds {
		return 1
	}
	return 0
}
