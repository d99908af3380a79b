package state

// WithEarlyStop returns a version of the job that ends by early stopping at the
// given step. Step 0 means no early stopping. The receiver is not modified.
func (j *Job) WithEarlyStop(step int) *Job {
	if step == j.StepSequence.Stop {
		return j
	}
	stopped := *j
	stopped.StepSequence.Stop = step
	return &stopped
}

// ApplyEarlyStop records that early stopping ends the job at the given step, and
// reports whether that changes the job. In a job with validation examples, that
// step then becomes the final test instead of a training step. ApplyEarlyStop does
// nothing until the state has reached the step, because the earlier steps
// depend on the job's original number of epochs.
func (ts *TrainState) ApplyEarlyStop(step int) bool {
	s := ts.job.StepSequence
	canStopEarly := s.Val != 0 && s.Stop <= 0
	if !canStopEarly || step > ts.step || !s.EndsEpoch(step) {
		return false
	}
	ts.undoEarlyUpdate()
	ts.job = ts.job.WithEarlyStop(step)
	// A state that was fetched after the final test has no digest yet, but
	// with early stopping it may need one.
	if ts.stateDigest.IsZero() {
		ts.updateStateDigest()
	}
	return true
}
