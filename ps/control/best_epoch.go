package control

import (
	"convoy/api"
	"convoy/job"
)

// StepSequenceWithEarlyStop returns seq, the planned sequence of a job's training and evaluation
// steps, shortened if the job's committed evaluations have triggered early
// stopping.
func StepSequenceWithEarlyStop(r *api.JobRecord, seq job.Sequence) job.Sequence {
	seq.Stop = int(r.Standing.GetStopStep())
	return seq
}

// PendingBestCheckpointStep returns the step of the job's best committed evaluation,
// if the Raft log has not recorded that step's checkpoint as the best one yet.
// Otherwise it returns 0.
func PendingBestCheckpointStep(r *api.JobRecord) uint64 {
	if best := r.Standing.GetBest().GetStep(); best != r.Best.GetStep() {
		return best
	}
	return 0
}

// MayBecomeBestCheckpoint reports whether the Raft log may still record the checkpoint at
// step as the job's best checkpoint. That is possible if the job keeps a best
// checkpoint, and the step is either uncommitted or has the best evaluation so
// far.
func MayBecomeBestCheckpoint(r *api.JobRecord, step int) bool {
	if r.Submit.CheckpointBest == "" {
		return false
	}
	return uint64(step) > r.Committed || step > 0 && uint64(step) == PendingBestCheckpointStep(r)
}

// RetainsCheckpointAsBest reports whether a replica must keep the checkpoint at step when it
// prunes old checkpoints, because that checkpoint is the job's best one or may
// still become it.
func RetainsCheckpointAsBest(r *api.JobRecord, step int) bool {
	return uint64(step) == r.Best.GetStep() || MayBecomeBestCheckpoint(r, step)
}

// recordCheckpoint applies a CheckpointRecord entry: it records the file as a
// running job's newest checkpoint, its best checkpoint, or both. A new newest
// checkpoint can complete a pending pause.
func (c *FSM) recordCheckpoint(file *api.CheckpointRecord) {
	r := c.cloneRunningJob(file.Job)
	if r == nil {
		return
	}
	if file.Step > 0 && file.Step == PendingBestCheckpointStep(r) {
		r.Best, r.BestCheckpoint = r.Standing.Best, file
		c.jobs.put(r)
	}
	if file.Step > r.Checkpoint.GetStep() {
		r.Checkpoint = file
		completePauseIfCheckpointed(r)
		c.jobs.put(r)
	}
}
