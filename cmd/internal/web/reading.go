package web

import (
	"context"
	"fmt"
	"html/template"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/job/query"
)

// How long answers hold. Each status or list costs the cluster an entry in its Raft log.
const (
	often  = tick / 2
	seldom = 5*tick - often
)

// ask returns a cluster's answer, or the last one if it is late or fails. An error is not cached,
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
		j, err := v.page.reader.Status(ctx, job)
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
	Owners   bool        // jobs have them, unlike runs
	Settings []query.Key // the first few that differ
	Metric   string      // of the column of results

	Rows func() (template.HTML, error) // renders them once for all viewers and updates
}

func (l list) Runs() []run { return runsOf(l.Jobs...) }

// A pace says how long a list holds: longer for each job that the leader has to sort.
type pace struct{ least, perJob time.Duration }

var (
	runningPace = pace{often, 20 * time.Millisecond}
	queuePace   = pace{tick + often, 30 * time.Millisecond} // the order needs each job's status
	tablePace   = pace{seldom, 200 * time.Microsecond}
)

// search returns a page of jobs.
func (v *visit) search(q client.Query, token string, version any, p pace) list {
	key := fmt.Sprintf("%q %q %d %t %s", q.Where, q.Sort, q.Limit, q.WithoutFolds, token)
	return ask(v, &v.page.lists, key, version, func(ctx context.Context) (list, time.Duration, error) {
		page, err := v.page.reader.SearchPage(ctx, q, token)
		if page.Total > manyJobs {
			v.page.crowded.Store(true)
		}
		settings := query.Differing(page.Jobs)
		l := list{Page: page, Known: true, Owners: v.HasCluster(), Settings: settings[:min(len(settings), 3)], Metric: leadingOf(page.Jobs...)}
		l.Rows = sync.OnceValues(func() (template.HTML, error) { return fragment("rows", l) })
		return l, p.least + time.Duration(page.Total)*p.perJob, err
	})
}

const maxSweeps = 10

func (v *visit) newestSweeps(version string) []*api.SweepSummary {
	return ask(v, &v.page.sweepList, "", version, func(ctx context.Context) (all []*api.SweepSummary, _ time.Duration, _ error) {
		for s, err := range v.page.reader.Sweeps(ctx) {
			if all = append(all, s); err != nil || len(all) == maxSweeps {
				return all, seldom, err
			}
		}
		return all, seldom, nil
	})
}
