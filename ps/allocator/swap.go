package allocator

import (
	"cmp"
	"math"
	"slices"
)

const (
	// minSpeedupToSwapWorker is how many times as fast a worker must be to replace
	// another worker that has not loaded the job yet.
	minSpeedupToSwapWorker = 1.15
	// minSpeedupToReplaceLoadedWorker is how many times as fast a worker must
	// be to replace a worker that already runs the job. The threshold is high,
	// because the new worker has to load the job first.
	minSpeedupToReplaceLoadedWorker = 1.5
	// assumedBytesPerComputeSecond is the gradient traffic, in bytes per second
	// of computation, that the allocator assumes for a job that has not
	// measured its own.
	assumedBytesPerComputeSecond = 4e6
	// unreliableWorkerPenalty is the factor by which an unreliable worker counts as
	// slower. A job prefers a similar reliable worker, but a repaired machine still gets
	// its trial if the alternative is much slower.
	unreliableWorkerPenalty = 2
)

// swapInFasterWorkers swaps workers so that the fastest ones go to the jobs
// with the highest priority, and among those to the jobs with the fewest
// workers. A job with many workers suffers less from a slow worker, because it
// can give that worker fewer micro-batches.
func (a *allocation) swapInFasterWorkers(m *workerMatching) {
	order := func(x, y *jobShare) int {
		return cmp.Or(y.Priority-x.Priority, x.grantedWorkerCount-y.grantedWorkerCount)
	}
	for _, j := range slices.SortedStableFunc(slices.Values(a.jobsGrantedWorkers), order) {
		var replaceable, available []int
		for i, holder := range m.jobByWorker {
			switch w := &a.Workers[i]; {
			case holder == j && (w.CurrentJobID != j.ID || j.HasTimeLeftForWorkerSwap):
				replaceable = append(replaceable, i)
			case (holder == nil || order(j, holder) < 0) && j.wants(w):
				available = append(available, i)
			}
		}
		costs := a.relativeStepTimes(j)
		slices.SortStableFunc(replaceable, func(x, y int) int { return cmp.Compare(costs[y], costs[x]) })
		slices.SortStableFunc(available, func(x, y int) int { return cmp.Compare(costs[x], costs[y]) })
		for _, better := range available {
			if len(replaceable) == 0 || minSpeedupToSwapWorker*costs[better] > costs[replaceable[0]] {
				break
			}
			if loser := m.jobByWorker[better]; loser == nil || loser.mustAccept(&a.Workers[replaceable[0]], j) {
				m.jobByWorker[better], m.jobByWorker[replaceable[0]] = j, loser
				replaceable = replaceable[1:]
			}
		}
	}
}

// mustAccept reports whether the job j can be made to take the worker w from another job, in
// exchange for a faster one. Only a higher priority can hand it a worker that it does not want.
// Otherwise a job that has only been given a spare could trade it for the donor's best worker.
func (j *jobShare) mustAccept(w *Worker, from *jobShare) bool {
	return j.wants(w) || from.Priority > j.Priority && j.isEligible(w)
}

// relativeStepTimes returns how long each worker would take to compute and send
// a step of the job j, relative to the compute time of the fastest worker. The
// times of the job's current workers are discounted, because those workers need
// not load the job. An unmeasured link counts as fast as the best measured
// link. If fewer than two links are measured, it counts as infinitely fast, so
// that the job tries a second link.
func (a *allocation) relativeStepTimes(j *jobShare) []float64 {
	var fastest, bestBandwidth float64
	known := 0
	for _, w := range a.Workers {
		fastest, bestBandwidth = max(fastest, w.speed()), max(bestBandwidth, w.LinkBytesPerSecond)
		if w.LinkBytesPerSecond > 0 {
			known++
		}
	}
	if known < 2 {
		bestBandwidth = math.Inf(1)
	}
	costs := make([]float64, len(a.Workers))
	for i, w := range a.Workers {
		costs[i] = fastest/w.speed() + cmp.Or(j.GradientBytesPerComputeSecond, assumedBytesPerComputeSecond)/cmp.Or(w.LinkBytesPerSecond, bestBandwidth)
		switch {
		case w.ID == j.RetriedWorkerID && w.SpeedIsGuess && (w.CurrentJobID == "" || w.CurrentJobID == j.ID):
			costs[i] = 0 // The job gets the worker, and keeps it until it is measured.
		case w.ID == j.RetriedWorkerID: // It must be as fast as the worker that it has replaced.
		case w.CurrentJobID == j.ID:
			costs[i] *= minSpeedupToSwapWorker / minSpeedupToReplaceLoadedWorker
		case w.IsUnreliable:
			costs[i] *= unreliableWorkerPenalty
		case j.WantsSecondWorker && w.SpeedIsGuess && w.CurrentJobID == "":
			// Discount an idle worker whose speed is unmeasured, so that the job
			// tries it even if it seems only as fast as the job's current worker.
			costs[i] /= minSpeedupToReplaceLoadedWorker * minSpeedupToSwapWorker
		}
	}
	return costs
}
