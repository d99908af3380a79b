package job

import (
	"fmt"
	"slices"

	"convoy/internal/numeric/measure"
)

// maxAnswers is the number of floats in which the answers of a multi-label evaluation must fit.
// They all travel to the leader, which sorts them.
const maxAnswers = 1 << 24

// leadingMetric returns the metric by which a job on d compares its epochs unless it names one.
func (f File) leadingMetric(d Data) string {
	switch {
	case d.Several():
		return MetricMeanAP
	case f.balances():
		return MetricBalancedAccuracy
	}
	return MetricAccuracy
}

// chooseMetric names the leading metric in the file, so that its readers need no data set.
// Accuracy stays unnamed, as in released files.
func (f *File) chooseMetric(d Data) {
	switch metric := f.leadingMetric(d); {
	case d.Train == 0 || metric == MetricAccuracy || f.EarlyStop.Metric != "":
	case f.EarlyStop.Patience > 0:
		choose(f, OriginData, "early_stop.metric", &f.EarlyStop.Metric, metric)
	case f.Checkpoint.Best == "":
		choose(f, OriginData, "checkpoint.best", &f.Checkpoint.Best, metric)
	}
}

// CheckMetric returns an error, with the remedy, unless evaluations on d measure a metric.
func (d Data) CheckMetric(name string) error {
	switch m, ok := measure.Find(name); {
	case !ok:
		return fmt.Errorf("%q is not a metric: want %s", clip(name), alternatives(measure.Names()))
	case d.Several() && !m.Several:
		return fmt.Errorf("%s needs single-label data, but data set %s is multi-label: take %s or %s", name, d.Name, MetricMeanAP, MetricMacroF1)
	case !d.Several() && !m.One:
		return fmt.Errorf("%s is for multi-label data, but data set %s is single-label: take %s, %s or %s", name, d.Name, MetricAccuracy, MetricBalancedAccuracy, MetricMacroF1)
	}
	return nil
}

// fitsLabels returns an error, and its key, if the loss or a metric does not suit the labels of d.
func (f File) fitsLabels(d Data) (key string, err error) {
	switch row, examples := d.Answers().Row(), max(d.Val, d.Test); {
	case d.Several() && f.Loss != LossAuto && f.Loss != LossBinary:
		return "loss", fmt.Errorf("loss %s needs single-label data, but data set %s is multi-label: leave it out, or take %s", f.Loss, d.Name, LossBinary)
	case !d.Several() && f.Loss == LossBinary:
		return "loss", fmt.Errorf("loss %s is for multi-label data, but data set %s is single-label: leave it out", f.Loss, d.Name)
	case d.Several() && examples > maxAnswers/row:
		return "data", fmt.Errorf("data set %s evaluates %d examples, but for multi-label data with %d classes the limit is %d: take a smaller validation or test split", d.Name, examples, d.Classes, maxAnswers/row)
	}
	for _, k := range [][2]string{{"early_stop.metric", f.EarlyStop.Metric}, {"checkpoint.best", f.BestBy()}} {
		if err := d.CheckMetric(k[1]); k[1] != "" && err != nil {
			return k[0], fmt.Errorf("%s %w", k[0], err)
		}
	}
	return "", nil
}

// ChooseMetric adapts the default metric to the data sets, one for each trial: it becomes the one
// that chooses a trial's best epoch by default. ChooseMetric returns an error if a trial cannot have
// the sweep's metric.
func (s *Sweep) ChooseMetric(sets []Data) error {
	if s.defaultMetric && s.Metric == MetricAccuracy {
		if slices.ContainsFunc(sets, Data.Several) {
			s.Metric = MetricMeanAP
		} else if slices.ContainsFunc(s.Trials, func(t Trial) bool { return t.File.balances() }) {
			s.Metric = MetricBalancedAccuracy
		}
	}
	for i, d := range sets {
		if err := d.CheckMetric(s.Metric); err != nil {
			return s.InTrial(i, s.Trials[i].File.Errorf("sweep.metric", "sweep.metric %w", err))
		}
	}
	return nil
}
