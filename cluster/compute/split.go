package compute

import (
	"convoy/data/core"
	"convoy/job"
)

// StopAt says that the job stops early at state t, or with 0 that it does not: see
// state.TrainState.StopAt. Call it before Schedule.
func (c *Computer) StopAt(t int) {
	if t != c.job.Sequence.Stop {
		c.feed.stop() // it may have prepared a training step in the test's place
		c.job = c.job.StoppedAt(t)
		c.feed.sequence = c.job.Sequence
	}
}

// evaluated returns the examples of an evaluation.
func (f *feed) evaluated(step job.Step) core.Split {
	switch {
	case step.Validation:
		return f.set.Val
	case step.Blank: // the feed may prepare its example ahead
		return f.set.Train
	}
	return f.set.Test
}
