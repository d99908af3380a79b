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
	best := -1
	for i, holder := range m.jobByWorker {
		if holder != nil {
			continue
		}
		isPreferred := best < 0 || m.workers[best].CurrentJobID != "" && m.workers[i].CurrentJobID == ""
		if isPreferred && j.canUseAndHasNotExcluded(&m.workers[i]) {
			best = i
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
		if j.canUseAndHasNotExcluded(&m.workers[i]) && m.findAugmentingPath(holder, visitedJobs) {
			m.jobByWorker[i] = j
			return true
		}
	}
	return false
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
