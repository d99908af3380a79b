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
	// Up to smallSetSize, sets of every size are considered, and all spares are tried together.
	smallSetSize = 8
	// maxPredictedTimeRatio is the ratio to the baseline that a prediction must reach.
	maxPredictedTimeRatio = 0.93
	// Other sets are explored with explorationTimeFraction of the time, because the estimate may be wrong.
	explorationTimeFraction, minTrialCostSeconds = 0.01, 0.1 // seconds
	// trialResultTTL is how long a measured set is not explored again.
	trialResultTTL = 5 * time.Minute
)

// A workerSet has workers that may compute together, sorted by ID.
type workerSet struct {
	workers        []Worker
	usesLeaderSums bool
	division.StepEstimate
}

// A trialResult is the measured step of a set.
type trialResult struct {
	workerSet
	measuredSeconds, baselineSeconds float64 // seconds; baseline is the active workers' step at that time
	measuredAt                       time.Duration
}

func (s *Selector) newWorkerSet(workers []Worker, preferLeaderSums bool) workerSet {
	workers = slices.SortedFunc(slices.Values(workers), func(a, b Worker) int { return cmp.Compare(a.ID, b.ID) })
	plain := lists.Map(workers, func(w Worker) division.Worker { return w.Worker })
	preferLeaderSums = preferLeaderSums && division.HasFewChunkOwners(plain)
	return workerSet{workers, preferLeaderSums, s.Batch.EstimateStep(plain, preferLeaderSums || s.LeaderSums)}
}

func (s *Selector) baselineSet() workerSet {
	return s.newWorkerSet(s.workersWithRole(Active, Paused), s.activeUseLeaderSums)
}
func (s *Selector) selectedSet() workerSet {
	return s.newWorkerSet(s.workersWithRole(Active, OnTrial), s.PrefersLeaderSums())
}

func (a workerSet) equal(b workerSet) bool {
	return a.usesLeaderSums == b.usesLeaderSums && slices.EqualFunc(a.workers, b.workers, func(v, w Worker) bool { return v.ID == w.ID })
}

func (s *Selector) recordTrialResult(measured workerSet, stepTime time.Duration) {
	s.trialResults = slices.DeleteFunc(s.trialResults, func(r trialResult) bool { return r.equal(measured) || s.Now-r.measuredAt > trialResultTTL })
	s.trialResults = append(s.trialResults, trialResult{measured, stepTime.Seconds(), s.baseline.Total.Seconds(), s.Now})
}

// findTrialResult returns a set's result, unless that is old, or the set's links or speeds have changed.
func (s *Selector) findTrialResult(c workerSet) (r trialResult, known bool) {
	r = lists.Find(s.trialResults, func(r trialResult) bool {
		return r.equal(c) && s.Now-r.measuredAt < trialResultTTL && !differSignificantly(r.StepSeconds, c.StepSeconds)
	})
	return r, r.measuredSeconds > 0
}

// isResultCurrent reports whether a result overrules the estimate. Steps show if active workers change, but nothing
// shows that of spares, so their results last only until the next retry.
func (s *Selector) isResultCurrent(r trialResult) bool {
	hasSpares := slices.ContainsFunc(r.workers, func(w Worker) bool { return s.State(w.ID).Role != Active })
	return r.measuredAt >= s.lastRetryAt || !hasSpares && s.Now-r.measuredAt < trialResultTTL
}

// predictStepSeconds returns the seconds of a set's step. The estimate misses latency, updates and shared cores. Its
// error is interpolated between the measured sets with the nearest sizes, and halves towards no workers.
func (s *Selector) predictStepSeconds(c, active workerSet) float64 {
	if r, known := s.findTrialResult(c); known && s.isResultCurrent(r) {
		return r.measuredSeconds
	}
	var below, above trialResult
	for _, r := range append(slices.Clip(s.trialResults), trialResult{workerSet: active, measuredSeconds: s.baseline.Total.Seconds(), measuredAt: s.Now}) {
		switch n := len(r.workers); {
		case !s.isResultCurrent(r):
		case n <= len(c.workers) && n >= len(below.workers):
			below = r
		case n > len(c.workers) && (above.measuredSeconds == 0 || n <= len(above.workers)):
			above = r
		}
	}
	estimateError := below.measuredSeconds - below.StepSeconds
	if below.measuredSeconds == 0 {
		estimateError = float64((above.measuredSeconds - above.StepSeconds) / 2)
	}
	if above.measuredSeconds > 0 {
		part := float64(len(c.workers)-len(below.workers)) / float64(len(above.workers)-len(below.workers))
		estimateError += float64(part * (above.measuredSeconds - above.StepSeconds - estimateError))
	}
	return c.StepSeconds + max(0, estimateError)
}

