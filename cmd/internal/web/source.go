package web

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/internal/query"
)

// How long answers hold. Each status or list costs the cluster an entry in its Raft log.
const (
	often  = tick / 2
	seldom = 5*tick - often
)

// ask returns a cluster's answer, or the last one if it is late or fails. An error is not kept,
// because it may be meant for only one visitor.
func ask[T any](v *visit, m *memo[T], key string, version any, call func(context.Context) (T, time.Duration, error)) (value T) {
	got, err := m.get(v.ctx, key, [2]any{version, v.page.changes.Load()}, func(ctx context.Context, _ T) (T, time.Duration, error) {
		answer, life, err := call(ctx)
		if err != nil {
			life = 0
		}
		return answer, life, err
	})
	if v.note(err); httpStatus(err) == http.StatusNotFound { // it may have been deleted
		return value
	}
	return got
}

// status returns nil if there is no answer.
func (v *visit) status(job string) *api.JobStatus {
	if job == "" {
		v.note(refusal(codes.InvalidArgument, "the link names no job: choose one from the list"))
		return nil
	}
	return ask(v, &v.page.statuses, job, nil, func(ctx context.Context) (*api.JobStatus, time.Duration, error) {
		j, err := v.page.cluster.Status(ctx, job)
		if j.GetPhase().Ended() {
			return j, seldom, err
		}
		return j, often, err
	})
}

// identity tells a job from a deleted one with the same ID.
func identity(j *api.JobStatus) string { return fmt.Sprint(j.Job, "/", j.SubmittedUnixNanos) }

// list is a page of jobs.
type list struct {
	client.Page
	Known    bool        // the cluster has answered
	Settings []query.Key // the first few that differ
}

// search returns a page of jobs. The more jobs the leader has to sort, the longer it holds.
func (v *visit) search(q client.Query, token string, version any, life time.Duration) list {
	key := fmt.Sprintf("%q %q %d %s", q.Where, q.Sort, q.Limit, token)
	return ask(v, &v.page.lists, key, version, func(ctx context.Context) (list, time.Duration, error) {
		page, err := v.page.cluster.SearchPage(ctx, q, token)
		settings := query.Differing(page.Jobs)
		longer := min(time.Duration(page.Total)*5*time.Millisecond, time.Minute)
		return list{page, true, settings[:min(len(settings), 3)]}, life + longer, err
	})
}

// activity has the first of the jobs that have not ended.
type activity struct {
	Known    bool
	Running  []run
	Waiting  []run // in the order of the queue
	Unlisted int

	version string // changes when a job comes, goes, or gets other workers
}

const maxOpen, maxWaiting = 100, 20 // jobs

func (v *visit) activity(where ...string) activity {
	open := v.search(client.Query{
		Where: append(where, "phase=running|queued|pausing|paused"),
		Sort:  []string{"-phase", "-priority", "place"}, Limit: maxOpen,
	}, "", nil, often)
	a := activity{Known: open.Known, version: fmt.Sprint(open.Total)}
	for _, j := range open.Jobs {
		if j.Phase.Running() && j.Place == 0 {
			a.Running = append(a.Running, run{JobStatus: j, Index: len(a.Running)})
			a.version += fmt.Sprint(" ", j.Job, " ", j.Workers)
		} else {
			a.Waiting = append(a.Waiting, run{JobStatus: j})
		}
	}
	slices.SortStableFunc(a.Waiting, inLine) // a running job that has lost its workers waits too
	a.Waiting = a.Waiting[:min(len(a.Waiting), maxWaiting)]
	a.Unlisted = open.Total - len(a.Running) - len(a.Waiting)
	return a
}

// parts puts the curves first if the running jobs would push them off the screen.
func (a activity) parts() []string {
	if len(a.Running) > 3 {
		return []string{"curves", "running"}
	}
	return []string{"running", "curves"}
}

func inLine(a, b run) int {
	rank := func(r run) []int64 {
		if r.Paused() {
			return []int64{math.MaxInt64}
		}
		return []int64{-int64(r.Priority), cmp.Or(int64(r.Place), math.MaxInt64)}
	}
	return slices.Compare(rank(a), rank(b))
}

const maxSweeps = 10

func (v *visit) newestSweeps(version string) []*api.SweepSummary {
	return ask(v, &v.page.sweepList, "", version, func(ctx context.Context) (all []*api.SweepSummary, _ time.Duration, _ error) {
		for s, err := range v.page.cluster.Sweeps(ctx) {
			if all = append(all, s); err != nil || len(all) == maxSweeps {
				return all, seldom, err
			}
		}
		return all, seldom, nil
	})
}
