package client

import (
	"context"
	"errors"
	"iter"
	"maps"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/data/setfacts"
	"convoy/internal/notice"
	"convoy/job"
)

// Submission is a job to submit.
type Submission struct {
	// RequestID names the submission: 16 to 64 characters of [0-9a-z-]. Submitting again
	// with the same ID returns the same job.
	RequestID string
	File      []byte // YAML, as job.Parse reads it
	// Data is the data set; nil for a built-in set. The cluster reads it at Data.Place if it may.
	// Otherwise it is uploaded.
	Data *core.Set
	// Held is the manifest of a set that the cluster already has. It takes the place of Data.
	Held *core.Manifest
	// Initial has the weights or the state that the job starts from (see weights.Load), or is nil.
	Initial *core.Blob
	// Teacher has the model that the job file names in teacher.loaded, or is nil.
	Teacher *core.Blob
	// Owner is the user's name. Owners get equal shares of the workers.
	Owner string
	// Folds has the File and the Data of each fold, if the job has data.folds and trains more than
	// its last layer.
	Folds []Submission
	// Cautions are about the job's weights and settings. Its result repeats them, with the warnings of Data.
	Cautions notice.List
	// Choice says how the network was chosen, if the job's model was auto. The job's status repeats it.
	Choice *api.ModelChoice
}

// Submit uploads the shards of the data set that the cluster does not have, and submits the
// job. It has no time limit while the leader answers. train.Prepare makes a Submission of any job file.
func (c *Client) Submit(ctx context.Context, s Submission) (*api.JobStatus, error) {
	return reuploading(func() (*api.JobStatus, error) { return c.submit(submitting(ctx), s) })
}

// request uploads what a job needs, and returns the request that submits it.
func (c *Client) request(ctx context.Context, s Submission) (*api.SubmitRequest, error) {
	request := &api.SubmitRequest{RequestId: s.RequestID, JobFile: s.File, Owner: s.Owner}
	file, _ := job.Parse(s.File, "") // the coordinator reports what is wrong with it
	facts := setfacts.ForJob(ctx, s.Data, file.Data.Dir)
	if s.Held != nil && file.Positive != "" {
		facts = setfacts.WithTwoClasses(facts, *s.Held)
	}
	request.Copies, request.DataWarnings = setfacts.WithCautions(setfacts.WithChoice(facts, s.Choice), s.Data, s.Cautions)
	var err error
	if s.Held != nil {
		request.Manifest = s.Held.Canonical()
	} else if s.Data != nil {
		request.Manifest, err = c.provide(ctx, s.Data)
	}
	for _, blob := range []*core.Blob{s.Initial, s.Teacher} {
		if blob != nil && err == nil {
			err = c.PutBlob(ctx, blob)
		}
	}
	request.AspectRatios = s.Data.AspectRatios()
	return request, err
}

func (c *Client) submit(ctx context.Context, s Submission) (*api.JobStatus, error) {
	if err := c.checkRelease(ctx); err != nil {
		return nil, err
	}
	request, err := c.request(ctx, s)
	if err != nil {
		return nil, err
	}
	for _, fold := range s.Folds {
		own, err := c.request(ctx, fold)
		if err != nil {
			return nil, err
		}
		request.Folds = append(request.Folds, own)
	}
	response, err := call(ctx, c, c.timeout, replica.Submit, request)
	if err == nil {
		c.putNames(ctx, s.Data)
	}
	return response.GetJob(), err
}

// Status returns a job's status.
func (c *Client) Status(ctx context.Context, job string) (*api.JobStatus, error) {
	return about(ctx, c, job, replica.Status, func(id string) *api.JobRequest { return &api.JobRequest{Job: id} })
}

// Cancel cancels a job, and returns once the job has saved its current step and ended. It does
// nothing if the job has ended. If ctx ends first, the job may end all the same.
func (c *Client) Cancel(ctx context.Context, job string) (*api.JobStatus, error) {
	s, err := c.Status(ctx, job)
	for err == nil {
		s, err = call(ctx, c, c.timeout, replica.Cancel, cancelRequest(s))
		if s.GetPhase().Ended() {
			break
		}
	}
	return s, err
}

// cancelRequest returns the request that cancels the job with the status s. It has the job's count
// of resumed failures, so that a repeated call cannot undo another client's Resume.
func cancelRequest(s *api.JobStatus) *api.JobRequest {
	return &api.JobRequest{Job: s.GetJob(), Patient: true, ResumedFailures: new(s.GetResumedFailures())}
}

// Label adds and removes tags of a job, and replaces its notes unless notes is nil.
func (c *Client) Label(ctx context.Context, job string, add, remove []string, notes *string) (*api.JobStatus, error) {
	return about(ctx, c, job, replica.Label, func(id string) *api.JobLabel {
		return &api.JobLabel{Job: id, Add: add, Remove: remove, Notes: notes}
	})
}

// about makes a call about a job that returns its status.
func about[R any](ctx context.Context, c *Client, job string, do method[R, *api.JobStatus], request func(id string) R) (s *api.JobStatus, err error) {
	err = c.ofJob(ctx, job, func(id string) error {
		s, err = call(ctx, c, c.timeout, do, request(id))
		return err
	})
	return s, err
}

// Pause pauses a job at its current step. The job's phase is PAUSING until its state is saved.
// Pause does nothing if the job is already paused, and fails if it has ended.
func (c *Client) Pause(ctx context.Context, job string) (*api.JobStatus, error) {
	return c.turn(ctx, job, replica.Pause)
}

// Resume puts a paused or failed job back into the queue. A failed job continues from its newest
// checkpoint. Resume does nothing if the job is queued or running. It fails if the job has ended in
// another way, or if resuming cannot help it.
func (c *Client) Resume(ctx context.Context, job string) (*api.JobStatus, error) {
	return c.turn(ctx, job, replica.Resume)
}

// turn makes a call that pauses or resumes a job. The request has the job's turn, a counter
// of these decisions, so that a repeated call cannot undo another client's.
func (c *Client) turn(ctx context.Context, job string, do method[*api.TurnRequest, *api.JobStatus]) (*api.JobStatus, error) {
	s, err := c.Status(ctx, job)
	if err != nil {
		return nil, err
	}
	return call(ctx, c, c.timeout, do, &api.TurnRequest{Job: s.GetJob(), Turn: &s.Turn})
}

// Watch calls see with the job's current status and after each change, until the job has
// ended, see returns an error, or ctx ends. If the connection breaks, it continues with
// another coordinator. It may then repeat a status, or pass one that is a few steps older.
func (c *Client) Watch(ctx context.Context, job string, see func(*api.JobStatus) error) error {
	ctx = waiting(ctx)
	ended := false
	take := func(s *api.JobStatus) error {
		ended = s.GetPhase().Ended()
		return see(s)
	}
	return c.ofJob(ctx, job, func(id string) error {
		open := func(ctx context.Context, r replica) (grpc.ServerStreamingClient[api.JobStatus], error) {
			return r.Watch(ctx, &api.JobRequest{Job: id})
		}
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
	open := func(ctx context.Context, r replica) (grpc.ServerStreamingClient[api.LogLine], error) {
		maps.Copy(floor, last)
		return r.Logs(ctx, &api.LogsRequest{Job: id, Follow: following})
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
	if following {
		ctx = waiting(ctx)
	} else {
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
		open := func(ctx context.Context, r replica) (grpc.ServerStreamingClient[api.LedgerRow], error) {
			return r.Rows(ctx, &api.RowsRequest{Job: id, From: step})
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
