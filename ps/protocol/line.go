package protocol

import (
	"slices"

	"convoy/api"
	"convoy/ps/allocator"
	"convoy/ps/control"
)

// line orders the jobs that wait. They go by submission, but after a job's last step, the other
// jobs of its owner go to the end. So owners take turns even on one worker. A new leader
// begins again with the order of submission.
type line struct {
	changes uint64           // of the log's queue when it was read
	depth   int              // jobs of one kind in queued
	queued  []*api.JobRecord // those that could be next
	working []*api.JobRecord // active jobs with steps to compute
	end     allocator.Turn
	turns   map[string]allocator.Turn // by owner
	noTurns bool                      // see rules
}

// outdated reports whether the queue has changed since front, or a job has taken its last step.
func (l *line) outdated(log *control.FSM, works func(*api.JobRecord) bool) bool {
	return l.changes != log.QueueChanges() || slices.ContainsFunc(l.working, func(r *api.JobRecord) bool { return !works(r) })
}

// front returns the active jobs, and the queued ones that could get one of so many workers.
func (l *line) front(log *control.FSM, workers int, works func(*api.JobRecord) bool) map[string]*api.JobRecord {
	if changes := log.QueueChanges(); changes != l.changes || workers >= l.depth {
		l.changes, l.depth = changes, workers+1
		l.read(log.Queue())
	}
	before, all := l.working, map[string]*api.JobRecord{}
	if log.Upgraded() {
		for _, r := range l.queued {
			all[r.Submit.Job] = r
		}
	}
	l.working = nil
	for _, r := range log.Active() {
		if all[r.Submit.Job] = r; works(r) {
			l.working = append(l.working, r)
		}
	}
	for _, r := range before {
		if now := all[r.Submit.Job]; (now == nil || !works(now)) && !l.noTurns {
			l.end.Round++
			l.turns[r.Submit.Owner] = l.end
		}
	}
	if len(all) == 0 {
		clear(l.turns)
	}
	return all
}

// read keeps the first few of the jobs that only their age tells apart.
func (l *line) read(queue []*api.JobRecord) {
	type kind struct {
		owner, sweep        string
		priority            int32
		least               int
		coordinator, worker uint64
	}
	seen := map[kind]int{}
	l.queued = nil
	for _, r := range queue {
		s := r.Submit
		k := kind{s.Owner, s.Sweep, s.Priority, demand(r, nil).Least, s.Needs.GetCoordinator(), s.Needs.GetWorker()}
		if seen[k]++; seen[k] <= l.depth {
			l.queued = append(l.queued, r)
		}
		l.end.Behind = max(l.end.Behind, r.Number)
	}
}

func (l *line) turn(r *api.JobRecord) allocator.Turn {
	t := l.turns[r.Submit.Owner]
	if t.Behind < r.Number {
		t = allocator.Turn{Behind: r.Number}
	}
	t.Number = r.Number
	return t
}
