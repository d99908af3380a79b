package runs

import (
	"cmp"
	"fmt"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/internal/target"
	"convoy/internal/text/printable"
)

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

// TestErrorsJSON has the test figures that only regression has.
type TestErrorsJSON struct {
	TestBaselines Metrics      `json:"test_baselines,omitempty"` // the metrics of the best constant guess
	TestTargets   []TargetJSON `json:"test_targets,omitempty"`   // the first eight
}

func testErrorsOf(s *api.Scores, names map[uint32]string) TestErrorsJSON {
	return TestErrorsJSON{BaselinesOf(s), TargetsOf(s, names)}
}

// measured is the reverse of testErrorsOf and MetricsOf.
func (j TestErrorsJSON) measured(metrics Metrics) *api.Measured {
	return measuredOf(metrics, j.TestBaselines, j.TestTargets)
}
