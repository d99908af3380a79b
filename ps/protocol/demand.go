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
	c := allocator.Cluster{ReplicaMemory: d.room, Mutations: d.cfg.rules.allocator}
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
		j.QueuePosition, j.Memory = d.queue.turn(r), int64(control.ReplicaMemory(r, uint64(d.room)))
		j.ExcludedWorkers = d.unable(r)
		c.Jobs = append(c.Jobs, j)
	}
	return c
}

// supply says what a worker has to offer.
func (d *Dispatcher) supply(id string) allocator.Worker {
	w := d.workers[id]
	_, quarantined := d.cfg.Quarantined.Has(id, w)
	return allocator.Worker{
		ID: id, Memory: int64(w.Heartbeat.Memory), Unfit: quarantined || w.Heartbeat.ArithmeticVersion != job.ArithmeticVersion,
		Speed: d.cfg.Profiles.speed(d.out.Now, id, w), SpeedIsGuess: !d.cfg.Profiles.timed(d.out.Now, id), Bandwidth: d.cfg.Profiles.bandwidth(d.out.Now, id),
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
		ID: s.Job, Owner: s.Owner, Sweep: s.Sweep, Priority: int(s.Priority), Active: r.Active, Leaving: control.PausePending(r),
		MinWorkers: 1, InitialWorkers: leastKept(s), UsefulWorkers: cmp.Or(int(s.Needs.GetBlocks()), maxWorkers), ComputeFraction: 1, WorkerMemory: int64(s.Needs.GetWorker()),
	}
	if r.Committed == 0 {
		j.MinWorkers = max(j.MinWorkers, int(s.WorkersMin))
	}
	if s.Audit >= 1 {
		j.MinWorkers = max(j.MinWorkers, 2)
	}
	if s.WorkersMax > 0 {
		j.MaxWorkers = int(s.WorkersMax)
		j.InitialWorkers, j.UsefulWorkers = min(j.InitialWorkers, j.MaxWorkers), min(j.UsefulWorkers, j.MaxWorkers)
	}
	switch {
	case m == nil || m.lead == nil || !m.lead.adoption.done:
		if j.Leaving {
			j.UsefulWorkers = 0
		}
	case m.lead.resting() || !m.goesOn():
		j.Leaving, j.UsefulWorkers = true, 0
	default:
		schedule := &m.lead.schedule
		step := schedule.roles.Baseline()
		j.UsefulWorkers, j.ComputeFraction = min(j.UsefulWorkers, schedule.helps()), step.ComputeFraction()
		if step.Compute > 0 {
			j.BytesPerComputeSecond, j.LongRunning = schedule.bytesOfSums(m.keeper.Step())/step.Compute.Seconds(), schedule.timeLeft() > exchangeFrom
			j.WantsSecondWorker = schedule.compares()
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
