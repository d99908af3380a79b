package selection

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
)

// These constants are the thresholds for ratios of two times, such as the step time of a trial
// divided by the step time of the active workers. A ratio below 1 is a speedup.
const (
	// maxStepTimeRatioToAcceptTrial is the threshold for accepting a trial: the tried
	// workers' step time must be at most this fraction of the active workers'
	// step time. The margin keeps small differences from changing the active
	// workers.
	maxStepTimeRatioToAcceptTrial = 0.96
	// maxToleratedSlowdownRatio is the more lenient threshold for changes that are
	// welcome even without a speedup: admitting new workers, or freeing workers
	// for other jobs. Such a change is accepted if steps take at most this many
	// times as long as before.
	maxToleratedSlowdownRatio = 1.03
	// significantChangeRatio is the ratio above which two step times or worker
	// speeds count as different. Such a change invalidates earlier trial
	// results, and a trial whose steps are all this much slower ends early.
	significantChangeRatio = 1.12
	// clearSlowdownRatio is the ratio of two step times or transfer times above
	// which measurement noise cannot explain the slowdown.
	clearSlowdownRatio = 1.25
	// slowCoresTimeRatio decides when slow computation is reported as the
	// reason why a worker is a spare: the worker needs at least this many times
	// as long per micro-batch as every active worker.
	slowCoresTimeRatio = 1.5
)

// These constants limit how often spare workers are tried again, and how much of a job's time
// trials may cost.
const (
	// untriedSpareRetryDelay is the time until the next retry of spare workers if
	// some spare has never computed. It is shorter than the usual interval,
	// because nothing has shown yet that such a worker would not help.
	untriedSpareRetryDelay = 15 * time.Second
	// minSpareRetryInterval is the usual minimum time between two retries of
	// spare workers. A shorter interval would notice a recovered worker sooner,
	// but would disturb more steps.
	minSpareRetryInterval = 50 * time.Second
	// minStepsBetweenSpareRetries is the minimum interval between two retries
	// of spare workers, measured in training steps. It keeps a job with slow
	// steps from spending most of its steps in trials.
	minStepsBetweenSpareRetries = 12
	// trialBudgetFraction is the fraction of a job's running time that trials
	// of other worker sets may waste on slower steps.
	trialBudgetFraction = 0.05
)

// These constants limit how long a trial waits for its workers to fetch the training state.
const (
	// minStateFetchTimeout is the minimum time that a trial waits for its
	// workers to fetch the training state. A worker that takes longer than the
	// timeout becomes a spare again.
	minStateFetchTimeout = 20 * time.Second
	// stateFetchTimeoutSteps is the time, measured in training steps, that a
	// trial waits for its workers to fetch the training state. It applies if
	// that time is longer than minStateFetchTimeout.
	stateFetchTimeoutSteps = 8
	// maxFetchTimeoutDoublings caps the exponential back-off of the timeout for
	// fetching the training state, which doubles after each trial that has
	// timed out.
	maxFetchTimeoutDoublings = 5
)

// stageMeasurements holds what a WorkerSelector has measured about step times during
// the job's current training stage. The WorkerSelector owns this struct, and zeroes
// it when another stage begins. All timestamps use the clock of WorkerSelector.Now.
//
// The measurements are always in one of three phases, and the window holds only
// steps of the current phase:
//
//  1. No baseline: baselineTiming is zero, and currentTrial is nil. The first
//     full window sets the baseline, the step time of the active workers.
//  2. Steady: currentTrial is nil. Each full window updates the baseline, and
//     may start a trial of other workers.
//  3. Trial: currentTrial is set, and the baseline is non-zero and does not
//     change. The trial's end leads to phase 2. If the trial is accepted, its
//     timing becomes the baseline.
//
// A forced change of the active workers, such as the loss of one, aborts any
// trial and leads back to phase 1.
type stageMeasurements struct {
	window stepTimingWindow
	// warmUpStepDone is true once the currently selected workers have completed
	// one step together. That first step is not measured, because the change of
	// workers disturbs it.
	warmUpStepDone bool
	// latestActiveSetTiming is the most recent measurement of the active workers'
	// step time, or zero if there is none.
	latestActiveSetTiming StepTiming
	// baselineTiming is the step time of the active workers, with which trials
	// are compared. It is the shorter of their last two measurements, so that a
	// brief disturbance does not count against them, unless the newer
	// measurement is clearly slower. It is zero until the first measurement.
	baselineTiming StepTiming
	// currentTrial is the running trial of another set of workers, or nil if no
	// trial runs.
	currentTrial *workerSetTrial
	// trialResults holds the recently measured step times of worker sets, with
	// at most one result for each set.
	trialResults []trialResult
	// selectionChangedAt is the time at which the set of workers that should
	// compute last changed. The timeout for fetching the training state runs
	// from this time.
	selectionChangedAt time.Duration

	// stateFetchTimeoutCount counts the trials that failed because a worker did
	// not fetch the training state in time. Each such failure doubles the
	// timeout for later trials, up to a cap.
	stateFetchTimeoutCount int

	trialSchedule

	// losingSetTiming is the step timing of a worker set that has lost a trial,
	// for the scaling summary that users see. It belongs to the largest losing
	// set if that set is larger than the active set, and otherwise to the
	// latest losing set. It is zero if there is none.
	losingSetTiming StepTiming
	// saturationWorkerCount is the number of active workers beyond which more
	// workers brought no speedup, or 0 if no such limit is known.
	saturationWorkerCount int
	// saturationConfirmedAt is the last time at which the job still had a
	// spare worker that had brought no speedup. saturationWorkerCount expires
	// saturationWorkerCountTTL after this time.
	saturationConfirmedAt time.Duration
}

