package protocol

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/state"
	"convoy/cluster/steptime"
	"convoy/gradient"
	"convoy/internal/lists"
	"convoy/ps/selection"
)

// This file connects the scheduler with package selection, which gives each worker its role.

const (
	// auditors is how many workers a job with audits keeps: the third one decides.
	auditors = 3
	// Once a job has run for probesAfter, a new worker waits until its link is measured: over a slow link,
	// its first step could take minutes. So do the spares of a former leader.
	probesAfter = 2 * time.Second
)

// leastKept is how many workers a job keeps even if fewer would be as fast.
func leastKept(submit *api.JobSubmit) int {
	if submit.Audit > 0 {
		return max(auditors, int(submit.WorkersMin))
	}
	return max(1, int(submit.WorkersMin))
}

// updateRoles describes the workers to the selector, for the steps from one on.
func (s *scheduler) updateRoles(step int) {
	units, least := steptime.Units(s.job.Recipe), leastKept(s.submit)
	c := selection.Cluster{
		Now: s.out.Now, Step: step, Batch: s.batchAt(step), LeaderSums: s.leaderSums, Audits: s.submit.Audit > 0, Probing: s.isProbePending(),
		MinWorkers: least, MaxWorkers: min(cmp.Or(int(s.submit.WorkersMax), maxWorkers), cmp.Or(s.summed, maxWorkers)),
		UsefulWorkers: max(least, units+int(math.Ceil(float64(s.submit.Audit)*float64(units)))),
		StepsLeft:     s.job.Recipe.StageAt(step).End - s.job.Sequence.TrainingBefore(step),
	}
	started := s.startedAt > 0 && s.out.Now-s.startedAt > probesAfter
	stepping := s.collect == nil || s.out.Now-s.step.begun < shortJob+lateFactor*s.lastStep
	waits := stepping && !s.job.Recipe.Local() && (c.Probing || s.prober.affordable(s))
	rated, _ := s.rate(slices.Sorted(maps.Keys(s.workers)), step)
	c.Workers = make([]selection.Worker, 0, len(rated))
	for _, r := range rated {
		w, healthy := s.workers[r.ID], s.isHealthy(r.ID)
		reached := int(w.Heartbeat.Step)
		if w.Heartbeat.Reserve {
			reached = step
		}
		c.Workers = append(c.Workers, selection.Worker{
			Worker: r, Incarnation: w.Heartbeat.Incarnation, Present: healthy || w.Heartbeat.Reserve && s.isFit(r.ID), Ready: healthy && !w.Heartbeat.Reserve,
			AwaitsLinkProbe: waits && (started || w.Heartbeat.Reserve) && s.prober.lacks(s, r.ID), SpeedIsGuess: s.untimed(r.ID), BestSecondsPerMicroBatch: r.SecondsPerMicroBatch * w.speed.best / cmp.Or(w.speed.train, 1),
			StateStep: reached, HasNoShare: len(s.plan.sampled) == 0 && inOrder(s.plan.workers, r.ID) && s.plan.assigned.BlocksOf(r.ID) == nil,
		})
	}
	s.roles.Update(c)
}

// setStandby revises the plan if other workers stand by from a step on. They keep the job loaded, but have
// no state and take no gradients. Workers of the first release cannot do that.
func (s *scheduler) setStandby(step int) {
	idle, holds := s.roles.IdleWorkers(), func(w selection.Worker) bool { return w.Ready && !s.standsBy(w.ID) }
	idle = append(lists.Where(idle, holds), slices.DeleteFunc(idle, holds)...)
	// Steps may be much quicker than a fetch of the state, which can catch up with only a few.
	holders, fetchers := s.holders(step, math.MaxInt), s.holders(step, state.MaxBufferedGradients)
	var ids []string
	for i, w := range idle {
		rank := len(s.workers) - len(idle) + i
		follows := rank < fetchers || rank < holders && holds(w)
		// A congested link silences its worker, and would stay congested if that ended the standby.
		concerned := s.isFit(w.ID) || s.standsBy(w.ID) || w.SlowLink()
		if s.workers[w.ID].Heartbeat.Ranges && concerned && (!follows || !w.Usable() || w.AwaitsLinkProbe) {
			ids = append(ids, w.ID)
		}
	}
	slices.Sort(ids)
	if !slices.Equal(ids, s.plan.standby) {
		s.revise(step)
		s.plan.standby = ids
	}
}

func (s *scheduler) standsBy(id string) bool { return inOrder(s.plan.standby, id) }

// holders is how many workers should hold the state at a step, even as spares. The workers of the next
// stage do if it begins within some steps, and the gradients until then are smaller than the parameters.
func (s *scheduler) holders(step, within int) int {
	recipe, form := &s.job.Recipe, s.forms().ForStep(step)
	next := recipe.StageAt(step).Index + 1
	switch {
	case s.sharesFeatures(form):
		return maxWorkers
	case next >= len(recipe.Stages) || s.roles.StepsLeft > min(within, form.Params/form.Len(recipe.Batch)):
		return 0
	case s.sharesFeatures(s.forms().ForStage(next)):
		return maxWorkers
	}
	return s.roles.UsefulWorkers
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
	s.roles.Reset()
	s.speeds = stageSpeeds{}
	s.plan.workers = nil // so that the batch is divided again
	for _, w := range s.workers {
		w.speed = speed{}
	}
	return true
}

// recall makes the spares active if a straggler has held up the step for long. The straggler may hang,
// and may be the only active worker. A worker whose speed is being sampled is expected to be late.
func (s *scheduler) recall(late string) {
	limit := behindAfter + 2*s.patience(late, s.expected(late, s.plan.assigned.BlocksOf(late)))
	if s.live.passed(s.began(), limit) && !inOrder(s.plan.sampled, late) {
		s.roles.RecallSpares()
	}
}
