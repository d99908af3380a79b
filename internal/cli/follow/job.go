// Package follow shows the course of jobs and sweeps: as lines and tables on the terminal, as
// TensorBoard's event files, and to webhooks.
package follow

import (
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

// PrintHistory prints a table of epochs.
func PrintHistory(w io.Writer, history []runs.EpochJSON) error {
	heading := []string{"EPOCH", "LR", "TRAIN LOSS", "TRAIN ACCURACY", "TEST LOSS", "TOP-1", "TOP-5", "SECONDS"}
	rows := [][]string{heading}
	for _, e := range history {
		five := ""
		if e.TestTop5 != nil {
			five = text.Percent(*e.TestTop5)
		}
		rows = append(rows, []string{
			fmt.Sprint(e.Epoch), fmt.Sprintf("%.4g", e.LearningRate),
			text.Loss(e.TrainLoss), text.Percent(e.TrainAccuracy),
			text.Loss(e.TestLoss), text.Percent(e.TestAccuracy), five, fmt.Sprintf("%.1f", e.Seconds),
		})
	}
	return cli.Table(w, rows)
}
