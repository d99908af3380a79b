package follow

import (
	"fmt"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/text"
	"convoy/job"
)

// An Evaluation is one split's result in a table of pairs.
type Evaluation struct {
	Split   string
	Scores  *api.Scores // nil before the evaluation
	Targets []scoring.TargetJSON
	Outputs int                   // of the network, which may have more targets than are recorded
	Rates   *cautions.BinaryRates // nil without a positive class
}

// RateRows returns the rows of a split's sensitivity and specificity, and none if r is nil.
func RateRows(r *cautions.BinaryRates) [][]string {
	return lists.Map(r.Each(), func(rate cautions.Rate) []string { return []string{r.Split + " " + rate.Name, rate.String()} })
}

// Rows returns a row for each rate and each metric, and then for each target if there are several. remark follows
// the first metric's value.
func (e Evaluation) Rows(metrics []string, remark string) [][]string {
	rows := RateRows(e.Rates)
	for i, metric := range metrics {
		rows = append(rows, e.row(metric, text.If(i == 0, remark)))
	}
	return append(rows, e.targetRows()...)
}

func (e Evaluation) row(metric, remark string) []string {
	value := apitext.Metric(e.Scores, metric) + remark
	if baseline := apitext.Baseline(e.Scores, metric); baseline != "" {
		value += text.If(e.Outputs > 1, fmt.Sprintf(", mean of %d targets", e.Outputs)) + "; constant guess " + baseline
	}
	return []string{e.Split + " " + apitext.Words(metric), value}
}

func (e Evaluation) targetRows() (rows [][]string) {
	if len(e.Targets) < 2 {
		return nil
	}
	for i, t := range e.Targets {
		s := t.Scores()
		rows = append(rows, []string{"  " + t.Label(i), fmt.Sprintf("%s; constant guess: MAE %s, RMSE %s",
			apitext.Listed(apitext.Figures(s), ", "), apitext.Baseline(s, job.MetricMAE), apitext.Baseline(s, job.MetricRMSE))})
	}
	if more := e.Outputs - len(e.Targets); more > 0 {
		rows = append(rows, []string{fmt.Sprintf("  %d more", more), "`coordinator model eval` shows all targets"})
	}
	return rows
}
