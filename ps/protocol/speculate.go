package protocol

import (
	"time"

	"go.uber.org/zap"

	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
)

const (
	lateFactor  = 3 // times what a worker was expected to take
	lateFloor   = 100 * time.Millisecond
	maxPatience = 2                // the most times that lateFloor is doubled
	lateNotedAt = 10 * time.Second // between two lines of the log about one worker
)

// patience returns the time after which a worker counts as a straggler, given the expected
// time, which is 0 if unknown. The floor keeps a briefly busy machine from causing
// duplicate work. It is higher for a worker that has beaten its helpers before.
func (s *scheduler) patience(id string, expected time.Duration) time.Duration {
	if expected == 0 {
		return quietAfter
	}
	floor := lateFloor
	if w := s.workers[id]; w != nil {
		floor <<= w.speed.patience
	}
	return max(floor, lateFactor*expected)
}

// lateNode is a node of a worker's block that should have arrived.
type lateNode struct {
	tree.Node
	worker string
}

// late returns the nodes that are overdue.
func (s *scheduler) late() (all []lateNode) {
	for _, a := range s.plan.assigned {
		expected, began := s.expected(a.Worker, a.Blocks), s.began()
		if w := s.workers[a.Worker]; w != nil {
			began = max(began, w.since)
		}
		if s.step.done[a.Worker] || expected == 0 || !s.live.passed(began, s.patience(a.Worker, expected)) || s.queued(a.Worker) {
			continue
		}
		for _, n := range s.missing(a.Blocks) {
			all = append(all, lateNode{n, a.Worker})
		}
	}
	return all
}

// queued reports whether the links may be what holds up a worker: chunks still move, or the
// worker says that it waits for the gradient or has computed everything.
func (s *scheduler) queued(id string) bool {
	if !s.live.still(lateFloor) {
		return true
	}
	w := s.workers[id]
	return w != nil && (w.Heartbeat.Idle || int(w.Heartbeat.Step) < s.collect.step) &&
		!s.live.unheard(w, lateFloor) && !s.live.still(max(behindAfter, s.interval))
}

// missing are the largest nodes of some blocks of which nothing is here.
func (s *scheduler) missing(blocks []tree.Node) (nodes []tree.Node) {
	for _, n := range blocks {
		nodes = s.collect.missing(n, nodes)
	}
	return nodes
}

// helped notes that another worker computes a late node too.
func (s *scheduler) helped(late lateNode, helper string) {
	s.step.helped[late.worker] = true
	if w := s.workers[late.worker]; w != nil && s.out.Now >= w.lateNoted {
		w.lateNoted = s.out.Now + lateNotedAt
		s.out.Log(logs.Event("worker late", zap.Int("step", s.collect.step), zap.String("worker", late.worker)),
			"step %d: %s is late with micro-batches %v after %v; %s computes them too",
			s.collect.step, late.worker, late.Node, (s.out.Now - s.step.begun).Round(time.Millisecond), helper)
	}
}

// speculate mitigates stragglers: it gives their overdue blocks to idle workers
// too. The first result wins.
func (l *leader) speculate() {
	for _, late := range l.schedule.late() {
		if helper := l.checks.speculate(late.Node); helper != "" {
			l.schedule.helped(late, helper)
		}
		l.schedule.recall(late.worker)
	}
}
