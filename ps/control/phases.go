package control

import (
	"convoy/api"
)

// WaitsAtRung reports whether a job has reached the step at which it waits for its sweep.
func WaitsAtRung(r *api.JobRecord) bool { return r.HoldStep > 0 && r.Committed >= r.HoldStep }

// PausePending reports whether a running job is to take no more steps and leave the replicas'
// memory: because a user pauses it, because it yields, is held, or is ending.
func PausePending(r *api.JobRecord) bool {
	mustStop := r.Yielding || WaitsAtRung(r) || r.Ending != nil
	return r.Phase == api.Phase_PHASE_PAUSING || r.Phase == api.Phase_PHASE_RUNNING && mustStop
}

func isAdmissible(r *api.JobRecord) bool {
	waitsForOtherJobs := WaitsAtRung(r) || r.Trained
	return r.Phase == api.Phase_PHASE_QUEUED && !r.Active && !waitsForOtherJobs
}

// cloneRunningJob returns a draft of a job whose steps are under way, or nil.
func (c *FSM) cloneRunningJob(jobID string) *api.JobRecord {
	if !c.jobs.find(jobID).GetPhase().Running() {
		return nil
	}
	return c.jobs.cloneForUpdate(jobID)
}

// submitJob adds a job. sweep is the plan of its sweep, or nil.
func (c *FSM) submitJob(s *api.JobSubmit, sweep *api.SweepPlan, nowUnixNanos int64) {
	if c.canSubmit(s) {
		c.state.Submitted++
		c.jobs.put(&api.JobRecord{
			Submit: s, Number: c.state.Submitted, Phase: api.Phase_PHASE_QUEUED, SubmittedUnixNanos: nowUnixNanos, Tags: s.Tags, Notes: s.Notes,
			Measuring: c.chooseMetricsMode(s, sweep), Carded: s.Card != nil && c.state.Version >= 3, Course: c.newTrainingCurve(),
			AwaitsFolds:    c.state.Version >= FoldsVersion && isCrossValidation(s),
			DescribesFiles: c.state.Version >= ModelCardFilesLogVersion && s.Card.GetFiles() != "",
		})
	}
}

// ReplicaMemory returns how many of room bytes an active job takes on each replica. A job that does
// not say, or needs more, takes all: it runs alone.
func ReplicaMemory(r *api.JobRecord, limitBytes uint64) uint64 {
	if r.Submit.Needs == nil {
		return limitBytes
	}
	return min(r.Submit.Needs.Coordinator, limitBytes)
}

// admitJob checks the memory again, because other admissions may have been on their way.
func (c *FSM) admitJob(a *api.JobAdmit) {
	r := c.jobs.cloneForUpdate(a.Job)
	if r == nil || !isAdmissible(r) || r.Admissions != a.Admissions {
		return
	}
	usedBytes := ReplicaMemory(r, a.Room)
	for _, other := range c.jobs.active {
		usedBytes += ReplicaMemory(other, a.Room)
	}
	if usedBytes <= a.Room {
		r.Admissions++
		activateJob(r)
		c.jobs.put(r)
	}
}

// activateJob lets a job continue. A new one stays QUEUED until its JobStart.
func activateJob(r *api.JobRecord) {
	r.Active, r.RestStep = true, 0
	if r.Start != nil {
		r.Phase = api.Phase_PHASE_RUNNING
	}
}

func deactivateJob(r *api.JobRecord, phase api.Phase) {
	r.Phase, r.Active, r.Yielding = phase, false, false
}

func (c *FSM) preemptJob(y *api.JobYield) {
	r := c.jobs.cloneForUpdate(y.Job)
	if !r.GetActive() || r.Admissions != y.Admissions || PausePending(r) {
		return
	}
	if r.Start == nil {
		deactivateJob(r, api.Phase_PHASE_QUEUED)
	} else {
		r.Yielding = true
	}
	c.jobs.put(r)
}

func (c *FSM) startJob(s *api.JobStart, nowUnixNanos int64) {
	if r := c.jobs.cloneForUpdate(s.Job); r.GetActive() && r.Phase == api.Phase_PHASE_QUEUED {
		r.Phase, r.Start, r.Chain, r.StartedUnixNanos = api.Phase_PHASE_RUNNING, s, s.Chain, nowUnixNanos
		r.LastDigest = s.StateDigest
		c.jobs.put(r)
	}
}

