package allocator

import (
	"cmp"
	"slices"
)

// An allocation is the working state of one call of Decide. It computes how
// many workers each job gets. The granted worker counts can always be satisfied
// together, and the scheduled jobs always fit into the coordinators' memory.
type allocation struct {
	ClusterSnapshot
	// jobShares holds all jobs, sorted by descending priority and then by queue
	// position.
	jobShares     []*jobShare
	sharesByJobID map[string]*jobShare
	ownerGroups   []*fairShareGroup
	// jobsGrantedWorkers holds the jobs that have been granted workers, in the order
	// of their first grant.
	jobsGrantedWorkers []*jobShare
	// feasibilityMatching is a provisional assignment of workers to jobs. It
	// only proves that enough suitable workers exist for the worker counts
	// granted so far.
	feasibilityMatching workerMatching
	// grantedReplicaMemoryBytes is the total memory that the jobs with granted
	// workers need on each coordinator.
	grantedReplicaMemoryBytes int64
	// jobIDByWorkerIndex is the result, as in Decision.
	jobIDByWorkerIndex []string
}

// A jobShare is a job together with the number of workers that the allocator
// has granted it so far.
type jobShare struct {
	*Job
	ownerGroup *fairShareGroup
	sweepGroup *fairShareGroup
	// queueIndex is the job's index in allocation.jobShares, which is sorted by
	// priority and queue position.
	queueIndex int
	// currentWorkerCount is the number of usable workers that the job had
	// before this allocation.
	currentWorkerCount int
	grantedWorkerCount int
	// outranksAllPriorities is true for a job that is pausing or finishing.
	// Such a job gets workers before all other jobs.
	outranksAllPriorities bool
	// mayPreemptLaterJobs is true if the job may take its minimum number of
	// workers from jobs that are later in the queue.
	mayPreemptLaterJobs bool
	// takesNoMoreWorkers is true once the job has all the workers that it can
	// use, or once a grant to the job has failed.
	takesNoMoreWorkers     bool
	blockedByReplicaMemory bool
	// needsBackedOffWorkers is true if the cluster has too few other workers that
	// could compute for the job. So a cluster's only worker is always tried again.
	needsBackedOffWorkers bool
}

// A fairShareGroup is a set of jobs that compete for workers as one unit: all
// jobs of one user, all jobs of one hyperparameter sweep, or a single job that
// is in no sweep.
type fairShareGroup struct {
	jobShares          []*jobShare
	grantedWorkerCount int
}

// allocate computes each job's number of workers, and then chooses the workers.
func allocate(c ClusterSnapshot) *allocation {
	a := newAllocation(c)
	a.grantWorkers()
	a.jobIDByWorkerIndex = a.assignWorkers()
	return a
}

func newAllocation(c ClusterSnapshot) *allocation {
	a := &allocation{ClusterSnapshot: c, sharesByJobID: map[string]*jobShare{}, feasibilityMatching: newWorkerMatching(c.Workers)}
	owners, sweeps := map[string]*fairShareGroup{}, map[string]*fairShareGroup{}
	isAnyBackedOff := slices.ContainsFunc(c.Workers, func(w Worker) bool { return w.IsBackedOff })
	for _, j := range c.Jobs {
		if c.Mutations.IgnorePriorities {
			j.Priority = 0
		}
		if c.Mutations.NoFairShareByOwner {
			j.Owner = ""
		}
		if owners[j.Owner] == nil {
			owners[j.Owner] = &fairShareGroup{}
			a.ownerGroups = append(a.ownerGroups, owners[j.Owner])
		}
		if j.SweepID == "" || sweeps[j.SweepID] == nil {
			sweeps[j.SweepID] = &fairShareGroup{}
		}
		// A job that is pausing or finishing only recomputes steps that were
		// lost. It gets workers first, because other jobs may be waiting for
		// its memory.
		share := &jobShare{Job: &j, ownerGroup: owners[j.Owner], sweepGroup: sweeps[j.SweepID], takesNoMoreWorkers: j.MaxUsefulWorkers == 0, outranksAllPriorities: j.Deactivating && !c.Mutations.NoPriorityForDeactivatingJobs}
		share.needsBackedOffWorkers = isAnyBackedOff && a.countEligibleWorkers(share) < j.MinWorkers
		a.jobShares = append(a.jobShares, share)
		share.ownerGroup.jobShares = append(share.ownerGroup.jobShares, share)
		a.sharesByJobID[j.ID] = share
	}
	for _, w := range c.Workers {
		if j := a.sharesByJobID[w.CurrentJobID]; j != nil && j.wants(&w) {
			j.currentWorkerCount++
		}
	}
	a.sortQueue()
	return a
}

// sortQueue sorts the jobs by priority and queue position. It also lets the
// first job that waits for its minimum number of workers preempt later jobs, if
// that minimum is above one. Jobs end at different times, so such a job would
// otherwise never find enough idle workers at once.
func (a *allocation) sortQueue() {
	slices.SortFunc(a.jobShares, func(x, y *jobShare) int {
		return cmp.Or(y.Priority-x.Priority,
			cmp.Compare(x.QueuePosition.BehindJobNumber, y.QueuePosition.BehindJobNumber), cmp.Compare(x.QueuePosition.RequeueSequence, y.QueuePosition.RequeueSequence), cmp.Compare(x.QueuePosition.JobNumber, y.QueuePosition.JobNumber))
	})
	foundFirstWaitingJob := a.Mutations.NoPreemptionForMinWorkers
	for i, j := range a.jobShares {
		j.queueIndex = i
		waitsForMinimum := !j.takesNoMoreWorkers && j.currentWorkerCount < j.MinWorkers
		if !foundFirstWaitingJob && waitsForMinimum && a.countEligibleWorkers(j) >= j.MinWorkers {
			foundFirstWaitingJob, j.mayPreemptLaterJobs = true, j.MinWorkers > 1
		}
	}
}

