package apitext

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// Words returns what people call a metric: "macro F1" for macro_f1.
func Words(metric string) string {
	return target.MetricNamed(metric).Words
}

// Metric returns the value of a metric, or "" if the evaluation has not measured it. s may be nil.
func Metric(s *api.Scores, metric string) string {
	value, ok := s.Metric(metric)
	return text.If(ok, target.MetricNamed(metric).Format(value))
}

// Baseline returns the value of a metric for the best constant guess, or "" if the evaluation has none.
func Baseline(s *api.Scores, metric string) string {
	value, ok := s.Baseline(metric)
	return text.If(ok, cmp.Or(text.If(value == 0, "0"), target.MetricNamed(metric).Format(value)))
}

// Bounded returns the metric of a cross-validation's pooled figures that has a confidence interval.
func Bounded(pooled *api.Scores) string {
	if _, ok := pooled.Metric(measure.Accuracy); ok {
		return measure.Accuracy
	}
	return pooled.Leading()
}

// Interval writes a range of a metric's values, such as "91.0 to 94.5 %".
func Interval(metric string, low, high float64) string {
	if m := target.MetricNamed(metric); !m.Share {
		return m.Format(low) + " to " + m.Format(high)
	}
	return fmt.Sprintf("%.1f to %.1f %%", 100*low, 100*high)
}

// Shown returns the names of the metrics to display for some evaluations, without the loss. For a
// multi-label set these are all but accuracy. For a single-label set they are accuracy, and
// balanced accuracy where the two differ by more than a point. For regression they are all, but only
// R² for several targets, whose units may differ. The deciding metrics are shown in any case.
func Shown(deciding []string, all ...*api.Scores) (metrics []string) {
	for _, m := range target.Metrics {
		shows := func(s *api.Scores) bool {
			value, measured := s.Metric(m.Name)
			switch {
			case !measured || m.Name == measure.Loss:
				return false
			case slices.Contains(deciding, m.Name) || m.Name == s.Leading():
				return true
			case len(s.Measured.GetTargets()) > 1:
				return false
			case m.Name == measure.BalancedAccuracy:
				return math.Abs(value-s.Accuracy) > 0.01
			}
			return !s.Kind().Has(target.Ranking) && m.Name != measure.Accuracy
		}
		if slices.ContainsFunc(all, shows) {
			metrics = append(metrics, m.Name)
		}
	}
	if len(metrics) > 0 {
		return metrics
	}
	// Nothing is evaluated yet, so only a deciding metric can show that accuracy will not lead.
	unranked := func(metric string) bool { return !target.Measuring(metric).Has(target.Ranking) }
	return []string{cmp.Or(lists.Find(deciding, unranked), measure.Accuracy)}
}

// AccuracyWords names the accuracy of a kind. Unless the classes compete, all of an example's must be right.
func AccuracyWords(k target.Kind) string {
	return cmp.Or(text.If(k.Has(target.Ranking), "accuracy"), "exact match")
}

// Heading returns a metric's heading in a table.
func Heading(metric string) string {
	return strings.ToUpper(strings.TrimSuffix(Words(metric), " accuracy"))
}

// unlike stands for leading metrics that have different units.
const unlike = "score"

// Leading returns the words for the leading metrics of some evaluations, such as "accuracy or mAP".
func Leading(all ...*api.Scores) string {
	var words []string
	allShares := true
	for _, s := range all {
		if m := target.MetricNamed(s.Leading()); s != nil {
			words, allShares = append(words, m.Words), allShares && m.Share
		}
	}
	slices.Sort(words)
	words = slices.Compact(words)
	if len(words) > 1 && !allShares {
		return unlike
	}
	return cmp.Or(strings.Join(words, " or "), measure.Accuracy)
}

// LeadingValue returns an evaluation's cell under the words of Leading. It names its metric if they do not.
func LeadingValue(s *api.Scores, words string) string {
	return text.If(words == unlike && s != nil, Words(s.Leading())+" ") + Metric(s, s.Leading())
}

// Results returns the words and values of an evaluation's loss, of some metrics and, beside
// accuracy, of top-5 accuracy. Values that s lacks are empty.
func Results(s *api.Scores, metrics []string, hasTop5 bool) (figures [][2]string) {
	for _, metric := range append([]string{measure.Loss}, metrics...) {
		figures = append(figures, [2]string{Words(metric), Metric(s, metric)})
	}
	if target.Measuring(metrics...).Has(target.Ranking) {
		figures = append(figures, [2]string{"top-5", text.If(hasTop5, text.Percent(s.GetTop5()))})
	}
	return figures
}

// Figures returns the words and the value of each metric that is Shown of an evaluation, and none
// if s is nil.
func Figures(s *api.Scores, deciding ...string) [][2]string {
	if s == nil {
		return nil
	}
	return lists.Map(Shown(deciding, s), func(metric string) [2]string { return [2]string{Words(metric), Metric(s, metric)} })
}

// Listed writes the figures that have a value in a row, with a separator between them:
// "mAP 91.20 %, micro F1 85.03 %".
func Listed(figures [][2]string, separator string) (list string) {
	for _, f := range figures {
		list += text.If(f[1] != "", text.If(list != "", separator)+f[0]+" "+f[1])
	}
	return list
}