func (c *FSM) finishJob(f *api.JobFinished, nowUnixNanos int64) {
	r := c.cloneRunningJob(f.Job)
	if r == nil || r.Committed != f.Step {
		return
	}
	r.LastDigest, r.LastDigestStep = f.StateDigest, f.Step
	if r.AwaitsFolds && r.Ending == nil {
		deactivateTrainedJob(r)
		c.jobs.put(r)
		return
	}
	c.jobs.put(r)
	c.endJobNow(f.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED, Reason: ""}, nowUnixNanos)
}

// pauseJob pauses a job, unless its turn has changed since the user decided that. A job with
// steps under way is first PAUSING.
func (c *FSM) pauseJob(p *api.JobPause) {
	r := c.jobs.cloneForUpdate(p.Job)
	switch {
	case r == nil || r.Turn != p.Turn || r.Ending != nil:
		return
	case r.Phase == api.Phase_PHASE_QUEUED:
		deactivateJob(r, api.Phase_PHASE_PAUSED)
	case r.Phase == api.Phase_PHASE_RUNNING:
		r.Phase, r.RestStep = api.Phase_PHASE_PAUSING, 0
	default:
		return
	}
	r.Turn++
	c.jobs.put(r)
	for _, fold := range c.dependentFoldJobs(p.Job) {
		c.pauseJob(&api.JobPause{Job: fold.Submit.Job, Turn: fold.Turn})
	}
}

// recordPauseStep notes the step at which a resting job stops. If a replica that was out of reach
// holds a later step, that is committed, and the job stops there.
func (c *FSM) recordPauseStep(p *api.JobPaused) {
	r := c.cloneRunningJob(p.Job)
	if r == nil || !PausePending(r) || r.Committed != p.Step {
		return
	}
	r.RestStep = p.Step
	if len(p.StateDigest) > 0 {
		r.LastDigest, r.LastDigestStep = p.StateDigest, p.Step
	}
	completePauseIfSaved(r)
	c.jobs.put(r)
}

// completePauseIfSaved takes a resting job out of memory once a majority has written the state where
// it stops. A job without steps stops at its initial state, which is never written. An
// ending job waits for its JobEnd, because its best checkpoint may not be recorded yet.
func completePauseIfSaved(r *api.JobRecord) {
	pauseStepSaved := r.RestStep == r.Committed && r.Checkpoint.GetStep() == r.Committed
	switch {
	case !PausePending(r) || r.Ending != nil || !pauseStepSaved:
	case r.Phase == api.Phase_PHASE_PAUSING:
		deactivateJob(r, api.Phase_PHASE_PAUSED)
	default:
		deactivateJob(r, api.Phase_PHASE_QUEUED)
	}
}

// resumeJob lets a job continue, unless its turn has changed since the user decided that. A
// paused job goes back into the queue. One that is still pausing continues immediately.
func (c *FSM) resumeJob(p *api.JobResume) {
	r := c.jobs.cloneForUpdate(p.Job)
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
	for _, fold := range c.dependentFoldJobs(p.Job) {
		c.resumeJob(&api.JobResume{Job: fold.Submit.Job, Turn: fold.Turn})
	}
}

// updateIdleTimes times the waits of the jobs that an entry has changed. Members of version 1 would not.
func (c *FSM) updateIdleTimes(nowUnixNanos int64) {
	for _, r := range c.jobs.changedByCurrentEntry { // these copies are not shared yet
		suspended := r.Start != nil && !r.Active && !r.Phase.Ended()
		switch idle := c.state.Version > 1 && suspended; {
		case idle && r.IdleSinceUnixNanos == 0:
			r.IdleSinceUnixNanos = nowUnixNanos
		case !idle && r.IdleSinceUnixNanos != 0:
			r.IdleNanos += max(0, nowUnixNanos-r.IdleSinceUnixNanos) // the clocks of leaders differ
			r.IdleSinceUnixNanos = 0
		}
	}
}
