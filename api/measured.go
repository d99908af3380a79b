package api

import (
	"cmp"

	"convoy/internal/numeric/measure"
)

// mostUnpredicted is the length of Measured.SomeUnpredicted at most.
const mostUnpredicted = 5

// NewMeasured returns what the record keeps of an evaluation's result.
func NewMeasured(r measure.Result) *Measured {
	commonest, unpredicted := r.Commonest(), r.Unpredicted()
	m := &Measured{
		Commonest: uint32(commonest), CommonestExamples: uint32(r.ByClass[commonest].Examples),
		Unpredicted: uint32(len(unpredicted)), Thresholds: r.Thresholds,
	}
	for _, c := range r.ByClass {
		if n := uint32(c.Examples); n > 0 {
			m.Occurring, m.Labels, m.RarestExamples = m.Occurring+1, m.Labels+n, min(n, cmp.Or(m.RarestExamples, n))
		}
	}
	for _, v := range r.Values() {
		m.Metrics = append(m.Metrics, &Metric{Name: v.Name, Value: v.Value})
	}
	for _, class := range unpredicted[:min(len(unpredicted), mostUnpredicted)] {
		m.SomeUnpredicted = append(m.SomeUnpredicted, uint32(class))
	}
	return m
}

// Unequal reports whether a class has at least twice the examples of another one. m may be nil.
func (m *Measured) Unequal() bool {
	return m.GetOccurring() > 1 && m.CommonestExamples >= 2*m.RarestExamples
}

// Several reports whether the evaluated examples have several labels each. s may be nil.
func (s *Scores) Several() bool {
	_, measured := s.Metric(measure.MeanAP)
	return measured
}

// Leading returns the name of the metric that stands for the evaluation where only one is shown.
func (s *Scores) Leading() string {
	if s.Several() {
		return measure.MeanAP
	}
	return measure.Accuracy
}

// Metric returns the metric with a name, such as "loss" or "macro_f1". ok is false if the evaluation
// has not measured it, or if s is nil.
func (s *Scores) Metric(name string) (value float64, ok bool) {
	switch name {
	case measure.Loss:
		return s.GetLoss(), s != nil
	case measure.Accuracy:
		return s.GetAccuracy(), s != nil
	}
	for _, m := range s.GetMeasured().GetMetrics() {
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
	if metric == measure.Loss {
		return b - a
	}
	return a - b
}
