package api

// Checkpoint returns the step and the SHA-256 of a job's newest recorded checkpoint, or of its
// best one. The SHA-256 is "" if there is none.
func (s *JobStatus) Checkpoint(best bool) (step uint64, sha256 string) {
	if best {
		return s.GetBest().GetStep(), s.GetBestSha256()
	}
	return s.GetCheckpointStep(), s.GetCheckpointSha256()
}
