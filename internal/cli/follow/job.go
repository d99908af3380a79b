// Package follow follows jobs and sweeps until they end, prints them, and reports them to
// TensorBoard and webhooks.
package follow

import (
	"context"
	"errors"
	"fmt"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli/progress"
	"convoy/internal/system/failure"
)

// Rest waits until a job has left the phase PAUSING, and returns its status.
func Rest(ctx context.Context, cl *client.Client, job string) (*api.JobStatus, error) {
	var last *api.JobStatus
	rests := errors.New("it rests")
	err := cl.Watch(ctx, job, func(s *api.JobStatus) error {
		last = s
		if s.GetPhase() != api.Phase_PHASE_PAUSING {
			return rests
		}
		return nil
	})
	if errors.Is(err, rests) {
		err = nil
	}
	return last, err
}

// Job passes a job's statuses to p until the job ends, and returns the last one.
func Job(ctx context.Context, cl *client.Client, job string, p progress.Progress) (*api.JobStatus, error) {
	var last *api.JobStatus
	err := cl.Watch(ctx, job, func(s *api.JobStatus) error {
		last = s
		return p.Show(s)
	})
	return last, errors.Join(err, p.Close())
}

// Ending returns an error if the job ended in any way but finished.
func Ending(s *api.JobStatus) error {
	switch s.GetPhase() {
	case api.Phase_PHASE_FAILED:
		return fmt.Errorf("job %s failed: %s", s.GetJob(), s.GetReason())
	case api.Phase_PHASE_SUSPECT:
		return fmt.Errorf("job %s: %s", s.GetJob(), s.GetReason())
	case api.Phase_PHASE_CANCELLED:
		return failure.Cancelledf("job %s was cancelled at step %d of %d", s.GetJob(), s.GetStep(), s.GetSteps())
	}
	return nil
}
