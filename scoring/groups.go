package scoring

import (
	"slices"

	"convoy/data/core"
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
func (o *Outcomes) Members(groups core.Groups) [][]int { return membersOf(o.positions, groups) }

// Members is like Outcomes.Members.
func (s Scored) Members(groups core.Groups) [][]int { return membersOf(s.Positions, groups) }

func membersOf(positions []Position, groups core.Groups) (members [][]int) {
	index := map[int]int{}
	for i, p := range positions {
		group := groups.Of(p.Split, p.Index)
		if _, found := index[group]; !found {
			index[group], members = len(members), append(members, nil)
		}
		members[index[group]] = append(members[index[group]], i)
	}
	if len(members) == len(positions) {
		return nil
	}
	return members
}

// WholeGroups needs Outcomes that have probabilities, and their Members. It gives intervals only if the groups
// are independent.
func (e Evaluation) WholeGroups(members [][]int, independent bool) WholeGroups {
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
	for group, answer := range e.groupAnswers(len(pure), means) {
		w.Correct += oneIf(slices.Equal(answer, labels[group]))
		countAnswer(w.Counts, labels[group], answer)
	}
	w.Accuracy, w.Diagnosis = proportion(w.Correct, w.Groups, independent), e.diagnose(w.Counts, labels, independent, means)
	return w
}

// groupAnswers returns for each of n groups the classes that its mean probabilities predict.
func (e Evaluation) groupAnswers(n int, means func(class int) []float64) [][]int32 {
	columns, scores := make([][]float64, e.Result.Classes), make([]float32, e.Result.Classes)
	for class := range columns {
		columns[class] = means(class)
		scores[class] = e.decoder.Threshold(class)
	}
	answers, thresholds := make([][]int32, n), e.decoder.Probabilities(scores)
	for group := range answers {
		answers[group] = graderOf(e.decoder.Kind).ofMeans(lists.Map(columns, func(column []float64) float64 { return column[group] }), thresholds)
	}
	return answers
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
