package api

import (
	"fmt"
	"slices"
)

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

// StateDigest returns the newest digest of the job's state that the record has, and the step of that state. It returns
// nil and 0 if there is none. Releases 1 to 8 recorded zeros for a job that stopped between two digests.
func (r *JobRecord) StateDigest() (sum []byte, step uint64) {
	if !slices.ContainsFunc(r.GetLastDigest(), func(b byte) bool { return b != 0 }) {
		return nil, 0
	}
	return r.LastDigest, r.LastDigestStep
}
