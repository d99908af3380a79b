package worker

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
)

// lost handles a message that the bus has not taken.
func (w *Worker) lost(subject string, err error) {
	w.cfg.Log.Debug("message lost", zap.String("subject", subject), zap.Error(err))
	w.refusals.Note(w.clock(), fmt.Errorf("the bus refuses its messages: %w", err))
}

// refused counts a rejected message. A gradient that a replica has confirmed would be fetched and
// rejected forever.
func (w *Worker) refused(m bus.Rejection) {
	w.counts.metrics.RefusedMessage(m.Kind, string(m.Reason()))
	w.cfg.Log.Debug("message refused", zap.String("kind", m.Kind), zap.String("from", m.From), zap.Error(m.Err))
	if k := w.machine.keeper; m.From == "" && k != nil && w.machine.confirmed == k.Step()+1 {
		w.refusals.Note(w.clock(), fmt.Errorf("it cannot apply the gradient of step %d: %w: test the memory of this machine and of the leader", k.Step(), m.Err))
	}
}

// lastingRefusal returns why the worker should leave, or nil.
func (w *Worker) lastingRefusal() error {
	if err := bus.TakeRefusal(w.cfg.Transport); err != nil && !errors.Is(err, bus.ErrDamaged) { // those are fetched
		w.refusals.Note(w.clock(), fmt.Errorf("the bus refuses it: %w", err))
	}
	return w.refusals.Lasting()
}

// tellWhy tells the coordinators why this worker leaves, and returns Run's error.
func (w *Worker) tellWhy(ctx context.Context, cause error) error {
	request := &api.HeldRequest{Worker: w.cfg.ID, Incarnation: w.gate.Incarnation, Problem: cut("it has left: " + cause.Error())}
	_, _ = w.askAll(ctx, request) // the error has the cause too
	return fmt.Errorf("worker %s: %w", w.cfg.ID, cause)
}
