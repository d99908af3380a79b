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
	// Up to fewWorkers, sets of every size are considered, and all spares are tried together.
	fewWorkers = 8
	// promising is the ratio to the baseline that a prediction must reach.
	promising = 0.93
	// Other sets are explored with exploreShare of the time, because the estimate may be wrong.
	exploreShare, minTrialCost = 0.01, 0.1 // seconds
	// resultsLast is how long a measured set is not explored again.
	resultsLast = 5 * time.Minute
)

// A set has workers that may compute together, sorted by ID.
type set struct {
	workers []Worker
	central bool
	division.Estimate
}

// A result is the measured step of a set.
type result struct {
	set
	took, baseline float64 // seconds; baseline is the active workers' step at that time
	at             time.Duration
}

func (s *Selector) setOf(workers []Worker, central bool) set {
	workers = slices.SortedFunc(slices.Values(workers), func(a, b Worker) int { return cmp.Compare(a.ID, b.ID) })
	plain := lists.Map(workers, func(w Worker) division.Worker { return w.Worker })
	central = central && division.FewOwners(plain)
	return set{workers, central, s.Batch.Estimate(plain, central || s.LeaderSums)}
}

func (s *Selector) activeSet() set { return s.setOf(s.with(Active, Paused), s.central) }
func (s *Selector) wantedSet() set { return s.setOf(s.with(Active, OnTrial), s.PrefersLeaderSums()) }

func (a set) equal(b set) bool {
	return a.central == b.central && slices.EqualFunc(a.workers, b.workers, func(v, w Worker) bool { return v.ID == w.ID })
}

func (s *Selector) record(measured set, took time.Duration) {
	s.results = slices.DeleteFunc(s.results, func(r result) bool { return r.equal(measured) || s.Now-r.at > resultsLast })
	s.results = append(s.results, result{measured, took.Seconds(), s.baseline.Total.Seconds(), s.Now})
}

// resultOf returns a set's result, unless that is old, or the set's links or speeds have changed.
func (s *Selector) resultOf(c set) (r result, known bool) {
	r = lists.Find(s.results, func(r result) bool { return r.equal(c) && s.Now-r.at < resultsLast && !differ(r.Seconds, c.Seconds) })
	return r, r.took > 0
}

// current reports whether a result overrules the estimate. Steps show if active workers change, but nothing
// shows that of spares, so their results last only until the next retry.
func (s *Selector) current(r result) bool {
	hasSpares := slices.ContainsFunc(r.workers, func(w Worker) bool { return s.State(w.ID).Role != Active })
	return r.at >= s.retriedAt || !hasSpares && s.Now-r.at < resultsLast
}

// predict returns the seconds of a set's step. The estimate misses latency, updates and shared cores. Its
// error is interpolated between the measured sets with the nearest sizes, and halves towards no workers.
func (s *Selector) predict(c, active set) float64 {
	if r, known := s.resultOf(c); known && s.current(r) {
		return r.took
	}
	var below, above result
	for _, r := range append(slices.Clip(s.results), result{set: active, took: s.baseline.Total.Seconds(), at: s.Now}) {
		switch n := len(r.workers); {
		case !s.current(r):
		case n <= len(c.workers) && n >= len(below.workers):
			below = r
		case n > len(c.workers) && (above.took == 0 || n <= len(above.workers)):
			above = r
		}
	}
	missed := below.took - below.Seconds
	if below.took == 0 {
		missed = float64((above.took - above.Seconds) / 2)
	}
	if above.took > 0 {
		part := float64(len(c.workers)-len(below.workers)) / float64(len(above.workers)-len(below.workers))
		missed += float64(part * (above.took - above.Seconds - missed))
	}
	return c.Seconds + max(0, missed)
}

// candidates returns the sets that may be best. For each limit on the links, they have the fastest
// workers. The workers beside the leader need no link, and are considered by themselves too.
func (s *Selector) candidates(active set) (all []set) {
	workers := s.sortedBy(s.with(Active, Spare), func(w Worker) float64 {
		if s.baseline.ComputeFraction() < 1-promising { // such speeds are mostly noise
			return 1
		}
		return w.SecondsPerMicroBatch
	})
	pools := [][]Worker{lists.Where(workers, func(w Worker) bool { return w.OnLeaderHost })}
	limits := lists.Map(workers, func(w Worker) float64 { return s.Batch.Slowness(w.Worker) })
	for limit := math.Inf(1); limit > slices.Min(limits); {
		pools = append(pools, lists.Where(workers, func(w Worker) bool {
			return s.Batch.Slowness(w.Worker) < limit && w.Reachability != division.Partitioned
		}))
		limit = slices.Max(lists.Where(limits, func(l float64) bool { return l < limit })) / muchSlower
	}
	for _, pool := range append(pools, s.ranked(workers)) {
		all = append(all, s.prefixes(pool, false)...)
		if slices.ContainsFunc(pool, func(w Worker) bool { return w.Reachability == division.OutboundOnly }) {
			all = append(all, s.prefixes(pool, true)...)
		}
	}
	return slices.DeleteFunc(all, active.equal)
}

// prefixes returns sets of a pool's first workers. It skips a set if a smaller one is as good by all estimates.
func (s *Selector) prefixes(pool []Worker, central bool) (all []set) {
	largest := min(len(pool), s.MaxWorkers, 2*s.UsefulWorkers)
	sizes := []int{s.MinWorkers, s.count(Active), largest}
	for n := s.MinWorkers; n <= largest; n++ {
		if n > fewWorkers && bits.OnesCount(uint(n)) > 1 && !slices.Contains(sizes, n) {
			continue
		}
		c := s.setOf(pool[:n], central)
		if !slices.ContainsFunc(all, func(o set) bool { return c.Seconds > faster*o.Seconds && c.Arithmetic > faster*o.Arithmetic }) {
			all = append(all, c)
		}
	}
	return all
}

