package ledger

import (
	"cmp"
	"time"

	"convoy/api"
)

// A StepTimer reads ledger rows in order, and separates the time that a job spent on its steps from the time
// that it was interrupted. The zero value can start at any step.
//
// The leader records each step's duration in its row. Rows of older releases have only the time at which the
// step ended. For such rows, the first step and any step that seems to include an interruption count as 0.
type StepTimer struct {
	// lastStepEndNanos is the time at which the previous step ended, in Unix
	// nanoseconds. It is 0 before the first ledger row.
	lastStepEndNanos int64
	stageIndex       int
	// trainTimePerExample and evalTimePerExample are the times per example of
	// the current training stage's latest training step and evaluation. Only
	// ledger rows without a recorded duration update them.
	trainTimePerExample, evalTimePerExample time.Duration
}

// A step without a recorded duration is assumed to include an interruption if it exceeds both thresholds: it
// took longer than minStepTimeToAssumeInterruption, and its time per example is more than
// interruptionSlowdownFactor times that of the stage's previous step. Lower thresholds would mistake slow
// steps for interruptions.
const (
	minStepTimeToAssumeInterruption = 3 * time.Second
	interruptionSlowdownFactor      = 10
)

// MeasureStep takes the next ledger row and the index of its training stage. It returns how long the job
// worked on the step, and how long the job was idle since the previous step.
func (w *StepTimer) MeasureStep(row *api.LedgerRow, stage int) (took, idle time.Duration) {
	endNanos := row.DoneUnixNanos()
	// the time between two steps is clamped to 0, because the wall clock
	// may have been set back
	gap := time.Duration(max(0, endNanos-cmp.Or(w.lastStepEndNanos, endNanos)))
	if stage != w.stageIndex {
		*w = StepTimer{stageIndex: stage}
	}
	w.lastStepEndNanos = endNanos
	if took = time.Duration(row.GetTookUs()) * time.Microsecond; took > 0 {
		return took, max(0, gap-took)
	}
	perExample, usual := gap/time.Duration(max(1, row.GetExamples())), w.trainTimePerExample
	if row.GetEvaluation() {
		usual, w.evalTimePerExample = max(usual, w.evalTimePerExample), perExample
	} else {
		w.trainTimePerExample = perExample
	}
	if usual > 0 && gap > minStepTimeToAssumeInterruption && perExample > interruptionSlowdownFactor*usual {
		return 0, gap
	}
	return gap, 0
}
