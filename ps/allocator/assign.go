package allocator

import "slices"

// assign returns the job of each worker. As few as possible move, spare ones first.
func (s *shares) assign() []string {
	m, count := newMatching(s.Workers), map[*claim]int{}
	for _, spare := range []bool{false, true} {
		for i, w := range s.Workers {
			if j := s.byID[w.Job]; j != nil && w.Spare == spare && count[j] < j.gets && j.takes(&w) && !s.Mutations.NoKeeping {
				m.seat(i, j)
				count[j]++
			}
		}
	}
	for _, j := range s.chosen {
		for count[j] < j.gets && m.add(j) {
			count[j]++
		}
	}
	s.preferBest(&m)
	s.assignRest(&m, count)
	jobs := make([]string, len(s.Workers))
	for i, j := range m.jobs {
		if j != nil && !j.Active { // the worker stays until the job is admitted
			j = s.byID[s.Workers[i].Job]
		}
		if j != nil && j.Active {
			jobs[i] = j.ID
		}
	}
	return jobs
}

// assignRest gives the workers that no job needs to active jobs all the same. There they are a
// reserve, or wait for the rest of a minimum, or try again to join and say why they cannot.
func (s *shares) assignRest(m *matching, count map[*claim]int) {
	offer := func(i int, j *claim) {
		if m.jobs[i] != nil || j == nil || !j.Active || j.MaxWorkers > 0 && count[j] >= j.MaxWorkers {
			return
		}
		m.seat(i, j)
		if j.takes(&s.Workers[i]) {
			count[j]++
		}
	}
	for i, w := range s.Workers {
		offer(i, s.byID[w.Job])
	}
	for _, j := range s.claims {
		for i := 0; i < len(s.Workers) && m.free > 0 && j.Active && j.UsefulWorkers > 0; i++ {
			offer(i, j)
		}
	}
}

// admissions returns the chosen jobs that fit into memory, and the jobs that must leave it for
// the other chosen ones. If no job can run, the first one gets ready for workers that may come.
func (s *shares) admissions() (admit, yield []string) {
	free, soon, idle := s.ReplicaMemory, s.ReplicaMemory-s.memory, len(s.chosen) == 0
	for _, j := range s.claims {
		if j.Active {
			free, idle = free-j.Memory, false
		}
		if j.lingers() {
			soon -= j.Memory
		}
	}
	if idle && len(s.claims) > 0 {
		return []string{s.claims[0].ID}, nil
	}
	for _, j := range s.chosen {
		if j.Active {
			continue
		}
		if free -= j.Memory; free >= 0 {
			admit = append(admit, j.ID)
		}
	}
	for _, j := range slices.Backward(s.claims) {
		if soon < 0 && j.lingers() && !s.Mutations.NoYield {
			yield, soon = append(yield, j.ID), soon+j.Memory
		}
	}
	return admit, yield
}

// lingers reports whether a job stays in memory without workers.
func (j *claim) lingers() bool { return j.Active && j.gets == 0 && !j.Leaving }
