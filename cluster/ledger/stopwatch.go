package ledger

import (
	"cmp"
	"time"

	"convoy/api"
)

// A Stopwatch tells the time of a job's steps from the breaks between them. The zero value is ready
// for any step.
//
// The leader measures each step. Rows of earlier releases have only the moment at which their step
// ended. For these, the first step has no time, and neither has a step that seems to hold a break.
type Stopwatch struct {
	done                 int64 // when the last step ended, in Unix nanoseconds
	stage                int
	training, evaluation time.Duration // for an example, in the stage's last step of that kind
}

// An unmeasured step holds a break if it took longer than minBreak and, for each example, more than
// breakFactor times as long as the steps before it in its stage.
const (
	minBreak    = 3 * time.Second
	breakFactor = 10
)

// Time takes the next row and the index of its stage. It returns how long the job worked on the
// step, and how long it stood still since the step before.
func (w *Stopwatch) Time(row *api.LedgerRow, stage int) (took, idle time.Duration) {
	at := row.DoneUnixNanos()
	gap := time.Duration(max(0, at-cmp.Or(w.done, at))) // a clock may be set back
	if stage != w.stage {
		*w = Stopwatch{stage: stage}
	}
	w.done = at
	if took = time.Duration(row.GetTookUs()) * time.Microsecond; took > 0 {
		return took, max(0, gap-took)
	}
	each, usual := gap/time.Duration(max(1, row.GetExamples())), w.training
	if row.GetEvaluation() {
		usual, w.evaluation = max(usual, w.evaluation), each
	} else {
		w.training = each
	}
	if usual > 0 && gap > minBreak && each > breakFactor*usual {
		return 0, gap
	}
	return gap, 0
}
