package control

import (
	"convoy/api"
)

// WaitsAtRung reports whether a job has reached the step at which it waits for its sweep.
func WaitsAtRung(r *api.JobRecord) bool { return r.HoldStep > 0 && r.Committed >= r.HoldStep }

// PausePending reports whether a running job is to take no more steps and leave the replicas'
// memory: because a user pauses it, because it yields, is held, or is ending.
func PausePending(r *api.JobRecord) bool {
	return r.Phase == api.Phase_PHASE_PAUSING || r.Phase == api.Phase_PHASE_RUNNING && (r.Yielding || WaitsAtRung(r) || r.Ending != nil)
}

func admissible(r *api.JobRecord) bool {
	return r.Phase == api.Phase_PHASE_QUEUED && !r.Active && !WaitsAtRung(r) && !r.Trained
}

// running returns a draft of a job whose steps are under way, or nil.
func (c *FSM) running(id string) *api.JobRecord {
	if !c.jobs.find(id).GetPhase().Running() {
		return nil
	}
	return c.jobs.draft(id)
}

// submit adds a job. sweep is the plan of its sweep, or nil.
func (c *FSM) submit(s *api.JobSubmit, sweep *api.SweepPlan, now int64) {
	if c.acceptable(s) {
		c.state.Submitted++
		c.jobs.put(&api.JobRecord{
			Submit: s, Number: c.state.Submitted, Phase: api.Phase_PHASE_QUEUED, SubmittedUnixNanos: now, Tags: s.Tags, Notes: s.Notes,
			Measuring: c.measuring(s, sweep), Carded: s.Card != nil && c.state.Version >= 3, Course: c.newCourse(),
			AwaitsFolds:    c.state.Version >= FoldsVersion && crossValidates(s),
			DescribesFiles: c.state.Version >= FilesVersion && s.Card.GetFiles() != "",
		})
	}
}

// ReplicaMemory returns how many of room bytes an active job takes on each replica. A job that does
// not say, or needs more, takes all: it runs alone.
func ReplicaMemory(r *api.JobRecord, room uint64) uint64 {
	if r.Submit.Needs == nil {
		return room
	}
	return min(r.Submit.Needs.Coordinator, room)
}

// admit checks the memory again, because other admissions may have been on their way.
func (c *FSM) admit(a *api.JobAdmit) {
	r := c.jobs.draft(a.Job)
	if r == nil || !admissible(r) || r.Admissions != a.Admissions {
		return
	}
	taken := ReplicaMemory(r, a.Room)
	for _, other := range c.jobs.active {
		taken += ReplicaMemory(other, a.Room)
	}
	if taken <= a.Room {
		r.Admissions++
		activate(r)
		c.jobs.put(r)
	}
}

// activate lets a job continue. A new one stays QUEUED until its JobStart.
func activate(r *api.JobRecord) {
	r.Active, r.RestStep = true, 0
	if r.Start != nil {
		r.Phase = api.Phase_PHASE_RUNNING
	}
}

func deactivate(r *api.JobRecord, phase api.Phase) {
	r.Phase, r.Active, r.Yielding = phase, false, false
}

func (c *FSM) yield(y *api.JobYield) {
	r := c.jobs.draft(y.Job)
	if !r.GetActive() || r.Admissions != y.Admissions || PausePending(r) {
		return
	}
	if r.Start == nil {
		deactivate(r, api.Phase_PHASE_QUEUED)
	} else {
		r.Yielding = true
	}
	c.jobs.put(r)
}

func (c *FSM) start(s *api.JobStart, now int64) {
	if r := c.jobs.draft(s.Job); r.GetActive() && r.Phase == api.Phase_PHASE_QUEUED {
		r.Phase, r.Start, r.Chain, r.StartedUnixNanos = api.Phase_PHASE_RUNNING, s, s.Chain, now
		r.LastDigest = s.StateDigest
		c.jobs.put(r)
	}
}

