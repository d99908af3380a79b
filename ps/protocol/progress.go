package protocol

import (
	"slices"
	"time"

	"convoy/internal/numeric/tree"
)

// progress is how far the workers are with one step.
type progress struct {
	begun      time.Duration
	arithmetic time.Duration            // the longest that a worker has computed
	computed   map[string]time.Duration // by each
	heard      map[string]time.Duration // when a worker last sent something new
	done       map[string]bool          // workers that have sent their whole block
	busy       map[string]time.Duration // until when a worker needs for what else it was asked
	asked      map[string]time.Duration // when it was last asked
	again      map[string]*retry        // workers that were asked for lost results
	helped     map[string]bool          // workers whose blocks others were given too
}

// begin starts to watch the workers' progress with the step that c collects.
func (s *scheduler) begin(c *collection) {
	if s.collect != nil && s.collect.form != c.form { // another stage, whose steps take another time
		s.reserve.fleet, s.reserve.enough = nil, 0
		s.interval, s.publishedAt = 0, 0
		for _, w := range s.workers {
			w.speed = speed{}
		}
	}
	s.collect = c
	s.step = progress{
		begun: s.out.Now, heard: map[string]time.Duration{}, done: map[string]bool{}, busy: map[string]time.Duration{},
		computed: map[string]time.Duration{}, asked: map[string]time.Duration{}, again: map[string]*retry{}, helped: map[string]bool{},
	}
}

// restart notes that the results of the step so far were dropped.
func (s *scheduler) restart() { clear(s.step.done) }

// began is when workers could begin with the step: once the gradient before it had been
// sent, and the plan.
func (s *scheduler) began() time.Duration { return max(s.step.begun, s.lastSent(), s.plan.at) }

// received notes that a worker has sent something new, and measures it once its whole block
// is here. computed is how long it says that it has computed, or 0.
func (s *scheduler) received(id string, computed time.Duration) {
	s.step.heard[id], s.step.arithmetic = s.out.Now, max(s.step.arithmetic, computed)
	s.step.computed[id] = max(s.step.computed[id], computed)
	i := slices.IndexFunc(s.plan.assigned, func(a assignment) bool { return a.worker == id })
	if i < 0 || s.step.done[id] {
		return
	}
	a := s.plan.assigned[i]
	for _, n := range tree.Cover(a.low, a.high) {
		if !s.collect.has(id, n) {
			return
		}
	}
	s.step.done[id] = true
	if w := s.workers[id]; w != nil && s.step.helped[id] {
		w.speed.patience = min(w.speed.patience+1, maxPatience)
	}
	s.measure(a, computed)
}

// finished ends the step. Workers whose blocks helpers have computed meanwhile are measured
// too: they have taken at least until now.
func (s *scheduler) finished() {
	for id, at := range s.step.heard {
		s.waited[id] += s.out.Now - at
	}
	for _, a := range s.plan.assigned {
		if s.step.done[a.worker] {
			continue
		}
		if w := s.workers[a.worker]; w != nil && s.step.helped[a.worker] {
			w.speed.patience = max(w.speed.patience-1, 0)
		}
		if s.out.Now-s.began() > s.expected(a.worker, a.low, a.high) {
			s.measure(a, 0)
		}
	}
}

// request is a worker that computes a node, and when it should have sent it.
type request struct {
	worker string
	until  time.Duration
}

// planned returns the requests for a node that the plan makes.
func (s *scheduler) planned(n tree.Node) (all []request) {
	for _, a := range s.plan.assigned {
		if a.low <= n.Low && n.High <= a.high {
			all = append(all, request{a.worker, s.began() + s.patience(a.worker, s.expected(a.worker, a.low, a.high))})
		}
	}
	return all
}

// request has a worker compute a node beside its own block, or send it again.
func (s *scheduler) request(id string, n tree.Node) request {
	s.want(id, n, true)
	done := max(s.out.Now, s.free(id)) + s.expected(id, n.Low, n.High)
	s.step.busy[id], s.step.asked[id] = done, s.out.Now
	return request{id, s.out.Now + s.patience(id, done-s.out.Now)}
}

// free is when a worker should be done with all that it was asked for.
func (s *scheduler) free(id string) time.Duration {
	free := s.step.busy[id]
	for _, a := range s.plan.assigned {
		if a.worker == id && !s.step.done[id] {
			free = max(free, s.began()+s.expected(id, a.low, a.high))
		}
	}
	return free
}

// helper returns the worker that should be done first with a node, "" without one. It
// passes over those that except names and, with idle, those that have something to compute.
func (s *scheduler) helper(n tree.Node, idle bool, except func(id string) bool) string {
	best, at := "", time.Duration(0)
	for _, id := range s.eligible() {
		free := s.free(id)
		if except(id) || !s.workers[id].fits(n) || idle && (free > s.out.Now || s.owesBlock(id)) {
			continue
		}
		if done := max(s.out.Now, free) + s.expected(id, n.Low, n.High); best == "" || done < at {
			best, at = id, done
		}
	}
	return best
}

// owesBlock reports whether a worker has not sent all that the plan gives it.
func (s *scheduler) owesBlock(id string) bool {
	return !s.step.done[id] && slices.ContainsFunc(s.plan.assigned, func(a assignment) bool { return a.worker == id })
}
