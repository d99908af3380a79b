package allocator

// workerMatching gives each worker at most one job that it suits. If only workers with much memory
// suit a job, the jobs that have them move to others (Kuhn's augmenting paths).
type workerMatching struct {
	workers     []Worker
	jobByWorker []*jobShare // by worker
	freeWorkers int
}

func newWorkerMatching(workers []Worker) workerMatching {
	return workerMatching{workers: workers, jobByWorker: make([]*jobShare, len(workers)), freeWorkers: len(workers)}
}

// addWorkerTo gives a job one more worker, if all others can keep their numbers.
func (m *workerMatching) addWorkerTo(j *jobShare) bool {
	return m.freeWorkers > 0 && m.findAugmentingPath(j, map[*jobShare]bool{})
}

func (m *workerMatching) findAugmentingPath(j *jobShare, tried map[*jobShare]bool) bool {
	tried[j] = true
	best := -1
	for i, holder := range m.jobByWorker {
		if holder == nil && (best < 0 || m.workers[best].Job != "" && m.workers[i].Job == "") && j.acceptsWorker(&m.workers[i]) {
			best = i
		}
	}
	if best >= 0 {
		m.assignFreeWorker(best, j)
		return true
	}
	for i, holder := range m.jobByWorker {
		if holder != nil && !tried[holder] && j.acceptsWorker(&m.workers[i]) && m.findAugmentingPath(holder, tried) {
			m.jobByWorker[i] = j
			return true
		}
	}
	return false
}

// assignFreeWorker gives a free worker to a job.
func (m *workerMatching) assignFreeWorker(worker int, j *jobShare) {
	m.jobByWorker[worker], m.freeWorkers = j, m.freeWorkers-1
}

// releaseWorkersOf frees all workers of a job.
func (m *workerMatching) releaseWorkersOf(j *jobShare) {
	for i, holder := range m.jobByWorker {
		if holder == j {
			m.jobByWorker[i], m.freeWorkers = nil, m.freeWorkers+1
		}
	}
}
