package web

import (
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
)

// measuredIn returns the metrics of an evaluation, the leading one first. It leaves out the mean errors of
// several targets, whose units may differ.
func measuredIn(s *api.Scores) []string {
	metrics := []string{s.Leading()}
	for _, m := range s.Measured.GetMetrics() {
		if m.Name != metrics[0] && len(s.Measured.Targets) <= 1 {
			metrics = append(metrics, m.Name)
		}
	}
	return metrics
}

// rateFigures returns the sensitivity and the specificity. split may be "", and rates nil.
func rateFigures(split string, rates *cautions.BinaryRates) []figure {
	return lists.Map(rates.Each(), func(r cautions.Rate) figure {
		value, ends, _ := strings.Cut(strings.TrimSuffix(r.Estimate(), ")"), " (")
		return figure{Heading: rateHeading(split, r.Name), Value: value, Interval: ends, Note: "of " + r.Sample(), Leads: true}
	})
}

func rateHeading(split, rate string) string {
	return capitalised(text.If(split != "", split+" ") + rate)
}

// spelledOut is the heading of a metric in a result. It explains the abbreviations that the rest of the page uses.
func spelledOut(metric string) string {
	short := heading("", metric)
	if long := map[string]string{measure.MAE: "Mean absolute error", measure.RMSE: "Root mean square error"}[metric]; long != "" {
		return long + " (" + short + ")"
	}
	return short
}

// ends writes the confidence interval of a metric, or "" if it is empty.
func ends(metric string, low, high float64) string {
	switch {
	case low == high:
		return ""
	case target.MetricNamed(metric).Share:
		return fmt.Sprintf("%.1f–%.1f", 100*low, 100*high)
	case low < 0: // a dash would look like a minus sign
		return apitext.Interval(metric, low, high)
	}
	return strings.Replace(apitext.Interval(metric, low, high), " to ", "–", 1)
}

// resultFigures returns the metrics of an evaluation, after the rates of its positive class, which may be nil.
func resultFigures(e cautions.Evaluated, rates *cautions.BinaryRates) []figure {
	s, kind := e.Scores, e.Recipe.Data.Kind()
	metrics, bounded := measuredIn(s), text.If(kind.Has(target.Ranking), measure.Accuracy)
	if e.Split == cautions.PooledSplit {
		if bounded = apitext.Bounded(s); !slices.Contains(metrics, bounded) {
			metrics = append(metrics, bounded)
		}
	}
	figures := rateFigures("", rates)
	for _, metric := range metrics {
		f := figure{Heading: spelledOut(metric), Value: apitext.Metric(s, metric), Leads: len(figures) == 0}
		if metric == measure.Accuracy {
			f.Heading = capitalised(apitext.AccuracyWords(kind))
		}
		if len(s.Measured.GetTargets()) > 1 {
			f.Note = "mean of the targets"
		}
		if metric == bounded {
			low, high := e.AccuracyInterval()
			f.Interval = ends(metric, low, high)
		}
		if baseline, _ := s.Baseline(metric); baseline != 0 {
			f.Note = "constant guess " + apitext.Baseline(s, metric)
		}
		figures = append(figures, f)
	}
	return figures
}

// examinedFigures is resultFigures with what only the answers of each example give: the AUC, and the intervals of
// errors.
func examinedFigures(m *evaluate.Metrics, e cautions.Evaluated) []figure {
	if len(m.ByTarget) == 1 {
		return targetFigures(m.ByTarget[0])
	}
	var rates *cautions.BinaryRates
	if d := m.Detection(); d != nil {
		rates = &d.BinaryRates
	}
	figures := resultFigures(e, rates)
	if auc := m.ByImage.Overall.AUC; auc != nil && m.ByImage.Binary { // the ROC curves of more classes have their mean
		value, interval, _ := strings.Cut(strings.TrimSuffix(auc.AsAUC(), ")"), " (")
		figures = append(figures, figure{Heading: "AUC", Value: value, Interval: interval})
	}
	return figures
}

// targetFigures returns the errors of a numeric target beside those of the best constant guess, and its R².
func targetFigures(s scoring.TargetScore) []figure {
	of := func(metric string, value float64) figure {
		f := figure{Heading: spelledOut(metric), Value: target.MetricNamed(metric).Format(value)}
		if interval := s.Intervals[metric]; interval != nil {
			f.Interval = ends(metric, interval[0], interval[1])
		}
		return f
	}
	mae, r2, rmse := of(measure.MAE, s.MAE), of(measure.R2, s.R2()), of(measure.RMSE, s.RMSE)
	mae.Leads, r2.Leads = true, true
	mae.Note, rmse.Note = "constant guess "+target.MetricNamed(measure.MAE).Format(s.ConstantMAE), "constant guess "+target.MetricNamed(measure.RMSE).Format(s.ConstantRMSE)
	return []figure{mae, r2, rmse}
}
