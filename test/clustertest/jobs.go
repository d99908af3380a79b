package clustertest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/data/core"
	"convoy/internal/test/testenv"
)

// Submit hands a job in and returns its ID. set is its data, nil for a built-in
// one.
func (c *Cluster) Submit(file string, set *core.Set) string {
	c.T.Helper()
	ctx, _ := testenv.PatientContext(c.T)
	request := fmt.Sprintf("clustertest-%d", time.Now().UnixNano())
	s, err := c.Client.Submit(ctx, client.Submission{RequestID: request, File: []byte(file), Data: set})
	c.Must(err, "submit")
	return s.Job
}

// WaitStep waits until a job has done n steps; it must not have ended before.
func (c *Cluster) WaitStep(job string, n int) {
	c.T.Helper()
	c.pace.await(job, n)
	c.WaitFor(job, func(s *api.JobStatus) bool { return s.Step >= uint64(n) })
}

// WaitMore waits until a job has gone on by ten steps from where it is.
func (c *Cluster) WaitMore(job string) {
	c.T.Helper()
	c.WaitStep(job, int(c.Status(job).Step)+10)
}

// WaitDone waits until a job has finished; any other end fails the test.
func (c *Cluster) WaitDone(job string) *api.JobStatus {
	c.T.Helper()
	s := c.WaitEnd(job)
	if s.Phase != api.Phase_PHASE_FINISHED {
		c.T.Fatalf("job %s ended as %v at step %d: %s", job, s.Phase, s.Step, s.Reason)
	}
	return s
}

// WaitEnd waits until a job has ended.
func (c *Cluster) WaitEnd(job string) *api.JobStatus {
	c.T.Helper()
	c.pace.await(job, math.MaxInt)
	return c.Watch(job, func(*api.JobStatus) bool { return false })
}

var errSeen = errors.New("seen")

// Watch follows a job until it has ended or a status is enough. It takes as long as the
// job moves.
func (c *Cluster) Watch(job string, enough func(*api.JobStatus) bool) *api.JobStatus {
	c.T.Helper()
	ctx, moved := testenv.PatientContext(c.T)
	var last *api.JobStatus
	err := c.Client.Watch(ctx, job, func(s *api.JobStatus) error {
		if s.Phase != last.GetPhase() || s.Step != last.GetStep() || s.Committed != last.GetCommitted() {
			moved()
		}
		last = s
		if enough(s) {
			return errSeen
		}
		return nil
	})
	if err != nil && !errors.Is(err, errSeen) {
		c.Must(errors.Join(err, context.Cause(ctx)), "watch job %s, last seen at %v", job, last)
	}
	return last
}

// Model returns the bytes of the job's model file.
func (c *Cluster) Model(job string) []byte {
	c.T.Helper()
	path := filepath.Join(c.T.TempDir(), "model.safetensors")
	ctx, _ := testenv.PatientContext(c.T)
	_, err := c.Client.Model(ctx, job, path)
	c.Must(err, "fetch the model of %s", job)
	b, err := os.ReadFile(path)
	c.Must(err, "read the model")
	return b
}

// Rows returns the job's ledger.
func (c *Cluster) Rows(job string) []*api.LedgerRow {
	c.T.Helper()
	ctx, _ := testenv.PatientContext(c.T)
	var rows []*api.LedgerRow
	for row, err := range c.Client.Rows(ctx, job, 0) {
		c.Must(err, "ledger of %s", job)
		rows = append(rows, row)
	}
	return rows
}

// Pause has a job come to rest.
func (c *Cluster) Pause(job string) *api.JobStatus {
	c.T.Helper()
	return c.decide(job, "pause", c.Client.Pause)
}

// Resume lets a paused job go on.
func (c *Cluster) Resume(job string) *api.JobStatus {
	c.T.Helper()
	return c.decide(job, "resume", c.Client.Resume)
}

// Status is how a job is.
func (c *Cluster) Status(job string) *api.JobStatus {
	c.T.Helper()
	return c.decide(job, "look at", c.Client.Status)
}

// Cancel cancels a job.
func (c *Cluster) Cancel(job string) {
	c.T.Helper()
	c.decide(job, "cancel", c.Client.Cancel)
}

func (c *Cluster) decide(job, what string, call func(context.Context, string) (*api.JobStatus, error)) *api.JobStatus {
	c.T.Helper()
	ctx, _ := testenv.PatientContext(c.T)
	s, err := call(ctx, job)
	c.Must(err, "%s job %s", what, job)
	return s
}

// WaitFor waits until a job's status is as it should be; it must not have ended
// before.
func (c *Cluster) WaitFor(job string, enough func(*api.JobStatus) bool) *api.JobStatus {
	c.T.Helper()
	s := c.Watch(job, enough)
	if !enough(s) {
		c.T.Fatalf("job %s ended as %v at step %d: %s", job, s.Phase, s.Step, s.Reason)
	}
	return s
}

// WaitPaused waits until a job rests.
func (c *Cluster) WaitPaused(job string) *api.JobStatus {
	c.T.Helper()
	return c.WaitFor(job, func(s *api.JobStatus) bool { return s.Phase == api.Phase_PHASE_PAUSED })
}
