package bottleneck

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/lists"
	"convoy/internal/text"
)

// maxListedMachines limits the machines out of service that an explanation describes.
const maxListedMachines = 3

// Capacity describes the workers that a job may get, beyond those that it has. The zero value means that the
// job has no limit and that the cluster has no further workers.
type Capacity struct {
	// JobID is the name under which `job update` changes the job. It is "" for a local run.
	JobID string
	// MaxWorkers is the job's workers.max, or 0 if it has none.
	MaxWorkers int
	// ClusterWorkers has all workers of the cluster, as in its status.
	ClusterWorkers []*api.WorkerStatus
	// SlowWorkers are those idle workers that the job does not use because they were slow.
	SlowWorkers []SlowWorker
}

// A SlowWorker is an idle worker that was slow when it was last measured.
type SlowWorker struct {
	ID string
	// StepRatio is how many times as long a step would have taken with it, in place of the job's slowest worker.
	StepRatio float64
	// RetryIn is the time until the job tries the worker again. It is NoRetry if that would cost too much.
	RetryIn time.Duration
}

// NoRetry is a value of SlowWorker.RetryIn.
const NoRetry time.Duration = math.MaxInt64

func (c Capacity) isSlow(workerID string) bool {
	return slices.ContainsFunc(c.SlowWorkers, func(w SlowWorker) bool { return w.ID == workerID })
}

// describeSlowWorkers says why idle workers are not used, and when the job tries one of them again.
func (c Capacity) describeSlowWorkers() string {
	if len(c.SlowWorkers) == 0 {
		return ""
	}
	next := slices.MinFunc(c.SlowWorkers, func(a, b SlowWorker) int { return cmp.Compare(a.RetryIn, b.RetryIn) })
	message := fmt.Sprintf(" %s is idle, because steps took %.1f times as long with it when it was last measured.", next.ID, next.StepRatio)
	if next.RetryIn == NoRetry {
		message += " Trying it again would cost too much time: restart its worker once the machine has recovered."
	} else {
		message += fmt.Sprintf(" The job tries it again in %s, and keeps it if it has recovered.", text.Roughly(max(next.RetryIn, time.Second)))
	}
	others := lists.Where(c.SlowWorkers, func(w SlowWorker) bool { return w.ID != next.ID })
	ids := lists.Map(others, func(w SlowWorker) string { return w.ID })
	return message + text.If(len(ids) > 0, " Also idle because they were slow: "+lists.First(ids, maxListedReasonsOrWorkers)+".")
}

// idleWorkers returns the names of the workers that are in service, have no job, and are not known to be slow.
func (c Capacity) idleWorkers() []string {
	idle := lists.Where(c.ClusterWorkers, func(w *api.WorkerStatus) bool {
		return apitext.InService(w) && w.Job == "" && w.Problem == "" && !c.isSlow(w.Id)
	})
	return lists.Map(idle, (*api.WorkerStatus).GetId)
}

func (c Capacity) allows(workers int) bool { return c.MaxWorkers == 0 || workers <= c.MaxWorkers }

// adviseLimit tells the user how to change workers.max. verb is "raise" or "lower".
func (c Capacity) adviseLimit(verb string, workers int) string {
	if c.JobID == "" {
		return fmt.Sprintf("%s workers.max to %d", verb, workers)
	}
	return fmt.Sprintf("%s workers.max with `coordinator job update %s --set workers.max=%d`", verb, c.JobID, workers)
}

// A workerIncrease is a larger number of workers, and the time that they would save in each step. The zero
// value means that more workers would not help.
type workerIncrease struct {
	workers      int
	savedSeconds float64
}

// nextFasterWorkerCount returns the smallest number of workers that would make a step's arithmetic clearly
// shorter. It assumes that further workers have the median speed.
func (s stepProfile) nextFasterWorkerCount() workerIncrease {
	return s.workersToFinishWithin(s.longestArithmeticSeconds() / sameSpeedTolerance)
}

