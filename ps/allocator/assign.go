package allocator

import (
	"slices"

	"convoy/internal/lists"
)

// assignWorkers chooses the individual workers for the number that each job was
// granted, and returns the job ID of each worker. It moves as few workers as
// possible between jobs, and moves spare workers before computing ones.
func (a *allocation) assignWorkers() []string {
	workers := a.Workers
	if a.Mutations.NoWorkerAffinity {
		workers = lists.Map(workers, func(w Worker) Worker {
			w.CurrentJobID = ""
			return w
		})
	}
	m, workerCountByJob := newWorkerMatching(workers), map[*jobShare]int{}
	for _, spare := range []bool{false, true} {
		for i, w := range workers {
			j := a.sharesByJobID[w.CurrentJobID]
			if j == nil || w.IsSpareInCurrentJob != spare {
				continue
			}
			if workerCountByJob[j] < j.grantedWorkerCount && j.wants(&w) {
				m.assignFreeWorker(i, j)
				workerCountByJob[j]++
			}
		}
	}
	for _, j := range a.jobsGrantedWorkers {
		for workerCountByJob[j] < j.grantedWorkerCount && m.addWorkerTo(j) {
			workerCountByJob[j]++
		}
	}
	a.swapInFasterWorkers(&m)
	a.assignSurplusWorkers(&m, workerCountByJob)
	jobs := make([]string, len(a.Workers))
	for i, j := range m.jobByWorker {
		// The worker's new job has not been admitted yet, so the worker stays
		// with its current job.
		if j != nil && !j.Admitted {
			j = a.sharesByJobID[a.Workers[i].CurrentJobID]
		}
		if j != nil && j.Admitted && j.mayHold(&a.Workers[i]) {
			jobs[i] = j.ID
		}
	}
	return jobs
}

// assignSurplusWorkers assigns the workers that no job was granted to active
// jobs anyway. Such a worker serves as a spare, or waits until the job has its
// minimum number of workers, or tries again to join the job and reports why it
// cannot.
func (a *allocation) assignSurplusWorkers(m *workerMatching, workerCountByJob map[*jobShare]int) {
	offer := func(i int, j *jobShare) {
		if m.jobByWorker[i] != nil || j == nil || !j.Admitted {
			return
		}
		isFull := j.MaxWorkers > 0 && workerCountByJob[j] >= j.MaxWorkers
		if isFull || !j.mayHold(&a.Workers[i]) {
			return
		}
		m.assignFreeWorker(i, j)
		if j.isEligible(&a.Workers[i]) {
			workerCountByJob[j]++
		}
	}
	for i, w := range a.Workers {
		offer(i, a.sharesByJobID[w.CurrentJobID])
	}
	for _, j := range a.jobShares {
		if !j.Admitted || j.MaxUsefulWorkers <= 0 {
			continue
		}
		for i := 0; i < len(a.Workers) && m.freeWorkerCount > 0; i++ {
			offer(i, j)
		}
	}
}

// planAdmissions returns the IDs of the queued jobs that were granted workers
// and fit into the coordinators' memory. It also returns the active jobs
// without workers that must be evicted to make room for the other granted jobs.
// If no job is active or can run, it admits the first job in the queue, so that
// the job is ready when workers arrive.
func (a *allocation) planAdmissions() (admit, evict []string) {
	free, freeAfterDeactivations, clusterIdle := a.ReplicaMemoryLimitBytes, a.ReplicaMemoryLimitBytes-a.grantedReplicaMemoryBytes, len(a.jobsGrantedWorkers) == 0
	for _, j := range a.jobShares {
		if j.Admitted {
			free, clusterIdle = free-j.ReplicaMemoryBytes, false
		}
		if j.holdsMemoryWithoutWorkers() {
			freeAfterDeactivations -= j.ReplicaMemoryBytes
		}
	}
	if clusterIdle && len(a.jobShares) > 0 {
		return []string{a.jobShares[0].ID}, nil
	}
	for _, j := range a.jobsGrantedWorkers {
		if j.Admitted {
			continue
		}
		free -= j.ReplicaMemoryBytes
		if free >= 0 {
			admit = append(admit, j.ID)
		}
	}
	for _, j := range slices.Backward(a.jobShares) {
		if freeAfterDeactivations < 0 && j.holdsMemoryWithoutWorkers() && !a.Mutations.NoEviction {
			evict, freeAfterDeactivations = append(evict, j.ID), freeAfterDeactivations+j.ReplicaMemoryBytes
		}
	}
	return admit, evict
}

// holdsMemoryWithoutWorkers reports whether the job is a candidate for
// eviction: it occupies coordinator memory, was granted no workers, and is not
// about to free that memory itself.
func (j *jobShare) holdsMemoryWithoutWorkers() bool {
	return j.Admitted && j.grantedWorkerCount == 0 && !j.Deactivating
}
