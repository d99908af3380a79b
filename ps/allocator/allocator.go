// Package allocator is the cluster's job scheduler. It decides which job each
// worker computes for, and which jobs the coordinators keep in memory. [Decide]
// is a pure function from a [ClusterSnapshot] to a [Decision]. The decision changes how
// long jobs take, never their results.
//
// Decide grants workers one at a time, each to the job that comes first in this
// order:
//
//  1. the higher priority
//  2. the owner (user) with fewer workers; within an owner, the sweep or job
//     with fewer workers
//  3. the job that has the worker already, because moving a worker costs a step
//     and a copy of the training state
//  4. the greater speedup from one more worker
//  5. the earlier position in the queue
//
// This is max-min fairness by progressive filling (Bertsekas and Gallager,
// "Data Networks", 6.5.2). A job that cannot get its minimum number of workers
// or its memory is skipped. Only workers that would compute for a job count
// towards its share, so a spare goes to any job that has work for it.
//
// Start reading at Decide. shares.go computes how many workers each job gets,
// with the help of matching.go. assign.go and swap.go then choose the
// individual workers. If workers are scarce, uneven.go looks for some that their
// jobs can do without. waitreasons.go explains why jobs wait. The tests are in
// ps/allocator_test.go:
//
//	go test ./ps -run 'TestShares|JobsSay|DecisionsSettle|LineGoes'
package allocator

import "slices"

// ClusterSnapshot is the allocator's input: a snapshot of the workers, the jobs and the
// coordinators' memory.
type ClusterSnapshot struct {
	// Workers lists the workers whose heartbeats the leader currently receives.
	Workers []Worker
	// Jobs lists all active jobs, and at least those queued jobs that could be
	// admitted next.
	Jobs []Job
	// ReplicaMemoryLimitBytes is the memory, in bytes, that each coordinator can use for
	// active jobs.
	ReplicaMemoryLimitBytes int64
	Mutations               Mutations
}

// Worker describes one worker to the allocator: its current job, its memory and
// its speed.
type Worker struct {
	ID string
	// CurrentJobID is the ID of the job to which the worker is currently assigned, or ""
	// if the worker is idle.
	CurrentJobID string
	// MemoryBytes is the worker's memory in bytes, or 0 if it is unknown.
	MemoryBytes int64
	// UnfitForAnyJob is true if the worker cannot compute for any job, for example
	// because it is quarantined.
	UnfitForAnyJob bool
	// IsSpareInCurrentJob is true if the worker's current job gives it no micro-batches to
	// compute.
	IsSpareInCurrentJob bool
	// IsUnreliable is true if the worker's machine has had repeated faults, and has
	// not proved itself since. A job gets a reliable worker instead if one is free.
	IsUnreliable bool
	// IsBackedOff is true while an unreliable worker waits for its next trial. Only
	// a job that could not run otherwise gets such a worker.
	IsBackedOff bool

	// RelativeSpeed is the worker's compute speed relative to the other workers. Higher
	// is faster, and 0 counts as 1.
	RelativeSpeed float64
	// SpeedIsGuess is true if the worker's compute speed is an estimate rather
	// than a recent measurement.
	SpeedIsGuess bool
	// LinkBytesPerSecond is the bandwidth of the worker's network link in bytes per
	// second, or 0 if it is unknown.
	LinkBytesPerSecond float64
}

// Job describes an active or queued training job to the allocator: its
// priority, and its demand for workers and memory.
type Job struct {
	ID, Owner, SweepID string
	Priority           int
	QueuePosition      QueuePosition

	// Admitted is true if the job has been admitted, and so occupies memory on
	// the coordinators.
	Admitted bool
	// Deactivating is true if the job is pausing or finishing, and so will soon free
	// its memory on the coordinators.
	Deactivating bool

	// MinWorkers is the number of workers without which the job cannot run. The
	// job gets at least that many workers, or none.
	MinWorkers int
	// FirstGrantWorkerCount is the number of workers that the job gets in its first
	// grant, if that many are free. Later grants add one worker at a time.
	FirstGrantWorkerCount int
	// MaxUsefulWorkers is the number of workers beyond which the job gets no
	// faster. It is 0 if the job has nothing to compute.
	MaxUsefulWorkers int
	// WorkUnits is the number of equal, indivisible parts of a step that the job
	// divides among its workers. It is 0 if the workers also have other work, such
	// as audits or the extraction of features.
	WorkUnits int
	// MaxWorkers limits the number of workers that the job gets, including
	// spares. Zero means no limit.
	MaxWorkers int
	// ComputeFraction is the fraction of the job's step time that is
	// computation, which more workers can shorten. It ranges from 0 to 1.
	ComputeFraction float64
	// GradientBytesPerComputeSecond is the number of gradient bytes that one of the
	// job's workers sends per second of computation, or 0 if that is unknown.
	GradientBytesPerComputeSecond float64
	// HasTimeLeftForWorkerSwap is true if the job has enough time left that replacing one of
	// its workers with a faster worker pays off.
	HasTimeLeftForWorkerSwap bool
	// WantsSecondWorker is true if the job has measured the speed of only one
	// worker, and can afford to try an idle worker for comparison.
	WantsSecondWorker bool
	// RetriedWorkerID names a worker that was slow, and that the job tries again in
	// place of its slowest worker. It is "" at most times.
	RetriedWorkerID string

	// ReplicaMemoryBytes is the number of bytes that the job needs on each coordinator
	// while it is active. It must not exceed ClusterSnapshot.ReplicaMemoryLimitBytes.
	ReplicaMemoryBytes int64
	// WorkerMemoryBytes is the number of bytes that the job needs on each of its
	// workers.
	WorkerMemoryBytes int64
	// ExcludedWorkerIDs lists the IDs of the workers that have failed to join the
	// job. They do not count towards the job's share of workers.
	ExcludedWorkerIDs []string
	// UnwantedWorkerIDs lists the IDs of the workers that the job has tried and gives
	// nothing to compute. They do not count towards the job's share either, so they
	// stay its spares only while no other job can use them.
	UnwantedWorkerIDs []string
	// BannedWorkerIDs lists the IDs of the workers that must not get the job at all.
	BannedWorkerIDs []string
}

