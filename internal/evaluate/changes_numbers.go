package evaluate

import (
	"cmp"
	"math"
	"slices"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
)

// A TargetChange compares the errors of two regression models for one target.
type TargetChange struct {
	Old, New scoring.TargetScore
	Test     measure.PairedResult // of the new MAE minus the old one
	// Unit makes the errors of several targets comparable. It is the standard deviation of the training values,
	// averaged over both models. A single target keeps its own unit, 1.
	Unit float64
}

func (t TargetChange) change(example int) float64 {
	return t.New.Absolute(example) - t.Old.Absolute(example)
}

// ErrorChanges say how the errors of a new regression model differ from an old one's.
type ErrorChanges struct {
	Targets   []TargetChange // in the new model's order
	ByExample []float64      // the growth of each example's absolute error, averaged over the targets in their Units

	design measure.SampleDesign
}

// compareErrors is compareAnswers for two regression models whose targets have the same names.
func compareErrors(older, newer []scoring.TargetScore, groups []int) ErrorChanges {
	c := ErrorChanges{ByExample: make([]float64, len(groups)), design: measure.GroupedDesign(len(groups), func(i int) int { return groups[i] })}
	for _, score := range newer {
		t := TargetChange{Old: lists.Find(older, func(old scoring.TargetScore) bool { return old.Name == score.Name }), New: score, Unit: 1}
		if len(newer) > 1 {
			t.Unit = (t.Old.Scale.Std + t.New.Scale.Std) / 2
		}
		t.Test = c.design.Difference(t.change)
		for i := range c.ByExample {
			c.ByExample[i] += t.change(i) / t.Unit / float64(len(newer))
		}
		c.Targets = append(c.Targets, t)
	}
	return c
}

// Overall tests ByExample. An example is gained if its error has shrunk.
func (c ErrorChanges) Overall() Changes {
	all := Changes{targets: len(c.Targets)}
	all.Test, all.Groups = c.design.Difference(func(i int) float64 { return c.ByExample[i] }), c.design.Groups()
	all.Examples, all.Improved = len(c.ByExample), all.Test.Difference < 0
	for _, change := range c.ByExample {
		all.Gained += oneIf(change < 0)
		all.Lost += oneIf(change > 0)
	}
	return all
}

// Largest returns at most n gained or lost examples, the largest change first.
func (c ErrorChanges) Largest(gained bool, n int) (examples []int) {
	for i, change := range c.ByExample {
		if change != 0 && gained == (change < 0) {
			examples = append(examples, i)
		}
	}
	slices.SortFunc(examples, func(a, b int) int {
		return cmp.Or(cmp.Compare(math.Abs(c.ByExample[b]), math.Abs(c.ByExample[a])), a-b)
	})
	return examples[:min(n, len(examples))]
}

// Deciding returns the target that adds most to the change of an example.
func (c ErrorChanges) Deciding(example int) TargetChange {
	part := func(t TargetChange) float64 { return t.change(example) / t.Unit / c.ByExample[example] }
	return slices.MaxFunc(c.Targets, func(a, b TargetChange) int { return cmp.Compare(part(a), part(b)) })
}
