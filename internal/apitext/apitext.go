// Package apitext writes the status and the scores of jobs, and the conditions of machines, as the
// command line and the web UI show them. A value that does not exist is "".
package apitext

import (
	"strings"

	"convoy/api"
	"convoy/internal/text"
)

// TrainLoss writes the loss of a job's last step or, once it has finished, the mean of its last epoch.
func TrainLoss(s *api.JobStatus) string {
	if last := s.GetCourse().GetLast(); last != nil && s.GetPhase() == api.Phase_PHASE_FINISHED {
		return text.Loss(last.TrainLoss)
	}
	return text.If(s.GetHasTrainLoss(), text.Loss(s.GetTrainLoss()))
}

func TestLoss(s *api.JobStatus) string { return text.If(s.GetHasTest(), text.Loss(s.GetTestLoss())) }

// Outcome returns the name of a trial's outcome.
func Outcome(t *api.Trial) string {
	return strings.ToLower(strings.TrimPrefix(t.GetOutcome().String(), "OUTCOME_"))
}

// SweepPhase returns running, cancelled, failed or finished.
func SweepPhase(r *api.SweepRecord) string {
	switch {
	case !r.GetEnded():
		return "running"
	case r.GetCancelled():
		return "cancelled"
	case r.GetWinner() == 0:
		return "failed"
	}
	return "finished"
}