// A QueuePosition orders jobs of equal priority in the queue. Positions are
// compared field by field, and the lower one comes first. When a job finishes,
// its owner's other jobs move to the back of the queue, so that owners take
// turns.
type QueuePosition struct {
	// BehindJobNumber is the submission number of the job behind which this job was
	// moved in the queue. For a job that was never moved, it is the job's own
	// number.
	BehindJobNumber uint64
	// RequeueSequence orders jobs that were moved behind the same job in the queue: a later
	// move has a higher value. It is 0 for a job that was never moved.
	RequeueSequence uint64
	// JobNumber is the job's own submission number, which breaks the remaining
	// ties in the queue.
	JobNumber uint64
}

// Mutations switches off scheduling rules of the allocator, one for each field.
// Only the simulation tests in ps/protocol set these fields, to show that each
// rule is needed.
type Mutations struct {
	// IgnorePriorities makes the allocator treat all jobs as if they had the same
	// priority.
	IgnorePriorities bool
	// NoFairShareByOwner makes the allocator treat all jobs as if one user owned them,
	// which disables fair sharing between users.
	NoFairShareByOwner bool
	// NoBackfill disables backfilling: a job that cannot run blocks all jobs
	// behind it in the queue.
	NoBackfill bool
	// NoWorkerAffinity lets the allocator move a worker to another job even if the
	// worker's current job keeps its number of workers.
	NoWorkerAffinity bool
	// NoPreemptionForMinWorkers makes a job that needs several workers wait until that many are
	// idle, instead of taking workers from jobs that are later in the queue.
	NoPreemptionForMinWorkers bool
	// KeepRedundantWorkers lets a job keep workers that do not shorten its steps, while
	// another job could use them.
	KeepRedundantWorkers bool
	// NoEviction disables eviction: an active job without workers keeps its
	// coordinator memory even if another job needs that memory.
	NoEviction bool
	// NoPriorityForDeactivatingJobs makes a pausing or finishing job that must recompute lost steps
	// wait for workers like any other job, instead of being served first.
	NoPriorityForDeactivatingJobs bool
}

// A Decision is the allocator's output: the job of each worker, and the jobs to
// admit to or evict from the coordinators' memory.
type Decision struct {
	// JobIDByWorkerIndex holds, for each entry of ClusterSnapshot.Workers, the ID of the
	// active job that gets the worker, or "" if the worker stays idle.
	JobIDByWorkerIndex []string
	// JobsToAdmit lists the IDs of the queued jobs that should become active.
	JobsToAdmit []string
	// JobsToEvict lists the IDs of the active jobs that should be evicted from the
	// coordinators' memory, to make room for other jobs.
	JobsToEvict []string
	// WaitReasonByJobID maps the ID of each waiting job to a message for users that
	// says why the job is not running.
	WaitReasonByJobID map[string]string
	// NextWaitingJobIDs lists the IDs of the first jobs that have no workers, in the
	// order in which those jobs would get additional workers.
	NextWaitingJobIDs []string
}

// Decide divides the workers and the coordinators' memory among the jobs. It is
// a pure function.
func Decide(c ClusterSnapshot) Decision {
	a := allocate(c)
	if better := a.withRedundantWorkersReleased(); better != a && better.isStable(c) {
		a = better
	}
	d := Decision{JobIDByWorkerIndex: a.jobIDByWorkerIndex, WaitReasonByJobID: a.waitReasons()}
	d.JobsToAdmit, d.JobsToEvict = a.planAdmissions()
	d.NextWaitingJobIDs = a.predictNextWaitingJobs()
	return d
}

// CanUse reports whether the worker w is able to compute and has enough memory
// for the job.
func (j *Job) CanUse(w *Worker) bool { return !w.UnfitForAnyJob && !j.exceedsMemoryOf(w) }

// mayHold reports whether the worker w may be assigned to the job at all, even as a
// spare.
func (j *jobShare) mayHold(w *Worker) bool {
	return (!w.IsBackedOff || j.needsBackedOffWorkers) && !slices.Contains(j.BannedWorkerIDs, w.ID)
}

// isEligible reports whether the worker w could compute for the job.
func (j *jobShare) isEligible(w *Worker) bool {
	return j.CanUse(w) && j.mayHold(w) && !slices.Contains(j.ExcludedWorkerIDs, w.ID)
}

// wants reports whether the worker w would compute for the job, and so counts towards
// the job's share.
func (j *jobShare) wants(w *Worker) bool {
	return j.isEligible(w) && !slices.Contains(j.UnwantedWorkerIDs, w.ID)
}

func (j *Job) exceedsMemoryOf(w *Worker) bool {
	return w.MemoryBytes > 0 && w.MemoryBytes < j.WorkerMemoryBytes
}
