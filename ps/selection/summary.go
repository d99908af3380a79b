package selection

import (
	"fmt"
	"slices"
	"time"

	"convoy/internal/text"
)

// saturationWorkerCountTTL is how long a job remembers that more workers did
// not speed it up, after its last such spare worker has left. During that time
// the job does not ask to get back the spares that other jobs have taken.
const saturationWorkerCountTTL = 200 * time.Second

func (s *WorkerSelector) updateSaturationWorkerCount() {
	active := s.countWithRole(Active)
	if slices.ContainsFunc(s.workersWithRole(Spare), func(w Worker) bool { return s.roleRecordsByWorkerID[w.ID].Reason == NoSpeedup }) {
		s.saturationWorkerCount, s.saturationConfirmedAt = active, s.Now
	} else if active > s.saturationWorkerCount {
		s.saturationWorkerCount = 0
	}
}

// SaturationWorkerCount returns the number of active workers beyond which adding
// healthy workers has recently brought no speedup. It returns 0 if no such
// limit is known.
func (s *WorkerSelector) SaturationWorkerCount() int {
	if s.Now-s.saturationConfirmedAt > saturationWorkerCountTTL {
		return 0
	}
	return s.saturationWorkerCount
}

// BaselineStepTiming returns the measured step timing of the job's active workers. The
// timing is zero until the first measurement is complete.
func (s *WorkerSelector) BaselineStepTiming() StepTiming { return s.baselineTiming }

// ScalingSummary returns a sentence for users that says how long a training step
// takes, and how much more workers would speed it up. batchSize appears only in
// the text. The result is "" while there is nothing to report.
func (s *WorkerSelector) ScalingSummary(batchSize int) string {
	const needsMore = "more workers need more micro_batches (--plan-for)"
	step, loser, computeFraction := s.baselineTiming, s.losingSetTiming, s.baselineTiming.ComputeFraction()
	if step.Total == 0 {
		return text.If(s.countWithRole(Active, Spare) > s.MaxUsefulWorkers, needsMore)
	}
	costs := fmt.Sprintf("a step takes %.1f ms, %.0f %% of it arithmetic", 1000*step.Total.Seconds(), 100*computeFraction)
	gain := loser.Total.Seconds() / step.Total.Seconds()
	switch fewer := s.SaturationWorkerCount() > 0 && step.WorkerCount < loser.WorkerCount; {
	case fewer && step.isOverheadBound():
		return fmt.Sprintf("%s as fast as %d: a step has little to compute for what it sends; %s", formatWorkerCountWithVerb(step.WorkerCount), loser.WorkerCount, costs)
	case fewer && gain > clearSlowdownRatio:
		return fmt.Sprintf("%s as fast as %d, which spend %.0f %% of a step on sending gradients and waiting: the links are slow for batch %d; %s",
			formatWorkerCountWithVerb(step.WorkerCount), loser.WorkerCount, 100*(1-loser.ComputeFraction()), batchSize, costs)
	case fewer:
		return fmt.Sprintf("%s as fast as %d: batch %d is small for this network; %s", formatWorkerCountWithVerb(step.WorkerCount), loser.WorkerCount, batchSize, costs)
	case loser.WorkerCount > 0 && loser.WorkerCount < step.WorkerCount:
		costs = fmt.Sprintf("%s %.2f times as fast as %d; %s", formatWorkerCountWithVerb(step.WorkerCount), gain, loser.WorkerCount, costs)
	}
	if step.WorkerCount >= s.Batch.MicroBatchCount/s.Batch.MinMicroBatchesPerBlock {
		return costs + "; " + needsMore
	}
	// This is Amdahl's bound for one more worker: at best the computation
	// divides evenly among the workers, and the rest of the step takes as long
	// as before. If the shares are uneven now, the largest may shrink by more.
	n := max(1, step.WorkerCount)
	shareRatio := min(float64(n)/float64(n+1), float64(s.Batch.LargestShareOfEvenSplit(n+1))/float64(s.Batch.LargestShareOfEvenSplit(n)))
	saved := float64(computeFraction * (1 - shareRatio))
	return fmt.Sprintf("%s; one more worker gains at most %.0f %%", costs, 100*saved/(1-saved))
}

func formatWorkerCountWithVerb(n int) string {
	if n == 1 {
		return "1 worker is"
	}
	return fmt.Sprintf("%d workers are", n)
}
