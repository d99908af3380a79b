package protocol

import (
	"slices"

	"convoy/api"
	"convoy/ps/allocator"
	"convoy/ps/control"
)

// jobQueue orders the jobs that wait for workers. The order is that of
// submission, with one rule for fairness: when a job has computed its last
// step, its owner's other jobs move to the end of the queue. So owners take
// turns, even on a single worker. The rule's state is not replicated, so a new
// leader starts again from the order of submission.
type jobQueue struct {
	// seenQueueVersion is the FSM's count of queue changes at the time when
	// nextStartCandidates was computed.
	seenQueueVersion uint64
	// maxCandidatesPerJobClass is how many interchangeable jobs nextStartCandidates holds.
	// It exceeds the number of workers, so that the omitted jobs could not
	// start anyway.
	maxCandidatesPerJobClass int
	// nextStartCandidates are the queued jobs that could start next. Limiting them keeps
	// the allocator fast with a long queue.
	nextStartCandidates []*api.JobRecord
	// computingJobs are the active jobs that still had steps to compute at the
	// last call of schedulableJobs.
	computingJobs []*api.JobRecord
	tailPosition  allocator.QueuePosition
	// requeuePositionByOwner has the queue position to which each owner's jobs were
	// last moved back.
	requeuePositionByOwner map[string]allocator.QueuePosition
	// skipFairQueueing is the test mutation that keeps jobs in strict order of
	// submission.
	skipFairQueueing bool
}

// isStale reports whether jobs have entered or left the queue, or an active job
// has computed its last step, since the last call of schedulableJobs.
func (q *jobQueue) isStale(fsm *control.FSM, hasStepsToCompute func(*api.JobRecord) bool) bool {
	return q.seenQueueVersion != fsm.JobQueueRevision() || slices.ContainsFunc(q.computingJobs, func(r *api.JobRecord) bool { return !hasStepsToCompute(r) })
}

// schedulableJobs returns, by ID, the active jobs and those queued jobs that
// could get one of workerCount workers. It also moves an owner to the end of
// the queue when one of that owner's jobs has stopped computing.
func (q *jobQueue) schedulableJobs(fsm *control.FSM, workerCount int, hasStepsToCompute func(*api.JobRecord) bool) map[string]*api.JobRecord {
	if changes := fsm.JobQueueRevision(); changes != q.seenQueueVersion || workerCount >= q.maxCandidatesPerJobClass {
		q.seenQueueVersion, q.maxCandidatesPerJobClass = changes, workerCount+1
		q.selectCandidates(fsm.QueuedJobs())
	}
	before, all := q.computingJobs, map[string]*api.JobRecord{}
	for _, r := range q.nextStartCandidates {
		all[r.Submit.Job] = r
	}
	q.computingJobs = nil
	for _, r := range fsm.ActiveJobs() {
		all[r.Submit.Job] = r
		if hasStepsToCompute(r) {
			q.computingJobs = append(q.computingJobs, r)
		}
	}
	for _, r := range before {
		if current := all[r.Submit.Job]; (current == nil || !hasStepsToCompute(current)) && !q.skipFairQueueing {
			q.tailPosition.RequeueSequence++
			q.requeuePositionByOwner[r.Submit.Owner] = q.tailPosition
		}
	}
	if len(all) == 0 {
		clear(q.requeuePositionByOwner)
	}
	return all
}

// selectCandidates keeps the oldest few of each class of interchangeable queued
// jobs, which have the same owner, sweep, priority and resource needs.
func (q *jobQueue) selectCandidates(jobs []*api.JobRecord) {
	type jobClass struct {
		owner, sweep        string
		priority            int32
		least               int
		coordinator, worker uint64
	}
	seen := map[jobClass]int{}
	q.nextStartCandidates = nil
	for _, r := range jobs {
		s := r.Submit
		k := jobClass{s.Owner, s.Sweep, s.Priority, describeJob(r, nil).MinWorkers, s.Needs.GetCoordinator(), s.Needs.GetWorker()}
		if seen[k]++; seen[k] <= q.maxCandidatesPerJobClass {
			q.nextStartCandidates = append(q.nextStartCandidates, r)
		}
		q.tailPosition.BehindJobNumber = max(q.tailPosition.BehindJobNumber, r.Number)
	}
}

func (q *jobQueue) positionOf(r *api.JobRecord) allocator.QueuePosition {
	t := q.requeuePositionByOwner[r.Submit.Owner]
	if t.BehindJobNumber < r.Number {
		t = allocator.QueuePosition{BehindJobNumber: r.Number}
	}
	t.JobNumber = r.Number
	return t
}
