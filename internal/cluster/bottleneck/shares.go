package bottleneck

import (
	"cmp"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// sameSpeedTolerance is the ratio up to which two compute times count as equal. It covers the noise of the
// measurement, and small differences between machines.
const sameSpeedTolerance = 1.1

// arithmeticSeconds returns how long a worker computes in a step, without its wait for examples.
func arithmeticSeconds(w *api.WorkerTiming) float64 {
	return max(0, w.GetComputeSeconds()-w.GetDataSeconds())
}

// unitSeconds returns how long a worker takes for one unit of work, or 0 if that is unknown. For a worker
// without a share, it compares the worker's last known speed with that of an active worker.
func (s stepProfile) unitSeconds(w *api.WorkerTiming) float64 {
	if w.MicroBatches > 0 {
		return arithmeticSeconds(w) * float64(s.recipe.Unit()) / float64(w.MicroBatches)
	}
	reference := lists.Find(s.active, func(other *api.WorkerTiming) bool { return other.ExampleSeconds > 0 })
	if reference == nil {
		return 0
	}
	return s.unitSeconds(reference) * w.ExampleSeconds / reference.ExampleSeconds
}

// activeUnitSeconds returns unitSeconds of each active worker for which it is known, fastest first.
func (s stepProfile) activeUnitSeconds() []float64 {
	all := lists.Where(lists.Map(s.active, s.unitSeconds), func(seconds float64) bool { return seconds > 0 })
	slices.Sort(all)
	return all
}

// firstAndLastToFinish returns the active workers with the shortest and the longest arithmetic. Both are nil
// if no worker is active.
func (s stepProfile) firstAndLastToFinish() (first, last *api.WorkerTiming) {
	if len(s.active) == 0 {
		return nil, nil
	}
	compare := func(a, b *api.WorkerTiming) int { return cmp.Compare(arithmeticSeconds(a), arithmeticSeconds(b)) }
	return slices.MinFunc(s.active, compare), slices.MaxFunc(s.active, compare)
}

// longestArithmeticSeconds returns the arithmetic time of the worker that finishes last.
func (s stepProfile) longestArithmeticSeconds() float64 {
	_, last := s.firstAndLastToFinish()
	return arithmeticSeconds(last)
}

// secondsSavedBy returns how much shorter a step's arithmetic would be if it were divided in the best way
// among workers with the given times for a unit. Units are equal, so giving each to the worker that would
// finish it first is optimal.
func (s stepProfile) secondsSavedBy(unitSeconds []float64) float64 {
	nextFinish, longest := slices.Clone(unitSeconds), 0.0
	for range s.units {
		longest = slices.Min(nextFinish)
		i := slices.Index(nextFinish, longest)
		nextFinish[i] += unitSeconds[i]
	}
	return max(0, s.longestArithmeticSeconds()-longest)
}

// fewestWorkersAsFast returns how few of the active workers could compute a step in about the same time.
func (s stepProfile) fewestWorkersAsFast() int {
	deadline, unitsLeft := sameSpeedTolerance*s.longestArithmeticSeconds(), s.units
	for i, seconds := range s.activeUnitSeconds() {
		if unitsLeft -= int(deadline / seconds); unitsLeft <= 0 {
			return i + 1
		}
	}
	return len(s.active)
}

// diagnoseUnevenShares checks whether machines idle because the micro-batches cannot be divided so that all
// workers finish together. Either workers with smaller shares wait, or the leader has already made the
// surplus workers spares. The saving is that of the next number of workers that makes a step shorter.
func (s stepProfile) diagnoseUnevenShares() diagnosis {
	first, last := s.firstAndLastToFinish()
	waitSeconds, more := arithmeticSeconds(last)-arithmeticSeconds(first), s.nextFasterWorkerCount()
	usable := len(s.active) + s.countUsableSpares()
	d := diagnosis{cause: CauseUnevenShares, savableStepFraction: s.fractionOfStep(more.savedSeconds), advisesWorkerCount: true}
	switch {
	case s.fractionOfStep(waitSeconds) >= minSavedFractionToReport:
		d.message = fmt.Sprintf("%s do not divide evenly among %d workers%s: %s computes %d, while %s computes %d and then waits for %s.",
			s.describeUnits(), len(s.active), text.If(s.haveUnequalSpeeds(), " of unequal speed"),
			last.Worker, last.MicroBatches, first.Worker, first.MicroBatches, s.formatFractionOfStep(waitSeconds))
	case len(s.active) < usable && usable < more.workers:
		d.message = fmt.Sprintf("%s do not divide evenly among %d workers, so these are no faster than %d.", s.describeUnits(), usable, len(s.active))
	default:
		return diagnosis{}
	}
	d.message += s.adviseWorkerCount(more)
	if fewest := s.fewestWorkersAsFast(); fewest < len(s.active) {
		d.message += fmt.Sprintf(" Only %s would be about as fast as these %d, and would leave the others to other jobs: %s.",
			text.NumberOf(fewest, "worker"), len(s.active), s.capacity.adviseLimit("lower", fewest))
	}
	d.modelChange = fmt.Sprintf("more micro_batches divide more evenly, and `--plan-for %d` chooses them.", usable)
	return d
}

// describeUnits names the work that the workers of a step divide, such as "8 micro-batches".
func (s stepProfile) describeUnits() string {
	all := fmt.Sprintf("%d micro-batches", s.recipe.MicroBatches)
	return all + text.If(s.recipe.Unit() > 1, fmt.Sprintf(", which bfloat16 keeps in groups of %d,", s.recipe.Unit()))
}

func (s stepProfile) haveUnequalSpeeds() bool {
	all := s.activeUnitSeconds()
	return all[len(all)-1] > sameSpeedTolerance*sameSpeedTolerance*all[0]
}

// countUsableSpares counts the spares that have neither a slow link nor slow cores.
func (s stepProfile) countUsableSpares() int {
	usual := s.medianUnitSeconds()
	return len(lists.Where(s.Workers, func(w *api.WorkerTiming) bool {
		isIdleSpare := w.Spare != "" && w.MicroBatches == 0
		return isIdleSpare && !w.ThinLink && s.unitSeconds(w) < slowWorkerToMedianTimeRatio*usual
	}))
}

// medianUnitSeconds returns the time for a unit of a typical active worker, or 0 if none is known.
func (s stepProfile) medianUnitSeconds() float64 {
	all := s.activeUnitSeconds()
	if len(all) == 0 {
		return 0
	}
	return all[(len(all)-1)/2]
}
