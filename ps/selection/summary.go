package selection

import (
	"fmt"
	"slices"
	"time"

	"convoy/internal/text"
)

// enoughLasts is how long a job does not ask for the spares that other jobs have taken.
const enoughLasts = 200 * time.Second

func (s *Selector) noteEnough() {
	active := s.count(Active)
	if slices.ContainsFunc(s.with(Spare), func(w Worker) bool { return s.members[w.ID].Reason == NoGain }) {
		s.enough, s.enoughAt = active, s.Now
	} else if active > s.enough {
		s.enough = 0
	}
}

// SufficientWorkers returns the number of workers that were as fast as more good ones, or 0.
func (s *Selector) SufficientWorkers() int {
	if s.Now-s.enoughAt > enoughLasts {
		return 0
	}
	return s.enough
}

// Baseline returns the step of the active workers, which is zero until it is measured.
func (s *Selector) Baseline() StepTiming { return s.baseline }

// Summary says what a step with some batch costs and what more workers gain, "" while neither is known.
func (s *Selector) Summary(batch int) string {
	const needsMore = "more workers need more micro_batches (--plan-for)"
	step, rival, share := s.baseline, s.rival, s.baseline.ComputeFraction()
	if step.Total == 0 {
		return text.If(s.count(Active, Spare) > s.UsefulWorkers, needsMore)
	}
	costs := fmt.Sprintf("a step takes %.1f ms, %.0f %% of it arithmetic", 1000*step.Total.Seconds(), 100*share)
	gain := rival.Total.Seconds() / step.Total.Seconds()
	switch fewer := s.SufficientWorkers() > 0 && step.Workers < rival.Workers; {
	case fewer && step.trivial():
		return fmt.Sprintf("%s as fast as %d: a step has little to compute for what it sends; %s", workersAre(step.Workers), rival.Workers, costs)
	case fewer && gain > muchSlower:
		return fmt.Sprintf("%s as fast as %d, which spend %.0f %% of a step on sending gradients and waiting: the links are slow for batch %d; %s",
			workersAre(step.Workers), rival.Workers, 100*(1-rival.ComputeFraction()), batch, costs)
	case fewer:
		return fmt.Sprintf("%s as fast as %d: batch %d is small for this network; %s", workersAre(step.Workers), rival.Workers, batch, costs)
	case rival.Workers > 0 && rival.Workers < step.Workers:
		costs = fmt.Sprintf("%s %.2f times as fast as %d; %s", workersAre(step.Workers), gain, rival.Workers, costs)
	}
	if step.Workers >= s.Batch.MicroBatches/s.Batch.Unit {
		return costs + "; " + needsMore
	}
	// At best the arithmetic divides evenly, and the rest of the step stays as it is.
	return fmt.Sprintf("%s; one more worker gains at most %.0f %%", costs, 100*share/(float64(step.Workers+1)-share))
}

func workersAre(n int) string {
	if n == 1 {
		return "1 worker is"
	}
	return fmt.Sprintf("%d workers are", n)
}
