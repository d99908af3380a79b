package web

import (
	"cmp"
	"encoding/json"
	"slices"
	"unicode"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// A figure is a metric's value under its heading.
type figure struct {
	Heading, Value string
	Interval       string // the ends of the value's 95 % confidence interval, or ""
	Note           string // such as the examples that it counts, or a baseline; it may have a user's text
	Leads          bool
}

// heading names a metric of a split, which may be empty: "Test macro F1", "Macro F1", "mAP".
func heading(split, metric string) string {
	return capitalised(text.If(split != "", split+" ") + apitext.Words(metric))
}

// capitalised leaves abbreviations such as "mAP" as they are.
func capitalised(words string) string {
	if len(words) < 2 || unicode.IsUpper(rune(words[1])) {
		return words
	}
	return string(unicode.ToUpper(rune(words[0]))) + words[1:]
}

// bestFirst returns the sort order that begins with the best value of a metric. prefix is that of its key.
func bestFirst(prefix, metric string) string {
	return text.If(!target.MetricNamed(metric).Lower, "-") + prefix + metric
}

// labelled returns a metric's value, with its name unless the reader expects that metric.
func labelled(s *api.Scores, metric, expected string) string {
	value := apitext.Metric(s, metric)
	return text.If(value != "" && metric != expected, apitext.Words(metric)+" ") + value
}

// figuresOf returns an evaluation's values for some metrics, of which the first is the primary one.
// s is nil before the evaluation. Unless there is room for only one metric, each error has its baseline.
func figuresOf(split string, s *api.Scores, metrics []string) (list []figure) {
	for i, metric := range metrics {
		list = append(list, figure{Heading: heading(split, metric), Value: cmp.Or(apitext.Metric(s, metric), "–"), Leads: i == 0})
		if baseline, _ := s.Baseline(metric); baseline != 0 && len(metrics) > 1 {
			list = append(list, figure{Heading: "Constant guess, " + apitext.Words(metric), Value: apitext.Baseline(s, metric)})
		}
	}
	return list
}

// shownMetrics is apitext.Shown with the leading metric first, also before the first evaluation.
func shownMetrics(leading string, deciding []string, all ...*api.Scores) []string {
	if !slices.ContainsFunc(all, func(s *api.Scores) bool { return apitext.Metric(s, leading) != "" }) {
		return []string{leading}
	}
	others := slices.DeleteFunc(apitext.Shown(deciding, all...), func(metric string) bool { return metric == leading })
	return append([]string{leading}, others...)
}

// dataOf returns the data set description in a job's recipe, even if another release wrote it.
func dataOf(j *api.JobStatus) job.Data {
	var recipe struct{ Data job.Data }
	_ = json.Unmarshal([]byte(j.Recipe), &recipe) // a run may have none
	return recipe.Data
}

// leadingOf returns the primary metric of some jobs. If theirs differ, it is the first in target.Metrics.
func leadingOf(jobs ...*api.JobStatus) string {
	own := lists.Map(runsOf(jobs...), run.Leading)
	return cmp.Or(lists.Find(target.MetricNames(), func(metric string) bool { return slices.Contains(own, metric) }), measure.Accuracy)
}

// Leading returns the job's primary metric, for views that show only one.
func (r run) Leading() string {
	d := dataOf(r.JobStatus)
	return d.Kind().Leading(d.Classes)
}

// deciding returns the metric that chooses the job's best epoch, if its history is known.
func (r run) deciding() []string {
	if r.History == nil {
		return nil
	}
	return []string{r.History.metric}
}

// RatesIn returns the sensitivity and the specificity in the job's last evaluation of a split, or nil.
func (r run) RatesIn(split string) *cautions.BinaryRates {
	rates := r.Rates()
	return map[string]*cautions.BinaryRates{cautions.PooledSplit: rates.PooledRates, cautions.ValidationSplit: rates.ValidationRates, cautions.TestSplit: rates.TestRates}[split]
}

// Figures returns the results of the job's last evaluations, led by the rates of its positive class.
func (r run) Figures() []figure {
	rates := r.Rates()
	if last := cmp.Or(rates.TestRates, rates.ValidationRates); last != nil {
		figures := lists.Map(rateFigures(last.Split, last), func(f figure) figure { return figure{Heading: f.Heading, Value: f.Value, Leads: true} })
		return append(figures, r.metricFigures()...)
	}
	return r.metricFigures()
}

// metricFigures includes only the primary validation metric if there is a final test.
func (r run) metricFigures() []figure {
	leading := r.Leading()
	metrics := shownMetrics(leading, r.deciding(), cmp.Or(r.Test(), r.Validation))
	switch {
	case r.Untested():
		return nil
	case !r.Validates():
		return figuresOf("test", r.Test(), metrics)
	case !r.HasTest:
		return figuresOf("validation", r.Validation, metrics)
	}
	test := figuresOf("test", r.Test(), metrics)
	test[0].Heading += ", last state"
	return append(figuresOf("validation", r.Validation, metrics[:1]), test...)
}

// targetTable has the errors of each numeric target in one evaluation.
type targetTable struct {
	Split   string
	Targets []scoring.TargetJSON
	Metrics []string
	All     int // targets, of which only the first are recorded
}

// ByTarget returns the job's last evaluation by target, or nil unless it has several targets.
func (r run) ByTarget() *targetTable {
	split, s := cautions.TestSplit, r.Test()
	if s == nil && r.Validation != nil {
		split, s = cautions.ValidationSplit, r.Validation
	} else if s == nil {
		split, s = cautions.PooledSplit, r.Pooled()
	}
	targets := scoring.TargetsOf(s, r.ClassNames)
	if len(targets) < 2 {
		return nil
	}
	return &targetTable{split, targets, apitext.Shown(nil, targets[0].Scores()), dataOf(r.JobStatus).Classes}
}

// Metrics returns the columns of the table of epochs, without the losses.
func (r run) Metrics() []string {
	if r.Untested() {
		return nil
	}
	return shownMetrics(r.Leading(), r.deciding(), lists.Map(r.History.Epochs, epoch.Deciding)...)
}

// Metrics returns the rows of a comparison's results, without the losses.
func (c curves) Metrics() []string {
	var deciding []string
	var all []*api.Scores
	for _, r := range c.Runs {
		deciding, all = append(deciding, r.deciding()...), append(all, r.Validation, r.Test())
	}
	return shownMetrics(c.Runs[0].Leading(), deciding, all...)
}
