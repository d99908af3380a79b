package control

import (
	"cmp"
	"strings"

	"convoy/api"
)

// end ends a job immediately. An end that was decided earlier replaces the given one.
func (c *FSM) end(id string, e *api.Ending, now int64) {
	r := c.jobs.draft(id)
	if r == nil || r.Phase.Ended() {
		return
	}
	e = cmp.Or(r.Ending, e)
	deactivate(r, e.Phase)
	r.Reason, r.Cause, r.EndedUnixNanos, r.Ending, r.Losses, r.Thresholds = e.Reason, e.Cause, now, nil, nil, nil
	c.jobs.put(r)
	c.queueReport(r)
	if e.Phase != api.Phase_PHASE_FINISHED {
		c.endFolds(id, now)
	}
}

// windUp ends a job once its state is saved. A job that is not running has saved it already.
func (c *FSM) windUp(id string, e *api.Ending, now int64) {
	switch r := c.running(id); {
	case r == nil || c.state.Version < 3 || c.Mutations.EndUnsaved:
		c.end(id, e, now)
	case r.Ending == nil:
		r.Ending = e
		c.jobs.put(r)
	}
}

func (c *FSM) completeEnding(id string, now int64) {
	if e := c.jobs.find(id).GetEnding(); e != nil {
		c.end(id, e, now)
	}
}

// fail saves no state unless the entry asks for it: that of a job that diverged would replace a
// better checkpoint.
func (c *FSM) fail(f *api.JobFailed, now int64) {
	end := c.end
	if f.Save {
		end = c.windUp
	}
	end(f.Job, &api.Ending{Phase: api.Phase_PHASE_FAILED, Reason: f.Reason, Cause: f.Cause}, now)
}

// suspect saves the state before the disputed step. If that step is a committed one that was
// computed again, no process holds the last state.
func (c *FSM) suspect(s *api.JobSuspect, now int64) {
	end := c.end
	if s.Step >= c.jobs.find(s.Job).GetCommitted() {
		end = c.windUp
	}
	end(s.Job, &api.Ending{Phase: api.Phase_PHASE_SUSPECT, Reason: s.Evidence}, now)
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

func (c *FSM) noteLosses(l *api.JobLosses) {
	if r := c.running(l.Job); r != nil {
		r.Losses = l
		c.jobs.put(r)
	}
}
