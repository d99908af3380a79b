package control

import (
	"convoy/api"
)

// TrialWaitsAtRung reports whether a trial of a hyperparameter sweep has committed
// all steps up to its next rung of successive halving. The trial waits there
// until the sweep promotes or prunes it.
func TrialWaitsAtRung(r *api.JobRecord) bool { return r.HoldStep > 0 && r.Committed >= r.HoldStep }

// PausePending reports whether a running job must stop taking steps, save a
// checkpoint and free its memory on the replicas. That is so if a user has
// paused the job, the job is preempted, it has reached a rung of its
// hyperparameter sweep, or it is about to end.
func PausePending(r *api.JobRecord) bool {
	mustStop := r.Yielding || TrialWaitsAtRung(r) || r.Ending != nil
	return r.Phase == api.Phase_PHASE_PAUSING || r.Phase == api.Phase_PHASE_RUNNING && mustStop
}

func isEligibleForAdmission(r *api.JobRecord) bool {
	waitsForOtherJobs := TrialWaitsAtRung(r) || r.Trained
	return r.Phase == api.Phase_PHASE_QUEUED && !r.Active && !waitsForOtherJobs
}

// cloneRunningJob returns a mutable copy of a job's record if the job is
// running or pausing. Otherwise it returns nil.
func (c *FSM) cloneRunningJob(jobID string) *api.JobRecord {
	if !c.jobs.find(jobID).GetPhase().Running() {
		return nil
	}
	return c.jobs.cloneForUpdate(jobID)
}

// submitJob adds a new job to the queue, unless canSubmit rejects the
// submission. sweep has the settings of the hyperparameter sweep that the job
// is a trial of, and is nil for other jobs.
func (c *FSM) submitJob(s *api.JobSubmit, sweep *api.SweepPlan, nowUnixNanos int64) {
	if c.canSubmit(s) {
		c.state.Submitted++
		c.jobs.put(&api.JobRecord{
			Submit: s, Number: c.state.Submitted, Phase: api.Phase_PHASE_QUEUED, SubmittedUnixNanos: nowUnixNanos, Tags: s.Tags, Notes: s.Notes,
			Measuring: c.choosePerExampleMetricsMode(s, sweep), Carded: s.Card != nil && c.state.Version >= 3, Course: c.newTrainingCurve(),
			AwaitsFolds:    c.state.Version >= CrossValidationLogVersion && isCrossValidation(s),
			DescribesFiles: c.state.Version >= CardImageFileFactsLogVersion && s.Card.GetFiles() != "",
		})
	}
}

// JobMemoryPerReplica returns the number of bytes that an active job reserves on each
// replica, out of the limitBytes that all jobs share. A job that declares no
// memory need, or needs more than the limit, reserves all of limitBytes and so
// runs alone.
func JobMemoryPerReplica(r *api.JobRecord, limitBytes uint64) uint64 {
	if r.Submit.Needs == nil {
		return limitBytes
	}
	return min(r.Submit.Needs.Coordinator, limitBytes)
}

// admitJob applies a JobAdmit entry: it activates a queued job if all active
// jobs then fit into the entry's memory limit. The leader has checked the
// memory before proposing the entry, but other admissions may have been
// committed since.
func (c *FSM) admitJob(a *api.JobAdmit) {
	r := c.jobs.cloneForUpdate(a.Job)
	if r == nil || !isEligibleForAdmission(r) || r.Admissions != a.Admissions {
		return
	}
	usedBytes := JobMemoryPerReplica(r, a.Room)
	for _, other := range c.jobs.active {
		usedBytes += JobMemoryPerReplica(other, a.Room)
	}
	if usedBytes <= a.Room {
		r.Admissions++
		activateJob(r)
		c.jobs.put(r)
	}
}

