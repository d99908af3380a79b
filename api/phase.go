package api

import (
	"strings"
)

// phaseNames saves an allocation for each job that a query passes over.
var phaseNames = func() map[Phase]string {
	names := map[Phase]string{}
	for p, name := range Phase_name {
		names[Phase(p)] = strings.ToLower(strings.TrimPrefix(name, "PHASE_"))
	}
	return names
}()

// Name is the phase as users see it, such as "running".
func (p Phase) Name() string {
	if name, known := phaseNames[p]; known {
		return name
	}
	return p.String()
}

// Running reports whether steps of the job are running. This includes a job
// that is pausing.
func (p Phase) Running() bool { return p == Phase_PHASE_RUNNING || p == Phase_PHASE_PAUSING }

// Ended reports whether a job in this phase runs no further step. Only a failed job can leave
// such a phase, when a user resumes it.
func (p Phase) Ended() bool {
	return p == Phase_PHASE_FINISHED || p == Phase_PHASE_FAILED || p == Phase_PHASE_CANCELLED || p == Phase_PHASE_SUSPECT
}

// Ended reports whether a trial with this outcome will never run another step.
func (o Outcome) Ended() bool { return o != Outcome_OUTCOME_PENDING && o != Outcome_OUTCOME_WAITING }
