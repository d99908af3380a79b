package protocol

import (
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/ps/control"
)

// A job does not claim a worker that could not join it for refusalFor. That time doubles with
// each attempt that fails, because the attempt takes the worker from a job that can run.
const (
	refusalFor   = 10 * time.Second
	maxDoublings = 6
)

// jobRefusals are by job and worker.
type jobRefusals map[string]map[string]refusal

// refusal is why a worker could not work on a job.
type refusal struct {
	problem   string
	until     time.Duration
	doublings int
	panic     string // its last panic, or ""
	panicStep int    // the job's step then; the panic counts until the next one
}

// of returns the workers whose refusals of a job still count, in order.
func (all jobRefusals) of(job string, now time.Duration) (workers []string) {
	for id := range sorted(all[job]) {
		if now <= all[job][id].until {
			workers = append(workers, id)
		}
	}
	return workers
}

// forget drops the refusals of jobs that have ended and of workers that are gone.
func (all jobRefusals) forget(log *control.FSM, known Workers, now time.Duration) {
	maps.DeleteFunc(all, func(job string, workers map[string]refusal) bool {
		maps.DeleteFunc(workers, func(id string, r refusal) bool { return known[id] == nil && now > r.until })
		r := log.Job(job)
		return len(workers) == 0 || r == nil || r.Phase.Ended()
	})
}

// noteRefusal takes what a hello says of a job. before is the worker as it was known, or nil.
func (d *Dispatcher) noteRefusal(worker, job string, h *api.Hello, before *Worker) {
	if before == nil || before.Heartbeat.Incarnation != h.Incarnation { // it may have been repaired
		for _, workers := range d.refusals {
			delete(workers, worker)
		}
	}
	switch {
	case h.Problem != "" && d.cfg.Machine(job) != nil && !d.cfg.rules.noRefusals:
		if d.refusals[job] == nil {
			d.refusals[job] = map[string]refusal{}
		}
		r, known := d.refusals[job][worker]
		if known && d.out.Now > r.until && !d.cfg.rules.noBackOff {
			r.doublings = min(r.doublings+1, maxDoublings)
		}
		r.problem, r.until = h.Problem, d.out.Now+refusalFor<<r.doublings
		if k := d.cfg.Machine(job).keeper; h.Panicked && k != nil {
			r.panic, r.panicStep = h.Problem, k.Step()
		}
		d.refusals[job][worker] = r
	case h.Ready && !slices.Contains(d.panicked(job), worker):
		delete(d.refusals[job], worker)
	}
}

// panicked returns the workers that have panicked at a job's current step, in order.
func (d *Dispatcher) panicked(job string) (workers []string) {
	m := d.cfg.Machine(job)
	if m == nil || m.keeper == nil || len(d.refusals[job]) == 0 {
		return nil
	}
	for id := range sorted(d.refusals[job]) {
		if r := d.refusals[job][id]; r.panic != "" && r.panicStep == m.keeper.Step() {
			workers = append(workers, id)
		}
	}
	return workers
}

// tooOld returns the workers whose release cannot compute the metrics that a job needs, in order.
func (d *Dispatcher) tooOld(r *api.JobRecord) (workers []string) {
	for id, w := range d.workers {
		if w.tooOld(r.GetMeasuring()) {
			workers = append(workers, id)
		}
	}
	slices.Sort(workers)
	return workers
}

// unable returns the workers that a job does not claim: those that refuse it, have panicked or are
// too old.
func (d *Dispatcher) unable(r *api.JobRecord) []string {
	return slices.Concat(d.refusals.of(r.Submit.Job, d.out.Now), d.panicked(r.Submit.Job), d.tooOld(r))
}
