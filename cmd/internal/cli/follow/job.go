// Package follow reports the progress of jobs and sweeps: as lines and tables on the terminal, as
// TensorBoard's event files, and to webhooks.
package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/apitext"
	"convoy/internal/runs"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// Job passes a job's statuses to p until the job ends, and returns the last one.
func Job(ctx context.Context, cl runs.Reader, job string, p progress.Progress) (*api.JobStatus, error) {
	var last *api.JobStatus
	err := cl.Watch(ctx, job, func(s *api.JobStatus) error {
		last = s
		return p.Show(s)
	})
	return last, errors.Join(err, p.Close())
}

// PrintHistory prints a table of epochs, with the evaluations by which they are compared. deciding
// is as in apitext.Shown.
func PrintHistory(w io.Writer, history []runs.EpochJSON, deciding ...string) error {
	return cli.Table(w, historyRows(history, deciding))
}

// historyRows returns the headings, and a row for each epoch.
func historyRows(history []runs.EpochJSON, deciding []string) [][]string {
	var last runs.EpochJSON
	if len(history) > 0 {
		last = history[len(history)-1]
	}
	rows := make([][]string, 1+len(history))
	add := func(heading string, cell func(runs.EpochJSON) string) {
		rows[0] = append(rows[0], heading)
		for i, e := range history {
			rows[1+i] = append(rows[1+i], cell(e))
		}
	}
	untested := len(history) > 0 && last.Validation() == nil && last.Test() == nil
	evaluated := func(heading, metric string) {
		if !untested {
			add(heading, func(e runs.EpochJSON) string { return apitext.Metric(e.Deciding(), metric) })
		}
	}
	top5 := func(e runs.EpochJSON) string {
		return text.If(cmp.Or(e.ValidationTop5, e.TestTop5) != nil, text.Percent(e.Deciding().Top5))
	}
	metrics, ranked := apitext.Shown(deciding, last.Deciding()), last.Deciding().Kind().Has(target.Ranking)
	add("EPOCH", func(e runs.EpochJSON) string { return fmt.Sprint(e.Epoch) })
	add("LR", func(e runs.EpochJSON) string { return fmt.Sprintf("%.4g", e.LearningRate) })
	add("TRAIN LOSS", func(e runs.EpochJSON) string { return text.Loss(e.TrainLoss) })
	if ranked && !math.IsNaN(last.TrainAccuracy) { // epochs without an evaluation do not show their kind
		add("TRAIN ACCURACY", func(e runs.EpochJSON) string { return text.Percent(e.TrainAccuracy) })
	}
	evaluated(cmp.Or(text.If(last.Validation() != nil, "VAL"), "TEST")+" LOSS", job.MetricLoss)
	for _, metric := range metrics {
		evaluated(cmp.Or(text.If(metric == job.MetricAccuracy && ranked, "TOP-1"), apitext.Heading(metric)), metric)
	}
	if hasRoom := ranked && len(metrics) == 1 && !untested; hasRoom || top5(last) != "" {
		add("TOP-5", top5)
	}
	if last.Stage > 0 {
		add("STAGE", func(e runs.EpochJSON) string { return fmt.Sprint(e.Stage) })
	}
	add("SECONDS", func(e runs.EpochJSON) string { return fmt.Sprintf("%.1f", e.Seconds) })
	return rows
}

// OfLastState says which state a test figure describes. It is empty if the job reports no other one.
func OfLastState(epoch uint32, best *runs.BestJSON, validated bool) string {
	return text.If(validated || best != nil && best.Epoch != epoch, fmt.Sprintf(" (the last state, epoch %d)", epoch))
}
