package allocator

import "slices"

// assignWorkers returns the job of each worker. As few as possible move, spare ones first.
func (a *allocation) assignWorkers() []string {
	m, count := newWorkerMatching(a.Workers), map[*jobShare]int{}
	for _, spare := range []bool{false, true} {
		for i, w := range a.Workers {
			if j := a.sharesByJobID[w.Job]; j != nil && w.Spare == spare && count[j] < j.grantedWorkers && j.acceptsWorker(&w) && !a.Mutations.NoKeeping {
				m.assignFreeWorker(i, j)
				count[j]++
			}
		}
	}
	for _, j := range a.scheduledJobs {
		for count[j] < j.grantedWorkers && m.addWorkerTo(j) {
			count[j]++
		}
	}
	a.swapInFasterWorkers(&m)
	a.assignSurplusWorkers(&m, count)
	jobs := make([]string, len(a.Workers))
	for i, j := range m.jobByWorker {
		if j != nil && !j.Active { // the worker stays until the job is admitted
			j = a.sharesByJobID[a.Workers[i].Job]
		}
		if j != nil && j.Active {
			jobs[i] = j.ID
		}
	}
	return jobs
}

// assignSurplusWorkers gives the workers that no job needs to active jobs all the same. There they are a
// reserve, or wait for the rest of a minimum, or try again to join and say why they cannot.
func (a *allocation) assignSurplusWorkers(m *workerMatching, count map[*jobShare]int) {
	offer := func(i int, j *jobShare) {
		if m.jobByWorker[i] != nil || j == nil || !j.Active || j.MaxWorkers > 0 && count[j] >= j.MaxWorkers {
			return
		}
		m.assignFreeWorker(i, j)
		if j.acceptsWorker(&a.Workers[i]) {
			count[j]++
		}
	}
	for i, w := range a.Workers {
		offer(i, a.sharesByJobID[w.Job])
	}
	for _, j := range a.jobShares {
		for i := 0; i < len(a.Workers) && m.freeWorkers > 0 && j.Active && j.UsefulWorkers > 0; i++ {
			offer(i, j)
		}
	}
}

// planAdmissions returns the chosen jobs that fit into memory, and the jobs that must leave it for
// the other chosen ones. If no job can run, the first one gets ready for workers that may come.
func (a *allocation) planAdmissions() (admit, evict []string) {
	free, freeAfterDeactivations, clusterIdle := a.ReplicaMemory, a.ReplicaMemory-a.scheduledMemoryBytes, len(a.scheduledJobs) == 0
	for _, j := range a.jobShares {
		if j.Active {
			free, clusterIdle = free-j.Memory, false
		}
		if j.holdsMemoryWithoutWorkers() {
			freeAfterDeactivations -= j.Memory
		}
	}
	if clusterIdle && len(a.jobShares) > 0 {
		return []string{a.jobShares[0].ID}, nil
	}
	for _, j := range a.scheduledJobs {
		if j.Active {
			continue
		}
		if free -= j.Memory; free >= 0 {
			admit = append(admit, j.ID)
		}
	}
	for _, j := range slices.Backward(a.jobShares) {
		if freeAfterDeactivations < 0 && j.holdsMemoryWithoutWorkers() && !a.Mutations.NoYield {
			evict, freeAfterDeactivations = append(evict, j.ID), freeAfterDeactivations+j.Memory
		}
	}
	return admit, evict
}

// holdsMemoryWithoutWorkers reports whether a job stays in memory without workers.
func (j *jobShare) holdsMemoryWithoutWorkers() bool {
	return j.Active && j.grantedWorkers == 0 && !j.Leaving
}
