package protocol

import (
	"cmp"
	"slices"
	"time"

	"convoy/internal/numeric/tree"
)

// A round of local steps is a step that may take many minutes. Hellos go on meanwhile, so silence
// is judged as always. But what a worker has begun is worth keeping, and limits on its computation
// must follow from measurements, never from a constant.

const (
	// gatherFor is how long the first round waits for workers that still load the job.
	gatherFor = 5 * time.Second
	// unmeasuredFor is how long a round counts as under way while no worker has been measured.
	unmeasuredFor = time.Hour
)

// inRound reports whether a step is being collected, and is a round.
func (s *scheduler) inRound(step int) bool {
	return s.job.Recipe.Local() && s.collect != nil && s.collect.step == step && !s.evaluates()
}

// gathering returns how many workers the first plan waits for, of which some are ready. Otherwise
// the first one to be ready would compute the whole round.
func (s *scheduler) gathering(ready int) (workers int) {
	if ready == 0 {
		s.plan.unready = s.out.Now
	}
	if !s.job.Recipe.Local() || s.out.Now-s.plan.unready >= gatherFor {
		return 0
	}
	for id, w := range s.workers {
		if s.isFit(id) && !w.Heartbeat.Ready {
			workers++
		}
	}
	return ready + workers
}

// mend changes the plan within a round, for workers that have come or gone. One that was silent for
// a moment gets its blocks back.
func (s *scheduler) mend(ids []string, step int) {
	if s.plan.begun == nil {
		s.plan.begun = s.plan.assigned
	}
	workers, _ := s.rate(ids, step)
	s.revise(step) // a new worker must be an owner before it can help
	s.setPlan(ids, s.batch().RepairPlan(s.plan.begun, workers), step)
}

// roundTakes is the longest that a worker may take for all of the step if that is a round, else 0.
func (s *scheduler) roundTakes(id string) time.Duration {
	if !s.inRound(s.collect.step) {
		return 0
	}
	return cmp.Or(lateFactor*s.expected(id, []tree.Node{s.collect.root()}), unmeasuredFor)
}

// finishesRound reports whether a worker still computes an earlier round, and may well do so since
// some time. It can help after that.
func (s *scheduler) finishesRound(since time.Duration) bool {
	for id, w := range s.workers {
		if s.isFit(id) && w.Heartbeat.Ready && !w.Heartbeat.Idle && int(w.Heartbeat.Step) < s.collect.step && s.out.Now-since < s.roundTakes(id) {
			return true
		}
	}
	return false
}

// RoundInProgress reports whether workers compute a round that is not overdue. It is false unless this
// replica leads.
func (m *Machine) RoundInProgress() bool {
	if !m.awaitsWorkers() {
		return false
	}
	s := &m.lead.schedule
	return slices.ContainsFunc(s.plan.workers, func(id string) bool {
		w := s.workers[id]
		return s.isHealthy(id) && !w.Heartbeat.Idle && m.out.Now-s.began() < s.roundTakes(id)
	})
}
