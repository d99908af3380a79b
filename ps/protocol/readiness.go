package protocol

import (
	"convoy/api"
	"convoy/cluster/state"
)

// Readiness is what a replica that joins must have before it gets a vote.
type Readiness struct {
	Applied uint64            // index in Raft's log
	Steps   map[string]uint64 // the states that the leader held, by job
}

// Met reports whether an answer to Held shows all of that, and nothing that the replica
// itself says it lacks. a is nil without an answer.
func (w Readiness) Met(a *api.HeldResponse) bool {
	for job := range w.Steps {
		if !w.Holds(a.GetSteps(), job) {
			return false
		}
	}
	return a != nil && a.Lacks == "" && a.Applied >= w.Applied
}

// Holds reports whether steps has a state of a job that is about as far as the wanted one.
func (w Readiness) Holds(steps map[string]uint64, job string) bool {
	has, is := steps[job]
	return is && has+state.MaxAhead >= w.Steps[job]
}
