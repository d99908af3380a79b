package scoring

import (
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
)

// WholeGroups has the figures of an evaluation in which each group, such as a patient, gets one answer. That
// follows from the mean probabilities of the group's examples.
type WholeGroups struct {
	Groups, Correct int
	Mixed           int       // further groups, which have no true answer because their examples have different labels
	Accuracy        *Estimate // nil if all groups are mixed
	Counts          []measure.Class
	Diagnosis
}

// Members returns the indices of each group's examples, or nil if no two examples share a group.
func (o *Outcomes) Members(groups core.Groups) (members [][]int) {
	index := map[int]int{}
	for i, p := range o.positions {
		group := groups.Of(p.Split, p.Index)
		if _, found := index[group]; !found {
			index[group], members = len(members), append(members, nil)
		}
		members[index[group]] = append(members[index[group]], i)
	}
	if len(members) == len(o.positions) {
		return nil
	}
	return members
}

// Design says which of the evaluated examples share a group.
func (o *Outcomes) Design(groups core.Groups) measure.SampleDesign {
	return designOf(o.positions, groups)
}

// Design is like Outcomes.Design.
func (s Scored) Design(groups core.Groups) measure.SampleDesign { return designOf(s.Positions, groups) }

func designOf(positions []Position, groups core.Groups) measure.SampleDesign {
	return measure.GroupedDesign(len(positions), func(i int) int { return groups.Of(positions[i].Split, positions[i].Index) })
}

// WholeGroups needs Outcomes that have probabilities, and their Members. inflation multiplies the variances, as
// in a measure.SampleDesign.
func (e Evaluation) WholeGroups(members [][]int, inflation float64) WholeGroups {
	o := e.Outcomes
	pure := lists.Where(members, func(examples []int) bool {
		return !slices.ContainsFunc(examples, func(i int) bool { return !slices.Equal(o.labels[i], o.labels[examples[0]]) })
	})
	labels := lists.Map(pure, func(examples []int) []int32 { return o.labels[examples[0]] })
	means := func(class int) []float64 {
		return lists.Map(pure, func(examples []int) (sum float64) {
			for _, i := range examples {
				sum += o.columns[class][i]
			}
			return sum / float64(len(examples))
		})
	}
	w := WholeGroups{Groups: len(pure), Mixed: len(members) - len(pure), Counts: make([]measure.Class, len(o.columns))}
	a, design := answers{labels, e.groupAnswers(len(pure), means)}, measure.IndependentDesign(len(pure))
	design.Inflation = inflation
	right := func(group int) bool { return slices.Equal(a.predicted[group], labels[group]) }
	for group, answer := range a.predicted {
		w.Correct += oneIf(right(group))
		countAnswer(w.Counts, labels[group], answer)
	}
	if w.Accuracy = proportion(w.Correct, w.Groups); w.Accuracy != nil {
		low, high := design.Share(right)
		w.Accuracy.Interval = []float64{low, high}
	}
	w.Diagnosis = e.diagnose(w.Counts, a, &design, means)
	return w
}

// groupAnswers returns for each of n groups the classes that its mean probabilities predict.
func (e Evaluation) groupAnswers(n int, means func(class int) []float64) [][]int32 {
	columns, scores := make([][]float64, e.Result.Classes), make([]float32, e.Result.Classes)
	for class := range columns {
		columns[class] = means(class)
		scores[class] = e.decoder.Threshold(class)
	}
	all, thresholds := make([][]int32, n), e.decoder.Probabilities(scores)
	for group := range all {
		all[group] = graderOf(e.decoder.Kind).ofMeans(lists.Map(columns, func(column []float64) float64 { return column[group] }), thresholds)
	}
	return all
}

// countAnswer adds one answer to the counts of all classes.
func countAnswer(counts []measure.Class, labels, answer []int32) {
	for _, class := range labels {
		counts[class].Examples++
	}
	for _, class := range answer {
		counts[class].Predicted++
		counts[class].Correct += oneIf(slices.Contains(labels, class))
	}
}
