package worker

import (
	"context"

	"go.uber.org/zap"

	"convoy/internal/system/failpoint"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
)

// maxPanicBackoffDoublings caps the exponential backoff for a job that keeps panicking at about 4 minutes.
const maxPanicBackoffDoublings = 7

// handleJobPanicked discards the worker's state for the job, and joins the job again. If the job panics again
// before a step is complete, the worker reports the problem to the leader, which gives the step to other
// workers. The worker still retries with exponential backoff, because the others may get past that step.
func (m *Machine) handleJobPanicked(ev JobPanicked) {
	if ev.JobID == "" || ev.JobID != m.outbox.JobID {
		return
	}
	count := m.consecutivePanics + 1
	m.leaveJob()
	m.outbox.JobID, m.consecutivePanics, m.retryJoinAt = ev.JobID, count, m.outbox.Now
	if count > 1 {
		m.jobBlockedReason, m.blockedByPanic = truncateProblemText(ev.Err.Error()), true
		m.retryJoinAt += joinRetryDelay << min(count, maxPanicBackoffDoublings)
		m.outbox.Add(logs.Event("cannot work on the job", zap.String("job", ev.JobID), zap.Error(ev.Err)))
	}
	m.sendHeartbeat(false)
}

// logPanic logs a job's panic with its stack trace, and returns the event that reports the panic.
func (w *Worker) logPanic(jobID string, err *failure.PanicError) Event {
	w.cfg.Log.Error("a job has panicked: please report it", zap.String("job", jobID), zap.Error(err), zap.String("text", err.Stack))
	return JobPanicked{JobID: jobID, Err: err}
}

// startJobTaskAndPostEvent runs f in the background, and posts the event that f returns,
// unless that is nil. If f panics, startJobTaskAndPostEvent posts an event that reports the
// panic instead.
func (w *Worker) startJobTaskAndPostEvent(jobID string, f func(context.Context) Event) {
	w.startTask(func(ctx context.Context) {
		var ev Event
		if err := failure.CatchPanic(func() { ev = f(ctx) }); err != nil {
			ev = w.logPanic(jobID, err)
		}
		if ev != nil {
			w.postEvent(ev)
		}
	})
}

// stepMachine passes an event to the state machine, and returns the actions. The state machine applies
// gradients and sums chunks, so it may panic. The actions from before a panic are still returned, because
// the state machine assumes that they are executed.
func (w *Worker) stepMachine(ev Event) (actions []Action) {
	job := w.machine.outbox.JobID
	err := failure.CatchPanic(func() {
		actions = w.machine.Step(w.uptime(), ev)
		if m, ok := ev.(MessageReceived); ok && (m.ClosingRow() != nil || m.GetAddend() != nil) {
			failpoint.PassIn(job, failpoint.WorkerUpdate)
		}
	})
	if err == nil {
		return actions
	}
	actions = w.machine.outbox.Actions()
	return append(actions, w.machine.Step(w.uptime(), w.logPanic(job, err))...)
}
