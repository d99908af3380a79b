package protocol

import (
	"fmt"
	"slices"
	"time"

	"convoy/internal/lists"
	"convoy/ps/division"
)

const (
	// A fleet is measured for at least these steps and this long. The first steps do not count,
	// because shares follow the speeds only after them. A job's first fleet counts as proven sooner.
	probationSteps, settlingSteps = 7, 2
	probationTime                 = 3 * time.Second
	longerFrom                    = 1.04 // times the former step
)

// probation checks that new workers do not make the steps longer, whatever the estimate has missed:
// latency, a link that machines share, or a slow update.
type probation struct {
	fleet  []string // that steps are measured for
	steps  []cost
	spent  time.Duration
	proven *proven // nil until a fleet is measured
}

// proven is a fleet whose step is known, with all that is needed to return to it.
type proven struct {
	step     time.Duration
	reserve  reserve
	workers  []string
	assigned division.Plan
	central  bool
}

// judge takes a training step. If new workers have made the steps longer, it leaves them out from
// the step next on, and reports that.
func (s *scheduler) judge(c cost, next int) bool {
	p, r := &s.probation, &s.reserve
	if !slices.Equal(p.fleet, r.fleet) || r.sizing.trying {
		p.fleet, p.steps, p.spent = r.fleet, nil, 0
	}
	p.steps, p.spent = append(p.steps, c), p.spent+c.step
	whole := len(p.steps) >= probationSteps && p.spent >= probationTime
	if first := p.proven == nil && len(p.steps) > settlingSteps; !whole && !first {
		return false
	}
	step := middle(slices.Clone(p.steps[max(settlingSteps, len(p.steps)/3):])).step
	if whole {
		p.steps, p.spent = nil, 0
	}
	if newcomers := s.newcomers(); len(newcomers) > 0 && step.Seconds() > longerFrom*p.proven.step.Seconds() {
		for _, id := range newcomers {
			s.exclude(id, slower, fmt.Sprintf("a step took %.1f ms after it had joined, and %.1f ms before", 1000*step.Seconds(), 1000*p.proven.step.Seconds()))
		}
		s.revert(next)
		return true
	}
	p.proven = &proven{step: step, reserve: *r, workers: s.plan.workers, assigned: s.plan.assigned, central: s.team.central}
	z := &p.proven.reserve.sizing
	z.steps, z.spent, z.quick.steps = nil, 0, nil
	return false
}

// newcomers returns the workers that have joined the proven fleet, if the job can return to that.
func (s *scheduler) newcomers() []string {
	p, all := s.probation.proven, s.fleet()
	if p == nil || len(p.reserve.fleet) < s.reserve.sizing.least || slices.ContainsFunc(p.reserve.fleet, func(id string) bool { return !inOrder(all, id) }) {
		return nil
	}
	return lists.Where(s.reserve.fleet, func(id string) bool { return !inOrder(p.reserve.fleet, id) && s.workers[id].Hello.Ranges })
}

// revert returns to the proven fleet and its plan from a step on.
func (s *scheduler) revert(step int) {
	p, summed := s.probation.proven, s.reserve.summed
	for _, id := range p.reserve.fleet {
		delete(s.team.excluded, id)
	}
	s.reserve, s.team.central = p.reserve, p.central
	s.limitSummed(summed)
	s.replan(step, 0)
}
