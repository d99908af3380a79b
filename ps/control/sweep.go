package control

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/job"
)

// A hyperparameter sweep runs one job for each trial, and uses synchronous
// successive halving. A rung is an epoch at which all trials stop, and after
// which only the best ones continue. The FSM compares the trials only when
// every trial waits at the rung or has ended, so the order in which trials
// arrive cannot affect the result. A sweep without rungs only chooses the
// winner. Asynchronous halving (ASHA) would keep more workers busy, but the
// workers' speed would then influence the winner.
//
// The client expands the sweep's file into ordinary jobs (job/sweep.go). Those
// jobs reach the Raft log in several entries, and take effect together with the
// last entry.

// updateSweeps runs after each log entry. For each changed job that is a trial
// of an unfinished hyperparameter sweep, it records the trial's new outcome,
// and lets the sweep decide its next rung or its winner.
func (c *FSM) updateSweeps(nowUnixNanos int64) {
	for _, r := range c.jobs.changedByCurrentEntry {
		if !c.isTrialOfUnfinishedSweep(r) {
			continue
		}
		s := c.sweeps.byID[r.Submit.Sweep]
		i := r.Number - s.Number
		if i >= uint64(len(s.Trials)) || s.Trials[i].Outcome.Ended() || s.Trials[i].Outcome == trialOutcome(r) {
			continue
		}
		s = proto.CloneOf(s)
		copyResultToTrial(s.Trials[i], r)
		c.advanceSweep(s, nowUnixNanos)
		c.sweeps.put(s)
	}
}

func trialOutcome(r *api.JobRecord) api.Outcome {
	switch {
	case r.Phase == api.Phase_PHASE_FINISHED:
		return api.Outcome_OUTCOME_FINISHED
	case r.Phase == api.Phase_PHASE_CANCELLED:
		return api.Outcome_OUTCOME_CANCELLED
	case r.Phase.Ended():
		return api.Outcome_OUTCOME_FAILED
	case TrialWaitsAtRung(r) && !r.Active:
		// An inactive trial at a rung has its checkpoint recorded. So it counts
		// as waiting for the sweep's decision, even if a user has paused it.
		return api.Outcome_OUTCOME_WAITING
	}
	return api.Outcome_OUTCOME_PENDING
}

// copyResultToTrial copies the outcome and metrics of the job r into its
// trial's row of the sweep. A failed trial keeps the metrics of its last rung,
// because the number of steps that it committed after that rung depends on
// timing.
func copyResultToTrial(t *api.Trial, r *api.JobRecord) {
	t.Outcome = trialOutcome(r)
	switch t.Outcome {
	case api.Outcome_OUTCOME_FAILED:
		t.Reason = r.Reason
	case api.Outcome_OUTCOME_WAITING, api.Outcome_OUTCOME_FINISHED:
		t.Epochs, t.TestLoss, t.TestAccuracy, t.Digest = uint32(int(r.Committed)/stepSequenceOf(r).PerEpoch()), r.TestLoss, r.TestAccuracy, r.LastDigest
		t.Validation, t.TestMeasured = r.Validation, r.TestMeasured
	}
}

// stepSequenceOf returns the planned sequence of a job's training and
// evaluation steps, or an empty sequence if the job's recipe cannot be parsed.
func stepSequenceOf(r *api.JobRecord) job.Sequence {
	recipe, err := job.ParseRecipe(r.Submit.Recipe)
	if err != nil { // a job with an unparsable recipe never runs a step
		return job.Sequence{Batch: 1}
	}
	return recipe.Sequence()
}

// advanceSweep makes a hyperparameter sweep's next decision, once no trial is
// still training. If trials wait at a rung of successive halving, it promotes
// the best ones and prunes the rest. If all trials have ended, it ends the
// sweep and chooses the winner.
func (c *FSM) advanceSweep(s *api.SweepRecord, nowUnixNanos int64) {
	if len(trialsWithOutcome(s, api.Outcome_OUTCOME_PENDING)) > 0 && !c.Mutations.DecideSweepRungEarly {
		return
	}
	waiting := rankTrials(s, api.Outcome_OUTCOME_WAITING)
	if len(waiting) == 0 {
		s.Ended, s.EndedUnixNanos = true, nowUnixNanos
		if finished := rankTrials(s, api.Outcome_OUTCOME_FINISHED); len(finished) > 0 && !s.Cancelled {
			s.Winner = uint32(slices.Index(s.Trials, finished[0]) + 1)
		}
		return
	}
	keep := max(1, int(nextRung(s).GetKeep()))
	s.Decided++
	for rank, t := range waiting {
		if rank < keep {
			c.promoteTrial(s, t)
			continue
		}
		c.pruneTrial(t, nowUnixNanos, fmt.Sprintf("stopped by its sweep after epoch %d: place %d of %d by %s %s, and the best %d continued",
			t.Epochs, rank+1, len(waiting), api.SplitOf(t.Validation), s.Plan.GetMetric(), keep))
	}
}

