package protocol

import (
	"math"
	"slices"

	"convoy/cluster/state"
	"convoy/gradient"
)

// A worker in reserve usually stands by: it keeps the job loaded, but has no state and takes no
// gradients. To replace a lost worker it fetches the state. It follows the job instead while it
// may soon be needed, and then also owns chunks of an all-reduce.

// setStandby revises the plan if other workers stand by from a step on. Those of earlier releases
// cannot. Call eligible first.
func (s *scheduler) setStandby(step int) {
	r := &s.reserve
	// Steps may be much quicker than a fetch of the state, which can catch up with only a few.
	holders, fetchers := s.holders(step, math.MaxInt), s.holders(step, state.MaxAhead)
	follows := func(id string, rank int) bool {
		h := s.workers[id].Hello
		return !h.Ranges || rank < fetchers || rank < holders && h.Ready && !s.standsBy(id)
	}
	var ids []string
	for i, id := range r.resting {
		if !follows(id, len(r.fleet)-len(r.resting)+i) {
			ids = append(ids, id)
		}
	}
	for id, w := range s.workers { // those that still load the job need not fetch the state
		if !w.Hello.Ready && !w.Hello.Reserve && s.isFit(id) && !follows(id, len(r.fleet)) {
			ids = append(ids, id)
		}
	}
	for id, e := range s.team.excluded {
		if s.team.leavesOut(id) && !e.follows {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	if ids = slices.Compact(ids); !slices.Equal(ids, s.plan.standby) {
		s.revise(step)
		s.plan.standby = ids
	}
}

func (s *scheduler) standsBy(id string) bool { return inOrder(s.plan.standby, id) }

// holders is how many workers should hold the state at a step. The workers of the next stage do
// if it begins within some steps, and the gradients until then are smaller than the parameters.
func (s *scheduler) holders(step, within int) int {
	r, recipe, form := &s.reserve, &s.job.Recipe, s.forms().At(step)
	n := r.keeps()
	switch {
	case s.sharesFeatures(form):
		return maxWorkers
	case r.sizing.owning:
		n = max(n, 2*r.sizing.useful)
	case r.sizing.trying:
		n = max(n, r.sizing.useful)
	}
	stage := recipe.StageAt(step)
	left := stage.End - s.job.Sequence.TrainingBefore(step)
	switch {
	case stage.Index+1 >= len(recipe.Stages) || left > min(within, form.Params/form.Len(recipe.Batch)):
		return n
	case s.sharesFeatures(s.forms().Of(stage.Index + 1)):
		return maxWorkers
	}
	return max(n, r.sizing.useful)
}

// sharesFeatures reports whether a stage has frozen layers at the input, and no published step
// yet. All workers that hold the state compute those layers' features before that step.
func (s *scheduler) sharesFeatures(form *gradient.Form) bool {
	return form != s.opened && form.Unfrozen(1) == 0
}

// enter forgets what was measured in another stage, whose steps take another time. It reports
// whether the stage is another one.
func (s *scheduler) enter(form *gradient.Form) bool {
	before := s.stage
	s.stage = form
	if before == nil || before == form {
		return false
	}
	s.reserve.forget()
	s.team.lift(slower)
	s.probation, s.links.changed = probation{}, true
	s.plan.workers = nil // so that the batch is divided again
	for _, w := range s.workers {
		w.speed = speed{}
	}
	return true
}