// activateJob marks a job as active, so that the replicas load its training
// state. A job that has run before becomes RUNNING immediately. A new job stays
// QUEUED until its JobStart entry.
func activateJob(r *api.JobRecord) {
	r.Active, r.RestStep = true, 0
	if r.Start != nil {
		r.Phase = api.Phase_PHASE_RUNNING
	}
}

func deactivateJob(r *api.JobRecord, phase api.Phase) {
	r.Phase, r.Active, r.Yielding = phase, false, false
}

func (c *FSM) preemptJob(preemption *api.JobYield) {
	r := c.jobs.cloneForUpdate(preemption.Job)
	if !r.GetActive() || r.Admissions != preemption.Admissions || PausePending(r) {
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
		markFinalModelTrained(r)
		c.jobs.put(r)
		return
	}
	c.jobs.put(r)
	c.endJobNow(f.Job, &api.Ending{Phase: api.Phase_PHASE_FINISHED, Reason: ""}, nowUnixNanos)
}

// pauseJob applies a JobPause entry to a job and its cross-validation fold
// jobs. A queued job becomes PAUSED immediately, and a running job is PAUSING
// until its state is saved. The entry is ignored if the job's count of pauses
// and resumes (Turn) has changed since the user's request.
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

// recordPauseStep applies a JobPaused entry, which names the committed step at
// which a job with a pending pause stops. If a replica that was unreachable
// turns out to have a later step, the leader commits that step too, and another
// entry moves the stop there.
func (c *FSM) recordPauseStep(p *api.JobPaused) {
	r := c.cloneRunningJob(p.Job)
	if r == nil || !PausePending(r) || r.Committed != p.Step {
		return
	}
	r.RestStep = p.Step
	if len(p.StateDigest) > 0 {
		r.LastDigest, r.LastDigestStep = p.StateDigest, p.Step
	}
	completePauseIfCheckpointed(r)
	c.jobs.put(r)
}

// completePauseIfCheckpointed deactivates a job with a pending pause once a quorum has
// the checkpoint of the step at which the job stops. The job becomes PAUSED
// after a user's pause, and QUEUED otherwise. A job that stops at step 0 needs
// no checkpoint. A job that is about to end stays active until its JobEnd
// entry, because its best checkpoint may not be recorded yet.
func completePauseIfCheckpointed(r *api.JobRecord) {
	pauseStepSaved := r.RestStep == r.Committed && r.Checkpoint.GetStep() == r.Committed
	switch {
	case !PausePending(r) || r.Ending != nil || !pauseStepSaved:
	case r.Phase == api.Phase_PHASE_PAUSING:
		deactivateJob(r, api.Phase_PHASE_PAUSED)
	default:
		deactivateJob(r, api.Phase_PHASE_QUEUED)
	}
}

// resumeJob applies a JobResume entry to a job and its cross-validation fold
// jobs. A paused job returns to the queue, and a job that is still pausing
// continues immediately. The entry is ignored if the job's count of pauses and
// resumes (Turn) has changed since the user's request.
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

// updateJobSuspendedTimes accounts for the time that started jobs spend paused or
// queued. It starts or stops the idle timer of each job that the current log
// entry has changed. It starts no timer under log version 1, because replicas
// of that release would not, and the FSMs would diverge.
func (c *FSM) updateJobSuspendedTimes(nowUnixNanos int64) {
	// These records may be changed in place, because they are copies that
	// no reader has seen yet.
	for _, r := range c.jobs.changedByCurrentEntry {
		suspended := r.Start != nil && !r.Active && !r.Phase.Ended()
		switch idle := c.state.Version > 1 && suspended; {
		case idle && r.IdleSinceUnixNanos == 0:
			r.IdleSinceUnixNanos = nowUnixNanos
		case !idle && r.IdleSinceUnixNanos != 0:
			// The two timestamps may come from different leaders, whose clocks
			// differ, so clamp a negative duration to 0.
			r.IdleNanos += max(0, nowUnixNanos-r.IdleSinceUnixNanos)
			r.IdleSinceUnixNanos = 0
		}
	}
}