// workersToFinishWithin returns the fewest workers, beyond the active ones, that could compute a step within
// the deadline.
func (s stepProfile) workersToFinishWithin(deadlineSeconds float64) workerIncrease {
	usual := s.medianUnitSeconds()
	if usual == 0 || deadlineSeconds < usual {
		return workerIncrease{}
	}
	unitsLeft := s.units
	for _, seconds := range s.activeUnitSeconds() {
		unitsLeft -= int(deadlineSeconds / seconds)
	}
	unitsPerNewWorker := int(deadlineSeconds / usual)
	return s.increaseBy(max(1, (unitsLeft+unitsPerNewWorker-1)/unitsPerNewWorker))
}

// increaseBy estimates the effect of further workers with the median speed.
func (s stepProfile) increaseBy(added int) workerIncrease {
	speeds := append(s.activeUnitSeconds(), slices.Repeat([]float64{s.medianUnitSeconds()}, added)...)
	return workerIncrease{len(s.active) + added, s.secondsSavedBy(speeds)}
}

// helpfulIncrease returns the number of workers to advise. That is the fewest that gain as much as all idle
// workers would. If those gain nothing, it is the next number that helps. More workers do not help a job
// that mostly communicates, or whose leader has measured that fewer workers are as fast.
func (s stepProfile) helpfulIncrease() workerIncrease {
	next := s.nextFasterWorkerCount()
	hasTriedMore := s.EnoughWorkers > 0 && len(s.Workers) >= next.workers
	if next.workers == 0 || hasTriedMore || s.mostlyCommunicates() {
		return workerIncrease{}
	}
	idle := len(s.capacity.idleWorkers())
	if len(s.active)+idle <= next.workers {
		return next
	}
	shortest := s.longestArithmeticSeconds() - s.increaseBy(idle).savedSeconds
	if all := s.workersToFinishWithin(sameSpeedTolerance * shortest); all.workers > next.workers {
		return all
	}
	return next
}

// adviseWorkerCount says what more workers would save, and how to get them if workers.max is in the way.
func (s stepProfile) adviseWorkerCount(more workerIncrease) string {
	if more.workers == 0 {
		return ""
	}
	advice := fmt.Sprintf(" %d workers would save up to %.0f %%", more.workers, 100*s.fractionOfStep(more.savedSeconds))
	present, idle := len(s.active)+s.countUsableSpares(), s.capacity.idleWorkers()
	if s.capacity.allows(more.workers) {
		return advice + text.If(more.workers > present, ": add "+text.NumberOf(more.workers-present, "more worker")) + "."
	}
	advice += fmt.Sprintf(": %s", s.capacity.adviseLimit("raise", more.workers))
	if missing := more.workers - present - len(idle); missing > 0 {
		advice += ", and add " + text.NumberOf(missing, "more worker")
	}
	return advice + "." + text.If(len(idle) > 0, " Idle workers in service: "+lists.First(idle, maxListedReasonsOrWorkers)+".")
}

func (s stepProfile) isAtWorkerLimit() bool { return !s.capacity.allows(len(s.active) + 1) }

func (s stepProfile) describeWorkerLimit() string {
	return fmt.Sprintf("workers.max limits the job to %s.", text.NumberOf(s.capacity.MaxWorkers, "worker"))
}

// diagnoseWorkerLimit checks whether the job uses all workers that its workers.max allows, although more
// would make it faster.
func (s stepProfile) diagnoseWorkerLimit() diagnosis {
	more := s.helpfulIncrease()
	if more.workers == 0 || !s.isAtWorkerLimit() {
		return diagnosis{}
	}
	return diagnosis{cause: CauseWorkerLimit, savableStepFraction: s.fractionOfStep(more.savedSeconds), advisesWorkerCount: true, message: fmt.Sprintf(
		"Arithmetic takes %s, and %s%s", s.formatFractionOfStep(s.maxWorkerComputeSeconds), s.describeWorkerLimit(), s.adviseWorkerCount(more))}
}

