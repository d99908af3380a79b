package protocol

import (
	"slices"
	"time"

	"convoy/internal/numeric/tree"
	"convoy/ps/division"
)

// progress is how far the workers are with one step.
type progress struct {
	begun      time.Duration
	held       bool                     // it has waited for the measurement of a link
	arithmetic time.Duration            // the longest that a worker has computed
	each       time.Duration            // the longest that an example has taken
	computed   map[string]time.Duration // by worker: its compute time in this step
	heard      map[string]time.Duration // when a worker last sent something new
	done       map[string]bool          // workers that have sent their whole block
	busy       map[string]time.Duration // by worker: when it should finish the work requested beyond its plan
	asked      map[string]time.Duration // when it was last asked
	again      map[string]*retry        // workers that were asked for lost results
	helped     map[string]bool          // stragglers whose blocks were also given to other workers
}

// begin starts to watch the workers' progress with the step that c collects.
func (s *scheduler) begin(c *collection) {
	if s.collect != nil && s.collect.form != c.form {
		s.interval, s.publishedAt = 0, 0
	}
	s.enter(c.form)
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

// computingFor is for how long workers have had their blocks of the step. Unlike began, it ignores
// plans that change only the all-reduce, as one does that takes a helper's result.
func (s *scheduler) computingFor() time.Duration {
	return s.out.Now - max(s.step.begun, s.lastSent(), s.plan.divided)
}

// received notes that a worker has sent something new of a node, and measures it once its whole share
// is here. computed is how long it says that it has computed, or 0.
func (s *scheduler) received(id string, n tree.Node, computed time.Duration) {
	s.step.heard[id], s.step.arithmetic = s.out.Now, max(s.step.arithmetic, computed)
	s.step.computed[id] = max(s.step.computed[id], computed)
	a := division.Share{Worker: id, Blocks: s.plan.assigned.BlocksOf(id)}
	if s.collect.of(id, n) != nil { // computed may include other nodes, so this is an upper bound
		s.step.each = max(s.step.each, computed/time.Duration(s.collect.examples(n)))
	}
	if a.Blocks == nil || s.step.done[id] || slices.ContainsFunc(a.Blocks, func(b tree.Node) bool { return !s.collect.has(id, b) }) {
		return
	}
	s.step.done[id] = true
	if w := s.workers[id]; w != nil {
		w.speed.overtaken = false
		if s.step.helped[id] {
			w.speed.patience = min(w.speed.patience+1, maxPatience)
		}
	}
	s.measure(a, s.step.computed[id]) // its last node need not arrive last
}

// finished ends the step. Workers whose blocks helpers have computed meanwhile are measured
// too: they have taken at least until now.
func (s *scheduler) finished() {
	if !s.evaluates() {
		s.lastStep = s.out.Now - max(s.step.begun, s.plan.divided)
	}
	for id, at := range s.step.heard {
		s.waited[id] += s.out.Now - at
	}
	for _, a := range s.plan.assigned {
		if s.step.done[a.Worker] {
			continue
		}
		if s.computingFor() > s.expected(a.Worker, a.Blocks) {
			s.measure(a, 0)
		}
		if w := s.workers[a.Worker]; w != nil && s.step.helped[a.Worker] {
			w.speed.patience, w.speed.overtaken = max(w.speed.patience-1, 0), true
		}
	}
}

// request is a worker that computes a node, and when it should have sent it.
type request struct {
	worker string
	until  time.Duration
	blind  bool // no speed was known
}

// inTime reports whether a worker may still answer a request in time.
func (s *scheduler) inTime(r request) bool {
	return s.out.Now < r.until || r.blind && s.out.Now < r.until+s.roundTakes(r.worker) || s.queued(r.worker)
}

// planned returns the requests for a node that the plan makes.
func (s *scheduler) planned(n tree.Node) (all []request) {
	for _, a := range s.plan.assigned {
		if slices.ContainsFunc(a.Blocks, func(b tree.Node) bool { return b.Low <= n.Low && n.High <= b.High }) {
			takes := s.expected(a.Worker, a.Blocks)
			all = append(all, request{a.Worker, s.began() + s.patience(a.Worker, takes), takes == 0})
		}
	}
	return all
}

// request tells a worker to compute a node in addition to its own block, or to send it again.
func (s *scheduler) request(id string, n tree.Node) request {
	s.want(id, n, true)
	takes := s.expected(id, []tree.Node{n})
	done := max(s.out.Now, s.free(id)) + takes
	s.step.busy[id], s.step.asked[id] = done, s.out.Now
	return request{id, s.out.Now + s.patience(id, done-s.out.Now), takes == 0}
}

// free is when a worker should be done with all that it was asked for.
func (s *scheduler) free(id string) time.Duration {
	free := s.step.busy[id]
	for _, a := range s.plan.assigned {
		if a.Worker == id && !s.step.done[id] {
			free = max(free, s.began()+s.expected(id, a.Blocks))
		}
	}
	return free
}

// helper returns the worker that should be done first with a node, "" without one. It skips
// those that except names and, with idle, those that have something to compute.
func (s *scheduler) helper(n tree.Node, idle bool, except func(id string) bool) string {
	best, at := "", time.Duration(0)
	for _, id := range s.eligible() {
		free := s.free(id)
		if except(id) || idle && inOrder(s.plan.sampled, id) || !s.workers[id].fits(n) || idle && (free > s.out.Now || s.owesBlock(id)) {
			continue
		}
		if done := max(s.out.Now, free) + s.expected(id, []tree.Node{n}); best == "" || done < at {
			best, at = id, done
		}
	}
	return best
}

// owesBlock reports whether a worker has not sent all that the plan gives it.
func (s *scheduler) owesBlock(id string) bool {
	return !s.step.done[id] && s.plan.assigned.BlocksOf(id) != nil
}
