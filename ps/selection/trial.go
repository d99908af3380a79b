package selection

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
)

const (
	// A measurement has minWindowSteps and takes minWindowDuration. Two steps are enough after longWindowDuration, and
	// overheadBoundWindowSteps if they have next to no arithmetic, like those of a head on cached features.
	minWindowSteps, overheadBoundWindowSteps, maxWindowSteps = 3, 12, 500
	minWindowDuration, longWindowDuration                    = 2 * time.Second, 5 * time.Second

	// These are ratios of the times of steps.
	maxTrialTimeRatio                   = 0.96 // a trial must reach it
	maxTieTimeRatio                     = 1.03 // enough for a trial of new workers, or one that frees workers
	clearSlowdownRatio                  = 1.25 // noise does not explain it
	staleTimeRatio                      = 1.12 // measurements are outdated, and a trial ends early
	slowCoresTimeRatio, maxOutlierRatio = 1.5, 1.5

	// Spares that have never computed are tried after firstRetryDelay, and others after minRetryInterval and minStepsBetweenRetries.
	firstRetryDelay, minRetryInterval, minStepsBetweenRetries = 15 * time.Second, 50 * time.Second, 12
	// Trials may cost trialBudgetFraction of the time.
	trialBudgetFraction = 0.05
	// A worker may take minStateFetchTimeout and stateFetchTimeoutSteps to get the state.
	minStateFetchTimeout, stateFetchTimeoutSteps = 20 * time.Second, 8
)

// A Budget limits the share of a job's time that measurements cost. It is a token bucket, which holds the
// share of budgetRefillTime.
type Budget struct{ fullAt time.Duration }

const budgetRefillTime = 2 * time.Minute

// Spend notes a cost, which is repaid from a share of the time.
func (b *Budget) Spend(now, cost time.Duration, fraction float64) {
	b.fullAt = max(b.fullAt, now) + time.Duration(float64(cost)/fraction)
}

// AvailableAt returns the time from which more may be spent.
func (b *Budget) AvailableAt() time.Duration { return b.fullAt - budgetRefillTime }

// MakeAvailableBy lets more be spent from some time on, at the latest.
func (b *Budget) MakeAvailableBy(at time.Duration) { b.fullAt = min(b.fullAt, at+budgetRefillTime) }

// A StepTiming has the times of a training step.
type StepTiming struct {
	Total, Compute time.Duration // the whole step, and the slowest worker's computation
	Workers        int           // that had micro-batches
}

// ComputeFraction is the part of the step that is arithmetic, 1 if that is not measured.
func (s StepTiming) ComputeFraction() float64 {
	if s.Total == 0 {
		return 1
	}
	return min(1, s.Compute.Seconds()/s.Total.Seconds())
}

// isOverheadBound reports whether the arithmetic of all workers together takes less than the rest of the step.
func (s StepTiming) isOverheadBound() bool {
	return time.Duration(s.Workers)*s.Compute < s.Total-s.Compute
}

// A stepWindow has the steps of one measurement.
type stepWindow struct {
	steps     []StepTiming // sorted by their time
	totalTime time.Duration
}

// addStep takes a step, and returns the mean so far. A pause counts as at most maxOutlierRatio times the median.
// The median itself would mislead, because long and short steps alternate on a slow link.
func (w *stepWindow) addStep(step StepTiming) (mean StepTiming, full bool) {
	at, _ := slices.BinarySearchFunc(w.steps, step, func(a, b StepTiming) int { return cmp.Compare(a.Total, b.Total) })
	w.steps, w.totalTime = slices.Insert(w.steps, at, step), w.totalTime+step.Total
	n := len(w.steps)
	mean = w.steps[(n-1)/2]
	limit, sum := time.Duration(maxOutlierRatio*float64(mean.Total)), time.Duration(0)
	for _, step := range w.steps {
		sum += min(step.Total, limit)
	}
	mean.Total = sum / time.Duration(n)
	return mean, n >= minWindowSteps && w.totalTime >= minWindowDuration || n >= 2 && w.totalTime >= longWindowDuration || n >= overheadBoundWindowSteps && mean.isOverheadBound() || n == maxWindowSteps
}

