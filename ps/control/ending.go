package control

import "convoy/api"

// end ends a job at once. An end that was decided earlier takes the place of the given one.
func (c *FSM) end(id string, phase api.Phase, reason string, now int64) {
	r := c.jobs.draft(id)
	if r == nil || r.Phase.Ended() {
		return
	}
	if r.Ending != nil {
		phase, reason = r.Ending.Phase, r.Ending.Reason
	}
	deactivate(r, phase)
	r.Reason, r.EndedUnixNanos, r.Ending, r.Losses = reason, now, nil, nil
	c.jobs.put(r)
	c.queueReport(r)
}

// windUp ends a job once its state is saved. A job that is not running has saved it already.
func (c *FSM) windUp(id string, phase api.Phase, reason string, now int64) {
	switch r := c.running(id); {
	case r == nil || c.state.Version < 3 || c.Rules.EndUnsaved:
		c.end(id, phase, reason, now)
	case r.Ending == nil:
		r.Ending = &api.Ending{Phase: phase, Reason: reason}
		c.jobs.put(r)
	}
}

func (c *FSM) completeEnding(id string, now int64) {
	if e := c.jobs.find(id).GetEnding(); e != nil {
		c.end(id, e.Phase, e.Reason, now)
	}
}

// fail saves no state unless the entry asks for it: that of a job that diverged would replace a
// better checkpoint.
func (c *FSM) fail(f *api.JobFailed, now int64) {
	end := c.end
	if f.Save {
		end = c.windUp
	}
	end(f.Job, api.Phase_PHASE_FAILED, f.Reason, now)
}

// suspect saves the state before the disputed step. If that step is a committed one that was
// computed again, nobody holds the last state.
func (c *FSM) suspect(s *api.JobSuspect, now int64) {
	end := c.end
	if s.Step >= c.jobs.find(s.Job).GetCommitted() {
		end = c.windUp
	}
	end(s.Job, api.Phase_PHASE_SUSPECT, s.Evidence, now)
}

func (c *FSM) noteLosses(l *api.JobLosses) {
	if r := c.running(l.Job); r != nil {
		r.Losses = l
		c.jobs.put(r)
	}
}
