package api

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
)

// mostUnpredicted is the length of Measured.SomeUnpredicted and Measured.SomeAbsent at most.
const mostUnpredicted = 5

// mostTargets is the length of Measured.Targets at most.
const mostTargets = 8

// NewMeasured returns what the record keeps of an evaluation's result.
func NewMeasured(r measure.Result) *Measured {
	commonest, unpredicted := r.Commonest(), r.Unpredicted()
	m := &Measured{
		Commonest: uint32(commonest), Metrics: metricsOf(r.Values()), Baselines: metricsOf(r.Baselines()),
		Unpredicted: uint32(len(unpredicted)), Thresholds: r.Thresholds,
	}
	for class, c := range r.ByClass {
		if n := uint32(c.Examples); n > 0 {
			m.CommonestExamples = max(m.CommonestExamples, n)
			m.Occurring, m.Labels, m.RarestExamples = m.Occurring+1, m.Labels+n, min(n, cmp.Or(m.RarestExamples, n))
		} else if len(m.SomeAbsent) < mostUnpredicted {
			m.SomeAbsent = append(m.SomeAbsent, uint32(class))
		}
	}
	if r.Layout == measure.Predicted && len(r.ByClass) == 2 {
		m.CorrectByClass = []uint32{uint32(r.ByClass[0].Correct), uint32(r.ByClass[1].Correct)}
	}
	for _, e := range r.ByTarget[:min(len(r.ByTarget), mostTargets)] {
		m.Targets = append(m.Targets, &TargetErrors{Mae: e.MAE, Rmse: e.RMSE, ConstantMae: e.ConstantMAE, ConstantRmse: e.ConstantRMSE})
	}
	for _, class := range unpredicted[:min(len(unpredicted), mostUnpredicted)] {
		m.SomeUnpredicted = append(m.SomeUnpredicted, uint32(class))
	}
	return m
}

func metricsOf(values []measure.Value) (metrics []*Metric) {
	for _, v := range values {
		metrics = append(metrics, &Metric{Name: v.Name, Value: v.Value})
	}
	return metrics
}

// Errors returns the figures, from which R² follows too.
func (e *TargetErrors) Errors() measure.Errors {
	return measure.Errors{MAE: e.GetMae(), RMSE: e.GetRmse(), ConstantMAE: e.GetConstantMae(), ConstantRMSE: e.GetConstantRmse()}
}

func (e *TargetErrors) invalid() bool {
	figures := append(e.Errors().Values(), e.Errors().Baselines()...)
	return slices.ContainsFunc(figures, func(v measure.Value) bool { return !target.MetricNamed(v.Name).Valid(v.Value) })
}

// Unequal reports whether a class has at least twice the examples of another one. m may be nil.
func (m *Measured) Unequal() bool {
	return m.GetOccurring() > 1 && m.CommonestExamples >= 2*m.RarestExamples
}

// Kind returns the kind of target that was evaluated. s may be nil.
func (s *Scores) Kind() target.Kind {
	return target.Measuring(lists.Map(s.GetMeasured().GetMetrics(), (*Metric).GetName)...)
}

// Leading returns the name of the metric that stands for the evaluation where only one is shown.
func (s *Scores) Leading() string { return s.Kind().Leading(len(s.GetMeasured().GetTargets())) }

// Check returns an error unless NewMeasured can have made m of an evaluation with this form and
// number of examples. A nil m is valid.
func (m *Measured) Check(form measure.Form, examples int) error {
	if m == nil {
		return nil
	}
	empty := form.Of(nil, nil)
	classes, thresholds := uint32(form.Classes), len(empty.Thresholds)
	fits := func(got *Metric, want measure.Value) bool {
		return got.GetName() == want.Name && target.MetricNamed(want.Name).Valid(got.Value)
	}
	switch {
	case !slices.EqualFunc(m.Metrics, empty.Values(), fits) || !slices.EqualFunc(m.Baselines, empty.Baselines(), fits):
		return errors.New("the metrics are not those of the job, or out of their range")
	case len(m.Targets) != min(len(empty.ByTarget), mostTargets) || slices.ContainsFunc(m.Targets, (*TargetErrors).invalid):
		return fmt.Errorf("the errors of %d targets are not those of the job, or out of their range", len(m.Targets))
	case m.Unpredicted > classes || len(m.SomeUnpredicted) != int(min(m.Unpredicted, mostUnpredicted)):
		return fmt.Errorf("%d of %d classes are never predicted, and %d of them are named", m.Unpredicted, classes, len(m.SomeUnpredicted))
	case slices.Max(m.Classes()) >= classes || int64(m.CommonestExamples) > int64(examples):
		return fmt.Errorf("classes %v are named and the first has %d examples, of %d classes and %d examples", m.Classes(), m.CommonestExamples, classes, examples)
	case m.Occurring > classes || m.RarestExamples > m.CommonestExamples:
		return fmt.Errorf("%d of %d classes occur, with %d to %d examples", m.Occurring, classes, m.RarestExamples, m.CommonestExamples)
	case len(m.SomeAbsent) > int(min(classes-m.Occurring, mostUnpredicted)):
		return fmt.Errorf("%d of %d classes occur, and %d are named as absent", m.Occurring, classes, len(m.SomeAbsent))
	case len(m.Thresholds) != thresholds || slices.ContainsFunc(m.Thresholds, func(v float32) bool { return v-v != 0 }):
		return fmt.Errorf("%d thresholds: want %d finite ones", len(m.Thresholds), thresholds)
	}
	return nil
}

// Classes returns the classes that m mentions, the commonest first. For regression it returns the Targets.
func (m *Measured) Classes() []uint32 {
	if m == nil {
		return nil
	}
	classes := slices.Concat([]uint32{m.Commonest}, m.SomeUnpredicted, m.SomeAbsent)
	for i := 1; i < len(m.Targets); i++ { // Commonest is 0
		classes = append(classes, uint32(i))
	}
	return classes
}

// SummaryOf is ScoresOf without the thresholds, whose number grows with the classes. Records and
// statuses keep that, so that snapshots and lists stay small.
func SummaryOf(r Sums) *Scores {
	s := ScoresOf(r)
	if len(s.Measured.GetThresholds()) > 0 {
		s.Measured = proto.CloneOf(s.Measured)
		s.Measured.Thresholds = nil
	}
	return s
}

// Metric returns the metric with a name, such as "loss" or "macro_f1". ok is false if the evaluation
// has not measured it, or if s is nil.
func (s *Scores) Metric(name string) (value float64, ok bool) {
	switch name {
	case measure.Loss:
		return s.GetLoss(), s != nil
	case measure.Accuracy:
		return s.GetAccuracy(), s != nil && s.Kind().Measures(name)
	}
	return valueIn(s.GetMeasured().GetMetrics(), name)
}

// Baseline is Metric for the best constant guess. Only regression has one.
func (s *Scores) Baseline(name string) (value float64, ok bool) {
	return valueIn(s.GetMeasured().GetBaselines(), name)
}

func valueIn(metrics []*Metric, name string) (value float64, ok bool) {
	for _, m := range metrics {
		if m.Name == name {
			return m.Value, true
		}
	}
	return 0, false
}

// Gain returns by how much s is better than other in a metric. One that is not measured counts as 0.
func (s *Scores) Gain(other *Scores, metric string) float64 {
	a, _ := s.Metric(metric)
	b, _ := other.Metric(metric)
	return target.MetricNamed(metric).Gain(a, b)
}
