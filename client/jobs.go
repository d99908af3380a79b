package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"maps"
	"math"
	"time"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/data"
)

// Submission is a job to submit.
type Submission struct {
	// RequestID names the submission: 16 to 64 characters of [0-9a-z-]. Submitting again
	// with the same ID returns the same job.
	RequestID string
	File      []byte // YAML, as job.Parse reads it
	// Data is the data set to upload; nil for a built-in set.
	Data *data.Set
	// Held is the manifest of a set that the cluster already has. It takes the place of Data.
	Held *data.Manifest
	// Initial has the weights or the state that the job starts from (see weights.Load), or is nil.
	Initial *data.Blob
	// Deprecated: use Initial.
	Start *data.Set
	// Owner is the user's name. Owners get equal shares of the workers.
	Owner string
}

// Submit uploads the shards of the data set that the cluster does not have, and submits the
// job.
func (c *Client) Submit(ctx context.Context, s Submission) (*api.JobStatus, error) {
	return reuploading(func() (*api.JobStatus, error) { return c.submit(ctx, s) })
}

func (c *Client) submit(ctx context.Context, s Submission) (*api.JobStatus, error) {
	request := &api.SubmitRequest{RequestId: s.RequestID, JobFile: s.File, Owner: s.Owner}
	var err error
	if s.Held != nil {
		request.Manifest = s.Held.Canonical()
	} else if s.Data != nil {
		request.Manifest, err = c.upload(ctx, s.Data.Manifest, s.Data.Shard)
	}
	if blob := cmp.Or(s.Initial, s.Start.AsBlob()); blob != nil && err == nil {
		err = c.PutBlob(ctx, blob)
	}
	if err != nil {
		return nil, err
	}
	var response *api.SubmitResponse
	err = c.call(ctx, ManifestLimit(c.timeout, request.Manifest), func(ctx context.Context, jobs services) (err error) {
		response, err = jobs.Submit(ctx, request)
		return err
	})
	return response.GetJob(), err
}

// Status returns a job's status.
func (c *Client) Status(ctx context.Context, job string) (*api.JobStatus, error) {
	return c.about(ctx, job, services.Status)
}

// Cancel cancels a job, and returns once the job has saved its current step and ended. It does
// nothing if the job has ended. If ctx ends first, the job may end all the same.
func (c *Client) Cancel(ctx context.Context, job string) (*api.JobStatus, error) {
	for {
		s, err := c.about(ctx, job, func(jobs services, ctx context.Context, r *api.JobRequest, _ ...grpc.CallOption) (*api.JobStatus, error) {
			return jobs.Cancel(ctx, &api.JobRequest{Job: r.Job, Patient: true})
		})
		if err != nil || s.GetPhase().Ended() {
			return s, err
		}
		job = s.GetJob()
	}
}

// Label adds and removes tags of a job, and replaces its notes unless notes is nil.
func (c *Client) Label(ctx context.Context, job string, add, remove []string, notes *string) (*api.JobStatus, error) {
	return c.about(ctx, job, func(jobs services, ctx context.Context, r *api.JobRequest, _ ...grpc.CallOption) (*api.JobStatus, error) {
		return jobs.Label(ctx, &api.JobLabel{Job: r.Job, Add: add, Remove: remove, Notes: notes})
	})
}

// about makes a call about a job that returns its status.
func (c *Client) about(ctx context.Context, job string,
	do func(services, context.Context, *api.JobRequest, ...grpc.CallOption) (*api.JobStatus, error),
) (s *api.JobStatus, err error) {
	err = c.ofJob(ctx, job, func(id string) error {
		return c.call(ctx, c.timeout, func(ctx context.Context, jobs services) (err error) {
			s, err = do(jobs, ctx, &api.JobRequest{Job: id})
			return err
		})
	})
	return s, err
}

// Pause pauses a job at its current step. The job's phase is PAUSING until its state is saved.
// Pause does nothing if the job is already paused, and fails if it has ended.
func (c *Client) Pause(ctx context.Context, job string) (*api.JobStatus, error) {
	return c.turn(ctx, job, services.Pause)
}

// Resume puts a paused job back into the queue. It does nothing if the job is not paused, and
// fails if it has ended.
func (c *Client) Resume(ctx context.Context, job string) (*api.JobStatus, error) {
	return c.turn(ctx, job, services.Resume)
}

// turn makes a call that pauses or resumes a job. The request has the job's turn, a counter
// of these decisions, so that a repeated call cannot undo another client's.
func (c *Client) turn(ctx context.Context, job string,
	do func(services, context.Context, *api.TurnRequest, ...grpc.CallOption) (*api.JobStatus, error),
) (*api.JobStatus, error) {
	s, err := c.Status(ctx, job)
	if err != nil {
		return nil, err
	}
	request := &api.TurnRequest{Job: s.GetJob(), Turn: &s.Turn}
	err = c.call(ctx, c.timeout, func(ctx context.Context, jobs services) (err error) {
		s, err = do(jobs, ctx, request)
		return err
	})
	return s, err
}

