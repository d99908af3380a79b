package scoring

import (
	"slices"

	"convoy/data/core"
	"convoy/internal/lists"
	"convoy/internal/target"
)

// CompareEvaluations is Compare or CompareErrors for two networks that were trained on the set m. Both evaluations need
// the Outcomes of the same examples of m; otherwise ok is false.
func CompareEvaluations(m core.Manifest, older, newer Evaluation, groups core.Groups) (_ Changes, ok bool) {
	if older.Outcomes == nil || newer.Outcomes == nil || !slices.Equal(older.Outcomes.positions, newer.Outcomes.positions) {
		return Changes{}, false
	}
	units := lists.Map(newer.Outcomes.positions, func(p Position) int { return groups.Of(p.Split, p.Index) })
	if !m.Kind().Has(target.Classes) {
		names := m.NamesOfClasses()
		return CompareErrors(older.Targets(names), newer.Targets(names), units).Overall(), true
	}
	same := make([]int32, m.Classes)
	for class := range same {
		same[class] = int32(class)
	}
	answers := func(e Evaluation) Answers { return Answers{List: e.Outcomes.answers, Result: e.Result, classes: same} }
	return Compare(m, answers(older), answers(newer), units), true
}
