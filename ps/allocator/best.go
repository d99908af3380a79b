package allocator

import (
	"cmp"
	"math"
	"slices"
)

const (
	// A worker replaces another one if it is betterNew times as fast. If the job has the other one
	// already, it must be betterKept times as fast, because it has to load the job first.
	betterNew, betterKept = 1.15, 1.5
	// usualTraffic stands for the Traffic of a job that has not measured it.
	usualTraffic = 4e6
)

// preferBest gives the best workers to the jobs with the highest priority, and among those to the jobs
// with the fewest workers. A job with many workers can give a slow one less to do.
func (s *shares) preferBest(m *matching) {
	order := func(a, b *claim) int { return cmp.Or(b.Priority-a.Priority, a.gets-b.gets) }
	for _, j := range slices.SortedStableFunc(slices.Values(s.chosen), order) {
		var own, others []int
		for i, has := range m.jobs {
			switch w := &s.Workers[i]; {
			case has == j && (w.Job != j.ID || j.LongRunning):
				own = append(own, i)
			case (has == nil || order(j, has) < 0) && j.takes(w):
				others = append(others, i)
			}
		}
		costs := s.costs(j)
		slices.SortStableFunc(own, func(a, b int) int { return cmp.Compare(costs[b], costs[a]) })
		slices.SortStableFunc(others, func(a, b int) int { return cmp.Compare(costs[a], costs[b]) })
		for _, better := range others {
			if len(own) == 0 || betterNew*costs[better] > costs[own[0]] {
				break
			}
			if loser := m.jobs[better]; loser == nil || loser.takes(&s.Workers[own[0]]) {
				m.jobs[better], m.jobs[own[0]] = j, loser
				own = own[1:]
			}
		}
	}
}

// costs returns how long each worker would take for a job's step, relative to the computation of the
// fastest one. An unknown link counts as the best known one. If only one is known, a job tries a second.
func (s *shares) costs(j *claim) []float64 {
	var fastest, widest float64
	known := 0
	for _, w := range s.Workers {
		fastest, widest = max(fastest, cmp.Or(w.Speed, 1)), max(widest, w.Bandwidth)
		if w.Bandwidth > 0 {
			known++
		}
	}
	if known < 2 {
		widest = math.Inf(1)
	}
	costs := make([]float64, len(s.Workers))
	for i, w := range s.Workers {
		costs[i] = fastest/cmp.Or(w.Speed, 1) + cmp.Or(j.BytesPerComputeSecond, usualTraffic)/cmp.Or(w.Bandwidth, widest)
		if w.Job == j.ID {
			costs[i] *= betterNew / betterKept
		} else if j.WantsSecondWorker && w.SpeedIsGuess && w.Job == "" {
			costs[i] /= betterKept * betterNew // so an equal one is tried
		}
	}
	return costs
}
