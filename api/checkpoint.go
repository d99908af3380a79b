package api

import "fmt"

// Checkpoint returns the step and the SHA-256 of a job's newest recorded checkpoint, or of its
// best one. The SHA-256 is "" if there is none.
func (s *JobStatus) Checkpoint(best bool) (step uint64, sha256 string) {
	if best {
		return s.GetBest().GetStep(), s.GetBestSha256()
	}
	return s.GetCheckpointStep(), s.GetCheckpointSha256()
}

// NoCheckpoint says why a job has no checkpoint, and what to do.
func (s *JobStatus) NoCheckpoint() string {
	switch {
	case !s.GetPhase().Ended():
		return fmt.Sprintf("job %s has no checkpoint yet: wait for its first one, or save its current step with `coordinator job pause %[1]s`", s.GetJob())
	case s.GetCommitted() == 0:
		return fmt.Sprintf("job %s has no checkpoint, because it ended before its first step: see `coordinator job status %[1]s`", s.GetJob())
	}
	return fmt.Sprintf("job %s ended without a checkpoint: `coordinator job status %[1]s` says why", s.GetJob())
}
