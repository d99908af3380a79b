package selection

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
)

const (
	// maxWorkersToTryEverySetSize is the worker count up to which candidate sets of
	// every size are evaluated. Above it, the search considers mainly powers of
	// two, because each estimate takes time. A retry of spare workers may also
	// add this many spares at once, or more if more workers are active.
	maxWorkersToTryEverySetSize = 8
	// maxPredictedTimeRatioForTrial is the threshold for proposing a trial: the
	// predicted step time of a worker set must be below this fraction of the
	// active workers' step time. It is stricter than maxStepTimeRatioToAcceptTrial, which
	// the measured trial must then meet.
	maxPredictedTimeRatioForTrial = 0.93
	// minPredictedGainFraction is the smallest predicted saving, as a fraction
	// of the step time, that justifies a trial of other workers. Computation or
	// transfers that take less than this fraction of a step are not worth
	// optimising.
	minPredictedGainFraction = 1 - maxPredictedTimeRatioForTrial
	// explorationTimeFraction is the fraction of a job's time that may be spent
	// on trying worker sets that are not predicted to be faster. Such trials
	// are needed because the cost model may be wrong.
	explorationTimeFraction = 0.01
	// minTrialCostSeconds is the minimum time that an exploratory trial is
	// assumed to cost, because switching workers disturbs a step even if the
	// tried workers are fast.
	minTrialCostSeconds = 0.1
	// trialResultTTL is how long the measured step time of a worker set is
	// remembered, so that the set is not explored again. It is also the
	// interval at which all spare workers are retried, including those whose
	// speed is not in doubt.
	trialResultTTL = 5 * time.Minute
)

// A workerSet is a set of workers that could compute together, sorted by ID,
// with the cost model's estimate of their step time.
type workerSet struct {
	workers          []Worker
	usesLeaderReduce bool
	division.StepEstimate
}

// A trialResult records the step time that a trial has measured for one set of
// workers.
type trialResult struct {
	workerSet
	measuredSeconds float64
	// baselineSeconds is the step time of the active workers when this trial
	// result was recorded. The result is discarded once that step time changes
	// significantly.
	baselineSeconds float64
	measuredAt      time.Duration
}

func (s *WorkerSelector) newWorkerSet(workers []Worker, preferLeaderReduce bool) workerSet {
	workers = slices.SortedFunc(slices.Values(workers), func(a, b Worker) int { return cmp.Compare(a.ID, b.ID) })
	plain := lists.Map(workers, func(w Worker) division.Worker { return w.Worker })
	preferLeaderReduce = preferLeaderReduce && division.LeaderReduceMayBeFaster(plain)
	return workerSet{workers, preferLeaderReduce, s.Batch.EstimateStep(plain, preferLeaderReduce || s.RequiresLeaderReduce)}
}

func (s *WorkerSelector) baselineSet() workerSet {
	return s.newWorkerSet(s.workersWithRole(Active, PausedForTrial), s.baselineUsesLeaderReduce)
}

func (s *WorkerSelector) selectedSet() workerSet {
	return s.newWorkerSet(s.workersWithRole(Active, OnTrial), s.PrefersLeaderReduce())
}

func (a workerSet) equal(b workerSet) bool {
	return a.usesLeaderReduce == b.usesLeaderReduce && slices.EqualFunc(a.workers, b.workers, func(v, w Worker) bool { return v.ID == w.ID })
}

func (s *WorkerSelector) recordTrialResult(measured workerSet, stepTime time.Duration) {
	s.trialResults = slices.DeleteFunc(s.trialResults, func(r trialResult) bool { return r.equal(measured) || s.Now-r.measuredAt > trialResultTTL })
	s.trialResults = append(s.trialResults, trialResult{measured, stepTime.Seconds(), s.baselineTiming.Total.Seconds(), s.Now})
}

// findTrialResult returns the measured step time of a worker set. It ignores a
// result that has expired, or whose set has a significantly different estimate
// today because link bandwidths or worker speeds have changed.
func (s *WorkerSelector) findTrialResult(candidate workerSet) (r trialResult, known bool) {
	r = lists.Find(s.trialResults, func(r trialResult) bool {
		return r.equal(candidate) && s.Now-r.measuredAt < trialResultTTL && !differSignificantly(r.TotalStepSeconds, candidate.TotalStepSeconds)
	})
	return r, r.measuredSeconds > 0
}

