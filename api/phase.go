package api

import (
	"strings"
)

// Name is the phase as users see it, such as "running".
func (p Phase) Name() string { return strings.ToLower(strings.TrimPrefix(p.String(), "PHASE_")) }

// Running reports whether steps of the job are running. This includes a job
// that is pausing.
func (p Phase) Running() bool { return p == Phase_PHASE_RUNNING || p == Phase_PHASE_PAUSING }

// Ended reports whether a job in this phase will never run another step.
func (p Phase) Ended() bool {
	return p == Phase_PHASE_FINISHED || p == Phase_PHASE_FAILED || p == Phase_PHASE_CANCELLED || p == Phase_PHASE_SUSPECT
}

// Ended reports whether a trial with this outcome will never run another step.
func (o Outcome) Ended() bool { return o != Outcome_OUTCOME_PENDING && o != Outcome_OUTCOME_WAITING }
