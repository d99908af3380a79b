// Package follow shows the course of jobs and sweeps: as lines and tables on the terminal, as
// TensorBoard's event files, and to webhooks.
package follow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"convoy/api"
	"convoy/internal/cli"
	"convoy/internal/cli/progress"
	"convoy/internal/runs"
	"convoy/internal/text"
)

// Job passes a job's statuses to p until the job ends, and returns the last one.
func Job(ctx context.Context, cl runs.Source, job string, p progress.Progress) (*api.JobStatus, error) {
	var last *api.JobStatus
	err := cl.Watch(ctx, job, func(s *api.JobStatus) error {
		last = s
		return p.Show(s)
	})
	return last, errors.Join(err, p.Close())
}

// PrintHistory prints a table of epochs, with the evaluations by which they are compared.
func PrintHistory(w io.Writer, history []runs.EpochJSON) error {
	heading := []string{"EPOCH", "LR", "TRAIN LOSS", "TRAIN ACCURACY", "TEST LOSS", "TOP-1", "TOP-5", "SECONDS"}
	rows := [][]string{heading}
	for _, e := range history {
		by := e.Deciding()
		if e.Validation() != nil {
			heading[4] = "VAL LOSS"
		}
		five := text.If(cmp.Or(e.ValidationTop5, e.TestTop5) != nil, text.Percent(by.Top5))
		rows = append(rows, []string{
			fmt.Sprint(e.Epoch), fmt.Sprintf("%.4g", e.LearningRate),
			text.Loss(e.TrainLoss), text.Percent(e.TrainAccuracy),
			text.Loss(by.Loss), text.Percent(by.Accuracy), five, fmt.Sprintf("%.1f", e.Seconds),
		})
	}
	return cli.Table(w, rows)
}

// OfLastState says which state a test figure describes. It is empty if the job reports no other one.
func OfLastState(epoch uint32, best *runs.BestJSON, validated bool) string {
	return text.If(validated || best != nil && best.Epoch != epoch, fmt.Sprintf(" (the last state, epoch %d)", epoch))
}