// isTrialResultFresh reports whether a trial's measured step time is recent enough
// to override the cost model's estimate. Every step reveals changes in the
// speed of active workers, but nothing reveals changes in spare workers. So the
// result of a set that includes spares is valid only until the next retry of
// the spares.
func (s *WorkerSelector) isTrialResultFresh(r trialResult) bool {
	hasSpares := slices.ContainsFunc(r.workers, func(w Worker) bool { return s.State(w.ID).Role != Active })
	measuredSinceLastRetry := r.measuredAt >= s.lastSpareRetryAt
	isWithinTTL := s.Now-r.measuredAt < trialResultTTL
	return measuredSinceLastRetry || !hasSpares && isWithinTTL
}

// predictStepSeconds predicts the step time of the candidate set of workers. It
// returns a current measurement of that set if there is one. Otherwise it
// corrects the cost model's estimate, which ignores latency, optimizer updates
// and shared CPU cores. The correction interpolates the model's error between
// the measured sets of the nearest smaller and larger sizes. Without a smaller
// set, the error at zero workers is taken to be half that of the larger set.
func (s *WorkerSelector) predictStepSeconds(candidate, active workerSet) float64 {
	if r, known := s.findTrialResult(candidate); known && s.isTrialResultFresh(r) {
		return r.measuredSeconds
	}
	var below, above trialResult
	for _, r := range append(slices.Clip(s.trialResults), trialResult{workerSet: active, measuredSeconds: s.baselineTiming.Total.Seconds(), measuredAt: s.Now}) {
		switch n := len(r.workers); {
		case !s.isTrialResultFresh(r):
		case n <= len(candidate.workers) && n >= len(below.workers):
			below = r
		case n > len(candidate.workers) && (above.measuredSeconds == 0 || n <= len(above.workers)):
			above = r
		}
	}
	estimateError := below.measuredSeconds - below.TotalStepSeconds
	if below.measuredSeconds == 0 {
		estimateError = float64((above.measuredSeconds - above.TotalStepSeconds) / 2)
	}
	if above.measuredSeconds > 0 {
		part := float64(len(candidate.workers)-len(below.workers)) / float64(len(above.workers)-len(below.workers))
		estimateError += float64(part * (above.measuredSeconds - above.TotalStepSeconds - estimateError))
	}
	return candidate.TotalStepSeconds + max(0, estimateError)
}

// candidateSets returns the worker sets that might be faster than the active
// set. It forms one pool of workers for each tier of link bandwidth, and takes
// the fastest workers of each pool. The workers on the leader's host form an
// extra pool, because they need no network link.
func (s *WorkerSelector) candidateSets(active workerSet) (all []workerSet) {
	workers := s.sortWithSwitchPenalty(s.workersWithRole(Active, Spare), func(w Worker) float64 {
		// Computation is a tiny part of the step, so the measured worker speeds
		// are mostly noise. Rank all workers as equally fast.
		if s.baselineTiming.ComputeFraction() < minPredictedGainFraction {
			return 1
		}
		return w.SecondsPerMicroBatch
	})
	pools := [][]Worker{lists.Where(workers, func(w Worker) bool { return w.OnLeaderHost })}
	limits := lists.Map(workers, func(w Worker) float64 { return s.Batch.LinkSlowdown(w.Worker) })
	for limit := math.Inf(1); limit > slices.Min(limits); {
		pools = append(pools, lists.Where(workers, func(w Worker) bool {
			return s.Batch.LinkSlowdown(w.Worker) < limit && w.Reachability != division.Partitioned
		}))
		limit = slices.Max(lists.Where(limits, func(l float64) bool { return l < limit })) / clearSlowdownRatio
	}
	for _, pool := range append(pools, s.rankByTimeForEvenShare(workers)) {
		all = append(all, s.candidateSetsFromPrefixes(pool, false)...)
		if slices.ContainsFunc(pool, func(w Worker) bool { return w.Reachability == division.OutboundOnly }) {
			all = append(all, s.candidateSetsFromPrefixes(pool, true)...)
		}
	}
	return slices.DeleteFunc(all, active.equal)
}

// candidateSetsFromPrefixes returns candidate sets of several sizes, each made of the first
// workers of pool. It omits a set if a smaller set has about the same estimated
// step time and compute time, or better ones.
func (s *WorkerSelector) candidateSetsFromPrefixes(pool []Worker, preferLeaderReduce bool) (all []workerSet) {
	largest := min(len(pool), s.MaxWorkers, 2*s.MaxUsefulWorkers)
	sizes := []int{s.MinWorkers, s.countWithRole(Active), largest}
	for n := s.MinWorkers; n <= largest; n++ {
		if n > maxWorkersToTryEverySetSize && bits.OnesCount(uint(n)) > 1 && !slices.Contains(sizes, n) {
			continue
		}
		candidate := s.newWorkerSet(pool[:n], preferLeaderReduce)
		if !slices.ContainsFunc(all, func(o workerSet) bool {
			return candidate.TotalStepSeconds > maxStepTimeRatioToAcceptTrial*o.TotalStepSeconds && candidate.ComputeSeconds > maxStepTimeRatioToAcceptTrial*o.ComputeSeconds
		}) {
			all = append(all, candidate)
		}
	}
	return all
}

