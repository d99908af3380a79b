package job

import (
	"errors"
	"fmt"
	"slices"

	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// maxAnswers is the number of floats in which the answers of an evaluation must fit, unless its sums suffice.
// They all travel to the leader, which sorts them.
const maxAnswers = 1 << 24

// leadingMetric returns the metric by which a job on d compares its epochs unless it names one.
func (f File) leadingMetric(d Data) string {
	if f.balances() && d.Kind().Measures(MetricBalancedAccuracy) {
		return MetricBalancedAccuracy
	}
	return d.Kind().Leading(d.Classes)
}

// lossOn returns the job's loss on a data set, if its network has none of its own.
func (f File) lossOn(d Data) string {
	if f.Loss == LossAuto {
		return d.Kind().Losses()[0]
	}
	return f.Loss
}

// CheckMetric returns an error, with the remedy, unless evaluations on d measure a metric.
func (d Data) CheckMetric(name string) error {
	switch kind := d.Kind(); {
	case !slices.Contains(target.MetricNames(), name):
		return fmt.Errorf("%q is not a metric: want %s", clip(name), lists.Or(target.MetricNames()))
	case !kind.Measures(name):
		return fmt.Errorf("%s %s: take %s", name, d.unlike(target.Measuring(name)), lists.Or(kind.Offered()))
	}
	return nil
}

// unlike says that something is for another kind of target than the set's.
func (d Data) unlike(wanted target.Kind) string {
	return fmt.Sprintf("needs %s data, but data set %s is %s data", wanted.Adjective(), d.Name, d.Kind().Adjective())
}

// fitsLabels returns an error, and its key, if the loss or a metric does not suit the labels of d.
func (f File) fitsLabels(d Data) (key string, err error) {
	kind, row, examples := d.Kind(), d.Answers().Row(), max(d.Val, d.Test)
	if wanted, named := target.Find(func(k target.Kind) bool { return slices.Contains(k.Losses(), f.Loss) }); named && wanted != kind && !f.takesOneHot(d) {
		return "loss", fmt.Errorf("loss %s %s: leave it out, or take %s", f.Loss, d.unlike(wanted), lists.Or(kind.Losses()))
	}
	if err := f.fitsCriterion(d); err != nil {
		return "criterion", err
	}
	if !measure.Summed(kind.Leading(d.Classes)) && examples > maxAnswers/row {
		return "data", fmt.Errorf("data set %s evaluates %d examples, but for %s data with %d %s the limit is %d: take a smaller validation or test split",
			d.Name, examples, kind.Adjective(), d.Classes, kind.Noun(d.Classes), maxAnswers/row)
	}
	for _, k := range [][2]string{{"early_stop.metric", f.EarlyStop.Metric}, {"checkpoint.best", f.Checkpoint.Best}} {
		if err := d.CheckMetric(k[1]); k[1] != "" && k[1] != BestNone && err != nil {
			return k[0], fmt.Errorf("%s %w", k[0], err)
		}
	}
	if key, err := f.fitsPlateau(d); err != nil {
		return key, err
	}
	if f.Positive != "" && kind.Has(target.Ranking) && d.Classes != 2 {
		return "positive", fmt.Errorf("positive names one of two classes, but data set %s has %d: leave it out; `coordinator model eval` shows the sensitivity of each class", d.Name, d.Classes)
	}
	if f.Decision.WantsThreshold() && f.Positive == "" {
		return "decision", errors.New("a decision threshold needs the positive class of two: name it with --positive, or set decision.probability=0.5 for no threshold")
	}
	if n := len(f.ClassShares); n > d.Classes {
		return "class_shares", fmt.Errorf("class_shares has %d numbers, but data set %s has %d classes: give one for each", n, d.Name, d.Classes)
	}
	return f.suits(kind)
}

// suits returns an error, and its key, if a setting cannot be combined with a kind of target.
func (f File) suits(kind target.Kind) (key string, err error) {
	for _, setting := range []struct {
		key   string
		used  bool
		needs target.Feature
	}{
		{"positive", f.Positive != "", target.Ranking},
		{"class_weights", !f.ClassWeights.IsZero(), target.Classes},
		{"sampling", f.Sampling == SamplingBalanced, target.Classes},
		{"sampling", f.Sampling == SamplingWeighted, target.Ranking},
		{"label_smoothing", f.LabelSmoothing != 0, target.Probabilities},
		{"focal_gamma", f.FocalGamma != 0, target.Probabilities},
		{"teacher", f.Teacher.From != "", target.Probabilities},
		{"data.unlabelled_dir", f.Data.UnlabelledDir != "", target.Probabilities},
		{"augment.mixup", f.Augment.Mixup != 0, target.Mixing},
		{"augment.cutmix", f.Augment.Cutmix != 0, target.Mixing},
	} {
		if setting.used && !kind.Has(setting.needs) {
			return setting.key, kind.Refuse(setting.needs, setting.key)
		}
	}
	return "", nil
}

// ChooseMetric adapts the default metric to the data sets, one for each trial: it becomes the one
// that chooses a trial's best epoch by default. ChooseMetric returns an error if a trial cannot have
// the sweep's metric.
func (s *Sweep) ChooseMetric(sets []Data) error {
	for i, d := range sets {
		if s.defaultMetric && s.Metric == MetricAccuracy {
			s.Metric = s.Trials[i].File.leadingMetric(d)
		}
	}
	for i, d := range sets {
		if err := d.CheckMetric(s.Metric); err != nil {
			return s.InTrial(i, s.Trials[i].File.Errorf("sweep.metric", "sweep.metric %w", err))
		}
	}
	return nil
}
