package protocol

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/steptime"
	"convoy/job"
	"convoy/ps/allocator"
	"convoy/ps/control"
	"convoy/ps/health"
)

const (
	// minTimeLeftForWorkerSwap is how long a job must still have to run before
	// the allocator may swap one of its workers for a much better one. A
	// shorter job would not recover the time that the new worker needs to load
	// it.
	minTimeLeftForWorkerSwap = 2 * time.Minute
	// secondWorkerTrialDelay is how long a job runs on a single worker before
	// it tries a second one to compare their speeds. The delay spares short
	// jobs the trial.
	secondWorkerTrialDelay = 30 * time.Second
	// minTimeLeftToStartupRatio limits the cost of trying a second worker: the
	// job's remaining time must be at least this multiple of the time that its
	// first worker took to start.
	minTimeLeftToStartupRatio = 20
)

// allocatorInput describes the live workers and the given jobs in the form that
// package allocator needs to divide the workers among the jobs.
func (d *Dispatcher) allocatorInput(records map[string]*api.JobRecord) allocator.ClusterSnapshot {
	c := allocator.ClusterSnapshot{ReplicaMemoryLimitBytes: d.replicaMemoryLimitBytes, Mutations: d.cfg.mutations.allocator}
	for id := range sortedKeys(d.workers) {
		if d.availabilityOf(id) != available {
			continue
		}
		own := d.describeWorker(id)
		if status := d.health.Status(d.out.Now, id); status != nil && !d.cfg.mutations.ignoreMachineHealth {
			own.IsUnreliable, own.IsBackedOff = true, status.State != health.StateOnTrial
		}
		if m := d.jobMachineByWorker[id]; m != nil {
			ranges, _ := m.AssignedMicroBatches(id)
			own.CurrentJobID, own.IsSpareInCurrentJob = m.job.ID, len(ranges) == 0
		}
		c.Workers = append(c.Workers, own)
	}
	for id := range sortedKeys(records) {
		r := records[id]
		j := describeJob(r, d.cfg.JobMachineOf(id))
		j.QueuePosition, j.ReplicaMemoryBytes = d.queue.positionOf(r), int64(control.JobMemoryPerReplica(r, uint64(d.replicaMemoryLimitBytes)))
		j.ExcludedWorkerIDs, j.BannedWorkerIDs = d.excludedWorkers(r), d.bannedWorkers(id)
		c.Jobs = append(c.Jobs, j)
	}
	return c
}

// describeWorker returns a worker's memory, speed and bandwidth for the
// allocator, and whether the worker is fit for any job.
func (d *Dispatcher) describeWorker(workerID string) allocator.Worker {
	w := d.workers[workerID]
	_, quarantined := d.cfg.Quarantined.Has(workerID, w)
	return allocator.Worker{
		ID: workerID, MemoryBytes: int64(w.Heartbeat.Memory), UnfitForAnyJob: quarantined || w.tooOld || w.Heartbeat.ArithmeticVersion != job.ArithmeticVersion,
		RelativeSpeed: d.cfg.Profiles.relativeSpeed(d.out.Now, workerID, w), SpeedIsGuess: !d.cfg.Profiles.hasMeasuredSpeed(d.out.Now, workerID), LinkBytesPerSecond: d.cfg.Profiles.linkBytesPerSecond(d.out.Now, workerID),
	}
}

// hasStepsToCompute reports whether an active job still needs workers. It is
// false once the job is pausing or has published its last step.
func (d *Dispatcher) hasStepsToCompute(r *api.JobRecord) bool {
	return !describeJob(r, d.cfg.JobMachineOf(r.Submit.Job)).Deactivating
}

