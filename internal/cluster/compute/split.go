package compute

import (
	"convoy/internal/data/core"
	"convoy/job"
)

// SetEarlyStopStep tells the Computer that early stopping ends the job's training before
// the given step. If step is 0, the job does not stop early. See
// state.TrainState.ApplyEarlyStop. Call SetEarlyStopStep before Schedule.
func (c *Computer) SetEarlyStopStep(step int) {
	if step != c.job.StepSequence.Stop {
		c.loader.discardNextBatch() // the data loader may have prefetched a training batch for the step that becomes the final test
		c.job = c.job.WithEarlyStop(step)
		c.loader.stepSequence = c.job.StepSequence
	}
}

// evaluationSplit returns the dataset split that an evaluation step reads.
func (dl *dataLoader) evaluationSplit(step job.Step) core.Split {
	switch {
	case step.Validation:
		return dl.dataset.Val
	case step.Blank: // a job without test examples evaluates nothing, but the data loader may still prefetch one example
		return dl.dataset.Train
	}
	return dl.dataset.Test
}
