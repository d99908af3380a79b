// Package follow shows the course of jobs and sweeps: as lines and tables on the terminal, as
// TensorBoard's event files, and to webhooks.
package follow

import (
	"context"
	"errors"

	"convoy/api"
	"convoy/internal/cli/progress"
	"convoy/internal/runs"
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