// releaseWorkersWithoutShare makes spares of the active workers that have no
// micro-batches, and reports whether it has done so. It keeps workers that can
// audit other workers' gradients, that speed up the all-reduce, or that the job
// needs for its minimum worker count.
func (s *WorkerSelector) releaseWorkersWithoutShare(active workerSet) bool {
	busy := lists.Where(active.workers, func(w Worker) bool {
		reason := s.diagnoseSpareReason(w, active.workers)
		canAudit := s.AuditsEnabled && reason != SlowLink && reason != SlowCores
		return !w.HasNoMicroBatches || canAudit
	})
	if len(busy) == len(active.workers) || len(busy) < s.MinWorkers {
		return false
	}
	if s.newWorkerSet(busy, s.baselineUsesLeaderReduce).TotalStepSeconds > maxToleratedSlowdownRatio*active.TotalStepSeconds {
		// Keep the workers without micro-batches, because they speed up the
		// all-reduce by summing chunks.
		return false
	}
	s.demoteLosers(lists.Where(active.workers, func(w Worker) bool { return !slices.Contains(busy, w) }), busy, 0)
	s.restartMeasurement()
	return true
}

// maybeBeginTrial starts a trial of another set of workers, if one is worth its
// cost. Its first choice is the set with the best predicted speedup, its second
// a retry of the spare workers if that is due, and its third an exploration of
// an unmeasured set. It requires a measured step time of the active workers.
func (s *WorkerSelector) maybeBeginTrial() {
	steps := max(minWindowSteps, min(windowStepsIfOverheadBound, int(minWindowDuration/s.baselineTiming.Total)))
	if s.LinkProbePending || s.StepsLeftInStage < 2*steps {
		return
	}
	s.nextCandidateSearchAt = s.Now + minWindowDuration/2
	active, baseline := s.baselineSet(), s.baselineTiming.Total.Seconds()
	if s.releaseWorkersWithoutShare(active) {
		active = s.baselineSet()
	}
	var best, toExplore workerSet
	bestSeconds, exploreSeconds := maxPredictedTimeRatioForTrial*baseline, math.Inf(1)
	for _, candidate := range s.candidateSets(active) {
		predicted := s.predictStepSeconds(candidate, active)
		_, known := s.findTrialResult(candidate)
		if predicted < bestSeconds {
			best, bestSeconds = candidate, predicted
		}
		isNearBaseline := predicted < clearSlowdownRatio*baseline && candidate.ComputeSeconds < baseline
		halvesWorkers := len(candidate.workers) == len(active.workers)/2
		isWorthExploring := !known && (isNearBaseline || halvesWorkers)
		if isWorthExploring && predicted < exploreSeconds {
			toExplore, exploreSeconds = candidate, predicted
		}
	}
	// The cost of an exploratory trial, in seconds, is the predicted slowdown
	// of its steps plus the cost of switching workers. A trial switches workers
	// twice, and each switch disturbs one step.
	cost := float64(max(0, exploreSeconds/baseline-1)*max(minWindowSteps*baseline, minWindowDuration.Seconds()/4)) + max(baseline/4, minTrialCostSeconds)
	canAffordExploration := cost < explorationTimeFraction*min((s.Now-s.lastExplorationAt).Seconds(), float64(s.StepsLeftInStage)*baseline)
	// An exploration must leave enough budget for the next retry of the spare workers, and enough
	// time to measure the baseline step time before that retry.
	leavesRoomForRetry := s.Now >= s.trialBudget.AvailableAt()+measurementBudgetRefillTime/2 && s.Now+untriedSpareRetryDelay < s.nextSpareRetryAt
	promisesLargeGain := significantChangeRatio*best.TotalStepSeconds < active.TotalStepSeconds
	hasBudget := s.Now >= s.trialBudget.AvailableAt()
	switch {
	case best.workers != nil && (promisesLargeGain || hasBudget):
		s.beginCandidateTrial(best, active, bestSeconds)
	case s.Now >= s.earliestSpareRetryTime():
		s.beginTrialWithSpares(active)
	case canAffordExploration && leavesRoomForRetry:
		s.lastExplorationAt = s.Now
		s.beginCandidateTrial(toExplore, active, exploreSeconds)
	}
}