// measurements is what a Selector knows of the steps of one stage.
type measurements struct {
	window             stepWindow
	warmedUp           bool       // the first step of these workers is over
	lastMeasurement    StepTiming // the last measurement of the active workers
	baseline           StepTiming // the shorter of their last two, so that a busy moment does not count against them
	trial              *trial
	trialResults       []trialResult
	selectionChangedAt time.Duration // when the wanted workers last changed

	unchargedTrialCost time.Duration // by trials, and not yet charged to the budget
	trialBudget        Budget
	nextRetryAt        time.Duration // 0 until the first measurement
	nextProposalAt     time.Duration // the estimates take time, and a measurement may have few short steps
	fetchTimeouts      int           // each doubles the time for the next one
	lastRetryAt        time.Duration
	lastFullRetryAt    time.Duration
	lastExplorationAt  time.Duration

	losingSetTiming         StepTiming // of the most workers that have lost a trial, or else of the last ones
	sufficientWorkers       int        // workers that were as fast as more, or 0
	sufficientWorkersSeenAt time.Duration
}

type trial struct {
	maxTimeRatio      float64 // the highest ratio to the baseline
	usesLeaderSums    bool
	testsNewWorkers   bool
	pausedKeepState   bool // Paused workers go on receiving gradients, because they will probably return
	awaitsSpareSpeeds bool // it ends as soon as their speeds show that they cannot help
}

// NextTrial returns when a spare is tried again.
func (s *Selector) NextTrial(id string) time.Duration {
	if !s.isSpeedInDoubt(lists.Find(s.Workers, func(w Worker) bool { return w.ID == id })) {
		return max(s.earliestRetryTime(), s.lastFullRetryAt+trialResultTTL)
	}
	return s.earliestRetryTime()
}

func (s *Selector) earliestRetryTime() time.Duration {
	return max(cmp.Or(s.nextRetryAt, s.Now+firstRetryDelay), s.trialBudget.AvailableAt())
}

// SpeedsExpiredAt returns the time before which the workers' speeds have expired.
func (s *Selector) SpeedsExpiredAt() time.Duration { return s.lastRetryAt }

// abortTrialAndDropBaseline ends a trial without a result, and keeps the workers of both sides. The active workers are about to change.
func (s *Selector) abortTrialAndDropBaseline() {
	for _, m := range s.trackers {
		if m.Role == OnTrial || m.Role == Paused {
			m.WorkerState = WorkerState{Role: Active}
		}
	}
	s.enableSelectedWorkers()
	s.trial, s.lastMeasurement, s.baseline, s.losingSetTiming, s.unchargedTrialCost = nil, StepTiming{}, StepTiming{}, StepTiming{}, 0
	s.restartMeasurement()
}

// enableSelectedWorkers lets each wanted worker compute as soon as it has the state. The step may have no others left.
func (s *Selector) enableSelectedWorkers() {
	for _, m := range s.trackers {
		m.getsMicroBatches = m.getsMicroBatches || m.isSelected()
	}
}

func (s *Selector) restartMeasurement() {
	s.window, s.warmedUp, s.selectionChangedAt = stepWindow{}, false, s.Now
}

// prepareForNewWorker returns the role of a new worker. It is on trial if there is a step to compare with.
func (s *Selector) prepareForNewWorker() Role {
	if s.baseline.Total == 0 {
		s.abortTrialAndDropBaseline()
		return Active
	}
	if s.trial != nil && !s.trial.testsNewWorkers {
		s.endTrial(StepTiming{}, false)
	}
	s.trial = &trial{maxTimeRatio: maxTieTimeRatio, usesLeaderSums: s.activeUseLeaderSums, testsNewWorkers: true}
	s.restartMeasurement()
	return OnTrial
}

