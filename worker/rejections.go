package worker

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
)

// onPublishFailed records that the bus did not accept a message. Persistent failures stop the worker.
func (w *Worker) onPublishFailed(subject string, err error) {
	w.cfg.Log.Debug("message lost", zap.String("subject", subject), zap.Error(err))
	w.rejectionTracker.Record(w.uptime(), fmt.Errorf("the bus refuses its messages: %w", err))
}

// onMessageRejected counts and logs an incoming message that the worker has rejected. Rejecting a gradient
// that came from a replica counts towards stopping the worker, which would otherwise fetch and reject that
// gradient forever.
func (w *Worker) onMessageRejected(m bus.Rejection) {
	w.recorder.metrics.CountRejectedMessage(m.MessageKind, string(m.Reason()))
	w.cfg.Log.Debug("message refused", zap.String("kind", m.MessageKind), zap.String("from", m.SenderID), zap.Error(m.Err))
	if ts := w.machine.trainState; m.SenderID == "" && ts != nil && w.machine.fetchedGradientStepPlusOne == ts.Step()+1 {
		w.rejectionTracker.Record(w.uptime(), fmt.Errorf("it cannot apply the gradient of step %d: %w: test the memory of this machine and of the leader", ts.Step(), m.Err))
	}
}

// checkPersistentRejections returns an error if rejections have recurred for so long that the worker should exit.
func (w *Worker) checkPersistentRejections() error {
	// Corrupt messages do not count towards stopping the worker, because it
	// fetches the lost data from a replica.
	if err := bus.TakeAsyncRejection(w.cfg.Transport); err != nil && !errors.Is(err, bus.ErrCorruptMessage) {
		w.rejectionTracker.Record(w.uptime(), fmt.Errorf("the bus refuses it: %w", err))
	}
	return w.rejectionTracker.PersistentError()
}

// reportExitCause tells the coordinators why this worker exits, and returns the error for Run.
func (w *Worker) reportExitCause(ctx context.Context, cause error) error {
	request := &api.HeldRequest{Worker: w.cfg.ID, Incarnation: w.gate.Incarnation, Problem: truncateProblemText("it has left: " + cause.Error())}
	// The report to the coordinators is best effort. The error that the
	// worker returns names the cause of its exit too.
	_, _ = w.queryCoordinatorStatus(ctx, request)
	return fmt.Errorf("worker %s: %w", w.cfg.ID, cause)
}
