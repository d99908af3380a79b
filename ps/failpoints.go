package ps

import (
	"convoy/internal/system/failpoint"
	"convoy/ps/protocol"
)

// Failpoints are places at which tests can crash the process. The jobDriver
// triggers a job's failpoints, because the job's state machine is pure and
// cannot have side effects.

// triggerFailpointsBeforeEvent triggers the fault-injection points that lie
// just before a job's state machine handles the event ev.
func triggerFailpointsBeforeEvent(ev protocol.Event) {
	switch ev := ev.(type) {
	case protocol.Continue:
		failpoint.Pass(failpoint.BeforeApply)
	case protocol.MessageReceived:
		switch {
		case ev.GetPartial() != nil:
			failpoint.Pass(failpoint.BeforePartial)
		case ev.ClosingRow() != nil:
			failpoint.Pass(failpoint.BeforeReceipt)
		}
	}
}

// triggerFailpointsAfterEvent triggers the fault-injection points that lie
// after a job's state machine has handled ev, and before the driver executes
// the resulting actions. stepApplied is true if the event advanced the training
// state by a step.
func triggerFailpointsAfterEvent(jobID string, ev protocol.Event, stepApplied bool) {
	if stepApplied {
		failpoint.Pass(failpoint.AfterApply)
		failpoint.PassIn(jobID, failpoint.Update)
	}
	if received, ok := ev.(protocol.MessageReceived); ok && received.GetPartial() != nil {
		failpoint.Pass(failpoint.AfterPartial)
	}
}
