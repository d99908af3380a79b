package text

import (
	"math"
	"slices"

	"convoy/api"
	"convoy/internal/numeric/measure"
)

// Words returns what people call a metric: "macro F1" for macro_f1.
func Words(metric string) string {
	if m, ok := measure.Find(metric); ok {
		return m.Words
	}
	return metric
}

// Metric returns the value of a metric, or "" if the evaluation has not measured it. s may be nil.
func Metric(s *api.Scores, metric string) string {
	value, ok := s.Metric(metric)
	if metric == measure.Loss {
		return If(ok, Loss(value))
	}
	return If(ok, Percent(value))
}

// Shown returns the names of the metrics that people see of some evaluations, without the loss.
// With several labels these are all but accuracy. With one class they are accuracy, and balanced
// accuracy where the two differ by more than a point. The deciding metrics are shown in any case.
func Shown(deciding []string, all ...*api.Scores) (metrics []string) {
	for _, m := range measure.Metrics {
		shows := func(s *api.Scores) bool {
			value, measured := s.Metric(m.Name)
			switch {
			case !measured || m.Name == measure.Loss:
				return false
			case slices.Contains(deciding, m.Name) || m.Name == s.Leading():
				return true
			case m.Name == measure.BalancedAccuracy:
				return math.Abs(value-s.Accuracy) > 0.01
			}
			return s.Several() && m.Name != measure.Accuracy
		}
		if slices.ContainsFunc(all, shows) {
			metrics = append(metrics, m.Name)
		}
	}
	if len(metrics) == 0 {
		return []string{measure.Accuracy}
	}
	return metrics
}

// Figures returns the words and the value of each metric that is Shown of an evaluation, and none
// if s is nil.
func Figures(s *api.Scores, deciding ...string) (figures [][2]string) {
	if s == nil {
		return nil
	}
	for _, metric := range Shown(deciding, s) {
		figures = append(figures, [2]string{Words(metric), Metric(s, metric)})
	}
	return figures
}

// Listed writes figures in a row, with a separator between them: "mAP 91.20 %, micro F1 85.03 %".
func Listed(figures [][2]string, separator string) (list string) {
	for i, f := range figures {
		list += If(i > 0, separator) + f[0] + " " + f[1]
	}
	return list
}
