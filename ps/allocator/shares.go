package allocator

import (
	"cmp"
	"slices"
)

// allocation finds out how many workers each job gets.
type allocation struct {
	Cluster
	jobShares            []*jobShare // by priority and turn
	sharesByJobID        map[string]*jobShare
	ownerGroups          []*fairShareGroup
	scheduledJobs        []*jobShare    // those with workers, in the order in which they got them
	trialMatching        workerMatching // proves that the workers suit the shares so far
	scheduledMemoryBytes int64          // bytes that the chosen jobs need together
}

// jobShare is a job and its share so far.
type jobShare struct {
	*Job
	ownerGroup, sweepGroup         *fairShareGroup
	queueIndex                     int // its index in allocation.jobShares
	currentWorkers, grantedWorkers int // workers
	servedFirst                    bool
	mayPreemptLaterJobs            bool // it may take workers from jobs whose turn is later
	takesNoMoreWorkers             bool // it gets no more
	blockedByMemory                bool
}

// fairShareGroup is an owner, a sweep, or a job outside of sweeps.
type fairShareGroup struct {
	jobShares      []*jobShare
	grantedWorkers int
}

func newAllocation(c Cluster) *allocation {
	a := &allocation{Cluster: c, sharesByJobID: map[string]*jobShare{}, trialMatching: newWorkerMatching(c.Workers)}
	owners, sweeps := map[string]*fairShareGroup{}, map[string]*fairShareGroup{}
	for _, j := range c.Jobs {
		if c.Mutations.NoPriority {
			j.Priority = 0
		}
		if c.Mutations.NoOwners {
			j.Owner = ""
		}
		if owners[j.Owner] == nil {
			owners[j.Owner] = &fairShareGroup{}
			a.ownerGroups = append(a.ownerGroups, owners[j.Owner])
		}
		if j.Sweep == "" || sweeps[j.Sweep] == nil {
			sweeps[j.Sweep] = &fairShareGroup{}
		}
		// A leaving job computes only steps that were lost. Others may wait for its memory.
		share := &jobShare{Job: &j, ownerGroup: owners[j.Owner], sweepGroup: sweeps[j.Sweep], takesNoMoreWorkers: j.UsefulWorkers == 0, servedFirst: j.Leaving && !c.Mutations.NoUrgency}
		a.jobShares, share.ownerGroup.jobShares, a.sharesByJobID[j.ID] = append(a.jobShares, share), append(share.ownerGroup.jobShares, share), share
	}
	for _, w := range c.Workers {
		if j := a.sharesByJobID[w.Job]; j != nil && j.acceptsWorker(&w) {
			j.currentWorkers++
		}
	}
	a.sortQueue()
	return a
}

// sortQueue sorts the claims. Jobs end at different times, so one that needs several workers would
// never find them idle. Once it is the first that waits, it takes them from later jobs.
func (a *allocation) sortQueue() {
	slices.SortFunc(a.jobShares, func(x, y *jobShare) int {
		return cmp.Or(y.Priority-x.Priority,
			cmp.Compare(x.QueuePosition.Behind, y.QueuePosition.Behind), cmp.Compare(x.QueuePosition.Lap, y.QueuePosition.Lap), cmp.Compare(x.QueuePosition.Number, y.QueuePosition.Number))
	})
	found := a.Mutations.NoClaim
	for i, j := range a.jobShares {
		j.queueIndex = i
		if !found && !j.takesNoMoreWorkers && j.currentWorkers < j.MinWorkers && a.countEligibleWorkers(j) >= j.MinWorkers {
			found, j.mayPreemptLaterJobs = true, j.MinWorkers > 1
		}
	}
}

// countEligibleWorkers counts the workers that could compute for a job.
func (a *allocation) countEligibleWorkers(j *jobShare) (n int) {
	for i := range a.Workers {
		if j.acceptsWorker(&a.Workers[i]) {
			n++
		}
	}
	return n
}

// grantWorkers gives out the workers.
func (a *allocation) grantWorkers() {
	for a.trialMatching.freeWorkers > 0 {
		j := a.nextJobToServe()
		if j == nil {
			return
		}
		n := 0
		if j.grantedWorkers == 0 {
			n = a.grantInitialWorkers(j)
		} else if a.trialMatching.addWorkerTo(j) {
			n = 1
		}
		j.grantedWorkers, j.ownerGroup.grantedWorkers, j.sweepGroup.grantedWorkers = j.grantedWorkers+n, j.ownerGroup.grantedWorkers+n, j.sweepGroup.grantedWorkers+n
		j.takesNoMoreWorkers = n == 0 || j.grantedWorkers >= j.UsefulWorkers
		if j.grantedWorkers == 0 && a.Mutations.NoPassing {
			return
		}
	}
}

// grantInitialWorkers gives a job its memory and its first workers, or nothing. It returns their number.
func (a *allocation) grantInitialWorkers(j *jobShare) (n int) {
	if j.blockedByMemory = a.scheduledMemoryBytes+j.Memory > a.ReplicaMemory; j.blockedByMemory {
		return 0
	}
	for n < j.InitialWorkers && a.trialMatching.addWorkerTo(j) {
		n++
	}
	if n < j.MinWorkers {
		a.trialMatching.releaseWorkersOf(j)
		return 0
	}
	a.scheduledJobs, a.scheduledMemoryBytes = append(a.scheduledJobs, j), a.scheduledMemoryBytes+j.Memory
	return n
}

// nextJobToServe returns the job that gets the next worker, or nil.
func (a *allocation) nextJobToServe() (next *jobShare) {
	for _, o := range a.ownerGroups {
		var ownersNext *jobShare
		for _, j := range o.jobShares {
			if !j.takesNoMoreWorkers && (ownersNext == nil || j.isServedBefore(ownersNext, cmp.Or(j.sweepGroup.grantedWorkers-ownersNext.sweepGroup.grantedWorkers, j.grantedWorkers-ownersNext.grantedWorkers))) {
				ownersNext = j
			}
		}
		if ownersNext != nil && (next == nil || ownersNext.isServedBefore(next, o.grantedWorkers-next.ownerGroup.grantedWorkers)) {
			next = ownersNext
		}
	}
	return next
}

// isServedBefore reports whether j is served before o. ahead is how many more workers its side has.
func (j *jobShare) isServedBefore(o *jobShare, groupLead int) bool {
	switch {
	case j.servedFirst != o.servedFirst:
		return j.servedFirst
	case j.Priority != o.Priority:
		return j.Priority > o.Priority
	case groupLead != 0:
		return groupLead < 0
	case j.hasClaimOnNextWorker() != o.hasClaimOnNextWorker():
		return j.hasClaimOnNextWorker()
	case j.marginalGain() != o.marginalGain():
		return j.marginalGain() > o.marginalGain()
	}
	return j.queueIndex < o.queueIndex
}

func (j *jobShare) hasClaimOnNextWorker() bool {
	return j.currentWorkers > j.grantedWorkers && j.currentWorkers >= j.MinWorkers || j.mayPreemptLaterJobs && j.grantedWorkers == 0
}

// marginalGain is the share of a step's time that one more worker saves at best (Amdahl, 1967).
func (j *jobShare) marginalGain() float64 {
	if j.grantedWorkers == 0 {
		return 1
	}
	return j.ComputeFraction / float64(j.grantedWorkers+1)
}
