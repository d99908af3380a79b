package web

import (
	"context"
	"fmt"
	"html/template"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/job/query"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/text"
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

// completedLife is how long the page keeps what it has read from the shards of a job to complete its status. Those
// do not change, but reading them may have failed.
const completedLife = 10 * time.Minute

// withRates completes the rates of a job that an earlier release has finished.
func (v *visit) withRates(r run) run {
	j := r.JobStatus
	if j.Phase != api.Phase_PHASE_FINISHED || !v.MaySee(j.Owner) {
		return r
	}
	rates, err := v.page.rates.get(v.ctx, identity(j), j.Step, func(ctx context.Context, _ cautions.SplitRates) (cautions.SplitRates, time.Duration, error) {
		return cautions.RatesOf(runs.WithRateCounts(ctx, runs.Only(ctx, v.page.reader, j.Job), j)), completedLife, nil
	})
	if v.note(err); rates.LeadingRates() != nil {
		r.rates = &rates
	}
	return r
}

// withExampleDigests returns the statuses with all that says whether the jobs were scored on the same examples. It
// returns nil while that is being read.
func (v *visit) withExampleDigests(jobs []*api.JobStatus) []*api.JobStatus {
	hidden := func(j *api.JobStatus) bool { return !v.MaySee(j.Owner) }
	if runs.DataDiffers(jobs) == "" || slices.ContainsFunc(jobs, hidden) {
		return jobs
	}
	key := strings.Join(lists.Map(jobs, identity), "\n")
	phases := fmt.Sprint(lists.Map(jobs, (*api.JobStatus).GetPhase))
	digested, err := v.page.digested.get(v.ctx, key, phases, func(ctx context.Context, _ []*api.JobStatus) ([]*api.JobStatus, time.Duration, error) {
		return runs.WithExampleDigests(ctx, jobs, func(i int) runs.Reader { return runs.Only(ctx, v.page.reader, jobs[i].Job) }), completedLife, nil
	})
	v.note(err)
	return digested
}

// identity tells a job from a deleted one with the same ID.
func identity(j *api.JobStatus) string { return fmt.Sprint(j.Job, "/", j.SubmittedUnixNanos) }

// list is a page of jobs.
type list struct {
	client.Page
	Known    bool        // the cluster has answered
	Owners   bool        // jobs have them, unlike runs
	Settings []query.Key // the first few that differ
	Metric   string      // that sorts the column of results

	Rows func() (template.HTML, error) // renders them once for all viewers and updates
}

func (l list) Runs() []run { return runsOf(l.Jobs...) }

// SharedMetric returns the leading metric of all jobs, or "" if theirs differ. Each result then names its own.
func (l list) SharedMetric() string {
	differs := func(r run) bool { return r.Leading() != l.Metric }
	return text.If(!slices.ContainsFunc(l.Runs(), differs), l.Metric)
}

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
		inModelColumn := func(k query.Key) bool { return k.Name == "model" || k.Name == "model.layers" }
		settings := slices.DeleteFunc(query.Differing(page.Jobs), inModelColumn)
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