// A trialSchedule holds the budget and the timestamps that decide when a
// WorkerSelector may start its next trial of other workers. All timestamps use the
// clock of WorkerSelector.Now. Those named last… never lie in the future, and those
// named next… are the earliest times for an action.
//
// The whole schedule is zero until the first measurement of the step time in a
// training stage. That measurement sets nextSpareRetryAt, which stays non-zero
// afterwards. It also starts the intervals that lastAllSparesRetryAt and
// lastExplorationAt measure.
type trialSchedule struct {
	// trialBudget limits the time that trials lose to slower steps to
	// trialBudgetFraction of the job's running time.
	trialBudget MeasurementBudget
	// unchargedTrialCost is how much longer than the baseline step time the
	// recent trial and warm-up steps have taken in total. It is charged to
	// trialBudget when a trial ends or the baseline is updated. It is negative
	// if those steps were faster.
	unchargedTrialCost time.Duration

	// nextCandidateSearchAt is the earliest time at which a new step-time
	// measurement triggers another search for a better worker set. The search
	// is rate-limited because its estimates take CPU time, and a measurement
	// may finish after a few short steps.
	nextCandidateSearchAt time.Duration
	// nextSpareRetryAt is the earliest time for the next retry of the spare
	// workers. It is 0 until the step time has been measured once.
	nextSpareRetryAt time.Duration
	// lastSpareRetryAt is the time of the last retry of the spare workers, or 0
	// if there was none. Worker speeds and trial results of spares that were
	// measured before this time have expired.
	lastSpareRetryAt time.Duration
	// lastAllSparesRetryAt is the time of the last retry that considered all
	// spare workers, including those whose speed is not in doubt. Before the
	// first such retry, it is the time of the first step-time measurement.
	lastAllSparesRetryAt time.Duration
	// lastExplorationAt is the start time of the last trial of a worker set
	// that was not predicted to be faster, or else the time of the first
	// step-time measurement. The allowance for the next such trial grows from
	// this time.
	lastExplorationAt time.Duration
}

// A workerSetTrial is a running experiment that measures the step time with another set
// of workers. The workers' roles say which workers take part, and this struct
// holds the trial's settings.
type workerSetTrial struct {
	// maxAcceptedTimeRatio is the highest ratio of the trial's step time to the
	// active workers' step time at which the tried workers become the active
	// ones.
	maxAcceptedTimeRatio float64
	usesLeaderReduce     bool
	testsNewWorkers      bool
	// pausedWorkersKeepState is true if the workers that the trial leaves out
	// keep receiving gradients, so that they need not fetch the training state
	// if they return. It is set if the trial will probably fail, or if sending
	// gradients is cheap.
	pausedWorkersKeepState bool
	// awaitsSpareSpeeds is true while a retry of spare workers waits for their
	// speeds to be measured. The trial ends early if those speeds show that the
	// spares cannot speed up the steps.
	awaitsSpareSpeeds bool
}