// candidateSets returns the sets that may be best. For each limit on the links, they have the fastest
// workers. The workers beside the leader need no link, and are considered by themselves too.
func (s *Selector) candidateSets(active workerSet) (all []workerSet) {
	workers := s.sortWithSwitchPenalty(s.workersWithRole(Active, Spare), func(w Worker) float64 {
		if s.baseline.ComputeFraction() < 1-maxPredictedTimeRatio { // such speeds are mostly noise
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
	for _, pool := range append(pools, s.rankByShareTime(workers)) {
		all = append(all, s.prefixSets(pool, false)...)
		if slices.ContainsFunc(pool, func(w Worker) bool { return w.Reachability == division.OutboundOnly }) {
			all = append(all, s.prefixSets(pool, true)...)
		}
	}
	return slices.DeleteFunc(all, active.equal)
}

// prefixSets returns sets of a pool's first workers. It skips a set if a smaller one is as good by all estimates.
func (s *Selector) prefixSets(pool []Worker, preferLeaderSums bool) (all []workerSet) {
	largest := min(len(pool), s.MaxWorkers, 2*s.UsefulWorkers)
	sizes := []int{s.MinWorkers, s.countWithRole(Active), largest}
	for n := s.MinWorkers; n <= largest; n++ {
		if n > smallSetSize && bits.OnesCount(uint(n)) > 1 && !slices.Contains(sizes, n) {
			continue
		}
		c := s.newWorkerSet(pool[:n], preferLeaderSums)
		if !slices.ContainsFunc(all, func(o workerSet) bool {
			return c.StepSeconds > maxTrialTimeRatio*o.StepSeconds && c.ComputeSeconds > maxTrialTimeRatio*o.ComputeSeconds
		}) {
			all = append(all, c)
		}
	}
	return all
}

// releaseWorkersWithoutShare makes spares of the active workers that have no share, unless they help to sum or to audit.
func (s *Selector) releaseWorkersWithoutShare(active workerSet) bool {
	busy := lists.Where(active.workers, func(w Worker) bool {
		why := s.diagnoseSpareReason(w, active.workers)
		return !w.HasNoShare || s.Audits && why != SlowLink && why != SlowCores
	})
	if len(busy) == len(active.workers) || len(busy) < s.MinWorkers || s.newWorkerSet(busy, s.activeUseLeaderSums).StepSeconds > maxTieTimeRatio*active.StepSeconds {
		return false
	}
	s.demoteLosers(lists.Where(active.workers, func(w Worker) bool { return !slices.Contains(busy, w) }), busy, 0)
	s.restartMeasurement()
	return true
}

// maybeBeginTrial begins the next trial, if one is worth its cost.
func (s *Selector) maybeBeginTrial() {
	steps := max(minWindowSteps, min(overheadBoundWindowSteps, int(minWindowDuration/s.baseline.Total)))
	if s.Probing || s.StepsLeft < 2*steps {
		return
	}
	s.nextProposalAt = s.Now + minWindowDuration/2
	active, baseline := s.baselineSet(), s.baseline.Total.Seconds()
	if s.releaseWorkersWithoutShare(active) {
		active = s.baselineSet()
	}
	var best, toExplore workerSet
	bestSeconds, exploreSeconds := maxPredictedTimeRatio*baseline, math.Inf(1)
	for _, c := range s.candidateSets(active) {
		predicted := s.predictStepSeconds(c, active)
		_, known := s.findTrialResult(c)
		if predicted < bestSeconds {
			best, bestSeconds = c, predicted
		}
		near := predicted < clearSlowdownRatio*baseline && c.ComputeSeconds < baseline
		if doubtful := near || len(c.workers) == len(active.workers)/2; !known && doubtful && predicted < exploreSeconds {
			toExplore, exploreSeconds = c, predicted
		}
	}
	// A trial changes the workers twice, which disturbs a step each time.
	cost := float64(max(0, exploreSeconds/baseline-1)*max(minWindowSteps*baseline, minWindowDuration.Seconds()/4)) + max(baseline/4, minTrialCostSeconds)
	calm := s.Now >= s.trialBudget.AvailableAt()+budgetRefillTime/2 && s.Now+firstRetryDelay < s.nextRetryAt // the next retry needs its budget and a baseline
	switch {
	case best.workers != nil && (staleTimeRatio*best.StepSeconds < active.StepSeconds || s.Now >= s.trialBudget.AvailableAt()):
		s.beginCandidateTrial(best, active, bestSeconds)
	case s.Now >= s.earliestRetryTime():
		s.retrySpares(active)
	case cost < explorationTimeFraction*min((s.Now-s.lastExplorationAt).Seconds(), float64(s.StepsLeft)*baseline) && calm:
		s.lastExplorationAt = s.Now
		s.beginCandidateTrial(toExplore, active, exploreSeconds)
	}
}

func (s *Selector) beginCandidateTrial(c, active workerSet, predicted float64) {
	baseline := s.baseline.Total.Seconds()
	t := trial{maxTimeRatio: maxTrialTimeRatio, usesLeaderSums: c.usesLeaderSums}
	if 2*len(c.workers) <= len(active.workers) {
		t.maxTimeRatio = maxTieTimeRatio
	}
	t.pausedKeepState = predicted > clearSlowdownRatio*baseline || active.StepSeconds-active.ComputeSeconds < (1-maxPredictedTimeRatio)*baseline
	s.beginTrial(c.workers, t)
}

// isSpeedInDoubt reports whether a spare was never timed, or was slower than it has been or than an active
// worker is. The estimate can judge any other spare.
func (s *Selector) isSpeedInDoubt(w Worker) bool {
	return w.SecondsPerMicroBatch > staleTimeRatio*w.BestSecondsPerMicroBatch || slices.ContainsFunc(s.workersWithRole(Active, Paused), func(a Worker) bool { return w.SecondsPerMicroBatch > staleTimeRatio*a.SecondsPerMicroBatch })
}

// retrySpares lets the speeds and results expire, and tries spares together with the active workers. Spares whose
// speed is not in doubt are tried seldom, and none is tried if its link takes longer than a step.
func (s *Selector) retrySpares(active workerSet) {
	s.lastRetryAt, s.nextRetryAt = s.Now, s.Now+max(minRetryInterval, minStepsBetweenRetries*s.baseline.Total)
	if s.Now >= s.lastFullRetryAt+trialResultTTL {
		s.lastFullRetryAt = s.Now
	}
	spares := lists.Where(s.workersWithRole(Spare), func(w Worker) bool {
		due := s.isSpeedInDoubt(w) || s.lastFullRetryAt == s.Now
		return due && w.Reachability != division.Partitioned && s.Batch.SecondsWithLinkDelay(w.Worker, 0) < s.baseline.Total.Seconds()
	})
	slices.SortStableFunc(spares, func(a, b Worker) int { return cmp.Compare(s.trackers[a.ID].demotedAt, s.trackers[b.ID].demotedAt) })
	n := len(active.workers)
	if spares = spares[:min(len(spares), max(smallSetSize, n), max(0, s.MaxWorkers-n))]; len(spares) > 0 && s.baseline.ComputeFraction() > 1-maxPredictedTimeRatio {
		s.beginTrial(slices.Concat(active.workers, spares), trial{maxTimeRatio: maxTrialTimeRatio, usesLeaderSums: s.activeUseLeaderSums, awaitsSpareSpeeds: true})
	}
}

// sparesCannotHelp reports whether the workers on trial have shown their speeds, and are not worth more steps.
func (s *Selector) sparesCannotHelp() bool {
	if slices.ContainsFunc(s.workersWithRole(OnTrial), func(w Worker) bool { return w.SpeedIsGuess }) {
		return s.Now-s.selectionChangedAt > 2*s.stateFetchTimeout()
	}
	s.trial.awaitsSpareSpeeds = false
	all, active := s.selectedSet(), s.baselineSet()
	return all.ComputeSeconds > maxTrialTimeRatio*active.ComputeSeconds || all.StepSeconds > clearSlowdownRatio*s.baseline.Total.Seconds() || len(all.Plan) < len(all.workers)
}
