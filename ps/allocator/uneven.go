package allocator

import (
	"cmp"
	"slices"
)

// maxSlowdownToReleaseWorkers is how much longer a job's step may be predicted to take
// without the workers that it releases. It covers the noise in the measured speeds of
// equal machines.
const maxSlowdownToReleaseWorkers = 1.1

// isContended reports whether there are several jobs, and one of them could use more
// workers than it was granted.
func (a *allocation) isContended() bool {
	return len(a.jobShares) > 1 && slices.ContainsFunc(a.jobShares, func(j *jobShare) bool { return j.grantedWorkerCount < j.MaxUsefulWorkers })
}

// withRedundantWorkersReleased returns an allocation in which no job asks for workers that
// would not shorten its steps, given the workers that it has got in a. A step lasts as long
// as the largest share, so seven equal workers are no faster than four with eight
// micro-batches. It returns a itself if there is nothing to release.
func (a *allocation) withRedundantWorkersReleased() *allocation {
	if !a.isContended() || a.Mutations.KeepRedundantWorkers {
		return a
	}
	c, changed := a.ClusterSnapshot, false
	c.Jobs = slices.Clone(c.Jobs)
	for i := range c.Jobs {
		j := &c.Jobs[i]
		var workers []Worker
		for k, w := range a.Workers {
			if a.jobIDByWorkerIndex[k] == j.ID && a.sharesByJobID[j.ID].wants(&w) {
				workers = append(workers, w)
			}
		}
		redundant := j.redundantWorkers(workers)
		if len(redundant) == 0 {
			continue
		}
		changed, j.MaxUsefulWorkers = true, min(j.MaxUsefulWorkers, len(workers)-len(redundant))
		j.UnwantedWorkerIDs = slices.Concat(j.UnwantedWorkerIDs, redundant)
	}
	if !changed {
		return a
	}
	// A job that gets the released workers also takes memory, which must not stop another job.
	if better := allocate(c); better.servesAllJobsOf(a) {
		return better
	}
	return a
}

// isStable reports whether later decisions for the cluster c would serve the same jobs as this
// allocation, and keep the workers in place once those jobs are admitted. Releasing workers changes
// which ones are redundant, so without this check jobs could pass a worker back and forth.
func (a *allocation) isStable(c ClusterSnapshot) bool {
	c.Jobs, c.Workers = slices.Clone(c.Jobs), slices.Clone(c.Workers)
	for i, j := range c.Jobs {
		c.Jobs[i].Admitted = j.Admitted || a.sharesByJobID[j.ID].grantedWorkerCount > 0
	}
	admitted := allocate(c).withRedundantWorkersReleased()
	for i := range c.Workers {
		c.Workers[i].CurrentJobID = admitted.jobIDByWorkerIndex[i]
	}
	later := allocate(c).withRedundantWorkersReleased()
	return later.servesAllJobsOf(a) && slices.Equal(later.jobIDByWorkerIndex, admitted.jobIDByWorkerIndex)
}

// servesAllJobsOf reports whether each job that the other allocation grants workers has some in a too.
func (a *allocation) servesAllJobsOf(other *allocation) bool {
	return !slices.ContainsFunc(other.jobsGrantedWorkers, func(j *jobShare) bool { return a.sharesByJobID[j.ID].grantedWorkerCount == 0 })
}

// redundantWorkers returns the IDs of the slowest of the given workers, as many as the job
// can do without.
func (j *Job) redundantWorkers(workers []Worker) (ids []string) {
	if j.WorkUnits == 0 || len(workers) < 2 {
		return nil
	}
	// The job's current workers rank higher, so that noise does not exchange them.
	rank := func(w Worker) float64 {
		if w.CurrentJobID == j.ID {
			return minSpeedupToSwapWorker * w.speed()
		}
		return w.speed()
	}
	slices.SortStableFunc(workers, func(x, y Worker) int { return cmp.Compare(rank(y), rank(x)) })
	limit, units := maxSlowdownToReleaseWorkers*shortestStep(workers, j.WorkUnits), 0
	for _, w := range workers {
		if units >= j.WorkUnits {
			ids = append(ids, w.ID)
		}
		units += int(limit * w.speed())
	}
	return ids
}

// shortestStep returns the time in which the workers compute the given number of units, if a
// worker of speed 1 takes 1 for each.
func shortestStep(workers []Worker, units int) (step float64) {
	unitsByWorker := make([]int, len(workers))
	timeWithOneMore := func(i int) float64 { return float64(unitsByWorker[i]+1) / workers[i].speed() }
	for range units {
		soonest := 0
		for i := range workers {
			if timeWithOneMore(i) < timeWithOneMore(soonest) {
				soonest = i
			}
		}
		step = timeWithOneMore(soonest)
		unitsByWorker[soonest]++
	}
	return step
}

func (w Worker) speed() float64 { return cmp.Or(w.RelativeSpeed, 1) }