// ObserveStep takes a training step, after an Update. A step is typical if it had a whole batch, and no
// worker's speed was being sampled. Stepped reports whether a trial has ended with a measurement.
func (s *Selector) ObserveStep(step StepTiming, typical bool) (decided bool) {
	if (s.trial != nil || !s.warmedUp) && s.baseline.Total > 0 {
		s.unchargedTrialCost += step.Total - s.baseline.Total
	}
	warmedUp := s.warmedUp
	s.warmedUp = true
	switch t := s.trial; {
	case s.countWithRole(Active, OnTrial) == 0 || !s.switchToSelectedWorkers():
		return false
	case t != nil && t.awaitsSpareSpeeds && s.sparesCannotHelp():
		s.endTrial(StepTiming{}, false)
		s.maybeBeginTrial()
	case !warmedUp || !typical:
	case t != nil:
		decided = s.observeTrialStep(step)
	default:
		if mean, full := s.window.addStep(step); full {
			s.updateBaseline(mean)
			if s.Now >= s.nextProposalAt {
				s.maybeBeginTrial()
			}
		}
	}
	s.switchToSelectedWorkers()
	return decided
}

// switchToSelectedWorkers lets the wanted workers compute, once they all have the state. It reports whether they did
// so already.
func (s *Selector) switchToSelectedWorkers() (steady bool) {
	if late := lists.Where(s.workersWithRole(Active, OnTrial), func(w Worker) bool { return !w.Ready }); len(late) > 0 {
		if s.Now-s.selectionChangedAt < s.stateFetchTimeout() {
			s.warmedUp = false
			return false
		}
		if s.trial != nil {
			s.recordTrialResult(s.selectedSet(), s.Now-s.selectionChangedAt)
			late = lists.Where(late, func(w Worker) bool { return s.trackers[w.ID].Role == OnTrial })
			s.makeSpares(late, SlowFetch)
			s.endTrial(StepTiming{}, false)
			s.fetchTimeouts++
			return false
		}
	}
	steady = true
	for _, m := range s.trackers {
		steady = steady && m.getsMicroBatches == m.isSelected()
		m.getsMicroBatches = m.isSelected()
	}
	s.warmedUp = s.warmedUp && steady
	return steady
}

func (s *Selector) stateFetchTimeout() time.Duration {
	return max(minStateFetchTimeout, stateFetchTimeoutSteps*s.baseline.Total) << min(s.fetchTimeouts, 5)
}

// updateBaseline takes a measurement of the active workers.
func (s *Selector) updateBaseline(mean StepTiming) {
	s.chargeTrialCost()
	before, reliable := s.baseline, s.window.totalTime >= minWindowDuration
	s.window, s.baseline = stepWindow{}, mean
	if s.lastMeasurement.Total < mean.Total && mean.Total.Seconds() < clearSlowdownRatio*s.lastMeasurement.Total.Seconds() {
		s.baseline = s.lastMeasurement
	}
	s.lastMeasurement = mean
	if reliable {
		seconds := s.baseline.Total.Seconds()
		s.trialResults = slices.DeleteFunc(s.trialResults, func(r trialResult) bool { return differSignificantly(r.baselineSeconds, seconds) })
		if seconds > clearSlowdownRatio*before.Total.Seconds() { // the cluster has changed, which the last trials were not to blame for
			s.trialBudget.MakeAvailableBy(s.Now)
		}
	}
	if s.nextRetryAt == 0 {
		s.nextRetryAt, s.lastExplorationAt, s.lastFullRetryAt = s.Now+minRetryInterval, s.Now, s.Now
		if s.countWithRole(Spare) > 0 {
			s.nextRetryAt = s.Now + firstRetryDelay
		}
	}
	s.updateSufficientWorkers()
}

func (s *Selector) chargeTrialCost() {
	s.trialBudget.Spend(s.Now, max(0, s.unchargedTrialCost), trialBudgetFraction)
	s.unchargedTrialCost = 0
}

