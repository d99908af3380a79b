package selection

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
)

const (
	// A measurement has windowSteps and takes windowTime. Two steps are enough after longWindow, and
	// trivialSteps if they have next to no arithmetic, like those of a head on cached features.
	windowSteps, trivialSteps, maxWindowSteps = 3, 12, 500
	windowTime, longWindow                    = 2 * time.Second, 5 * time.Second

	// These are ratios of the times of steps.
	faster                  = 0.96 // a trial must reach it
	asFast                  = 1.03 // enough for a trial of new workers, or one that frees workers
	muchSlower              = 1.25 // noise does not explain it
	changed                 = 1.12 // measurements are outdated, and a trial ends early
	slowerCores, maxOutlier = 1.5, 1.5

	// Spares that have never computed are tried after firstRetry, and others after retryEvery and retrySteps.
	firstRetry, retryEvery, retrySteps = 15 * time.Second, 50 * time.Second, 12
	// Trials may cost trialShare of the time.
	trialShare = 0.05
	// A worker may take fetchTime and fetchSteps to get the state.
	fetchTime, fetchSteps = 20 * time.Second, 8
)

// A Budget limits the share of a job's time that measurements cost. It is a token bucket, which holds the
// share of budgetSpan.
type Budget struct{ fullAt time.Duration }

const budgetSpan = 2 * time.Minute

// Spend notes a cost, which is repaid from a share of the time.
func (b *Budget) Spend(now, cost time.Duration, share float64) {
	b.fullAt = max(b.fullAt, now) + time.Duration(float64(cost)/share)
}

// AvailableAt returns the time from which more may be spent.
func (b *Budget) AvailableAt() time.Duration { return b.fullAt - budgetSpan }

// MakeAvailableBy lets more be spent from some time on, at the latest.
func (b *Budget) MakeAvailableBy(at time.Duration) { b.fullAt = min(b.fullAt, at+budgetSpan) }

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

// trivial reports whether the arithmetic of all workers together takes less than the rest of the step.
func (s StepTiming) trivial() bool { return time.Duration(s.Workers)*s.Compute < s.Total-s.Compute }

// A window has the steps of one measurement.
type window struct {
	steps []StepTiming // sorted by their time
	spent time.Duration
}

// add takes a step, and returns the mean so far. A pause counts as at most maxOutlier times the median.
// The median itself would mislead, because long and short steps alternate on a slow link.
func (w *window) add(step StepTiming) (mean StepTiming, full bool) {
	at, _ := slices.BinarySearchFunc(w.steps, step, func(a, b StepTiming) int { return cmp.Compare(a.Total, b.Total) })
	w.steps, w.spent = slices.Insert(w.steps, at, step), w.spent+step.Total
	n := len(w.steps)
	mean = w.steps[(n-1)/2]
	limit, sum := time.Duration(maxOutlier*float64(mean.Total)), time.Duration(0)
	for _, step := range w.steps {
		sum += min(step.Total, limit)
	}
	mean.Total = sum / time.Duration(n)
	return mean, n >= windowSteps && w.spent >= windowTime || n >= 2 && w.spent >= longWindow || n >= trivialSteps && mean.trivial() || n == maxWindowSteps
}

// measurements is what a Selector knows of the steps of one stage.
type measurements struct {
	window    window
	settled   bool       // the first step of these workers is over
	last      StepTiming // the last measurement of the active workers
	baseline  StepTiming // the shorter of their last two, so that a busy moment does not count against them
	trial     *trial
	results   []result
	changedAt time.Duration // when the wanted workers last changed

	loss        time.Duration // by trials, and not yet charged to the budget
	budget      Budget
	retryAt     time.Duration // 0 until the first measurement
	proposeAt   time.Duration // the estimates take time, and a measurement may have few short steps
	lateFetches int           // each doubles the time for the next one
	retriedAt   time.Duration
	triedAllAt  time.Duration
	exploredAt  time.Duration

	rival    StepTiming // of the most workers that have lost a trial, or else of the last ones
	enough   int        // workers that were as fast as more, or 0
	enoughAt time.Duration
}

