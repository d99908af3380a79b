package follow

import (
	"fmt"
	"path/filepath"

	"convoy/internal/apitext"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// PooledRows returns the figures of a cross-validation, which may be nil, for a table of pairs. rates and outputs
// are as in an Evaluation, and deciding as in apitext.Shown.
func PooledRows(j *runs.CrossValidationJSON, rates *cautions.BinaryRates, outputs int, deciding []string) (rows [][]string) {
	if j == nil {
		return nil
	}
	rows = [][]string{{"folds", fmt.Sprintf("%d, with %d held-out predictions", j.Folds, j.Examples)}}
	e := Evaluation{"pooled", j.Scores(), j.Targets, outputs, rates}
	rows = append(rows, RateRows(rates)...)
	interval := func(metric string) string {
		low, high, ok := j.IntervalOf(metric)
		return text.If(ok, " ("+apitext.Interval(metric, low, high)+" with 95 % confidence)")
	}
	for _, metric := range apitext.Shown(deciding, e.Scores) {
		if metric != job.MetricAccuracy || e.Scores.Leading() == metric {
			rows = append(rows, e.row(metric, interval(metric)))
		}
	}
	// The exact match ratio of a multi-label set comes last.
	if accuracy := apitext.Metric(e.Scores, job.MetricAccuracy); accuracy != "" && e.Scores.Leading() != job.MetricAccuracy {
		rows = append(rows, []string{"pooled " + apitext.AccuracyWords(e.Scores.Kind()), accuracy + interval(job.MetricAccuracy)})
	}
	return append(rows, e.targetRows()...)
}

// FoldFileRows names the files that a cross-validation, which may be nil, has written.
func FoldFileRows(j *runs.CrossValidationJSON) [][]string {
	if j == nil || j.SuspectsFile == "" {
		return nil
	}
	calibrated := "yes"
	if j.Temperature == 0 {
		calibrated = fmt.Sprintf("no: that needs %d images", scoring.FewestToCalibrate)
	}
	suspects := []string{"suspect labels", fmt.Sprintf("%d, likeliest first in %s; %s shows them", j.Suspects, printable.Text(j.SuspectsFile), filepath.Base(j.SuspectsPicture))}
	if !j.Scores().Kind().Has(target.Probabilities) {
		return [][]string{suspects}
	}
	return [][]string{{"calibrated", calibrated}, suspects}
}
