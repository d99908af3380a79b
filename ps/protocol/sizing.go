package protocol

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"
	"time"

	"convoy/internal/text"
)

const (
	// A measurement has at least these steps, and takes at least this long.
	sizingSteps = 5
	sizingTime  = 2 * time.Second
	// Fewer workers are first tried after firstTrial measurements, and then every trialEvery.
	// A trial of half as many at most doubles the time of one, so trials cost about 1 %.
	firstTrial = 5
	trialEvery = 100
	trialShare = 0.02 // of the remaining time, which a trial may cost although it cannot pay by the estimate
	asFast     = 1.02 // steps up to this factor slower count as equally fast
	tooSlow    = 1.25 // a slowdown beyond this factor brings all workers back
	// Spare workers are tried as owners if arithmetic is at most ownersBelow of a step. They stay
	// if steps then take at most ownersGain of the time.
	ownersBelow, ownersGain = 0.6, 0.95
)

// sizing finds out how many workers help a job. A step's overhead depends on links, brokers
// and shared cores, so sizing measures it: it tries half as many workers for a few steps,
// and goes on halving while steps are as fast. If all help, and the job has spare workers, it
// tries those as owners of chunks. If steps have next to no arithmetic, it tries the fewest
// workers immediately (quick.go).
type sizing struct {
	batch     int
	least     int  // workers that the job keeps
	most      int  // workers that its micro-batches can occupy
	useful    int  // workers that its blocks and audits can occupy, or that it must keep
	fleet     int  // workers that it has
	left      int  // training steps of the stage that remain
	allReduce bool // its steps use all-reduce

	limit int // workers that get blocks; 0: all
	steps []cost
	spent time.Duration // the total duration of steps
	count int           // measurements since all workers last got blocks

	last                cost // the newest measurement
	all, kept, rejected cost // step costs with all workers, with the fewest that are as fast, and with too few
	fastest             time.Duration
	trying              bool
	owning              bool // spare workers own chunks
	quick               quickTrial
}

// cost is what a training step takes with some workers.
type cost struct {
	workers          int
	step, arithmetic time.Duration // the whole step, and the slowest worker's compute time
}

// share is the part of the step that is arithmetic, 1 if that is not measured.
func (c cost) share() float64 {
	if c.step == 0 {
		return 1
	}
	return min(1, c.arithmetic.Seconds()/c.step.Seconds())
}

// allArithmetic is at most what all workers together compute.
func (c cost) allArithmetic() time.Duration { return time.Duration(c.workers) * c.arithmetic }

// trivial reports whether the arithmetic of all workers together takes less than the rest of the step.
func (c cost) trivial() bool { return c.allArithmetic() < c.step-c.arithmetic }

// middle returns the step with the median duration. It sorts the steps.
func middle(steps []cost) cost {
	slices.SortFunc(steps, func(a, b cost) int { return cmp.Compare(a.step, b.step) })
	return steps[len(steps)/2]
}

// saturated reports whether the fewest workers compute, and no others could gain much.
func (z *sizing) saturated() bool { return z.limit == z.least && !z.trying && z.kept.trivial() }

// reset forgets all measurements, and gives blocks to all workers.
func (z *sizing) reset() {
	*z = sizing{batch: z.batch, least: z.least, most: z.most, useful: z.useful, fleet: z.fleet, left: z.left}
}