// NextTrialAt returns the earliest time at which the spare worker with the given
// ID will be tried again.
func (s *WorkerSelector) NextTrialAt(workerID string) time.Duration {
	if !s.isSpeedInDoubt(lists.Find(s.Workers, func(w Worker) bool { return w.ID == workerID })) {
		return max(s.earliestSpareRetryTime(), s.lastAllSparesRetryAt+trialResultTTL)
	}
	return s.earliestSpareRetryTime()
}

func (s *WorkerSelector) earliestSpareRetryTime() time.Duration {
	return max(cmp.Or(s.nextSpareRetryAt, s.Now+untriedSpareRetryDelay), s.trialBudget.AvailableAt())
}

// SpeedExpiryCutoff returns the time of the last retry of spare workers. Worker
// speeds that were measured before that time count as expired.
func (s *WorkerSelector) SpeedExpiryCutoff() time.Duration { return s.lastSpareRetryAt }

// abortTrialAndDropBaseline ends any running trial without a result, and makes
// both the workers on trial and the paused workers active. It also discards the
// measured step time of the active workers. Call it when the set of active
// workers is about to change.
func (s *WorkerSelector) abortTrialAndDropBaseline() {
	for _, tracker := range s.roleRecordsByWorkerID {
		if tracker.Role == OnTrial || tracker.Role == PausedForTrial {
			tracker.WorkerState = WorkerState{Role: Active}
		}
	}
	s.enableSelectedWorkers()
	s.currentTrial = nil
	s.latestActiveSetTiming = StepTiming{}
	s.baselineTiming = StepTiming{}
	s.losingSetTiming = StepTiming{}
	s.unchargedTrialCost = 0
	s.restartMeasurement()
}

// enableSelectedWorkers lets each active worker and each worker on trial
// compute as soon as that worker has the training state, without waiting for
// the others. After the loss of a worker, the current step may have no other
// workers left.
func (s *WorkerSelector) enableSelectedWorkers() {
	for _, tracker := range s.roleRecordsByWorkerID {
		tracker.getsMicroBatches = tracker.computesOrIsSelected()
	}
}

func (s *WorkerSelector) restartMeasurement() {
	s.window, s.warmUpStepDone, s.selectionChangedAt = stepTimingWindow{}, false, s.Now
}

// chooseRoleAndTrialForNewWorker returns the role for a worker that is about to start
// computing. If the active workers' step time has been measured, it starts or
// restarts a trial of new workers and returns OnTrial. Otherwise there is
// nothing to compare with, and it returns Active.
func (s *WorkerSelector) chooseRoleAndTrialForNewWorker() Role {
	if s.baselineTiming.Total == 0 {
		s.abortTrialAndDropBaseline()
		return Active
	}
	if s.currentTrial != nil && !s.currentTrial.testsNewWorkers {
		s.endTrial(StepTiming{}, false)
	}
	s.currentTrial = &workerSetTrial{maxAcceptedTimeRatio: maxToleratedSlowdownRatio, usesLeaderReduce: s.baselineUsesLeaderReduce, testsNewWorkers: true}
	s.restartMeasurement()
	return OnTrial
}

// ObserveStep records the timing of a completed training step, and may start or
// end a trial of other workers. Call Update first. Only typical steps are
// measured: those that had a full batch, and in which no worker had a reduced
// share for measuring its speed. ObserveStep reports whether this step has
// completed a trial's measurement.
func (s *WorkerSelector) ObserveStep(step StepTiming, typical bool) (trialDecided bool) {
	if (s.currentTrial != nil || !s.warmUpStepDone) && s.baselineTiming.Total > 0 {
		s.unchargedTrialCost += step.Total - s.baselineTiming.Total
	}
	warmedUp := s.warmUpStepDone
	s.warmUpStepDone = true
	switch t := s.currentTrial; {
	case s.countWithRole(Active, OnTrial) == 0 || !s.switchToSelectedWorkers():
		return false
	case t != nil && t.awaitsSpareSpeeds && s.sparesCannotHelp():
		s.endTrial(StepTiming{}, false)
		s.maybeBeginTrial()
	case !warmedUp || !typical:
	case t != nil:
		trialDecided = s.observeTrialStep(step)
	default:
		if mean, full := s.window.addStep(step); full {
			s.updateBaseline(mean)
			if s.Now >= s.nextCandidateSearchAt {
				s.maybeBeginTrial()
			}
		}
	}
	s.switchToSelectedWorkers()
	return trialDecided
}