// countEligibleWorkers returns the number of workers that could compute for the
// job j, whichever job they have at present.
func (a *allocation) countEligibleWorkers(j *jobShare) (n int) {
	for i := range a.Workers {
		if j.isEligible(&a.Workers[i]) {
			n++
		}
	}
	return n
}

// grantWorkers computes each job's number of workers by progressive filling. It
// grants workers to the most deserving job until no worker is free or no job
// can take more.
func (a *allocation) grantWorkers() {
	for a.feasibilityMatching.freeWorkerCount > 0 {
		j := a.nextJobToServe()
		if j == nil {
			return
		}
		n := 0
		if j.grantedWorkerCount == 0 {
			n = a.grantInitialWorkers(j)
		} else if a.feasibilityMatching.addWorkerTo(j) {
			n = 1
		}
		j.grantedWorkerCount += n
		j.ownerGroup.grantedWorkerCount += n
		j.sweepGroup.grantedWorkerCount += n
		j.takesNoMoreWorkers = n == 0 || j.grantedWorkerCount >= j.MaxUsefulWorkers
		if j.grantedWorkerCount == 0 && a.Mutations.NoBackfill {
			return
		}
	}
}

// grantInitialWorkers reserves coordinator memory for the job j, grants the job
// its first workers, and returns their number. If the memory or the job's
// minimum number of workers is not available, it grants nothing and returns 0.
func (a *allocation) grantInitialWorkers(j *jobShare) (n int) {
	j.blockedByReplicaMemory = a.grantedReplicaMemoryBytes+j.ReplicaMemoryBytes > a.ReplicaMemoryLimitBytes
	if j.blockedByReplicaMemory {
		return 0
	}
	for n < j.FirstGrantWorkerCount && a.feasibilityMatching.addWorkerTo(j) {
		n++
	}
	if n < j.MinWorkers {
		a.feasibilityMatching.releaseWorkersOf(j)
		if len(j.UnwantedWorkerIDs) == 0 {
			return 0
		}
		// A slow worker is better than none.
		j.UnwantedWorkerIDs = nil
		return a.grantInitialWorkers(j)
	}
	a.jobsGrantedWorkers, a.grantedReplicaMemoryBytes = append(a.jobsGrantedWorkers, j), a.grantedReplicaMemoryBytes+j.ReplicaMemoryBytes
	return n
}

// nextJobToServe returns the job that gets the next worker, or nil if no job
// can take another worker.
func (a *allocation) nextJobToServe() (next *jobShare) {
	for _, o := range a.ownerGroups {
		var ownersNext *jobShare
		for _, j := range o.jobShares {
			if !j.takesNoMoreWorkers && (ownersNext == nil || j.isServedBefore(ownersNext, cmp.Or(j.sweepGroup.grantedWorkerCount-ownersNext.sweepGroup.grantedWorkerCount, j.grantedWorkerCount-ownersNext.grantedWorkerCount))) {
				ownersNext = j
			}
		}
		if ownersNext != nil && (next == nil || ownersNext.isServedBefore(next, o.grantedWorkerCount-next.ownerGroup.grantedWorkerCount)) {
			next = ownersNext
		}
	}
	return next
}

// isServedBefore reports whether the job j gets the next worker rather than the
// job other. groupWorkerSurplus is how many more workers j's fair-share group
// has been granted than other's group.
func (j *jobShare) isServedBefore(other *jobShare, groupWorkerSurplus int) bool {
	switch {
	case j.outranksAllPriorities != other.outranksAllPriorities:
		return j.outranksAllPriorities
	case j.Priority != other.Priority:
		return j.Priority > other.Priority
	case groupWorkerSurplus != 0:
		return groupWorkerSurplus < 0
	case j.hasClaimOnNextWorker() != other.hasClaimOnNextWorker():
		return j.hasClaimOnNextWorker()
	case j.gainFromOneMoreWorker() != other.gainFromOneMoreWorker():
		return j.gainFromOneMoreWorker() > other.gainFromOneMoreWorker()
	}
	return j.queueIndex < other.queueIndex
}

func (j *jobShare) hasClaimOnNextWorker() bool {
	keepsCurrentWorker := j.currentWorkerCount > j.grantedWorkerCount && j.currentWorkerCount >= j.MinWorkers
	preemptsForMinimum := j.mayPreemptLaterJobs && j.grantedWorkerCount == 0
	return keepsCurrentWorker || preemptsForMinimum
}

// gainFromOneMoreWorker returns the fraction of the job's step time that one more worker
// saves at best, by Amdahl's law. It is 1 for a job without workers.
func (j *jobShare) gainFromOneMoreWorker() float64 {
	if j.grantedWorkerCount == 0 {
		return 1
	}
	return j.ComputeFraction / float64(j.grantedWorkerCount+1)
}
