package allocator

import (
	"cmp"
	"math"
	"slices"
)

const (
	// A worker replaces another one if it is minSwapSpeedup times as fast. If the job has the other one
	// already, it must be minSpeedupToReplaceLoadedWorker times as fast, because it has to load the job first.
	minSwapSpeedup, minSpeedupToReplaceLoadedWorker = 1.15, 1.5
	// defaultBytesPerComputeSecond stands for the Traffic of a job that has not measured it.
	defaultBytesPerComputeSecond = 4e6
)

// swapInFasterWorkers gives the best workers to the jobs with the highest priority, and among those to the jobs
// with the fewest workers. A job with many workers can give a slow one less to do.
func (a *allocation) swapInFasterWorkers(m *workerMatching) {
	order := func(x, y *jobShare) int { return cmp.Or(y.Priority-x.Priority, x.grantedWorkers-y.grantedWorkers) }
	for _, j := range slices.SortedStableFunc(slices.Values(a.scheduledJobs), order) {
		var replaceable, available []int
		for i, holder := range m.jobByWorker {
			switch w := &a.Workers[i]; {
			case holder == j && (w.Job != j.ID || j.LongRunning):
				replaceable = append(replaceable, i)
			case (holder == nil || order(j, holder) < 0) && j.acceptsWorker(w):
				available = append(available, i)
			}
		}
		costs := a.relativeStepTimes(j)
		slices.SortStableFunc(replaceable, func(x, y int) int { return cmp.Compare(costs[y], costs[x]) })
		slices.SortStableFunc(available, func(x, y int) int { return cmp.Compare(costs[x], costs[y]) })
		for _, better := range available {
			if len(replaceable) == 0 || minSwapSpeedup*costs[better] > costs[replaceable[0]] {
				break
			}
			if loser := m.jobByWorker[better]; loser == nil || loser.acceptsWorker(&a.Workers[replaceable[0]]) {
				m.jobByWorker[better], m.jobByWorker[replaceable[0]] = j, loser
				replaceable = replaceable[1:]
			}
		}
	}
}

// relativeStepTimes returns how long each worker would take for a job's step, relative to the computation of the
// fastest one. An unknown link counts as the best known one. If only one is known, a job tries a second.
func (a *allocation) relativeStepTimes(j *jobShare) []float64 {
	var fastest, bestBandwidth float64
	known := 0
	for _, w := range a.Workers {
		fastest, bestBandwidth = max(fastest, cmp.Or(w.Speed, 1)), max(bestBandwidth, w.Bandwidth)
		if w.Bandwidth > 0 {
			known++
		}
	}
	if known < 2 {
		bestBandwidth = math.Inf(1)
	}
	costs := make([]float64, len(a.Workers))
	for i, w := range a.Workers {
		costs[i] = fastest/cmp.Or(w.Speed, 1) + cmp.Or(j.BytesPerComputeSecond, defaultBytesPerComputeSecond)/cmp.Or(w.Bandwidth, bestBandwidth)
		if w.Job == j.ID {
			costs[i] *= minSwapSpeedup / minSpeedupToReplaceLoadedWorker
		} else if j.WantsSecondWorker && w.SpeedIsGuess && w.Job == "" {
			costs[i] /= minSpeedupToReplaceLoadedWorker * minSwapSpeedup // so an equal one is tried
		}
	}
	return costs
}