// add takes a step, and may change the limit. It reports whether a search has ended.
func (z *sizing) add(c cost) (decided bool) {
	switch {
	case z.quick.before.workers > 0:
		return z.judgeFewest(c)
	case !z.trying && z.tryFewest(c):
		return false
	}
	z.steps, z.spent = append(z.steps, c), z.spent+c.step
	if len(z.steps) < sizingSteps || z.spent < sizingTime {
		return false
	}
	median := middle(z.steps)
	z.steps, z.spent = z.steps[:0], 0
	z.count, z.last = z.count+1, median
	switch {
	case z.trying && z.owning:
		if z.trying, z.owning = false, median.step.Seconds() <= ownersGain*z.all.step.Seconds(); z.owning {
			z.kept = median
		}
		return true
	case z.trying && median.step.Seconds() > asFast*z.fastest.Seconds():
		z.rejected, z.trying, z.limit = median, false, z.kept.workers
		if z.kept == z.all {
			z.limit, z.owning = 0, z.allReduce && z.fleet > z.useful && z.left > 2*z.all.trialSteps() && z.all.share() <= ownersBelow
			z.trying = z.owning
		}
		return !z.trying
	case z.trying:
		z.kept, z.fastest = median, min(z.fastest, median.step)
		z.halve()
		return !z.trying
	case z.saturated() && median.trivial():
	case z.count > trialEvery || z.limit > 0 && median.step.Seconds() > tooSlow*z.all.step.Seconds():
		z.reset()
	case z.count <= firstTrial:
		if z.count == 1 || median.step < z.all.step { // a busy moment must not count against all workers
			z.all, z.kept, z.fastest = median, median, median.step
		}
		if z.count == firstTrial {
			z.halve()
		}
	}
	return false
}

// halve tries the next lower power of two, which divides the micro-batches evenly.
func (z *sizing) halve() {
	fewer := max(z.least, 1<<bits.Len(uint(z.kept.workers-1))/2)
	if z.trying = fewer < z.kept.workers && z.mayPay(fewer); z.trying {
		z.limit = fewer
	}
}

// trialSteps is about how many steps a measurement takes.
func (c cost) trialSteps() int { return max(sizingSteps, int(sizingTime/max(c.step, 1))) }

// mayPay reports whether a trial of fewer workers can pay in the remaining steps. At best, only their
// arithmetic remains of a step. But workers that share cores compute faster when they are fewer, so a
// long job tries in any case.
func (z *sizing) mayPay(fewer int) bool {
	c, steps := z.kept, z.kept.trialSteps()
	arithmetic := c.allArithmetic().Seconds() / float64(fewer)
	loss, gain := float64(steps)*(arithmetic-c.arithmetic.Seconds()), c.step.Seconds()-arithmetic
	return z.left > steps && (gain*float64(z.left-steps) > loss || loss < trialShare*float64(z.left)*c.step.Seconds())
}

// String says what a step costs and what more workers gain, "" while neither is known.
func (z *sizing) String() string {
	c := z.kept
	if c.workers == 0 {
		return text.If(z.fleet > z.useful, "more workers need more micro_batches (--plan-for)")
	}
	share := c.share()
	costs := fmt.Sprintf("a step takes %.1f ms, %.0f %% of it arithmetic", 1000*c.step.Seconds(), 100*share)
	if c.workers < z.all.workers && c.trivial() {
		return fmt.Sprintf("%s as fast as %d: a step has little to compute for what it sends; %s", workersAre(c.workers), z.all.workers, costs)
	}
	if c.workers < z.all.workers && z.all.step.Seconds() > tooSlow*c.step.Seconds() {
		return fmt.Sprintf("%s as fast as %d, which spend %.0f %% of a step on sending gradients and waiting: the links are slow for batch %d; %s",
			workersAre(c.workers), z.all.workers, 100*(1-z.all.share()), z.batch, costs)
	}
	if c.workers < z.all.workers {
		return fmt.Sprintf("%s as fast as %d: batch %d is small for this network; %s", workersAre(c.workers), z.all.workers, z.batch, costs)
	}
	if z.owning && !z.trying {
		return fmt.Sprintf("spare workers add gradients, which is %.2f times as fast; %s", z.all.step.Seconds()/c.step.Seconds(), costs)
	}
	if r := z.rejected; r.workers > 0 {
		costs = fmt.Sprintf("%s %.2f times as fast as %d; %s", workersAre(c.workers), r.step.Seconds()/c.step.Seconds(), r.workers, costs)
	}
	if c.workers >= z.most {
		return costs + "; more workers need more micro_batches (--plan-for)"
	}
	// At best the arithmetic divides evenly, and the rest of the step stays as it is.
	return fmt.Sprintf("%s; one more worker gains at most %.0f %%", costs, 100*share/(float64(c.workers+1)-share))
}

func workersAre(n int) string {
	if n == 1 {
		return "1 worker is"
	}
	return fmt.Sprintf("%d workers are", n)
}
