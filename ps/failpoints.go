package ps

import (
	"convoy/internal/system/failpoint"
	"convoy/ps/protocol"
)

// The shell passes the failpoints of a job, because a machine knows no crashes.

// triggerFailpointsBeforeEvent passes the failpoints before the machine takes an event.
func triggerFailpointsBeforeEvent(ev protocol.Event) {
	switch ev := ev.(type) {
	case protocol.Continue:
		failpoint.Pass(failpoint.BeforeApply)
	case protocol.Received:
		switch {
		case ev.GetPartial() != nil:
			failpoint.Pass(failpoint.BeforePartial)
		case ev.ClosingRow() != nil:
			failpoint.Pass(failpoint.BeforeReceipt)
		}
	}
}

// triggerFailpointsAfterEvent passes the failpoints between the machine's step and its actions. applied
// says that the step has moved the state.
func triggerFailpointsAfterEvent(jobID string, ev protocol.Event, applied bool) {
	if applied {
		failpoint.Pass(failpoint.AfterApply)
		failpoint.PassIn(jobID, failpoint.Update)
	}
	if received, ok := ev.(protocol.Received); ok && received.GetPartial() != nil {
		failpoint.Pass(failpoint.AfterPartial)
	}
}
