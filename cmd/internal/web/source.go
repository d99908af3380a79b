package web

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"convoy/api"
	"convoy/client"
)

// Cluster is the part of client.Client that the page uses.
type Cluster interface {
	List(context.Context) ([]*api.JobStatus, error)
	Cluster(context.Context) (*api.ClusterStatus, error)
	Rows(ctx context.Context, job string, step uint64) iter.Seq2[*api.LedgerRow, error]
	Logs(ctx context.Context, job string, following bool, see func(*api.LogLine) error) error
	Submit(context.Context, client.Submission) (*api.JobStatus, error)
	Status(ctx context.Context, job string) (*api.JobStatus, error)
	Checkpoint(ctx context.Context, job string, step int, path string) error
	Pause(ctx context.Context, job string) (*api.JobStatus, error)
	Resume(ctx context.Context, job string) (*api.JobStatus, error)
	Cancel(ctx context.Context, job string) (*api.JobStatus, error)
}

const (
	refresh = 2 * time.Second
	maxRuns = 6 // page.css has a colour and a dash for each
)

// source shares a cluster's answers between viewers, because each List appends to the Raft log.
type source struct {
	cluster Cluster

	mu     sync.Mutex
	asked  time.Time
	jobs   []*api.JobStatus // newest first
	status *api.ClusterStatus
	curves map[string]*curves // by job
}

func (s *source) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = time.Time{}
}

func (s *source) update(ctx context.Context) error {
	if time.Since(s.asked) < refresh {
		return nil
	}
	jobs, err := s.cluster.List(ctx)
	if err != nil {
		return err
	}
	status, err := s.cluster.Cluster(ctx)
	if err != nil {
		return err
	}
	slices.Reverse(jobs)
	s.jobs, s.status, s.asked = jobs, status, time.Now()
	maps.DeleteFunc(s.curves, func(_ string, c *curves) bool { return time.Since(c.used) > time.Minute })
	return nil
}

// view returns what a query asks for, and an HTTP status.
func (s *source) view(ctx context.Context, q url.Values) (view, int) {
	if len(q["job"]) > maxRuns {
		return view{Served: true, Problem: fmt.Sprintf("too many jobs for one chart: choose at most %d", maxRuns)}, http.StatusBadRequest
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	v, code := view{Served: true, Live: true, ByTime: q.Get("x") == "time"}, http.StatusOK
	if err := s.update(ctx); err != nil {
		v.Problem, code = err.Error(), http.StatusBadGateway
	}
	v.Jobs, v.Cluster = s.jobs, s.status
	var all []*curves
	for _, id := range q["job"] {
		i := slices.IndexFunc(s.jobs, func(j *api.JobStatus) bool { return j.Job == id })
		if i < 0 {
			if code == http.StatusOK {
				v.Problem, code = fmt.Sprintf("no job %q: choose one from the list", id), http.StatusNotFound
			}
			continue
		}
		c := s.curvesOf(s.jobs[i])
		if c.next < s.jobs[i].Committed {
			if err := c.read(s.cluster.Rows(ctx, id, c.next)); err != nil {
				v.Problem, code = err.Error(), http.StatusBadGateway
			}
		}
		v.Chosen, all = append(v.Chosen, s.jobs[i]), append(all, c)
	}
	v.Charts = charts(v.Chosen, all, v.ByTime)
	return v, code
}

func (s *source) curvesOf(j *api.JobStatus) *curves {
	if s.curves == nil {
		s.curves = map[string]*curves{}
	}
	key := fmt.Sprint(j.Job, "/", j.SubmittedUnixNanos) // a deleted job's ID may be used again
	if s.curves[key] == nil {
		s.curves[key] = new(curves)
	}
	s.curves[key].used = time.Now()
	return s.curves[key]
}