// switchToSelectedWorkers gives micro-batches to exactly the active workers and
// the workers on trial, once all of them have the training state. If a worker
// takes too long to fetch the state, the running trial fails. The method
// returns true only if exactly those workers were computing already.
func (s *WorkerSelector) switchToSelectedWorkers() (alreadySwitched bool) {
	if late := lists.Where(s.workersWithRole(Active, OnTrial), func(w Worker) bool { return !w.HasTrainState }); len(late) > 0 {
		if s.Now-s.selectionChangedAt < s.stateFetchTimeout() {
			s.warmUpStepDone = false
			return false
		}
		if s.currentTrial != nil {
			s.recordTrialResult(s.selectedSet(), s.Now-s.selectionChangedAt)
			late = lists.Where(late, func(w Worker) bool { return s.roleRecordsByWorkerID[w.ID].Role == OnTrial })
			s.makeSpares(late, SlowStateFetch)
			s.endTrial(StepTiming{}, false)
			s.stateFetchTimeoutCount++
			return false
		}
	}
	alreadySwitched = true
	for _, tracker := range s.roleRecordsByWorkerID {
		alreadySwitched = alreadySwitched && tracker.getsMicroBatches == tracker.isActiveOrOnTrial()
		tracker.getsMicroBatches = tracker.isActiveOrOnTrial()
	}
	s.warmUpStepDone = s.warmUpStepDone && alreadySwitched
	return alreadySwitched
}

func (s *WorkerSelector) stateFetchTimeout() time.Duration {
	return max(minStateFetchTimeout, stateFetchTimeoutSteps*s.baselineTiming.Total) << min(s.stateFetchTimeoutCount, maxFetchTimeoutDoublings)
}

// updateBaseline records a completed measurement of the active workers' step
// time, which later trials are compared with. It discards trial results from
// times when the step time was significantly different. The first measurement
// of a training stage also schedules the first retry of spare workers.
func (s *WorkerSelector) updateBaseline(mean StepTiming) {
	s.chargeTrialCost()
	before, reliable := s.baselineTiming, s.window.totalTime >= minWindowDuration
	s.window, s.baselineTiming = stepTimingWindow{}, mean
	if s.latestActiveSetTiming.Total < mean.Total && mean.Total.Seconds() < clearSlowdownRatio*s.latestActiveSetTiming.Total.Seconds() {
		s.baselineTiming = s.latestActiveSetTiming
	}
	s.latestActiveSetTiming = mean
	if reliable {
		seconds := s.baselineTiming.Total.Seconds()
		s.trialResults = slices.DeleteFunc(s.trialResults, func(r trialResult) bool { return differSignificantly(r.baselineSeconds, seconds) })
		// Steps have become clearly slower, so the cluster has changed. Allow a
		// new trial at once, whatever the earlier trials have cost.
		if seconds > clearSlowdownRatio*before.Total.Seconds() {
			s.trialBudget.MakeAvailableBy(s.Now)
		}
	}
	if s.nextSpareRetryAt == 0 {
		s.nextSpareRetryAt = s.Now + minSpareRetryInterval
		s.lastExplorationAt = s.Now
		s.lastAllSparesRetryAt = s.Now
		if s.countWithRole(Spare) > 0 {
			s.nextSpareRetryAt = s.Now + untriedSpareRetryDelay
		}
	}
	s.updateSaturationWorkerCount()
}

func (s *WorkerSelector) chargeTrialCost() {
	s.trialBudget.Spend(s.Now, max(0, s.unchargedTrialCost), trialBudgetFraction)
	s.unchargedTrialCost = 0
}

func differSignificantly(a, b float64) bool {
	return a > significantChangeRatio*b || b > significantChangeRatio*a
}

// beginTrial starts a trial in which exactly the given workers compute. Active
// workers that are not among them are paused, and the given workers that were
// not active get the role OnTrial.
func (s *WorkerSelector) beginTrial(workers []Worker, t workerSetTrial) {
	for _, w := range s.workersWithRole(Active) {
		s.roleRecordsByWorkerID[w.ID].Role = PausedForTrial
	}
	for _, w := range workers {
		if tracker := s.roleRecordsByWorkerID[w.ID]; tracker.Role == PausedForTrial {
			tracker.Role = Active
		} else {
			tracker.Role = OnTrial
		}
	}
	s.currentTrial = &t
	s.restartMeasurement()
}

