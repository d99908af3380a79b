package verify

import (
	"fmt"
	"math"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// compareMeasured returns the differences between a and b, none if an earlier release has left one
// of them out. Of the thresholds it returns only the first that differs.
func compareMeasured(a, b *api.Measured) (fields []Field) {
	if a == nil || b == nil {
		return nil
	}
	add := func(name string, of func(*api.Measured) string) {
		if x, y := of(a), of(b); x != y {
			fields = append(fields, Field{name, x, y})
		}
	}
	for _, name := range slices.DeleteFunc(target.MetricNames(), measure.Summed) {
		add("metrics."+name, func(m *api.Measured) string {
			if value, ok := (&api.Scores{Measured: m}).Metric(name); ok {
				return float(value)
			}
			return ""
		})
	}
	add("baselines", func(m *api.Measured) string { return fmt.Sprint(lists.Map(m.Baselines, (*api.Metric).GetValue)) })
	add("targets", func(m *api.Measured) string {
		return fmt.Sprintf("%+v", lists.Map(m.Targets, (*api.TargetErrors).Errors))
	})
	count := func(name string, of func(*api.Measured) uint32) {
		add(name, func(m *api.Measured) string { return fmt.Sprint(of(m)) })
	}
	count("commonest_index", (*api.Measured).GetCommonest)
	count("commonest_examples", (*api.Measured).GetCommonestExamples)
	count("rarest_examples", (*api.Measured).GetRarestExamples)
	count("occurring_count", (*api.Measured).GetOccurring)
	count("label_count", (*api.Measured).GetLabels)
	count("unpredicted_count", (*api.Measured).GetUnpredicted)
	add("unpredicted_indices", func(m *api.Measured) string { return fmt.Sprint(m.SomeUnpredicted) })
	if len(a.CorrectByClass) > 0 && len(b.CorrectByClass) > 0 { // earlier releases have not counted them
		add("correct_by_class", func(m *api.Measured) string { return fmt.Sprint(m.CorrectByClass) })
	}
	x, y := a.Thresholds, b.Thresholds
	for i := range max(len(x), len(y)) {
		if i >= min(len(x), len(y)) || math.Float32bits(x[i]) != math.Float32bits(y[i]) {
			return append(fields, Field{fmt.Sprintf("thresholds[%d]", i), probability(x, i), probability(y, i)})
		}
	}
	return fields
}

// probability returns the threshold of a class as the ledger shows it, "" if there is none.
func probability(thresholds []float32, class int) string {
	if class >= len(thresholds) {
		return ""
	}
	return float(measure.Probability(thresholds[class]))
}
