package control

import (
	"cmp"
	"slices"
	"strings"

	"convoy/api"
)

// endJobNow moves a job to the terminal phase in e immediately, without waiting
// for a checkpoint. If the job's record already has a pending end, that earlier
// outcome is used instead of e. Unless the job has finished successfully, its
// cross-validation fold jobs are cancelled too.
func (c *FSM) endJobNow(jobID string, e *api.Ending, nowUnixNanos int64) {
	r := c.jobs.cloneForUpdate(jobID)
	if r == nil || r.Phase.Ended() {
		return
	}
	e = cmp.Or(r.Ending, e)
	deactivateJob(r, e.Phase)
	r.Reason, r.Cause, r.EndedUnixNanos, r.Ending, r.Thresholds = e.Reason, e.Cause, nowUnixNanos, nil, nil
	c.jobs.put(r)
	c.queueWebhookCall(r)
	if e.Phase != api.Phase_PHASE_FINISHED {
		c.cancelFoldJobs(jobID, nowUnixNanos)
	}
}

// endJobAfterCheckpoint records e as a running job's pending end. The leader
// then saves the job's state, and a JobEnd entry ends the job. A job that is
// not running has no unsaved state, and ends immediately. So does every job
// while the log version is below 3.
func (c *FSM) endJobAfterCheckpoint(jobID string, e *api.Ending, nowUnixNanos int64) {
	switch r := c.cloneRunningJob(jobID); {
	case r == nil || c.state.Version < 3 || c.Mutations.EndJobsWithoutCheckpoint:
		c.endJobNow(jobID, e, nowUnixNanos)
	case r.Ending == nil:
		r.Ending = e
		c.jobs.put(r)
	}
}

func cancelledBy(caller string) *api.Ending {
	return &api.Ending{Phase: api.Phase_PHASE_CANCELLED, Reason: "cancelled by " + cmp.Or(caller, "a user")}
}

// cancelJobs applies a JobsCancel entry. It cancels a cross-validation's fold
// jobs immediately, because a queued fold could otherwise start while its
// parent saves its state.
func (c *FSM) cancelJobs(jobIDs []string, by string, nowUnixNanos int64) {
	// updateSweeps handles the changed jobs in order. Trials that wait at a rung
	// come first, so that their sweep does not rank them when it learns that its
	// last running trial has ended.
	var waiting []string
	for _, id := range jobIDs {
		if r := c.jobs.find(id); r != nil && TrialWaitsAtRung(r) {
			waiting = append(waiting, id)
		}
	}
	for _, id := range slices.Concat(waiting, jobIDs) {
		c.endJobAfterCheckpoint(id, cancelledBy(by), nowUnixNanos)
		for _, fold := range c.dependentFoldJobs(id) {
			c.endJobAfterCheckpoint(fold.Submit.Job, cancelledBy(by), nowUnixNanos)
		}
	}
}

func (c *FSM) completePendingJobEnd(jobID string, nowUnixNanos int64) {
	if e := c.jobs.find(jobID).GetEnding(); e != nil {
		c.endJobNow(jobID, e, nowUnixNanos)
	}
}

// failJob applies a JobFailed entry. The job saves a final checkpoint only if
// the entry asks for that, because the state of a diverged job would replace a
// better checkpoint.
func (c *FSM) failJob(f *api.JobFailed, nowUnixNanos int64) {
	end := c.endJobNow
	if f.Save {
		end = c.endJobAfterCheckpoint
	}
	end(f.Job, &api.Ending{Phase: api.Phase_PHASE_FAILED, Reason: f.Reason, Cause: f.Cause}, nowUnixNanos)
}

// endJobWithDisputedResult applies a JobSuspect entry, which ends a job because
// machines computed different results for one step. The job first saves its
// state from before that step. But if the disputed step was a recomputation of
// a committed step, no process has the latest committed state, so the job ends
// immediately.
func (c *FSM) endJobWithDisputedResult(s *api.JobSuspect, nowUnixNanos int64) {
	end := c.endJobNow
	if s.Step >= c.jobs.find(s.Job).GetCommitted() {
		end = c.endJobAfterCheckpoint
	}
	end(s.Job, &api.Ending{Phase: api.Phase_PHASE_SUSPECT, Reason: s.Evidence}, nowUnixNanos)
}

// TerminalStatusOf returns a job's terminal phase, reason and cause, or nil if the job
// has not ended. Records from log versions 1 and 2 have no cause, so TerminalStatusOf
// recognises a diverged job by the text of its reason.
func TerminalStatusOf(r *api.JobRecord) *api.Ending {
	if !r.GetPhase().Ended() {
		return nil
	}
	e := &api.Ending{Phase: r.Phase, Reason: r.Reason, Cause: r.Cause}
	if strings.HasSuffix(r.Reason, "is not finite; lower the learning rate and submit again") {
		e.Cause = api.Cause_CAUSE_DIVERGED
	}
	return e
}