type trial struct {
	accepts     float64 // the highest ratio to the baseline
	central     bool
	ofNewcomers bool
	keepsStates bool // Paused workers go on receiving gradients, because they will probably return
	timesSpares bool // it ends as soon as their speeds show that they cannot help
}

// NextTrial returns when a spare is tried again.
func (s *Selector) NextTrial(id string) time.Duration {
	if !s.mayBeFaster(lists.Find(s.Workers, func(w Worker) bool { return w.ID == id })) {
		return max(s.nextRetry(), s.triedAllAt+resultsLast)
	}
	return s.nextRetry()
}

func (s *Selector) nextRetry() time.Duration {
	return max(cmp.Or(s.retryAt, s.Now+firstRetry), s.budget.AvailableAt())
}

// SpeedsExpiredAt returns the time before which the workers' speeds have expired.
func (s *Selector) SpeedsExpiredAt() time.Duration { return s.retriedAt }

// forget ends a trial without a result, and keeps the workers of both sides. The active workers are about to change.
func (s *Selector) forget() {
	for _, m := range s.members {
		if m.Role == OnTrial || m.Role == Paused {
			m.State = State{Role: Active}
		}
	}
	s.hurry()
	s.trial, s.last, s.baseline, s.rival, s.loss = nil, StepTiming{}, StepTiming{}, StepTiming{}, 0
	s.restart()
}

// hurry lets each wanted worker compute as soon as it has the state. The step may have no others left.
func (s *Selector) hurry() {
	for _, m := range s.members {
		m.computes = m.computes || m.wanted()
	}
}

func (s *Selector) restart() { s.window, s.settled, s.changedAt = window{}, false, s.Now }

// welcome returns the role of a new worker. It is on trial if there is a step to compare with.
func (s *Selector) welcome() Role {
	if s.baseline.Total == 0 {
		s.forget()
		return Active
	}
	if s.trial != nil && !s.trial.ofNewcomers {
		s.conclude(StepTiming{}, false)
	}
	s.trial = &trial{accepts: asFast, central: s.central, ofNewcomers: true}
	s.restart()
	return OnTrial
}

// ObserveStep takes a training step, after an Update. A step is typical if it had a whole batch, and no
// worker's speed was being sampled. Stepped reports whether a trial has ended with a measurement.
func (s *Selector) ObserveStep(step StepTiming, typical bool) (decided bool) {
	if (s.trial != nil || !s.settled) && s.baseline.Total > 0 {
		s.loss += step.Total - s.baseline.Total
	}
	settled := s.settled
	s.settled = true
	switch t := s.trial; {
	case s.count(Active, OnTrial) == 0 || !s.switchOver():
		return false
	case t != nil && t.timesSpares && s.sparesCannotHelp():
		s.conclude(StepTiming{}, false)
		s.propose()
	case !settled || !typical:
	case t != nil:
		decided = s.judge(step)
	default:
		if mean, full := s.window.add(step); full {
			s.measured(mean)
			if s.Now >= s.proposeAt {
				s.propose()
			}
		}
	}
	s.switchOver()
	return decided
}

// switchOver lets the wanted workers compute, once they all have the state. It reports whether they did
// so already.
func (s *Selector) switchOver() (steady bool) {
	if late := lists.Where(s.with(Active, OnTrial), func(w Worker) bool { return !w.Ready }); len(late) > 0 {
		if s.Now-s.changedAt < s.fetchLimit() {
			s.settled = false
			return false
		}
		if s.trial != nil {
			s.record(s.wantedSet(), s.Now-s.changedAt)
			late = lists.Where(late, func(w Worker) bool { return s.members[w.ID].Role == OnTrial })
			s.dismiss(late, SlowFetch)
			s.conclude(StepTiming{}, false)
			s.lateFetches++
			return false
		}
	}
	steady = true
	for _, m := range s.members {
		steady = steady && m.computes == m.wanted()
		m.computes = m.wanted()
	}
	s.settled = s.settled && steady
	return steady
}

func (s *Selector) fetchLimit() time.Duration {
	return max(fetchTime, fetchSteps*s.baseline.Total) << min(s.lateFetches, 5)
}

