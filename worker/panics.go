package worker

import (
	"context"

	"go.uber.org/zap"

	"convoy/internal/system/failpoint"
	"convoy/internal/system/logs"
	"convoy/internal/system/panics"
)

// maxRetryDoublings bounds the pause before a job that has panicked is tried again, to 4 minutes.
const maxRetryDoublings = 7

// panicked discards all that the worker has of its job, and joins it again. If the job panics
// again before a step is done, the worker tells the leader, which gives the step to others. It
// still retries, ever more seldom, since the others may get past that step.
func (m *Machine) panicked(ev Panicked) {
	if ev.Job == "" || ev.Job != m.out.Job {
		return
	}
	count := m.panics + 1
	m.drop()
	m.out.Job, m.panics, m.retryAt = ev.Job, count, m.out.Now
	if count > 1 {
		m.problem, m.ofPanic = cut(ev.Err.Error()), true
		m.retryAt += rejoinAfter << min(count, maxRetryDoublings)
		m.out.Add(logs.Event("cannot work on the job", zap.String("job", ev.Job), zap.Error(ev.Err)))
	}
	m.hello(false)
}

// caught logs a job's panic and returns its event.
func (w *Worker) caught(job string, err *panics.Error) Event {
	w.cfg.Log.Error("a job has panicked: please report it", zap.String("job", job), zap.Error(err), zap.String("text", err.Stack))
	return Panicked{Job: job, Err: err}
}

// answer runs f in the background, and posts its event, if any, or that of its panic.
func (w *Worker) answer(job string, f func(context.Context) Event) {
	w.task(func(ctx context.Context) {
		var ev Event
		if err := panics.Catch(func() { ev = f(ctx) }); err != nil {
			ev = w.caught(job, err)
		}
		if ev != nil {
			w.post(ev)
		}
	})
}

// decide gives the machine an event. It applies gradients and adds chunks, so it may panic. The
// actions up to there still count, because the machine has noted them.
func (w *Worker) decide(ev Event) (actions []Action) {
	job := w.machine.out.Job
	err := panics.Catch(func() {
		actions = w.machine.Step(w.clock(), ev)
		if m, ok := ev.(Received); ok && (m.ClosingRow() != nil || m.GetAddend() != nil) {
			failpoint.PassIn(job, failpoint.WorkerUpdate)
		}
	})
	if err == nil {
		return actions
	}
	actions = w.machine.out.Actions()
	return append(actions, w.machine.Step(w.clock(), w.caught(job, err))...)
}