func trialsWithOutcome(s *api.SweepRecord, o api.Outcome) []*api.Trial {
	return slices.DeleteFunc(slices.Clone(s.Trials), func(t *api.Trial) bool { return t.Outcome != o })
}

// rankTrials returns the sweep's trials that have the outcome o, sorted by the
// sweep's metric with the best first. Of two equal trials, the one that was
// submitted earlier ranks higher.
func rankTrials(s *api.SweepRecord, o api.Outcome) []*api.Trial {
	trials := trialsWithOutcome(s, o)
	slices.SortStableFunc(trials, func(a, b *api.Trial) int {
		return cmp.Compare(b.Deciding().Gain(a.Deciding(), s.Plan.GetMetric()), 0)
	})
	return trials
}

// nextRung returns the sweep's first rung of successive halving at which trials
// have not been pruned yet, or nil if no rung is left.
func nextRung(s *api.SweepRecord) *api.Rung {
	if rungs := s.GetPlan().GetRungs(); int(s.GetDecided()) < len(rungs) {
		return rungs[s.Decided]
	}
	return nil
}

// promoteTrial lets a sweep's trial train up to the next rung of successive
// halving, or to its last step if that comes first.
func (c *FSM) promoteTrial(s *api.SweepRecord, t *api.Trial) {
	r := c.jobs.cloneForUpdate(t.Job)
	seq := stepSequenceOf(r)
	r.HoldStep = uint64(nextRung(s).GetEpochs()) * uint64(seq.PerEpoch())
	if r.HoldStep >= uint64(seq.ModelStep()) || TrialWaitsAtRung(r) {
		r.HoldStep = 0
	}
	t.Outcome = api.Outcome_OUTCOME_PENDING
	c.jobs.put(r)
}

// pruneTrial stops a trial that has lost at a rung of successive halving. The
// trial's job ends as FINISHED at its committed step, with the given reason.
func (c *FSM) pruneTrial(t *api.Trial, nowUnixNanos int64, reason string) {
	r := c.jobs.cloneForUpdate(t.Job)
	r.Standing = &api.Standing{Best: r.Standing.GetBest(), Improved: r.Standing.GetImproved(), StopStep: r.Committed}
	t.Outcome = api.Outcome_OUTCOME_STOPPED
	c.jobs.put(r)
	c.endJobNow(t.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED, Reason: reason}, nowUnixNanos)
}

// cancelSweep cancels all unfinished trials of a hyperparameter sweep. Running
// trials first save a checkpoint, and the sweep ends when its last trial has
// ended.
func (c *FSM) cancelSweep(sweepID string, nowUnixNanos int64) {
	s := proto.CloneOf(c.sweeps.byID[sweepID])
	if s == nil || s.Ended {
		return
	}
	s.Cancelled = true
	for _, t := range s.Trials {
		if t.Outcome.Ended() {
			continue
		}
		c.endJobAfterCheckpoint(t.Job, &api.Ending{Phase: api.Phase_PHASE_CANCELLED, Reason: "cancelled with its sweep"}, nowUnixNanos)
		if c.jobs.find(t.Job).GetEnding() == nil {
			t.Outcome = api.Outcome_OUTCOME_CANCELLED
		}
	}
	c.advanceSweep(s, nowUnixNanos)
	c.sweeps.put(s)
}

// RungWaitReason returns the status text for a sweep's trial that waits at a
// rung of successive halving. The text says how many other trials have yet to
// reach the rung, and names one that is paused, if there is one.
func (c *FSM) RungWaitReason(r *api.JobRecord) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.sweeps.byID[r.Submit.Sweep]
	pending, paused := 0, ""
	for _, t := range s.GetTrials() {
		if t.Outcome != api.Outcome_OUTCOME_PENDING {
			continue
		}
		pending++
		if paused == "" && c.jobs.find(t.Job).GetPhase() == api.Phase_PHASE_PAUSED {
			paused = "; job " + t.Job + " is paused"
		}
	}
	return fmt.Sprintf("waiting for %d of the trials of sweep %s to finish epoch %d%s", pending, r.Submit.Sweep, nextRung(s).GetEpochs(), paused)
}
