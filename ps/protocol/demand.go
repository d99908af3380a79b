package protocol

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/job"
	"convoy/ps/allocator"
	"convoy/ps/control"
)

const (
	// A job that lasts for exchangeFrom gives up a worker for a much better one.
	exchangeFrom = 2 * time.Minute
	// A job with one worker tries a second after comparesAfter, if it lasts startsEach times as long as
	// the first one took to start.
	comparesAfter, startsEach = 30 * time.Second, 20
)

// describe returns the workers and some jobs as the allocator sees them.
func (d *Dispatcher) describe(records map[string]*api.JobRecord) allocator.Cluster {
	c := allocator.Cluster{Room: d.room, Rules: d.cfg.rules.allocator}
	for id := range sorted(d.workers) {
		if d.silent(id, replaceAfter) && !d.cfg.rules.countSilent {
			continue
		}
		own := d.supply(id)
		if m := d.seats[id]; m != nil {
			ranges, _ := m.Assigned(id)
			own.Job, own.Spare = m.job.ID, len(ranges) == 0
		}
		c.Workers = append(c.Workers, own)
	}
	for id := range sorted(records) {
		r := records[id]
		j := demand(r, d.cfg.Machine(id))
		j.Turn, j.Memory = d.queue.turn(r), int64(control.Memory(r, uint64(d.room)))
		j.Unable = d.unable(r)
		c.Jobs = append(c.Jobs, j)
	}
	return c
}

// supply says what a worker has to offer.
func (d *Dispatcher) supply(id string) allocator.Worker {
	w := d.workers[id]
	_, quarantined := d.cfg.Quarantined.Has(id, w)
	return allocator.Worker{
		ID: id, Memory: int64(w.Hello.Memory), Unfit: quarantined || w.Hello.ArithmeticVersion != job.ArithmeticVersion,
		Speed: d.cfg.Profiles.speed(d.out.Now, id, w), Untimed: !d.cfg.Profiles.timed(d.out.Now, id), Bandwidth: d.cfg.Profiles.bandwidth(d.out.Now, id),
	}
}

// works reports whether an active job has new steps to compute.
func (d *Dispatcher) works(r *api.JobRecord) bool {
	return !demand(r, d.cfg.Machine(r.Submit.Job)).Leaving
}

// demand says how many workers a job needs and can use. m is its machine, or nil.
func demand(r *api.JobRecord, m *Machine) allocator.Job {
	s := r.Submit
	j := allocator.Job{
		ID: s.Job, Owner: s.Owner, Sweep: s.Sweep, Priority: int(s.Priority), Active: r.Active, Leaving: control.Resting(r),
		Least: 1, First: leastKept(s), Helps: cmp.Or(int(s.Needs.GetBlocks()), maxWorkers), Arithmetic: 1, WorkerMemory: int64(s.Needs.GetWorker()),
	}
	if r.Committed == 0 {
		j.Least = max(j.Least, int(s.WorkersMin))
	}
	if s.Audit >= 1 {
		j.Least = max(j.Least, 2)
	}
	if s.WorkersMax > 0 {
		j.Most = int(s.WorkersMax)
		j.First, j.Helps = min(j.First, j.Most), min(j.Helps, j.Most)
	}
	switch {
	case m == nil || m.lead == nil || !m.lead.adoption.done:
		if j.Leaving {
			j.Helps = 0
		}
	case m.lead.resting() || !m.goesOn():
		j.Leaving, j.Helps = true, 0
	default:
		schedule := &m.lead.schedule
		step := schedule.roles.Baseline()
		j.Helps, j.Arithmetic = min(j.Helps, schedule.helps()), step.Share()
		if step.Arithmetic > 0 {
			j.Traffic, j.Lasts = schedule.bytesOfSums(m.keeper.Step())/step.Arithmetic.Seconds(), schedule.timeLeft() > exchangeFrom
			j.Compares = schedule.compares()
		}
	}
	return j
}

// compares reports whether the job should try another worker, because nothing else would show that its
// only one is slow.
func (s *scheduler) compares() bool {
	if len(s.speeds.byWorker) != 1 || len(s.workers) != 1 || s.out.Now-s.startedAt < comparesAfter {
		return false
	}
	start := s.startedAt - slices.Collect(maps.Values(s.workers))[0].joinedAt - s.lastStep
	return startsEach*start < min(s.timeLeft(), profilesLast)
}

// hears reports whether a machine, which may be nil, leads and still counts on a worker.
func (m *Machine) hears(worker string) bool {
	return m != nil && m.lead != nil && m.workers[worker] != nil && !m.lead.live.gone(m.workers[worker])
}