// describeJob tells the allocator how many workers a job needs and how many it
// can use. m is the job's state machine, or nil if the job is not running on
// this replica.
func describeJob(r *api.JobRecord, m *Machine) allocator.Job {
	s := r.Submit
	j := allocator.Job{
		ID: s.Job, Owner: s.Owner, SweepID: s.Sweep, Priority: int(s.Priority), Admitted: r.Active, Deactivating: control.PausePending(r),
		MinWorkers: 1, FirstGrantWorkerCount: minWorkersToCompare(s), MaxUsefulWorkers: cmp.Or(int(s.Needs.GetBlocks()), maxTrackedWorkers), ComputeFraction: 1, WorkerMemoryBytes: int64(s.Needs.GetWorker()),
	}
	// The job's minimum is only a condition for starting, and reserves nothing.
	if r.Committed == 0 && !m.hasPlan() {
		j.MinWorkers = max(j.MinWorkers, int(s.WorkersMin))
		j.FirstGrantWorkerCount = max(j.FirstGrantWorkerCount, j.MinWorkers)
	}
	if r.Committed > 0 && s.Audit == 0 && !m.isExtractingFeatures() {
		j.WorkUnits = int(s.Needs.GetBlocks())
	}
	if s.Audit >= 1 {
		j.MinWorkers = max(j.MinWorkers, 2)
	}
	if s.WorkersMax > 0 {
		j.MaxWorkers = int(s.WorkersMax)
		j.FirstGrantWorkerCount, j.MaxUsefulWorkers = min(j.FirstGrantWorkerCount, j.MaxWorkers), min(j.MaxUsefulWorkers, j.MaxWorkers)
	}
	switch {
	case m == nil || m.leader == nil || !m.leader.recovery.done:
		if j.Deactivating {
			j.MaxUsefulWorkers = 0
		}
	case m.leader.isDrainingForPause() || !m.hasNextStep():
		j.Deactivating, j.MaxUsefulWorkers = true, 0
	default:
		schedule := &m.leader.scheduler
		step := schedule.selector.BaselineStepTiming()
		if !m.cfg.mutations.keepUnusedWorkers {
			j.UnwantedWorkerIDs = schedule.unused.unwantedWorkerIDs()
		}
		j.MaxUsefulWorkers, j.ComputeFraction = min(j.MaxUsefulWorkers, steptime.WorkUnitsPerStep(m.job.Recipe)), step.ComputeFraction()
		if schedule.isSaturated() {
			j.MaxUsefulWorkers = min(j.MaxUsefulWorkers, schedule.maxUsefulWorkers())
		}
		if step.SlowestWorkerCompute > 0 {
			j.GradientBytesPerComputeSecond, j.HasTimeLeftForWorkerSwap = schedule.denseGradientBytes(m.trainState.Step())/step.SlowestWorkerCompute.Seconds(), schedule.timeLeft() > minTimeLeftForWorkerSwap
			j.WantsSecondWorker = schedule.wantsSecondWorker()
		}
		j.RetriedWorkerID = schedule.retries.wantedWorkerID()
	}
	return j
}

// wantsSecondWorker reports whether a job with a single worker should try
// another one. Without a comparison, the leader cannot know that its only
// worker is slow.
func (s *scheduler) wantsSecondWorker() bool {
	if len(s.speeds.byWorker) != 1 || len(s.workers) != 1 || s.out.Now-s.firstPublishedAt < secondWorkerTrialDelay {
		return false
	}
	if !s.retries.mayBegin(s.out.Now) {
		return false
	}
	start := s.firstPublishedAt - slices.Collect(maps.Values(s.workers))[0].joinedAt - s.lastStepDuration
	return minTimeLeftToStartupRatio*start < min(s.timeLeft(), workerProfileTTL)
}

// hasPlan reports whether this replica leads the job, and has divided a step among its
// workers. m may be nil.
func (m *Machine) hasPlan() bool {
	return m != nil && m.leader != nil && m.leader.scheduler.plan.version > 0
}

// isExtractingFeatures reports whether this replica leads the job, and its workers may be
// sharing the extraction of features. m may be nil.
func (m *Machine) isExtractingFeatures() bool {
	if m == nil || m.leader == nil || m.leader.results == nil {
		return false
	}
	return m.leader.scheduler.awaitsFeatureExtraction(m.leader.results.gradientLayout) || m.FeatureExtractionProgress() != nil
}

// considersWorkerAlive reports whether this replica leads the job, and the
// job's failure detector has not declared the worker failed. m may be nil.
func (m *Machine) considersWorkerAlive(worker string) bool {
	if m == nil || m.leader == nil {
		return false
	}
	w := m.workers[worker]
	return w != nil && !m.leader.liveness.isFailed(w)
}
