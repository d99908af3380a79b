package protocol

import (
	"convoy/api"
	"convoy/internal/cluster/state"
)

// PromotionTarget is how far a joining replica must have caught up before the
// leader promotes it from non-voter to voter.
type PromotionTarget struct {
	// AppliedIndex is the index in the Raft log that the joining replica must
	// have applied.
	AppliedIndex uint64
	// StepByJob has, by job ID, the training step that the leader had reached when
	// it set the target.
	StepByJob map[string]uint64
}

// ReachedBy reports whether a joining replica's status shows that it has
// reached the target, and lacks no data by its own account. status is nil if the
// replica did not respond.
func (w PromotionTarget) ReachedBy(status *api.HeldResponse) bool {
	for job := range w.StepByJob {
		if !w.JobCaughtUp(status.GetSteps(), job) {
			return false
		}
	}
	return status != nil && status.Lacks == "" && status.Applied >= w.AppliedIndex
}

// JobCaughtUp reports whether a replica with the given training steps by job is
// close enough to the target in one job to follow that job's gradients.
func (w PromotionTarget) JobCaughtUp(replicaStepByJob map[string]uint64, job string) bool {
	has, is := replicaStepByJob[job]
	return is && has+state.MaxBufferedGradients >= w.StepByJob[job]
}
