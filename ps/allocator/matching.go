package allocator

// matching gives each worker at most one job that it suits. If only workers with much memory
// suit a job, the jobs that have them move to others (Kuhn's augmenting paths).
type matching struct {
	workers []Worker
	jobs    []*claim // by worker
	free    int
}

func newMatching(workers []Worker) matching {
	return matching{workers: workers, jobs: make([]*claim, len(workers)), free: len(workers)}
}

// add gives a job one more worker, if all others can keep their numbers.
func (m *matching) add(j *claim) bool { return m.free > 0 && m.augment(j, map[*claim]bool{}) }

func (m *matching) augment(j *claim, tried map[*claim]bool) bool {
	tried[j] = true
	best := -1
	for i, has := range m.jobs {
		if has == nil && (best < 0 || m.workers[best].Job != "" && m.workers[i].Job == "") && j.takes(&m.workers[i]) {
			best = i
		}
	}
	if best >= 0 {
		m.seat(best, j)
		return true
	}
	for i, has := range m.jobs {
		if has != nil && !tried[has] && j.takes(&m.workers[i]) && m.augment(has, tried) {
			m.jobs[i] = j
			return true
		}
	}
	return false
}

// seat gives a free worker to a job.
func (m *matching) seat(worker int, j *claim) { m.jobs[worker], m.free = j, m.free-1 }

// remove frees all workers of a job.
func (m *matching) remove(j *claim) {
	for i, has := range m.jobs {
		if has == j {
			m.jobs[i], m.free = nil, m.free+1
		}
	}
}
