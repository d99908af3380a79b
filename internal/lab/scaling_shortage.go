package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/system/platform"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
	"convoy/ps/allocator"
)

const (
	// shortagePoll is the time between two checks of a job's workers. It is shorter than any warm-up.
	shortagePoll = 500 * time.Millisecond
	// shortagePatience is how long a job may lack workers in total. It allows for a worker's restart, for
	// an election, and for another job that has to finish its step before it releases a worker.
	shortagePatience = 15 * time.Second
)

// statusSource is the part of a client that a shortageWatch needs.
type statusSource interface {
	Status(ctx context.Context, id string) (*api.JobStatus, error)
	Cluster(ctx context.Context) (*api.ClusterStatus, error)
}

// A shortageWatch checks that a job on an existing cluster has its number of workers. The job's
// workers.min does not ensure that: a worker can leave, and other jobs can get a share of the workers.
type shortageWatch struct {
	cluster      statusSource
	job          string
	needed       int                 // workers
	knownWorkers []*api.WorkerStatus // when the benchmark began

	// shortages counts the checks that have found too few workers. Any goroutine may read it.
	shortages atomic.Int64
}

// during calls measure and watches the job meanwhile. If the job lacks workers for longer than
// shortagePatience, it cancels measure, and returns an error that says why and what to do.
func (w *shortageWatch) during(ctx context.Context, measure func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	watching, stop := context.WithCancel(ctx)
	defer stop()
	group.Go(func() error {
		defer stop()
		return measure(ctx)
	})
	group.Go(func() error {
		for sleep.For(watching, shortagePoll) {
			if err := w.check(watching); err != nil && watching.Err() == nil {
				return err
			}
		}
		return nil
	})
	return group.Wait()
}

// check counts a shortage if the job lacks workers, and returns an error after too many.
func (w *shortageWatch) check(ctx context.Context) error {
	job, err := w.cluster.Status(ctx, w.job)
	if err != nil {
		return err
	}
	cluster, err := w.cluster.Cluster(ctx)
	if err != nil {
		return err
	}
	own := lists.Where(cluster.GetWorkers(), func(worker *api.WorkerStatus) bool { return worker.GetJob() == w.job })
	lacksWorkers := len(own) < w.needed
	if job.GetStep() == 0 { // workers that the job has been granted can take long to join it
		lacksWorkers = job.GetPlace() > 0 || allocator.IsWaitingForOtherJobs(job.GetReason())
	}
	if !lacksWorkers || time.Duration(w.shortages.Add(1))*shortagePoll < shortagePatience {
		return nil
	}
	return w.explain(job, cluster.GetWorkers())
}

// explain returns the error for a job that has lacked workers for too long.
func (w *shortageWatch) explain(job *api.JobStatus, workers []*api.WorkerStatus) error {
	var causes, otherJobs []string
	for _, worker := range workers {
		switch id, itsJob := worker.GetId(), worker.GetJob(); {
		case itsJob == w.job:
		case itsJob != "":
			causes, otherJobs = append(causes, id+" works on job "+itsJob), append(otherJobs, itsJob)
		case worker.GetProblem() != "":
			causes = append(causes, fmt.Sprintf("%s has a problem (%s)", id, worker.GetProblem()))
		}
	}
	for _, known := range w.knownWorkers {
		if !slices.ContainsFunc(workers, func(worker *api.WorkerStatus) bool { return worker.GetId() == known.GetId() }) {
			causes = append(causes, known.GetId()+" has left")
		}
	}
	if job.GetReason() != "" {
		causes = append(causes, fmt.Sprintf("its status is %q", job.GetReason()))
	}
	remedy := fmt.Sprintf("bring back the workers that `%s` shows as missing or unavailable", platform.Coordinator("cluster", "status"))
	if len(otherJobs) > 0 {
		remedy = fmt.Sprintf("wait for the other jobs or pause them, as with `%s`", platform.Coordinator("job", "pause", otherJobs[0]))
	}
	return fmt.Errorf("the benchmark's job did not have %s for %v%s; %s, and measure again%s",
		text.NumberOf(w.needed, "worker"), shortagePatience, text.If(len(causes) > 0, ": "+strings.Join(causes, ", ")),
		remedy, text.If(w.needed > 1, ", or choose smaller sizes with --workers"))
}
