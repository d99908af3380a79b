package lab

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/system/sleep"
)

// A Job is a job on a cluster that a measurement follows.
type Job struct {
	Client *client.Client
	ID     string
	Rows   []*api.LedgerRow // the beginning of the ledger, as far as it has been read
}

// Submit submits a job as a new request, so the same submission can be measured many times.
func Submit(ctx context.Context, c *client.Client, s client.Submission) (*Job, error) {
	s.RequestID = strings.ToLower(rand.Text())
	status, err := c.Submit(ctx, s)
	return &Job{Client: c, ID: status.GetJob()}, err
}

// ReadRows appends the newly committed rows to j.Rows.
func (j *Job) ReadRows(ctx context.Context) error {
	for row, err := range j.Client.Rows(ctx, j.ID, uint64(len(j.Rows))) {
		if err != nil {
			return fmt.Errorf("ledger of %s: %w", j.ID, err)
		}
		j.Rows = append(j.Rows, row)
	}
	return nil
}

// poll is the time between two questions to a cluster.
const poll = 100 * time.Millisecond

// AwaitRows waits until the first n rows of the ledger are committed, and returns them. It fails if the job ends before.
func (j *Job) AwaitRows(ctx context.Context, n int) ([]*api.LedgerRow, error) {
	_, err := j.Await(ctx, poll, func() bool { return len(j.Rows) >= n })
	if len(j.Rows) < n {
		return nil, err
	}
	return j.Rows[:n], nil
}

// Await reads new rows at an interval until done returns true, and returns the job's status at that time.
// It fails if the job ends.
func (j *Job) Await(ctx context.Context, interval time.Duration, done func() bool) (*api.JobStatus, error) {
	for {
		if err := j.ReadRows(ctx); err != nil {
			return nil, err
		}
		s, err := j.Client.Status(ctx, j.ID)
		switch {
		case err != nil:
			return nil, err
		case s.Phase.Ended():
			return nil, unwantedEnd(s)
		case done():
			return s, nil
		case !sleep.For(ctx, interval):
			return nil, fmt.Errorf("job %s after %d steps: %w", j.ID, len(j.Rows), context.Cause(ctx))
		}
	}
}

// Finish waits for the end of the job, and returns its last status. It fails unless the job has finished.
// If see is not nil, it gets each status.
func (j *Job) Finish(ctx context.Context, see func(*api.JobStatus)) (last *api.JobStatus, err error) {
	err = j.Client.Watch(ctx, j.ID, func(s *api.JobStatus) error {
		last = s
		if see != nil {
			see(s)
		}
		return nil
	})
	if err == nil && last.GetPhase() != api.Phase_PHASE_FINISHED {
		err = unwantedEnd(last)
	}
	return last, err
}

func unwantedEnd(s *api.JobStatus) error {
	return fmt.Errorf("job %s ended as %s at step %d: %s", s.GetJob(), s.GetPhase().Name(), s.GetStep(), s.GetReason())
}

// ErrEnough is what the observer of [Job.Follow] returns when it has seen enough.
var ErrEnough = errors.New("enough")

// Follow passes the job's statuses to see until that returns ErrEnough. It fails if the job ends, or
// if a step takes longer than limit.
func (j *Job) Follow(ctx context.Context, limit time.Duration, see func(context.Context, *api.JobStatus) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stalled := time.AfterFunc(limit, func() { cancel(fmt.Errorf("no step has ended for %v", limit)) })
	defer stalled.Stop()
	var seen uint64 // steps
	err := j.Client.Watch(ctx, j.ID, func(s *api.JobStatus) error {
		if s.GetPhase().Ended() {
			return unwantedEnd(s)
		}
		if s.GetStep() > seen {
			seen = s.GetStep()
			stalled.Reset(limit)
		}
		return see(ctx, s)
	})
	if !errors.Is(err, ErrEnough) {
		return errors.Join(cmp.Or(context.Cause(ctx), err), errors.New("the job was not measured to the end"))
	}
	return nil
}