func (s *WorkerSelector) beginCandidateTrial(candidate, active workerSet, predictedSeconds float64) {
	baseline := s.baselineTiming.Total.Seconds()
	t := workerSetTrial{maxAcceptedTimeRatio: maxStepTimeRatioToAcceptTrial, usesLeaderReduce: candidate.usesLeaderReduce}
	if 2*len(candidate.workers) <= len(active.workers) {
		t.maxAcceptedTimeRatio = maxToleratedSlowdownRatio
	}
	isLikelyToLose := predictedSeconds > clearSlowdownRatio*baseline
	transfersAreCheap := active.TotalStepSeconds-active.ComputeSeconds < minPredictedGainFraction*baseline
	t.pausedWorkersKeepState = isLikelyToLose || transfersAreCheap
	s.beginTrial(candidate.workers, t)
}

// isSpeedInDoubt reports whether a spare worker's speed should be measured
// again. That is so if the spare was never timed, or if its last time was
// clearly slower than its own best time or than an active worker's time. The
// cost model can judge any other spare without a trial.
func (s *WorkerSelector) isSpeedInDoubt(w Worker) bool {
	isSlowerThanItsBest := w.SecondsPerMicroBatch > significantChangeRatio*w.BestSecondsPerMicroBatch
	isClearlyFaster := func(a Worker) bool { return w.SecondsPerMicroBatch > significantChangeRatio*a.SecondsPerMicroBatch }
	return isSlowerThanItsBest || slices.ContainsFunc(s.workersWithRole(Active, PausedForTrial), isClearlyFaster)
}

// beginTrialWithSpares expires the measured worker speeds and the trial results that
// include spares. It then starts a trial that adds spare workers to the active
// set. Spares whose speed is not in doubt take part only once per
// trialResultTTL. A spare never takes part if it is partitioned, or if its
// link's delay exceeds a whole step.
func (s *WorkerSelector) beginTrialWithSpares(active workerSet) {
	s.lastSpareRetryAt, s.nextSpareRetryAt = s.Now, s.Now+max(minSpareRetryInterval, minStepsBetweenSpareRetries*s.baselineTiming.Total)
	if s.Now >= s.lastAllSparesRetryAt+trialResultTTL {
		s.lastAllSparesRetryAt = s.Now
	}
	spares := lists.Where(s.workersWithRole(Spare), func(w Worker) bool {
		needsRetry := s.isSpeedInDoubt(w) || s.lastAllSparesRetryAt == s.Now
		return needsRetry && w.Reachability != division.Partitioned && s.Batch.ComputePlusLinkDelaySeconds(w.Worker, 0) < s.baselineTiming.Total.Seconds()
	})
	slices.SortStableFunc(spares, func(a, b Worker) int {
		return cmp.Compare(s.roleRecordsByWorkerID[a.ID].demotedAt, s.roleRecordsByWorkerID[b.ID].demotedAt)
	})
	n := len(active.workers)
	spares = spares[:min(len(spares), max(maxWorkersToTryEverySetSize, n), max(0, s.MaxWorkers-n))]
	if len(spares) > 0 && s.baselineTiming.ComputeFraction() > minPredictedGainFraction {
		s.beginTrial(slices.Concat(active.workers, spares), workerSetTrial{maxAcceptedTimeRatio: maxStepTimeRatioToAcceptTrial, usesLeaderReduce: s.baselineUsesLeaderReduce, awaitsSpareSpeeds: true})
	}
}

// sparesCannotHelp reports whether a retry of spare workers should end early:
// the speeds of the spares have been measured and predict no speedup, or
// measuring them takes too long. Once all speeds are known, it clears the
// trial's awaitsSpareSpeeds flag.
func (s *WorkerSelector) sparesCannotHelp() bool {
	if slices.ContainsFunc(s.workersWithRole(OnTrial), func(w Worker) bool { return w.SpeedIsGuess }) {
		return s.Now-s.selectionChangedAt > 2*s.stateFetchTimeout()
	}
	s.currentTrial.awaitsSpareSpeeds = false
	all, active := s.selectedSet(), s.baselineSet()
	savesTooLittleCompute := all.ComputeSeconds > maxStepTimeRatioToAcceptTrial*active.ComputeSeconds
	slowsStepsDown := all.TotalStepSeconds > clearSlowdownRatio*s.baselineTiming.Total.Seconds()
	leavesWorkerWithoutShare := len(all.Plan) < len(all.workers)
	return savesTooLittleCompute || slowsStepsDown || leavesWorkerWithoutShare
}
