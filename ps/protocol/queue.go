package protocol

import (
	"slices"

	"convoy/api"
	"convoy/ps/allocator"
	"convoy/ps/control"
)

// queue orders the jobs that wait. They go by submission, but after a job's last step, the other
// jobs of its owner go to the end. So owners take turns even on one worker. A new leader
// begins again with the order of submission.
type queue struct {
	changes uint64           // the change count of the log's queue when it was read
	depth   int              // jobs of one kind in queued
	queued  []*api.JobRecord // those that could be next
	working []*api.JobRecord // active jobs with steps to compute
	end     allocator.QueuePosition
	turns   map[string]allocator.QueuePosition // by owner
	noTurns bool                               // see rules
}

// outdated reports whether the queue has changed since front, or a job has taken its last step.
func (q *queue) outdated(log *control.FSM, works func(*api.JobRecord) bool) bool {
	return q.changes != log.QueueChanges() || slices.ContainsFunc(q.working, func(r *api.JobRecord) bool { return !works(r) })
}

// front returns the active jobs, and the queued ones that could get one of the given number of workers.
func (q *queue) front(log *control.FSM, workers int, works func(*api.JobRecord) bool) map[string]*api.JobRecord {
	if changes := log.QueueChanges(); changes != q.changes || workers >= q.depth {
		q.changes, q.depth = changes, workers+1
		q.read(log.Queue())
	}
	before, all := q.working, map[string]*api.JobRecord{}
	if log.HasLogVersion(2) {
		for _, r := range q.queued {
			all[r.Submit.Job] = r
		}
	}
	q.working = nil
	for _, r := range log.Active() {
		all[r.Submit.Job] = r
		if works(r) {
			q.working = append(q.working, r)
		}
	}
	for _, r := range before {
		if now := all[r.Submit.Job]; (now == nil || !works(now)) && !q.noTurns {
			q.end.Lap++
			q.turns[r.Submit.Owner] = q.end
		}
	}
	if len(all) == 0 {
		clear(q.turns)
	}
	return all
}

// read keeps the first few of the jobs that only their age tells apart.
func (q *queue) read(jobs []*api.JobRecord) {
	type kind struct {
		owner, sweep        string
		priority            int32
		least               int
		coordinator, worker uint64
	}
	seen := map[kind]int{}
	q.queued = nil
	for _, r := range jobs {
		s := r.Submit
		k := kind{s.Owner, s.Sweep, s.Priority, demand(r, nil).MinWorkers, s.Needs.GetCoordinator(), s.Needs.GetWorker()}
		if seen[k]++; seen[k] <= q.depth {
			q.queued = append(q.queued, r)
		}
		q.end.Behind = max(q.end.Behind, r.Number)
	}
}

func (q *queue) turn(r *api.JobRecord) allocator.QueuePosition {
	t := q.turns[r.Submit.Owner]
	if t.Behind < r.Number {
		t = allocator.QueuePosition{Behind: r.Number}
	}
	t.Number = r.Number
	return t
}
