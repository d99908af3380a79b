package control

import (
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/job"
)

// A failed job can return to the queue. It keeps its committed steps, its
// ledger and its checkpoints. Its newest checkpoint may be older than its
// committed steps. The leader then recomputes those steps and checks them
// against the ledger, as after a restart of all replicas. So the job ends with
// the same model as without the failure.

// JobsResumedWith returns the jobs that a JobResumeFailed entry for the failed
// job r would put back into the queue: that job, and the cross-validation fold
// jobs that have failed or were cancelled by its failure. If the job cannot be
// resumed, the error tells users why, and what to do instead.
func (c *FSM) JobsResumedWith(r *api.JobRecord) ([]*api.JobRecord, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobsResumedWithLocked(r)
}

func (c *FSM) jobsResumedWithLocked(r *api.JobRecord) ([]*api.JobRecord, error) {
	id := r.Submit.Job
	if hasDiverged(r) {
		return nil, errors.New("it has diverged, and would diverge again at the same step: lower the learning rate and submit it again")
	}
	if err := errors.Join(c.checkSweepAwaitsTrial(r), c.checkParentAwaitsFold(r)); err != nil {
		return nil, err
	}
	resumed := []*api.JobRecord{r}
	for i := range job.MaxFolds {
		foldID := job.FoldID(id, i)
		switch fold := c.jobs.find(foldID); {
		case fold == nil && c.hasTombstone(jobIDTombstonePrefix, foldID):
			return nil, fmt.Errorf("its fold %s was deleted: submit the job again", foldID)
		case fold.GetPhase() == api.Phase_PHASE_FAILED && !hasDiverged(fold),
			fold.GetPhase() == api.Phase_PHASE_CANCELLED && fold.Reason == parentEndedReason(id):
			resumed = append(resumed, fold)
		}
	}
	for _, r := range resumed {
		for _, manifest := range AllManifestDigestsOf(r) {
			if c.state.Sets[manifest].GetDeleted() {
				return nil, fmt.Errorf("its data or weights with the manifest %.12s were deleted: submit the job again, which uploads them", manifest)
			}
		}
	}
	return resumed, nil
}

func hasDiverged(r *api.JobRecord) bool {
	return TerminalStatusOf(r).GetCause() == api.Cause_CAUSE_DIVERGED
}

// checkSweepAwaitsTrial returns an error if the failed job r is a trial of a
// hyperparameter sweep, and cannot take its place in the sweep again.
func (c *FSM) checkSweepAwaitsTrial(r *api.JobRecord) error {
	const remedy = "submit the sweep again, or the trial's settings as a job"
	s := c.sweeps.byID[r.Submit.Sweep]
	savedAtCommittedStep := r.Checkpoint.GetStep() == r.Committed && r.LastDigestStep == r.Committed
	switch {
	case s == nil:
		return nil
	case s.Cancelled:
		return fmt.Errorf("its sweep %s was cancelled: %s", s.Sweep, remedy)
	case s.Ended || missedRung(s, r):
		return fmt.Errorf("its sweep %s has compared the other trials without it: %s", s.Sweep, remedy)
	case TrialWaitsAtRung(r) && !savedAtCommittedStep:
		// A trial at a rung is never admitted, so it could not save the state that
		// the sweep is about to judge.
		return fmt.Errorf("it failed before it had saved the epoch at which its sweep %s compares the trials: %s", s.Sweep, remedy)
	}
	return nil
}

// missedRung reports whether a sweep has already decided the rung of successive
// halving at which the trial r must wait next.
func missedRung(s *api.SweepRecord, r *api.JobRecord) bool {
	next := nextRung(s)
	return r.HoldStep > 0 && (next == nil || r.HoldStep < uint64(next.Epochs)*uint64(stepSequenceOf(r).PerEpoch()))
}

// checkParentAwaitsFold returns an error if the failed job r is a fold of a
// cross-validation that has no use for the fold's model. A finished parent has
// a use for it, because its result lacks the failed fold.
func (c *FSM) checkParentAwaitsFold(r *api.JobRecord) error {
	parentID := rundir.FoldOf(r.Submit.Job)
	switch parent := c.jobs.find(parentID); {
	case parent == nil && c.hasTombstone(jobIDTombstonePrefix, parentID):
		return fmt.Errorf("it is a fold of job %s, which was deleted: submit that job again", parentID)
	case parent.GetPhase() == api.Phase_PHASE_FAILED:
		return fmt.Errorf("it is a fold of job %s, which has failed too: `coordinator job resume %[1]s` resumes both", parentID)
	case parent.GetPhase().Ended() && parent.Phase != api.Phase_PHASE_FINISHED:
		return fmt.Errorf("it is a fold of job %s, which is %s: submit that job again", parentID, parent.Phase.Name())
	}
	return nil
}

// resumeFailedJob applies a JobResumeFailed entry. The entry is ignored if the
// job's count of pauses and resumes (Turn) has changed since the user's request,
// or if the job cannot be resumed any more.
func (c *FSM) resumeFailedJob(e *api.JobResumeFailed, nowUnixNanos int64) {
	failed := c.jobs.find(e.Job)
	if failed.GetPhase() != api.Phase_PHASE_FAILED || failed.Turn != e.Turn {
		return
	}
	resumed, err := c.jobsResumedWithLocked(failed)
	if err != nil {
		return
	}
	for _, old := range resumed {
		r := c.jobs.cloneForUpdate(old.Submit.Job)
		if r.Start != nil {
			// The timestamps may come from different leaders, whose clocks differ.
			r.IdleNanos += max(0, nowUnixNanos-r.EndedUnixNanos)
		}
		r.Phase, r.Reason, r.Cause = api.Phase_PHASE_QUEUED, "", api.Cause_CAUSE_UNSPECIFIED
		r.EndedUnixNanos, r.RestStep = 0, 0
		r.Thresholds = e.Thresholds[r.Submit.Job].GetValues()
		r.Turn++
		r.ResumedFailures++
		c.jobs.put(r)
	}
	c.reopenTrial(failed)
	c.reopenCrossValidation(failed)
}

// reopenTrial makes a hyperparameter sweep wait for its resumed trial r again.
func (c *FSM) reopenTrial(r *api.JobRecord) {
	s := proto.CloneOf(c.sweeps.byID[r.Submit.Sweep])
	if i := slices.IndexFunc(s.GetTrials(), func(t *api.Trial) bool { return t.Job == r.Submit.Job }); i >= 0 {
		s.Trials[i].Outcome, s.Trials[i].Reason = api.Outcome_OUTCOME_PENDING, ""
		c.sweeps.put(s)
	}
}

// reopenCrossValidation removes the problem that a finished cross-validation has
// recorded instead of a result, when its fold is resumed. The leader then
// evaluates the folds again once all of them have ended.
func (c *FSM) reopenCrossValidation(fold *api.JobRecord) {
	parent := c.jobs.cloneForUpdate(rundir.FoldOf(fold.Submit.Job))
	if parent.GetCrossValidation().GetProblem() != "" {
		parent.CrossValidation = nil
		// Do not list the record in the entry's Change. The replica would
		// otherwise log the job's end a second time.
		c.jobs.updateIndexes(parent)
	}
}
