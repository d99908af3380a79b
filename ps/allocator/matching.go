package allocator

// A workerMatching is a bipartite matching that assigns each worker to at most
// one job that can use it. If a job can use only workers that are taken, such
// as those with much memory, the jobs that hold those workers move to other
// workers (Kuhn's augmenting paths). freeWorkerCount always equals the number
// of nil entries in jobByWorker.
type workerMatching struct {
	workers []Worker
	// jobByWorker holds the job of each entry of workers, or nil if that worker
	// is free.
	jobByWorker     []*jobShare
	freeWorkerCount int
}

func newWorkerMatching(workers []Worker) workerMatching {
	return workerMatching{workers: workers, jobByWorker: make([]*jobShare, len(workers)), freeWorkerCount: len(workers)}
}

// addWorkerTo assigns one more worker to the job j, and reports whether that
// was possible. Other jobs may get different workers, but keep their worker
// counts.
func (m *workerMatching) addWorkerTo(j *jobShare) bool {
	return m.freeWorkerCount > 0 && m.findAugmentingPath(j, map[*jobShare]bool{})
}

func (m *workerMatching) findAugmentingPath(j *jobShare, visitedJobs map[*jobShare]bool) bool {
	visitedJobs[j] = true
	best, hasUnwantedChoice := -1, false
	for i, holder := range m.jobByWorker {
		w := &m.workers[i]
		if holder != nil || best >= 0 && costOfTaking(j, w) >= costOfTaking(j, &m.workers[best]) {
			continue
		}
		if j.wants(w) {
			best = i
		} else if j.isEligible(w) {
			hasUnwantedChoice = true
		}
	}
	if best >= 0 {
		m.assignFreeWorker(best, j)
		return true
	}
	for i, holder := range m.jobByWorker {
		if holder == nil || visitedJobs[holder] {
			continue
		}
		// A job must not pass the workers that are too slow for it on to a job of the
		// same or a higher priority, in exchange for that job's workers.
		mayTake := !hasUnwantedChoice || holder.Priority < j.Priority || m.workers[i].CurrentJobID == j.ID
		if mayTake && j.wants(&m.workers[i]) && m.findAugmentingPath(holder, visitedJobs) {
			m.jobByWorker[i] = j
			return true
		}
	}
	return false
}

// costOfTaking ranks the free workers for the job j by how much work it interrupts to take
// them. The lowest rank is the best.
func costOfTaking(j *jobShare, w *Worker) int {
	switch {
	case w.CurrentJobID == j.ID:
		return 0
	case w.CurrentJobID == "":
		return 1
	case w.IsSpareInCurrentJob:
		return 2
	}
	return 3
}

// assignFreeWorker assigns the worker with the given index, which must have no
// job in the matching, to the job j.
func (m *workerMatching) assignFreeWorker(worker int, j *jobShare) {
	m.jobByWorker[worker], m.freeWorkerCount = j, m.freeWorkerCount-1
}

// releaseWorkersOf marks all workers that the matching has assigned to the job
// j as free.
func (m *workerMatching) releaseWorkersOf(j *jobShare) {
	for i, holder := range m.jobByWorker {
		if holder == j {
			m.jobByWorker[i], m.freeWorkerCount = nil, m.freeWorkerCount+1
		}
	}
}
