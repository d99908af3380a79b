package control

import (
	"convoy/api"
	"convoy/job"
)

// Sequence returns the steps of a job's recipe, as far as its committed evaluations let them run.
func Sequence(r *api.JobRecord, seq job.Sequence) job.Sequence {
	seq.Stop = int(r.Standing.GetStopStep())
	return seq
}

// UnrecordedBestStep returns the best committed state if its checkpoint is not recorded, else 0.
func UnrecordedBestStep(r *api.JobRecord) uint64 {
	if best := r.Standing.GetBest().GetStep(); best != r.Best.GetStep() {
		return best
	}
	return 0
}

// MayBecomeBest reports whether the checkpoint of state t may yet be recorded as the best.
func MayBecomeBest(r *api.JobRecord, step int) bool {
	if r.Submit.CheckpointBest == "" {
		return false
	}
	return uint64(step) > r.Committed || step > 0 && uint64(step) == UnrecordedBestStep(r)
}

// KeptAsBest reports whether the checkpoint of state t stays when newer ones are recorded.
func KeptAsBest(r *api.JobRecord, step int) bool {
	return uint64(step) == r.Best.GetStep() || MayBecomeBest(r, step)
}

// recordCheckpoint records a file as the newest one, the best one, or both.
func (c *FSM) recordCheckpoint(file *api.CheckpointRecord) {
	r := c.cloneRunningJob(file.Job)
	if r == nil {
		return
	}
	if file.Step > 0 && file.Step == UnrecordedBestStep(r) {
		r.Best, r.BestCheckpoint = r.Standing.Best, file
		c.jobs.put(r)
	}
	if file.Step > r.Checkpoint.GetStep() {
		r.Checkpoint = file
		completePauseIfSaved(r)
		c.jobs.put(r)
	}
}