func differSignificantly(a, b float64) bool { return a > staleTimeRatio*b || b > staleTimeRatio*a }

// beginTrial starts a trial of some workers.
func (s *Selector) beginTrial(workers []Worker, t trial) {
	for _, w := range s.workersWithRole(Active) {
		s.trackers[w.ID].Role = Paused
	}
	for _, w := range workers {
		if m := s.trackers[w.ID]; m.Role == Paused {
			m.Role = Active
		} else {
			m.Role = OnTrial
		}
	}
	s.trial = &t
	s.restartMeasurement()
}

// observeTrialStep takes a step of the trial, and reports whether that has ended.
func (s *Selector) observeTrialStep(step StepTiming) bool {
	mean, full := s.window.addStep(step)
	ratio := mean.Total.Seconds() / s.baseline.Total.Seconds()
	shortest := s.window.steps[0].Total.Seconds()
	if lost := shortest > staleTimeRatio*s.baseline.Total.Seconds() && len(s.window.steps) >= 2 && s.window.totalTime >= minWindowDuration/4; !full && !lost {
		return false
	}
	tried, former, before := s.selectedSet(), s.baselineSet(), s.baseline.Total
	accepted := ratio <= s.trial.maxTimeRatio
	s.endTrial(mean, accepted)
	s.recordTrialResult(tried, mean.Total)
	s.recordTrialResult(former, before)
	if accepted {
		s.maybeBeginTrial()
	}
	return true
}

// endTrial ends the trial. measured is its step, or zero.
func (s *Selector) endTrial(measured StepTiming, accepted bool) {
	s.chargeTrialCost()
	winners, losers := s.workersWithRole(Paused), s.workersWithRole(OnTrial)
	if accepted {
		winners, losers = losers, winners
		s.baseline, s.lastMeasurement, measured = measured, measured, s.baseline
		s.activeUseLeaderSums = s.trial.usesLeaderSums
	}
	for _, w := range winners {
		s.trackers[w.ID].WorkerState = WorkerState{Role: Active}
	}
	s.demoteLosers(losers, s.workersWithRole(Active), measured.Total)
	s.trial = nil
	if measured.Total > 0 && measured.Workers != s.baseline.Workers && (measured.Workers > s.losingSetTiming.Workers || s.losingSetTiming.Workers <= s.baseline.Workers) {
		s.losingSetTiming = measured
	}
	s.restartMeasurement()
	s.updateSufficientWorkers()
}

// demoteLosers makes spares of workers that have lost against the active ones. took is their step, or 0.
func (s *Selector) demoteLosers(losers, active []Worker, losingStepTime time.Duration) {
	if slices.ContainsFunc(losers, func(w Worker) bool { return s.diagnoseSpareReason(w, active) == NoGain }) {
		for _, m := range s.trackers {
			if m.Reason == NotNeeded { // it must not take a loser's place
				m.Reason = NoGain
			}
		}
	}
	for _, w := range losers {
		m := s.trackers[w.ID]
		m.Role, m.Reason, m.demotedAt = Spare, s.diagnoseSpareReason(w, active), s.Now
		if losingStepTime > 0 {
			m.StepTimeWith, m.StepTimeWithout = losingStepTime, s.baseline.Total
		}
	}
}

// diagnoseSpareReason returns why a worker has lost against the active ones.
func (s *Selector) diagnoseSpareReason(w Worker, active []Worker) Reason {
	switch {
	case w.Reachability == division.Partitioned:
		return Partitioned
	case w.SlowLink():
		return SlowLink
	case !s.baseline.isOverheadBound() && !slices.ContainsFunc(active, func(a Worker) bool { return w.SecondsPerMicroBatch < slowCoresTimeRatio*a.SecondsPerMicroBatch }):
		return SlowCores
	case len(active) >= s.activeWorkerLimit():
		return NotNeeded
	}
	return NoGain
}
