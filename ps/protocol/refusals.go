package protocol

import (
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/ps/control"
)

// These constants set the exponential backoff for a worker that has reported
// that it cannot load a job. Each new attempt takes the worker away from a job
// that it could run, so attempts become rarer.
const (
	// minRefusalBackoff is how long a job does not claim a worker after the
	// worker's first failure to load it.
	minRefusalBackoff = 10 * time.Second
	// maxRefusalBackoffDoublings caps the backoff at about ten minutes, so that
	// a worker whose problem has gone is eventually used again.
	maxRefusalBackoffDoublings = 6
)

// jobRefusals records which workers have reported that they cannot work on
// which jobs, by job ID and then by worker ID.
type jobRefusals map[string]map[string]workerRefusal

// workerRefusal records why a worker could not work on a job, and until when
// the job will not claim that worker.
type workerRefusal struct {
	problem          string
	excludedUntil    time.Duration
	backoffDoublings int
	// panicMessage is the message of the worker's last panic while computing
	// the job, or "" if it has not panicked.
	panicMessage string
	// panicStep is the job's step at the time of the worker's panic. The panic
	// counts only while the job stays at that step.
	panicStep int
}

// refusingWorkers returns the sorted IDs of the workers that could not work on
// a job, and whose backoff has not expired.
func (all jobRefusals) refusingWorkers(job string, now time.Duration) (workers []string) {
	for id := range sortedKeys(all[job]) {
		if now <= all[job][id].excludedUntil {
			workers = append(workers, id)
		}
	}
	return workers
}

// dropStale forgets the refusals of jobs that have ended, and the expired
// refusals of workers that are gone.
func (all jobRefusals) dropStale(fsm *control.FSM, known Workers, now time.Duration) {
	maps.DeleteFunc(all, func(job string, workers map[string]workerRefusal) bool {
		maps.DeleteFunc(workers, func(id string, r workerRefusal) bool { return known[id] == nil && now > r.excludedUntil })
		r := fsm.Job(job)
		return len(workers) == 0 || r == nil || r.Phase.Ended()
	})
}

// updateRefusals records or clears a worker's inability to work on a job,
// according to its heartbeat h. previousRecord is the worker's record from its previous
// heartbeat, or nil.
func (d *Dispatcher) updateRefusals(worker, job string, h *api.Hello, previousRecord *Worker) {
	// The worker has restarted, so an operator may have fixed its problem.
	if previousRecord == nil || previousRecord.Heartbeat.Incarnation != h.Incarnation {
		for _, workers := range d.refusals {
			delete(workers, worker)
		}
	}
	switch {
	case h.Problem != "" && d.cfg.JobMachineOf(job) != nil && !d.cfg.mutations.ignoreWorkerRefusals:
		if d.refusals[job] == nil {
			d.refusals[job] = map[string]workerRefusal{}
		}
		r, known := d.refusals[job][worker]
		if known && d.out.Now > r.excludedUntil && !d.cfg.mutations.skipRefusalBackoff {
			r.backoffDoublings = min(r.backoffDoublings+1, maxRefusalBackoffDoublings)
		}
		r.problem, r.excludedUntil = h.Problem, d.out.Now+minRefusalBackoff<<r.backoffDoublings
		if k := d.cfg.JobMachineOf(job).trainState; h.Panicked && k != nil {
			r.panicMessage, r.panicStep = h.Problem, k.Step()
		}
		d.refusals[job][worker] = r
	case h.Ready && !slices.Contains(d.panickedWorkers(job), worker):
		delete(d.refusals[job], worker)
	}
}

// panickedWorkers returns the sorted IDs of the workers that have panicked at a
// job's current step.
func (d *Dispatcher) panickedWorkers(job string) (workers []string) {
	m := d.cfg.JobMachineOf(job)
	if m == nil || m.trainState == nil || len(d.refusals[job]) == 0 {
		return nil
	}
	for id := range sortedKeys(d.refusals[job]) {
		if r := d.refusals[job][id]; r.panicMessage != "" && r.panicStep == m.trainState.Step() {
			workers = append(workers, id)
		}
	}
	return workers
}

// excludedWorkers returns the workers that the allocator must not give to a
// job: those that could not load it, or have panicked at its current step.
func (d *Dispatcher) excludedWorkers(r *api.JobRecord) []string {
	return slices.Concat(d.refusals.refusingWorkers(r.Submit.Job, d.out.Now), d.panickedWorkers(r.Submit.Job))
}