// release makes spares of the active workers that have no share, unless they help to sum or to audit.
func (s *Selector) release(active set) bool {
	busy := lists.Where(active.workers, func(w Worker) bool {
		why := s.blame(w, active.workers)
		return !w.HasNoShare || s.Audits && why != SlowLink && why != SlowCores
	})
	if len(busy) == len(active.workers) || len(busy) < s.MinWorkers || s.setOf(busy, s.central).Seconds > asFast*active.Seconds {
		return false
	}
	s.demote(lists.Where(active.workers, func(w Worker) bool { return !slices.Contains(busy, w) }), busy, 0)
	s.restart()
	return true
}

// propose begins the next trial, if one is worth its cost.
func (s *Selector) propose() {
	steps := max(windowSteps, min(trivialSteps, int(windowTime/s.baseline.Total)))
	if s.Probing || s.StepsLeft < 2*steps {
		return
	}
	s.proposeAt = s.Now + windowTime/2
	active, baseline := s.activeSet(), s.baseline.Total.Seconds()
	if s.release(active) {
		active = s.activeSet()
	}
	var best, other set
	shortest, cheapest := promising*baseline, math.Inf(1)
	for _, c := range s.candidates(active) {
		predicted := s.predict(c, active)
		_, known := s.resultOf(c)
		if predicted < shortest {
			best, shortest = c, predicted
		}
		near := predicted < muchSlower*baseline && c.Arithmetic < baseline
		if doubtful := near || len(c.workers) == len(active.workers)/2; !known && doubtful && predicted < cheapest {
			other, cheapest = c, predicted
		}
	}
	// A trial changes the workers twice, which disturbs a step each time.
	cost := float64(max(0, cheapest/baseline-1)*max(windowSteps*baseline, windowTime.Seconds()/4)) + max(baseline/4, minTrialCost)
	calm := s.Now >= s.budget.AvailableAt()+budgetSpan/2 && s.Now+firstRetry < s.retryAt // the next retry needs its budget and a baseline
	switch {
	case best.workers != nil && (changed*best.Seconds < active.Seconds || s.Now >= s.budget.AvailableAt()):
		s.try(best, active, shortest)
	case s.Now >= s.nextRetry():
		s.retry(active)
	case cost < exploreShare*min((s.Now-s.exploredAt).Seconds(), float64(s.StepsLeft)*baseline) && calm:
		s.exploredAt = s.Now
		s.try(other, active, cheapest)
	}
}

func (s *Selector) try(c, active set, predicted float64) {
	baseline := s.baseline.Total.Seconds()
	t := trial{accepts: faster, central: c.central}
	if 2*len(c.workers) <= len(active.workers) {
		t.accepts = asFast
	}
	t.keepsStates = predicted > muchSlower*baseline || active.Seconds-active.Arithmetic < (1-promising)*baseline
	s.begin(c.workers, t)
}

// mayBeFaster reports whether a spare was never timed, or was slower than it has been or than an active
// worker is. The estimate can judge any other spare.
func (s *Selector) mayBeFaster(w Worker) bool {
	return w.SecondsPerMicroBatch > changed*w.BestSecondsPerMicroBatch || slices.ContainsFunc(s.with(Active, Paused), func(a Worker) bool { return w.SecondsPerMicroBatch > changed*a.SecondsPerMicroBatch })
}

// retry lets the speeds and results expire, and tries spares together with the active workers. Spares whose
// speed is not in doubt are tried seldom, and none is tried if its link takes longer than a step.
func (s *Selector) retry(active set) {
	s.retriedAt, s.retryAt = s.Now, s.Now+max(retryEvery, retrySteps*s.baseline.Total)
	if s.Now >= s.triedAllAt+resultsLast {
		s.triedAllAt = s.Now
	}
	spares := lists.Where(s.with(Spare), func(w Worker) bool {
		due := s.mayBeFaster(w) || s.triedAllAt == s.Now
		return due && w.Reachability != division.Partitioned && s.Batch.Takes(w.Worker, 0) < s.baseline.Total.Seconds()
	})
	slices.SortStableFunc(spares, func(a, b Worker) int { return cmp.Compare(s.members[a.ID].triedAt, s.members[b.ID].triedAt) })
	n := len(active.workers)
	if spares = spares[:min(len(spares), max(fewWorkers, n), max(0, s.MaxWorkers-n))]; len(spares) > 0 && s.baseline.ComputeFraction() > 1-promising {
		s.begin(slices.Concat(active.workers, spares), trial{accepts: faster, central: s.central, timesSpares: true})
	}
}

// sparesCannotHelp reports whether the workers on trial have shown their speeds, and are not worth more steps.
func (s *Selector) sparesCannotHelp() bool {
	if slices.ContainsFunc(s.with(OnTrial), func(w Worker) bool { return w.SpeedIsGuess }) {
		return s.Now-s.changedAt > 2*s.fetchLimit()
	}
	s.trial.timesSpares = false
	all, active := s.wantedSet(), s.activeSet()
	return all.Arithmetic > faster*active.Arithmetic || all.Seconds > muchSlower*s.baseline.Total.Seconds() || len(all.Plan) < len(all.workers)
}
