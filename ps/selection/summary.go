package selection

import (
	"fmt"
	"slices"
	"time"

	"convoy/internal/text"
)

// sufficientWorkersTTL is how long a job does not ask for the spares that other jobs have taken.
const sufficientWorkersTTL = 200 * time.Second

func (s *Selector) updateSufficientWorkers() {
	active := s.countWithRole(Active)
	if slices.ContainsFunc(s.workersWithRole(Spare), func(w Worker) bool { return s.trackers[w.ID].Reason == NoGain }) {
		s.sufficientWorkers, s.sufficientWorkersSeenAt = active, s.Now
	} else if active > s.sufficientWorkers {
		s.sufficientWorkers = 0
	}
}

// SufficientWorkers returns the number of workers that were as fast as more good ones, or 0.
func (s *Selector) SufficientWorkers() int {
	if s.Now-s.sufficientWorkersSeenAt > sufficientWorkersTTL {
		return 0
	}
	return s.sufficientWorkers
}

// Baseline returns the step of the active workers, which is zero until it is measured.
func (s *Selector) Baseline() StepTiming { return s.baseline }

// Summary says what a step with some batch costs and what more workers gain, "" while neither is known.
func (s *Selector) Summary(batch int) string {
	const needsMore = "more workers need more micro_batches (--plan-for)"
	step, loser, share := s.baseline, s.losingSetTiming, s.baseline.ComputeFraction()
	if step.Total == 0 {
		return text.If(s.countWithRole(Active, Spare) > s.UsefulWorkers, needsMore)
	}
	costs := fmt.Sprintf("a step takes %.1f ms, %.0f %% of it arithmetic", 1000*step.Total.Seconds(), 100*share)
	gain := loser.Total.Seconds() / step.Total.Seconds()
	switch fewer := s.SufficientWorkers() > 0 && step.Workers < loser.Workers; {
	case fewer && step.isOverheadBound():
		return fmt.Sprintf("%s as fast as %d: a step has little to compute for what it sends; %s", formatWorkersAre(step.Workers), loser.Workers, costs)
	case fewer && gain > clearSlowdownRatio:
		return fmt.Sprintf("%s as fast as %d, which spend %.0f %% of a step on sending gradients and waiting: the links are slow for batch %d; %s",
			formatWorkersAre(step.Workers), loser.Workers, 100*(1-loser.ComputeFraction()), batch, costs)
	case fewer:
		return fmt.Sprintf("%s as fast as %d: batch %d is small for this network; %s", formatWorkersAre(step.Workers), loser.Workers, batch, costs)
	case loser.Workers > 0 && loser.Workers < step.Workers:
		costs = fmt.Sprintf("%s %.2f times as fast as %d; %s", formatWorkersAre(step.Workers), gain, loser.Workers, costs)
	}
	if step.Workers >= s.Batch.MicroBatches/s.Batch.Unit {
		return costs + "; " + needsMore
	}
	// At best the arithmetic divides evenly, and the rest of the step stays as it is.
	return fmt.Sprintf("%s; one more worker gains at most %.0f %%", costs, 100*share/(float64(step.Workers+1)-share))
}

func formatWorkersAre(n int) string {
	if n == 1 {
		return "1 worker is"
	}
	return fmt.Sprintf("%d workers are", n)
}