// Watch calls see with the job's current status and after each change, until the job has
// ended, see returns an error, or ctx ends. If the connection breaks, it continues with
// another coordinator. It may then repeat a status, or pass one that is a few steps older.
func (c *Client) Watch(ctx context.Context, job string, see func(*api.JobStatus) error) error {
	id := job
	open := func(ctx context.Context, jobs services) (grpc.ServerStreamingClient[api.JobStatus], error) {
		return jobs.Watch(ctx, &api.JobRequest{Job: id})
	}
	ended := false
	take := func(s *api.JobStatus) error {
		ended = s.GetPhase().Ended()
		return see(s)
	}
	return c.ofJob(ctx, job, func(found string) error {
		id = found
		return follow(ctx, c, stream[api.JobStatus]{open, take, func() bool { return ended }, patience{first: c.timeout}})
	})
}

// Logs calls see with the job's events, oldest first. With following it continues until the
// job has ended. If a coordinator that led the job is unreachable, a line says for which time
// its events are missing.
func (c *Client) Logs(ctx context.Context, job string, following bool, see func(*api.LogLine) error) error {
	// After a broken connection the stream starts again with the oldest line. The lines of
	// one replica are in the order in which it wrote them.
	var holes gaps
	id, last, floor := job, map[string]int64{}, map[string]int64{}
	open := func(ctx context.Context, jobs services) (grpc.ServerStreamingClient[api.LogLine], error) {
		maps.Copy(floor, last)
		return jobs.Logs(ctx, &api.LogsRequest{Job: id, Follow: following})
	}
	take := func(l *api.LogLine) error {
		if before, ok := floor[l.GetReplica()]; ok && l.GetUnixNanos() <= before {
			return nil
		}
		last[l.GetReplica()] = l.GetUnixNanos()
		if hole := holes.before(l); hole != nil {
			if err := see(hole); err != nil {
				return err
			}
		}
		return see(l)
	}
	var p patience
	if !following {
		p = patience{c.timeout, c.timeout}
	}
	return c.ofJob(ctx, job, func(found string) error {
		id = found
		return follow(ctx, c, stream[api.LogLine]{open, take, nil, p})
	})
}

// Rows returns the rows of a job's ledger, starting with step. The sequence ends after an
// error.
func (c *Client) Rows(ctx context.Context, job string, step uint64) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		id, stopped := job, errors.New("stopped")
		open := func(ctx context.Context, jobs services) (grpc.ServerStreamingClient[api.LedgerRow], error) {
			return jobs.Rows(ctx, &api.RowsRequest{Job: id, From: step})
		}
		take := func(row *api.LedgerRow) error {
			if !yield(row, nil) {
				return stopped
			}
			step = row.GetStep() + 1
			return nil
		}
		err := c.ofJob(ctx, job, func(found string) error {
			id = found
			return follow(ctx, c, stream[api.LedgerRow]{open, take, nil, patience{c.timeout, c.timeout}})
		})
		if err != nil && !errors.Is(err, stopped) {
			yield(nil, err)
		}
	}
}

// patience is how long a stream may be silent before its replica counts as hung; 0 means no
// limit.
type patience struct{ first, later time.Duration }

// stream is a call that returns many messages.
type stream[T any] struct {
	open func(context.Context, services) (grpc.ServerStreamingClient[T], error)
	take func(*T) error
	// complete reports whether a stream that ended is complete; nil means that it always is.
	complete func() bool
	patience patience
}

// follow reads a stream to its end. If it breaks, follow continues with another replica. It
// returns an error of take unchanged.
func follow[T any](ctx context.Context, c *Client, s stream[T]) error {
	a := c.attempts(c.timeout)
	for {
		err, taken := s.read(ctx, a)
		switch {
		case taken != nil:
			return taken
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, io.EOF):
			if s.complete == nil || s.complete() {
				return nil
			}
			err = errors.New("the stream ended before the job")
		case !repeatable(err):
			return sentence(err)
		}
		if err := a.next(ctx, err); err != nil {
			return err
		}
	}
}

// read reads one stream until it ends or breaks (err), or take returns an error (taken).
func (s stream[T]) read(ctx context.Context, a *attempts) (err, taken error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := s.patience.first
	if first > 0 {
		first = min(first, a.share())
	}
	alarm := time.AfterFunc(orForever(first), cancel)
	defer alarm.Stop()
	messages, err := s.open(ctx, a.replica().jobs)
	if err != nil {
		return err, nil
	}
	for heard := false; ; heard = true {
		message, err := messages.Recv()
		if err != nil {
			if heard && s.patience.later == 0 {
				a.answered() // its silence was no failure, so the time limit starts here
			}
			return err, nil
		}
		alarm.Reset(orForever(s.patience.later))
		a.answered()
		a.c.learnNowAndThen(ctx, a.replica())
		if err := s.take(message); err != nil {
			return nil, err
		}
	}
}

func orForever(d time.Duration) time.Duration {
	if d == 0 {
		return math.MaxInt64
	}
	return d
}