// describeUnusedCapacity says what keeps further workers from a job that they would speed up, whatever its
// bottleneck d is: its workers.max, and machines that are out of service.
func (s stepProfile) describeUnusedCapacity(d diagnosis) string {
	more := s.helpfulIncrease()
	if more.workers == 0 {
		return ""
	}
	limit := text.If(s.isAtWorkerLimit() && !d.advisesWorkerCount, " Also, "+s.describeWorkerLimit()+s.adviseWorkerCount(more))
	return limit + s.describeMachinesOutOfService()
}

// describeMachinesOutOfService names the machines that are drained, backed off or hung, apart from those
// that still work for this job.
func (s stepProfile) describeMachinesOutOfService() string {
	var all []string
	for _, w := range apitext.OnePerMachine(s.capacity.ClusterWorkers) {
		worksForJob := slices.ContainsFunc(s.Workers, func(own *api.WorkerTiming) bool { return own.Worker == w.Id })
		if condition := apitext.WhyOutOfService(w); condition != nil && !worksForJob {
			all = append(all, fmt.Sprintf(" The job could use %s, but it is %s.", apitext.MachineOf(w), condition))
		}
	}
	listed := strings.Join(all[:min(len(all), maxListedMachines)], "")
	return listed + text.If(len(all) > maxListedMachines, " `coordinator cluster status` lists the other machines that are out of service.")
}

func (s stepProfile) diagnoseTooManyWorkers() diagnosis {
	all, enough := len(s.Workers), int(s.EnoughWorkers)
	if enough == s.units && !s.mostlyCommunicates() {
		return diagnosis{
			cause:       CauseTooManyWorkers,
			message:     fmt.Sprintf("Only %d of %d workers can share a step, so the others are free for other jobs.", s.units, all),
			modelChange: fmt.Sprintf("more micro_batches let all workers compute, and `--plan-for %d` chooses them.", all),
		}
	}
	remedy := "use fewer workers (workers.max)"
	if enough > 0 {
		remedy = s.capacity.adviseLimit("lower", enough)
	}
	return diagnosis{
		cause: CauseTooManyWorkers, savableStepFraction: s.fractionOfStep(s.communicationSeconds),
		message: fmt.Sprintf("%d workers are too many for batch %d, and their messages and updates take %s: %s to save up to that share.",
			all, s.recipe.Batch, s.formatFractionOfStep(s.communicationSeconds), remedy),
		modelChange: largerBatchAdvice,
	}
}

// diagnoseComputeBound describes a job for which no other cause is worth reporting.
func (s stepProfile) diagnoseComputeBound() diagnosis {
	arithmetic, active := "Arithmetic takes "+s.formatFractionOfStep(s.maxWorkerComputeSeconds), len(s.active)
	if could := min(active+len(lists.Where(s.Workers, isSpareOnSlowLink)), s.units); could > active {
		gain := s.fractionOfStep(s.maxWorkerComputeSeconds * float64(could-active) / float64(could))
		return diagnosis{cause: CauseComputeBound, savableStepFraction: gain, message: fmt.Sprintf(
			"%s: faster links would let the spares share it, and save up to %.0f %%.", arithmetic, 100*gain)}
	}
	verdict, longestWait := "so nothing holds the job up", 0.0
	for _, w := range s.active {
		longestWait = max(longestWait, s.fractionOfStep(w.WaitSeconds))
	}
	if longestWait >= minSavedFractionToReport {
		verdict = fmt.Sprintf("and several small delays make workers wait for up to %.0f %%", 100*longestWait)
	}
	d := diagnosis{cause: CauseComputeBound, savableStepFraction: s.fractionOfStep(s.maxWorkerComputeSeconds / 2)}
	remedy, moreWorkers := "twice as many workers or cores", ""
	if 2*active > s.units || !s.capacity.allows(2*active) {
		remedy, moreWorkers = "twice as many cores", s.adviseWorkerCount(s.helpfulIncrease())
	}
	if 2*active > s.units {
		d.modelChange = "more micro_batches (--plan-for) let more workers share a step."
	}
	d.message = fmt.Sprintf("%s, %s: %s save up to %.0f %%.%s", arithmetic, verdict, remedy, 100*d.savableStepFraction, moreWorkers)
	return d
}
