package control

import (
	"cmp"
	"strings"

	"convoy/api"
)

// endJobNow ends a job immediately. An end that was decided earlier replaces the given one.
func (c *FSM) endJobNow(jobID string, e *api.Ending, nowUnixNanos int64) {
	r := c.jobs.cloneForUpdate(jobID)
	if r == nil || r.Phase.Ended() {
		return
	}
	e = cmp.Or(r.Ending, e)
	deactivateJob(r, e.Phase)
	r.Reason, r.Cause, r.EndedUnixNanos, r.Ending, r.Losses, r.Thresholds = e.Reason, e.Cause, nowUnixNanos, nil, nil, nil
	c.jobs.put(r)
	c.queueWebhookCall(r)
	if e.Phase != api.Phase_PHASE_FINISHED {
		c.cancelFoldJobs(jobID, nowUnixNanos)
	}
}

// endJobAfterCheckpoint ends a job once its state is saved. A job that is not running has saved it already.
func (c *FSM) endJobAfterCheckpoint(jobID string, e *api.Ending, nowUnixNanos int64) {
	switch r := c.cloneRunningJob(jobID); {
	case r == nil || c.state.Version < 3 || c.Mutations.EndUnsaved:
		c.endJobNow(jobID, e, nowUnixNanos)
	case r.Ending == nil:
		r.Ending = e
		c.jobs.put(r)
	}
}

func (c *FSM) completePendingJobEnd(jobID string, nowUnixNanos int64) {
	if e := c.jobs.find(jobID).GetEnding(); e != nil {
		c.endJobNow(jobID, e, nowUnixNanos)
	}
}

// failJob saves no state unless the entry asks for it: that of a job that diverged would replace a
// better checkpoint.
func (c *FSM) failJob(f *api.JobFailed, nowUnixNanos int64) {
	end := c.endJobNow
	if f.Save {
		end = c.endJobAfterCheckpoint
	}
	end(f.Job, &api.Ending{Phase: api.Phase_PHASE_FAILED, Reason: f.Reason, Cause: f.Cause}, nowUnixNanos)
}

// endJobWithDisputedResult saves the state before the disputed step. If that step is a committed one that was
// computed again, no process holds the last state.
func (c *FSM) endJobWithDisputedResult(s *api.JobSuspect, nowUnixNanos int64) {
	end := c.endJobNow
	if s.Step >= c.jobs.find(s.Job).GetCommitted() {
		end = c.endJobAfterCheckpoint
	}
	end(s.Job, &api.Ending{Phase: api.Phase_PHASE_SUSPECT, Reason: s.Evidence}, nowUnixNanos)
}

// EndingOf returns how a job has ended, nil if it has not. Records of format versions 1 and 2
// have no cause, but their reasons are known.
func EndingOf(r *api.JobRecord) *api.Ending {
	if !r.GetPhase().Ended() {
		return nil
	}
	e := &api.Ending{Phase: r.Phase, Reason: r.Reason, Cause: r.Cause}
	if strings.HasSuffix(r.Reason, "is not finite; lower the learning rate and submit again") {
		e.Cause = api.Cause_CAUSE_DIVERGED
	}
	return e
}

func (c *FSM) recordLostWorkers(l *api.JobLosses) {
	if r := c.cloneRunningJob(l.Job); r != nil {
		r.Losses = l
		c.jobs.put(r)
	}
}