func (c *FSM) finish(f *api.JobFinished, now int64) {
	r := c.running(f.Job)
	if r == nil || r.Committed != f.Step {
		return
	}
	r.LastDigest, r.LastDigestStep = f.StateDigest, f.Step
	if r.AwaitsFolds && r.Ending == nil {
		awaitResult(r)
		c.jobs.put(r)
		return
	}
	c.jobs.put(r)
	c.end(f.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED, Reason: ""}, now)
}

// pause pauses a job, unless its turn has changed since the user decided that. A job with
// steps under way is first PAUSING.
func (c *FSM) pause(p *api.JobPause) {
	r := c.jobs.draft(p.Job)
	switch {
	case r == nil || r.Turn != p.Turn || r.Ending != nil:
		return
	case r.Phase == api.Phase_PHASE_QUEUED:
		deactivate(r, api.Phase_PHASE_PAUSED)
	case r.Phase == api.Phase_PHASE_RUNNING:
		r.Phase, r.RestStep = api.Phase_PHASE_PAUSING, 0
	default:
		return
	}
	r.Turn++
	c.jobs.put(r)
	for _, fold := range c.followers(p.Job) {
		c.pause(&api.JobPause{Job: fold.Submit.Job, Turn: fold.Turn})
	}
}

// paused notes the step at which a resting job stops. If a replica that was out of reach
// holds a later step, that is committed, and the job stops there.
func (c *FSM) paused(p *api.JobPaused) {
	r := c.running(p.Job)
	if r == nil || !PausePending(r) || r.Committed != p.Step {
		return
	}
	r.RestStep = p.Step
	if len(p.StateDigest) > 0 {
		r.LastDigest, r.LastDigestStep = p.StateDigest, p.Step
	}
	settleRest(r)
	c.jobs.put(r)
}

// settleRest takes a resting job out of memory once a majority has written the state where
// it stops. A job without steps stops at its initial state, which is never written. An
// ending job waits for its JobEnd, because its best checkpoint may not be recorded yet.
func settleRest(r *api.JobRecord) {
	switch {
	case !PausePending(r) || r.Ending != nil || r.RestStep != r.Committed || r.Checkpoint.GetStep() != r.Committed:
	case r.Phase == api.Phase_PHASE_PAUSING:
		deactivate(r, api.Phase_PHASE_PAUSED)
	default:
		deactivate(r, api.Phase_PHASE_QUEUED)
	}
}

// resume lets a job continue, unless its turn has changed since the user decided that. A
// paused job goes back into the queue. One that is still pausing continues immediately.
func (c *FSM) resume(p *api.JobResume) {
	r := c.jobs.draft(p.Job)
	switch {
	case r == nil || r.Turn != p.Turn || r.Ending != nil:
		return
	case r.Phase == api.Phase_PHASE_PAUSED:
		r.Phase = api.Phase_PHASE_QUEUED
	case r.Phase == api.Phase_PHASE_PAUSING:
		r.Phase = api.Phase_PHASE_RUNNING
	default:
		return
	}
	r.RestStep = 0
	r.Turn++
	c.jobs.put(r)
	for _, fold := range c.followers(p.Job) {
		c.resume(&api.JobResume{Job: fold.Submit.Job, Turn: fold.Turn})
	}
}

// countIdle times the waits of the jobs that an entry has changed. Members of version 1 would not.
func (c *FSM) countIdle(now int64) {
	for _, r := range c.jobs.changed { // these copies are not shared yet
		switch idle := c.state.Version > 1 && r.Start != nil && !r.Active && !r.Phase.Ended(); {
		case idle && r.IdleSinceUnixNanos == 0:
			r.IdleSinceUnixNanos = now
		case !idle && r.IdleSinceUnixNanos != 0:
			r.IdleNanos += max(0, now-r.IdleSinceUnixNanos) // the clocks of leaders differ
			r.IdleSinceUnixNanos = 0
		}
	}
}
