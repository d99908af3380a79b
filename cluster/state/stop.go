package state

// StoppedAt returns the job as it is if it stops early at state t. 0 means that it does not.
func (j *Job) StoppedAt(t int) *Job {
	if t == j.Sequence.Stop {
		return j
	}
	stopped := *j
	stopped.Sequence.Stop = t
	return &stopped
}

// StopAt says that the job stops early at state t. In a job with validation examples, step t is
// then the test instead of a training step, and Job says so. StopAt reports whether that is new.
// It does nothing before the keeper has reached t: the steps up to there depend on the recipe's
// number of epochs.
func (k *TrainState) StopAt(t int) bool {
	s := k.job.Sequence
	if s.Val == 0 || s.Stop > 0 || t > k.step || !s.EndsEpoch(t) {
		return false
	}
	k.undo()
	k.job = k.job.StoppedAt(t)
	if k.digest.IsZero() { // a fetched state after the test
		k.noteDigest()
	}
	return true
}
