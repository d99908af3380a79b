package protocol

import (
	"cmp"
	"math"
	"slices"
	"time"

	"convoy/internal/cluster/bottleneck"
	"convoy/internal/lists"
	"convoy/ps/allocator"
	"convoy/ps/selection"
)

// A job that may have no further worker, for example because of its workers.max, gives a slow worker up for a faster
// one. The slow worker is then idle, so nothing shows when it recovers. Package selection retries only a job's own
// spares. This file retries idle workers: it forgets their measurements, and lets the allocator swap one of them in.
// If that worker is still slow, the allocator swaps it out again after a few steps.
const (
	// minSlowWorkerRetryDelay is the age from which a slow measurement is tested again. The delay doubles after each
	// retry that confirms the measurement, up to maxSlowWorkerRetryDelay.
	minSlowWorkerRetryDelay = 30 * time.Second
	maxSlowWorkerRetryDelay = 2 * time.Minute
	// minSlowWorkerStepRatio is how many times as long a step must take with an idle worker for it to count as slow.
	minSlowWorkerStepRatio = 1.25
	// minRetriedSpeedRatio leaves out small machines. By its threads or its best measurement, a worker must be able
	// to reach this fraction of the speed of the worker that it would replace.
	minRetriedSpeedRatio = 0.9
	// slowStepsPerRetry is about how many steps a slow worker computes until it is measured and replaced.
	slowStepsPerRetry = 3
	// minRetryDelayToCostRatio delays the retry of a very slow worker. Both the measurement's age and the job's
	// remaining time must be this multiple of the time that the retry would lose.
	minRetryDelayToCostRatio = 20
	// slowWorkerRetryBudget is the fraction of a long job's time that retries may lose, however many workers are slow.
	slowWorkerRetryBudget = 0.02
	// maxSlowWorkerRetryDebt limits how long one costly retry prevents others. An outage may have inflated its cost.
	maxSlowWorkerRetryDebt = 30 * time.Minute
	// A retry lasts for this many training steps and at least this long. That covers the way back to the former worker.
	slowWorkerRetrySteps    = 10
	slowWorkerRetryDuration = 5 * time.Second
)

// slowWorkerRetries is the state of one job's retries. The scheduler owns it, and its zero value is ready for use.
type slowWorkerRetries struct {
	// waiting has the idle workers that are slow and will be retried, as of the last allocation.
	waiting []bottleneck.SlowWorker
	budget  selection.MeasurementBudget

	// workerID is the worker of the retry in progress, or "". The other fields describe that retry.
	workerID   string
	beganAt    time.Duration
	steps      int
	stepBefore time.Duration
	lostTime   time.Duration // negative if the worker is faster
	// hasStalled is true if the worker was too slow to be measured: a replacement had to compute its share.
	hasStalled bool
}

func (r *slowWorkerRetries) begin(now time.Duration, workerID string, step time.Duration) {
	r.workerID, r.beganAt, r.steps, r.stepBefore, r.lostTime, r.hasStalled = workerID, now, 0, step, 0, false
}

// mayBegin reports whether the job can afford to try another worker now.
func (r *slowWorkerRetries) mayBegin(now time.Duration) bool {
	return r.workerID == "" && now >= r.budget.AvailableAt()
}

// wantedWorkerID returns the value of allocator.Job.RetriedWorkerID.
func (r *slowWorkerRetries) wantedWorkerID() string {
	if r.hasStalled {
		return ""
	}
	return r.workerID
}

// retrySlowWorkers begins a retry for each job that is due for one. The workers and jobs are those of the last allocation.
func (d *Dispatcher) retrySlowWorkers() {
	var idle []allocator.Worker
	for _, w := range d.lastAllocatorInput.Workers {
		if d.jobMachineByWorker[w.ID] == nil && d.workers[w.ID] != nil && !w.IsBackedOff {
			idle = append(idle, w)
		}
	}
	for _, j := range d.lastAllocatorInput.Jobs {
		if m := d.cfg.JobMachineOf(j.ID); m.hasPlan() {
			usable := lists.Where(idle, func(w allocator.Worker) bool {
				return j.HasTimeLeftForWorkerSwap && j.CanUse(&w) && !slices.Contains(j.ExcludedWorkerIDs, w.ID)
			})
			m.leader.scheduler.followTrial(j.WantsSecondWorker, d.newWorkerOf(m))
			m.leader.scheduler.considerRetry(usable, d.workers, j.GradientBytesPerComputeSecond)
		}
	}
}

// newWorkerOf returns a worker that the last allocation has moved from idleness to a job, or "".
func (d *Dispatcher) newWorkerOf(m *Machine) string {
	for _, w := range d.lastAllocatorInput.Workers {
		if w.CurrentJobID == "" && d.jobMachineByWorker[w.ID] == m {
			return w.ID
		}
	}
	return ""
}

// followTrial notices that the worker on trial has stalled a step. It also counts the trial of a second worker
// (wantsSecondWorker) as a retry, so that both have one budget. Otherwise a job would keep trying a worker that is
// too slow to be measured.
func (s *scheduler) followTrial(wantedSecondWorker bool, newWorkerID string) {
	r := &s.retries
	if wantedSecondWorker && newWorkerID != "" && r.workerID == "" {
		r.begin(s.out.Now, newWorkerID, s.selector.BaselineStepTiming().Total)
	}
	if _, isStalled := s.stallOf(r.workerID); isStalled {
		r.hasStalled = true
	}
}

