package control

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/job"
)

// A sweep looks at a trial only where the trial stands still: at a rung, or at its end. It
// decides only when all trials do. So the order in which they arrive changes nothing. This is
// synchronous successive halving; a sweep without rungs only chooses the winner.
// Asynchronous halving would keep more workers busy, but their speed would choose its winner.
//
// The client expands the sweep's file (job/sweep.go), so the log has plain jobs. They arrive in
// several entries and take effect with the last one.

// updateSweeps updates the sweeps of the jobs that the current entry changed.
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
	case WaitsAtRung(r) && !r.Active: // paused or not, its checkpoint is recorded
		return api.Outcome_OUTCOME_WAITING
	}
	return api.Outcome_OUTCOME_PENDING
}

// copyResultToTrial copies a job's result into its trial. A failed job keeps the figures of its last rung,
// because timing decides how many of its later steps were committed.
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

// stepSequenceOf returns the steps of a job's recipe.
func stepSequenceOf(r *api.JobRecord) job.Sequence {
	recipe, err := job.ParseRecipe(r.Submit.Recipe)
	if err != nil { // such a job takes no step
		return job.Sequence{Batch: 1}
	}
	return recipe.Sequence()
}

// advanceSweep decides the next rung, or chooses the winner, if no trial is on its way.
func (c *FSM) advanceSweep(s *api.SweepRecord, nowUnixNanos int64) {
	if len(trialsWithOutcome(s, api.Outcome_OUTCOME_PENDING)) > 0 && !c.Mutations.DecideEarly {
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

// rankTrials returns the trials with an outcome, the best first. Ties go to the earlier trial.
func rankTrials(s *api.SweepRecord, o api.Outcome) []*api.Trial {
	trials := trialsWithOutcome(s, o)
	slices.SortStableFunc(trials, func(a, b *api.Trial) int {
		return cmp.Compare(b.Deciding().Gain(a.Deciding(), s.Plan.GetMetric()), 0)
	})
	return trials
}

// nextRung returns the first rung that is not decided, or nil.
func nextRung(s *api.SweepRecord) *api.Rung {
	if rungs := s.GetPlan().GetRungs(); int(s.GetDecided()) < len(rungs) {
		return rungs[s.Decided]
	}
	return nil
}

// promoteTrial lets a trial run to the next rung, or to its end if that comes first.
func (c *FSM) promoteTrial(s *api.SweepRecord, t *api.Trial) {
	r := c.jobs.cloneForUpdate(t.Job)
	seq := stepSequenceOf(r)
	r.HoldStep = uint64(nextRung(s).GetEpochs()) * uint64(seq.PerEpoch())
	if r.HoldStep >= uint64(seq.ModelStep()) || WaitsAtRung(r) {
		r.HoldStep = 0
	}
	t.Outcome = api.Outcome_OUTCOME_PENDING
	c.jobs.put(r)
}

// pruneTrial finishes a trial at the state where it waits.
func (c *FSM) pruneTrial(t *api.Trial, nowUnixNanos int64, reason string) {
	r := c.jobs.cloneForUpdate(t.Job)
	r.Standing = &api.Standing{Best: r.Standing.GetBest(), Improved: r.Standing.GetImproved(), StopStep: r.Committed}
	t.Outcome = api.Outcome_OUTCOME_STOPPED
	c.jobs.put(r)
	c.endJobNow(t.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED, Reason: reason}, nowUnixNanos)
}

// cancelSweep cancels the trials. The sweep ends with the last of them.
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

// RungWaitReason says what a held trial waits for.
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
