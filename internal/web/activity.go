package web

import (
	"cmp"
	"math"
	"slices"

	"convoy/client"
)

const (
	maxRunning, maxWaiting = 100, 20
	manyJobs               = 5000 // take too long to sort again whenever one ends
)

// activity has the first of the jobs that have not ended.
type activity struct {
	Known    bool
	Running  []run
	Waiting  []run // in the order of the queue
	Unlisted int

	version string // of other lists; changes when a job starts or stops, unless there are manyJobs
}

// activity returns the running jobs that meet some conditions.
func (v *visit) activity(where ...string) activity {
	found := v.search(client.Query{Where: append(where, "phase=running|pausing"), Limit: maxRunning}, "", nil, runningPace)
	a := activity{Known: found.Known, Unlisted: found.Total - len(found.Jobs)}
	for _, j := range found.Jobs {
		if j.Place > 0 { // it has no workers
			a.Waiting = append(a.Waiting, run{JobStatus: j})
		} else {
			a.Running = append(a.Running, v.withFolds(run{JobStatus: j, Index: len(a.Running)}))
		}
		if !v.page.crowded.Load() {
			a.version += " " + j.Job
		}
	}
	return a
}

// withQueue adds the queued and the paused jobs.
func (v *visit) withQueue(a activity) activity {
	q := client.Query{Where: []string{"phase=queued|paused"}, Sort: []string{"-phase", "-priority", "place"}, Limit: maxWaiting}
	found, started := v.search(q, "", nil, queuePace), slices.Concat(a.Running, a.Waiting)
	for _, j := range found.Jobs {
		if !contains(started, j.Job) { // the queue may be older
			a.Waiting = append(a.Waiting, run{JobStatus: j})
		}
	}
	slices.SortStableFunc(a.Waiting, func(a, b run) int { return slices.Compare(a.rank(), b.rank()) })
	a.Unlisted += found.Total - len(found.Jobs)
	return a
}

func contains(runs []run, job string) bool {
	return slices.ContainsFunc(runs, func(r run) bool { return r.Job == job })
}

// rank orders the queue. Jobs that are far back have no place.
func (r run) rank() []int64 {
	if r.Paused() {
		return []int64{math.MaxInt64}
	}
	return []int64{-int64(r.Priority), cmp.Or(int64(r.Place), math.MaxInt64)}
}

// parts puts the curves first if the running jobs would push them off the screen.
func (a activity) parts() []string {
	if len(a.Running) > 3 {
		return []string{"curves", "running"}
	}
	return []string{"running", "curves"}
}
