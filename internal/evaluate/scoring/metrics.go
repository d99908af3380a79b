package scoring

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text/printable"
)

// Metrics has an evaluation's metrics other than loss and accuracy by name, such as macro_f1.
type Metrics map[string]float64

// MetricsOf converts figures, which may be nil.
func MetricsOf(s *api.Scores) Metrics { return MetricsByName(s.GetMeasured().GetMetrics()) }

// BaselinesOf is MetricsOf for the best constant guess. Only regression has one.
func BaselinesOf(s *api.Scores) Metrics { return MetricsByName(s.GetMeasured().GetBaselines()) }

// MetricsByName converts a list of metrics. It returns nil for an empty one.
func MetricsByName(list []*api.Metric) Metrics {
	if len(list) == 0 {
		return nil
	}
	all := Metrics{}
	for _, m := range list {
		all[m.Name] = m.Value
	}
	return all
}

// Kind returns the kind of target that has these metrics.
func (all Metrics) Kind() target.Kind { return target.Measuring(slices.Collect(maps.Keys(all))...) }

// List is the reverse of MetricsByName.
func (all Metrics) List() (list []*api.Metric) {
	for _, name := range target.MetricNames() {
		if value, ok := all[name]; ok {
			list = append(list, &api.Metric{Name: name, Value: value})
		}
	}
	return list
}

// MeasuredOf is the reverse of MetricsOf, BaselinesOf and TargetsOf.
func MeasuredOf(metrics, baselines Metrics, targets []TargetJSON) *api.Measured {
	if len(metrics) == 0 {
		return nil
	}
	return &api.Measured{Metrics: metrics.List(), Baselines: baselines.List(), Targets: lists.Map(targets, TargetJSON.message)}
}

// Probabilities converts multi-label thresholds from logits to probabilities, for text and JSON
// output.
func Probabilities(thresholds []float32) []float64 {
	return lists.Map(thresholds, measure.Probability)
}

// TargetJSON has the errors of one numeric target, in its units.
type TargetJSON struct {
	Name string  `json:"name,omitempty"` // the record of a sweep has none
	MAE  float64 `json:"mae"`
	RMSE float64 `json:"rmse"`
	R2   float64 `json:"r2"`
	// These are the errors of the best constant guess, whose R² is 0.
	ConstantMAE  float64 `json:"constant_mae"`
	ConstantRMSE float64 `json:"constant_rmse"`
}

// TargetOf converts the errors of a target.
func TargetOf(name string, e measure.Errors) TargetJSON {
	return TargetJSON{name, e.MAE, e.RMSE, e.R2(), e.ConstantMAE, e.ConstantRMSE}
}

// TargetsOf converts the targets that an evaluation has recorded. s may be nil. names is a status's ClassNames.
func TargetsOf(s *api.Scores, names map[uint32]string) (all []TargetJSON) {
	for i, t := range s.GetMeasured().GetTargets() {
		all = append(all, TargetOf(names[uint32(i)], t.Errors()))
	}
	return all
}

func (t TargetJSON) message() *api.TargetErrors {
	return &api.TargetErrors{Mae: t.MAE, Rmse: t.RMSE, ConstantMae: t.ConstantMAE, ConstantRmse: t.ConstantRMSE}
}

// Scores returns the figures as those of an evaluation with only this target, without a loss.
func (t TargetJSON) Scores() *api.Scores {
	r := measure.Result{Form: target.Numbers.Form(1), ByTarget: []measure.Errors{t.message().Errors()}}
	return &api.Scores{Measured: api.NewMeasured(r)}
}

// Label returns the name for people of the target with an index.
func (t TargetJSON) Label(index int) string {
	return cmp.Or(printable.Text(fmt.Sprintf("%.40s", t.Name)), fmt.Sprint("target ", index))
}