// considerRetry lists the slow ones among the idle workers, and begins the retry that has been due the longest.
// all has the cluster's workers.
func (s *scheduler) considerRetry(idle []allocator.Worker, all Workers, bytesPerComputeSecond float64) {
	r, now, step := &s.retries, s.out.Now, s.selector.BaselineStepTiming()
	r.waiting = nil
	speed, link := s.slowestSpeedAndLink()
	if speed == 0 || step.Total == 0 {
		return
	}
	// relativeTime is a worker's time for a share, where the computation of the job's slowest worker takes 1.
	relativeTime := func(ownSpeed, ownLink float64) float64 {
		return speed/ownSpeed + bytesPerComputeSecond/cmp.Or(ownLink, link, math.Inf(1))
	}
	for _, w := range idle {
		if !s.profiles.hasMeasuredSpeed(now, w.ID) || s.profiles.potentialSpeed(w.ID, all[w.ID]) < minRetriedSpeedRatio*speed {
			continue
		}
		extra := (relativeTime(w.RelativeSpeed, w.LinkBytesPerSecond) - relativeTime(speed, link)) * float64(step.SlowestWorkerCompute)
		ratio := 1 + extra/float64(step.Total)
		if ratio < minSlowWorkerStepRatio {
			continue
		}
		known := s.profiles.byWorker[w.ID]
		delayForCost := time.Duration(min(minRetryDelayToCostRatio*slowStepsPerRetry*extra, float64(workerProfileTTL)))
		slow := bottleneck.SlowWorker{ID: w.ID, StepRatio: ratio, RetryIn: bottleneck.NoRetry}
		if delayForCost < min(s.timeLeft(), workerProfileTTL) {
			delay := max(delayForCost, min(minSlowWorkerRetryDelay<<min(known.failedRetries, 8), maxSlowWorkerRetryDelay))
			slow.RetryIn = max(known.speedMeasuredAt+delay, r.budget.AvailableAt()) - now
		}
		r.waiting = append(r.waiting, slow)
	}
	due := lists.Where(r.waiting, func(w bottleneck.SlowWorker) bool { return w.RetryIn <= 0 })
	if len(due) == 0 || !r.mayBegin(now) {
		return
	}
	oldest := slices.MinFunc(due, func(a, b bottleneck.SlowWorker) int {
		return cmp.Compare(s.profiles.byWorker[a.ID].speedMeasuredAt, s.profiles.byWorker[b.ID].speedMeasuredAt)
	})
	s.beginRetry(oldest.ID, step.Total)
}

// slowestSpeedAndLink returns the lowest relative speed and the lowest bandwidth among the workers that compute. The
// speed is 0 unless all are measured, and the bandwidth is 0 if none is.
func (s *scheduler) slowestSpeedAndLink() (speed, link float64) {
	for _, share := range s.plan.assignment {
		if !s.profiles.hasMeasuredSpeed(s.out.Now, share.WorkerID) {
			return 0, 0
		}
		own := s.profiles.byWorker[share.WorkerID].relativeSpeed
		speed = min(cmp.Or(speed, own), own)
		if own := s.profiles.linkBytesPerSecond(s.out.Now, share.WorkerID); own > 0 {
			link = min(cmp.Or(link, own), own)
		}
	}
	return speed, link
}

// beginRetry forgets all that counts against a worker.
func (s *scheduler) beginRetry(workerID string, step time.Duration) {
	s.retries.begin(s.out.Now, workerID, step)
	known := s.profiles.byWorker[workerID]
	known.relativeSpeed, known.linkBytesPerSecond = 0, 0
	delete(s.speeds.byWorker, workerID)
	delete(s.unused.unwantedAtByWorker, workerID)
}

// observeRetry counts a training step towards the retry in progress, and ends that when it has lasted long enough.
func (s *scheduler) observeRetry(step time.Duration) {
	r, now := &s.retries, s.out.Now
	if r.workerID == "" {
		return
	}
	r.steps, r.lostTime = r.steps+1, r.lostTime+step-r.stepBefore
	if r.steps < slowWorkerRetrySteps || now-r.beganAt < slowWorkerRetryDuration {
		return
	}
	if known := s.profiles.findOrAddProfile(r.workerID); s.plan.assignment.BlocksOf(r.workerID) != nil {
		known.failedRetries = 0
	} else {
		known.failedRetries++
		r.budget.Spend(now, max(0, r.lostTime), slowWorkerRetryBudget)
		r.budget.MakeAvailableBy(now + maxSlowWorkerRetryDebt)
	}
	r.workerID = ""
}

// SlowIdleWorkers returns the workers that have no job, and that were slow when they were last measured. It returns
// nil unless this replica leads the job.
func (m *Machine) SlowIdleWorkers() []bottleneck.SlowWorker {
	if m.leader == nil {
		return nil
	}
	return m.leader.scheduler.retries.waiting
}