// measured takes a measurement of the active workers.
func (s *Selector) measured(mean StepTiming) {
	s.charge()
	before, reliable := s.baseline, s.window.spent >= windowTime
	s.window, s.baseline = window{}, mean
	if s.last.Total < mean.Total && mean.Total.Seconds() < muchSlower*s.last.Total.Seconds() {
		s.baseline = s.last
	}
	s.last = mean
	if reliable {
		now := s.baseline.Total.Seconds()
		s.results = slices.DeleteFunc(s.results, func(r result) bool { return differ(r.baseline, now) })
		if now > muchSlower*before.Total.Seconds() { // the cluster has changed, which the last trials were not to blame for
			s.budget.MakeAvailableBy(s.Now)
		}
	}
	if s.retryAt == 0 {
		s.retryAt, s.exploredAt, s.triedAllAt = s.Now+retryEvery, s.Now, s.Now
		if s.count(Spare) > 0 {
			s.retryAt = s.Now + firstRetry
		}
	}
	s.noteEnough()
}

func (s *Selector) charge() {
	s.budget.Spend(s.Now, max(0, s.loss), trialShare)
	s.loss = 0
}

func differ(a, b float64) bool { return a > changed*b || b > changed*a }

// begin starts a trial of some workers.
func (s *Selector) begin(workers []Worker, t trial) {
	for _, w := range s.with(Active) {
		s.members[w.ID].Role = Paused
	}
	for _, w := range workers {
		if m := s.members[w.ID]; m.Role == Paused {
			m.Role = Active
		} else {
			m.Role = OnTrial
		}
	}
	s.trial = &t
	s.restart()
}

// judge takes a step of the trial, and reports whether that has ended.
func (s *Selector) judge(step StepTiming) bool {
	mean, full := s.window.add(step)
	ratio := mean.Total.Seconds() / s.baseline.Total.Seconds()
	shortest := s.window.steps[0].Total.Seconds()
	if lost := shortest > changed*s.baseline.Total.Seconds() && len(s.window.steps) >= 2 && s.window.spent >= windowTime/4; !full && !lost {
		return false
	}
	tried, former, before := s.wantedSet(), s.activeSet(), s.baseline.Total
	accepted := ratio <= s.trial.accepts
	s.conclude(mean, accepted)
	s.record(tried, mean.Total)
	s.record(former, before)
	if accepted {
		s.propose()
	}
	return true
}

// conclude ends the trial. measured is its step, or zero.
func (s *Selector) conclude(measured StepTiming, accepted bool) {
	s.charge()
	winners, losers := s.with(Paused), s.with(OnTrial)
	if accepted {
		winners, losers = losers, winners
		s.baseline, s.last, measured = measured, measured, s.baseline
		s.central = s.trial.central
	}
	for _, w := range winners {
		s.members[w.ID].State = State{Role: Active}
	}
	s.demote(losers, s.with(Active), measured.Total)
	s.trial = nil
	if measured.Total > 0 && measured.Workers != s.baseline.Workers && (measured.Workers > s.rival.Workers || s.rival.Workers <= s.baseline.Workers) {
		s.rival = measured
	}
	s.restart()
	s.noteEnough()
}

// demote makes spares of workers that have lost against the active ones. took is their step, or 0.
func (s *Selector) demote(losers, active []Worker, took time.Duration) {
	if slices.ContainsFunc(losers, func(w Worker) bool { return s.blame(w, active) == NoGain }) {
		for _, m := range s.members {
			if m.Reason == NotNeeded { // it must not take a loser's place
				m.Reason = NoGain
			}
		}
	}
	for _, w := range losers {
		m := s.members[w.ID]
		m.Role, m.Reason, m.triedAt = Spare, s.blame(w, active), s.Now
		if took > 0 {
			m.StepTimeWith, m.StepTimeWithout = took, s.baseline.Total
		}
	}
}

// blame returns why a worker has lost against the active ones.
func (s *Selector) blame(w Worker, active []Worker) Reason {
	switch {
	case w.Reachability == division.Partitioned:
		return Partitioned
	case w.SlowLink():
		return SlowLink
	case !s.baseline.trivial() && !slices.ContainsFunc(active, func(a Worker) bool { return w.SecondsPerMicroBatch < slowerCores*a.SecondsPerMicroBatch }):
		return SlowCores
	case len(active) >= s.room():
		return NotNeeded
	}
	return NoGain
}