// observeTrialStep adds a step's timing to the running trial's measurement, and
// reports whether the trial has ended. The trial ends when the measurement is
// complete, or earlier if even its fastest step is significantly slower than
// the active workers' step time.
func (s *WorkerSelector) observeTrialStep(step StepTiming) bool {
	mean, full := s.window.addStep(step)
	ratio := mean.Total.Seconds() / s.baselineTiming.Total.Seconds()
	shortest := s.window.steps[0].Total.Seconds()
	canEndEarly := len(s.window.steps) >= 2 && s.window.totalTime >= minWindowDuration/4
	hasClearlyLost := canEndEarly && shortest > significantChangeRatio*s.baselineTiming.Total.Seconds()
	if !full && !hasClearlyLost {
		return false
	}
	tried, former, before := s.selectedSet(), s.baselineSet(), s.baselineTiming.Total
	accepted := ratio <= s.currentTrial.maxAcceptedTimeRatio
	s.endTrial(mean, accepted)
	s.recordTrialResult(tried, mean.Total)
	s.recordTrialResult(former, before)
	if accepted {
		s.maybeBeginTrial()
	}
	return true
}

// endTrial ends the running trial. If the trial is accepted, the workers on
// trial become active and the paused workers become spares; otherwise the
// reverse happens. measured is the trial's step timing, or zero if the trial
// ended without a measurement.
func (s *WorkerSelector) endTrial(measured StepTiming, accepted bool) {
	s.chargeTrialCost()
	winners, losers := s.workersWithRole(PausedForTrial), s.workersWithRole(OnTrial)
	if accepted {
		winners, losers = losers, winners
		s.baselineTiming, s.latestActiveSetTiming, measured = measured, measured, s.baselineTiming
		s.baselineUsesLeaderReduce = s.currentTrial.usesLeaderReduce
	}
	for _, w := range winners {
		s.roleRecordsByWorkerID[w.ID].WorkerState = WorkerState{Role: Active}
	}
	s.demoteLosers(losers, s.workersWithRole(Active), measured.Total)
	s.currentTrial = nil
	showsScaling := measured.Total > 0 && measured.WorkerCount != s.baselineTiming.WorkerCount
	supersedesLastLoser := measured.WorkerCount > s.losingSetTiming.WorkerCount || s.losingSetTiming.WorkerCount <= s.baselineTiming.WorkerCount
	if showsScaling && supersedesLastLoser {
		s.losingSetTiming = measured
	}
	s.restartMeasurement()
	s.updateSaturationWorkerCount()
}

// demoteLosers makes spares of the workers that have lost a comparison with the
// active workers, and records the reason for each. losingStepTime is the step
// time that was measured with the losers, or 0 if there was no measurement.
func (s *WorkerSelector) demoteLosers(losers, active []Worker, losingStepTime time.Duration) {
	if slices.ContainsFunc(losers, func(w Worker) bool { return s.diagnoseSpareReason(w, active) == NoSpeedup }) {
		for _, tracker := range s.roleRecordsByWorkerID {
			// A spare that was only surplus would be admitted to the place that a
			// loser frees. More workers have just brought no speedup, so give that
			// spare the same reason.
			if tracker.Reason == NotNeeded {
				tracker.Reason = NoSpeedup
			}
		}
	}
	for _, w := range losers {
		tracker := s.roleRecordsByWorkerID[w.ID]
		tracker.Role, tracker.Reason, tracker.demotedAt = Spare, s.diagnoseSpareReason(w, active), s.Now
		if losingStepTime > 0 {
			tracker.StepTimeWithWorker, tracker.StepTimeWithoutWorker = losingStepTime, s.baselineTiming.Total
		}
	}
}

// diagnoseSpareReason returns the most likely reason why the worker w does not
// speed up the steps of the given active workers.
func (s *WorkerSelector) diagnoseSpareReason(w Worker, active []Worker) SpareReason {
	switch {
	case w.Reachability == division.Partitioned:
		return Partitioned
	case w.HasSlowLink():
		return SlowLink
	case !s.baselineTiming.isOverheadBound() && !slices.ContainsFunc(active, func(a Worker) bool { return w.SecondsPerMicroBatch < slowCoresTimeRatio*a.SecondsPerMicroBatch }):
		return SlowCores
	case len(active) >= s.activeWorkerLimit():
		return NotNeeded
	}
	return NoSpeedup
}
