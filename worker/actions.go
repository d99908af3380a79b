package worker

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"convoy/cluster/bus"
	"convoy/internal/system/failpoint"
	"convoy/worker/internal/stream"
)

// carryOut executes one of the machine's actions. Slow work runs in the background, and its
// result returns as an event.
func (w *Worker) carryOut(a Action) {
	switch a := a.(type) {
	case Send:
		w.send(a)
	case SendDirect:
		w.sendDirect(a)
	case Connect:
		w.mesh.Connect(w.gate.uid, a.Peers)
	case Continue:
		w.task(func(context.Context) { w.post(a) })
	case JobLogLine:
		a.Write(w.cfg.Log, zap.InfoLevel)
	case bus.Rejection:
		w.refused(a)
	case Join:
		wanted, meter := w.turn.want(w.ctx), &stream.Meter{Total: w.cfg.Metrics.DataBytes}
		w.meter = meter
		w.answer(a.Job, func(context.Context) Event {
			failpoint.PassIn(a.Job, failpoint.Build)
			return w.join(wanted, a.Job, meter)
		})
	case Drop:
		w.turn.giveUp()
		w.meter = nil
		if current := w.current; current != nil {
			// Beside the loop: close waits for a delivery, which may wait for the loop.
			w.task(func(context.Context) { current.close() })
			w.current = nil
			w.counts.dropped()
		}
	case FetchState:
		current, hurry := w.current, w.hurries()
		w.answer(a.Job, func(ctx context.Context) Event { return w.fetchState(ctx, a.Job, current, hurry) })
	case Locate:
		w.locate(a.Job)
	case FetchGradient:
		w.answer(a.Job, func(ctx context.Context) Event { return w.fetchGradient(ctx, a) })
	case Compute:
		w.counts.begins(a.Step)
		current := w.current
		w.task(func(context.Context) { w.work(current, a) })
	case Extract:
		w.counts.spent(w.counts.metrics.Waiting)
		current := w.current
		w.task(func(context.Context) { w.extract(current, a) })
	case Listen:
		w.listenTo(w.current, a.On)
	default:
		panic(fmt.Sprintf("worker: unknown action %T", a))
	}
}

// listenTo subscribes to a job's gradients, or unsubscribes.
func (w *Worker) listenTo(a *assignment, on bool) {
	if a == nil {
		return
	}
	a.gradients.unwanted.Store(!on)
	w.task(func(context.Context) {
		if err := a.gradients.settle(); err != nil {
			w.cfg.Log.Debug("message lost, it will be repaired", zap.Error(err)) // fetchState tries again
		}
	})
}

func (w *Worker) send(a Send) {
	if !w.gate.Out(w.clock(), a.Message) {
		w.hello.Store(nil)
		a.Message.Buffer.Release()
		return
	}
	if a.Message.GetHello() != nil {
		w.hello.Store(&a)
	}
	partial := a.Message.GetPartial() != nil
	if partial {
		failpoint.Pass(failpoint.WorkerBeforePartial)
	}
	if err := w.cfg.Transport.Publish(a.Subject, a.Message); err != nil {
		w.lost(a.Subject, err)
	}
	if partial {
		failpoint.Pass(failpoint.WorkerAfterPartial)
	}
}

func (w *Worker) sendDirect(a SendDirect) {
	if !w.gate.Out(w.clock(), a.Message) {
		a.Message.Buffer.Release()
		return
	}
	if a.Message.GetAddend() != nil {
		failpoint.Pass(failpoint.WorkerBeforeAddend)
	} else if a.Message.GetPart() != nil {
		failpoint.Pass(failpoint.WorkerBeforePart)
	}
	w.mesh.Send(a.Step, a.To, a.Message)
}
