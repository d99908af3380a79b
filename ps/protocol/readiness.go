package protocol

import (
	"convoy/api"
	"convoy/cluster/state"
)

// PromotionTarget is what a replica that joins must have before it gets a vote.
type PromotionTarget struct {
	AppliedIndex uint64            // index in Raft's log
	Steps        map[string]uint64 // the states that the leader held, by job
}

// ReachedBy reports whether an answer to Held shows all of that, and nothing that the replica
// itself says it lacks. a is nil without an answer.
func (w PromotionTarget) ReachedBy(a *api.HeldResponse) bool {
	for job := range w.Steps {
		if !w.JobCaughtUp(a.GetSteps(), job) {
			return false
		}
	}
	return a != nil && a.Lacks == "" && a.Applied >= w.AppliedIndex
}

// JobCaughtUp reports whether steps has a state of a job that is about as far as the wanted one.
func (w PromotionTarget) JobCaughtUp(steps map[string]uint64, job string) bool {
	has, is := steps[job]
	return is && has+state.MaxBufferedGradients >= w.Steps[job]
}
