package lab

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/apitext"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
)

// ExistingCluster is a cluster that runs already, and that others may use too.
type ExistingCluster struct {
	Owner string       // of the benchmark's jobs
	Note  func(string) // reports on the survey, and says why a job has not started

	client   *client.Client
	name     string
	replicas int
	workers  []*api.WorkerStatus // that are in service
	jobs     []string            // that run or wait
}

// InspectCluster asks a cluster for its members and its jobs. It fails if there is no worker.
func InspectCluster(ctx context.Context, cl *client.Client) (*ExistingCluster, error) {
	s, err := cl.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	e := &ExistingCluster{client: cl, name: s.GetCluster(), replicas: len(s.GetReplicas())}
	e.workers = lists.Where(s.GetWorkers(), apitext.InService)
	if len(e.workers) == 0 {
		return nil, fmt.Errorf("cluster %s has no worker in service: start some, or add --local to start a cluster on this machine", e.name)
	}
	e.jobs, err = e.find(ctx, "phase=queued|running")
	return e, err
}

// find returns the ids of the jobs that meet a condition.
func (e *ExistingCluster) find(ctx context.Context, condition string) (ids []string, err error) {
	jobs, _, err := e.client.Search(ctx, client.Query{Where: []string{condition}})
	return lists.Map(jobs, (*api.JobStatus).GetJob), err
}

// String names the cluster and counts its members.
func (e *ExistingCluster) String() string {
	return fmt.Sprintf("cluster %s (%s, %s)", e.name, text.NumberOf(e.replicas, "coordinator"), text.NumberOf(len(e.workers), "worker"))
}

// threads returns the threads of each worker, or 0 if they differ.
func (e *ExistingCluster) threads() int {
	n := e.workers[0].GetThreads()
	if slices.ContainsFunc(e.workers, func(w *api.WorkerStatus) bool { return w.GetThreads() != n }) {
		return 0
	}
	return int(n)
}

// everySize is the largest cluster on which each number of workers is measured by default.
const everySize = 8

// Sizes returns the numbers of workers to measure on the Existing cluster if the user names none:
// 1 to all that the job can occupy. Of many, it takes the powers of two and the largest.
func (o ScalingOptions) Sizes() (sizes []int) {
	all := len(o.Existing.workers)
	if limit := o.mostShares(); limit > 0 {
		all = min(all, limit)
	}
	for n := 1; n < all; n++ {
		if all <= everySize || n&(n-1) == 0 {
			sizes = append(sizes, n)
		}
	}
	return append(sizes, all)
}

// survey trains briefly on all healthy workers, so that the leader learns their speeds and links, and
// gives the following jobs the best ones. It returns what the leader has measured. The requested sizes
// may need fewer workers than the survey, so only an interrupt is an error.
func (o ScalingOptions) survey(ctx context.Context) (timings, error) {
	e := o.Existing
	p := ScalingPoint{Workers: len(lists.Where(e.workers, func(w *api.WorkerStatus) bool { return w.GetProblem() == "" }))}
	if p.Workers < 2 {
		return nil, nil
	}
	e.Note(fmt.Sprintf("all %d workers train briefly first, to find the best one", p.Workers))
	o.Mode, o.Time = Strong, time.Second
	o.MicroBatches = o.microBatches(p.Workers)
	for o.MicroBatches < p.Workers*o.unit() {
		o.MicroBatches *= 2
	}
	t, err := o.trial(p.Workers)
	if err == nil {
		err = o.measureExisting(ctx, t, &p)
	}
	if err != nil && ctx.Err() == nil {
		e.Note(fmt.Sprintf("the %d workers could not be compared: %v", p.Workers, err))
		err = nil
	}
	return p.timings, err
}

// measureExisting submits a job, awaits its start, fills in the figures of p, and removes the job.
// It fails soon if the job does not get its workers, or does not keep them.
func (o ScalingOptions) measureExisting(ctx context.Context, t trial, p *ScalingPoint) (err error) {
	e := o.Existing
	// The name finds the job even if an interrupt cuts off the answer to its submission.
	t.File.Name = "scaling-" + strings.ToLower(rand.Text()[:8])
	t.File.Labels.Notes = "A job of `coordinator bench scaling`. If that command has ended, cancel and delete this job."
	defer func() {
		if left := e.remove(context.WithoutCancel(ctx), t.File.Name); left != nil {
			err = left // also in place of an interrupt, whose message would hide it
		}
	}()
	submission := t.submission()
	submission.Owner = e.Owner
	j, err := Submit(ctx, e.client, submission)
	if err != nil {
		return err
	}
	watch := shortageWatch{cluster: e.client, job: j.ID, needed: min(p.Workers, shares(t.File)), knownWorkers: e.workers}
	return watch.during(ctx, func(ctx context.Context) error {
		if err := e.awaitStart(ctx, j.ID); err != nil {
			return err
		}
		w := sampler{o: o, job: j, shortages: &watch.shortages}
		return w.take(ctx, t.Recipe.Sequence(), longPatience, p)
	})
}

// explainAfter is how long a job may wait before the user is told why.
const explainAfter = 10 * time.Second

// awaitStart waits until a job has done a step or has ended. Its workers may have to download data first.
func (e *ExistingCluster) awaitStart(ctx context.Context, id string) error {
	for began, explained := time.Now(), false; ; {
		s, err := e.client.Status(ctx, id)
		if err != nil || s.GetStep() > 0 || s.GetPhase().Ended() {
			return err
		}
		switch why, waited := s.GetReason(), time.Since(began); {
		case waited > longPatience:
			return fmt.Errorf("job %s has done no step in %v%s", id, longPatience, text.If(why != "", ": "+why))
		case waited > explainAfter && why != "" && !explained:
			e.Note(fmt.Sprintf("job %s has not started: %s", id, why))
			explained = true
		}
		if !sleep.For(ctx, poll) {
			return context.Cause(ctx)
		}
	}
}

// remove cancels and deletes the job of a name, if there is one.
func (e *ExistingCluster) remove(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	ids, err := e.find(ctx, "name="+name)
	for _, id := range ids {
		_, failed := e.client.Cancel(ctx, id)
		err = errors.Join(err, failed)
	}
	var plan *api.Deletion
	if err == nil {
		plan, err = e.client.PlanJobDeletion(ctx, ids, false)
	}
	if err == nil {
		err = e.client.Delete(ctx, plan)
	}
	if err != nil {
		return fmt.Errorf("job %s may still be on the cluster: %w; remove it with `%s` and `%s`",
			name, err, platform.Coordinator("job", "cancel", name), platform.Coordinator("job", "delete", name))
	}
	return nil
}
