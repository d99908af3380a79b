package worker

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/failpoint"
	"convoy/worker/internal/stream"
)

// executeAction executes one action of the state machine. It runs in the event loop, so it starts slow
// work in the background. The result of that work returns as an event.
func (w *Worker) executeAction(a Action) {
	switch a := a.(type) {
	case Send:
		w.publish(a)
	case SendDirect:
		w.sendDirect(a)
	case SetDirectPeers:
		w.peerMesh.SetPeers(w.gate.clusterUID, a.Peers)
	case ContinueEarlyOptimizerUpdate:
		w.startTask(func(context.Context) { w.postEvent(a) })
	case JobLogLine:
		a.Write(w.cfg.Log, zap.InfoLevel)
	case bus.Rejection:
		w.onMessageRejected(a)
	case PrepareJob:
		prepareCtx, meter := w.jobSlot.prepareContext(w.ctx), &stream.DataLoadMeter{DownloadedBytesMetric: w.cfg.Metrics.DatasetBytesDownloaded}
		w.dataLoadMeter = meter
		w.startJobTaskAndPostEvent(a.JobID, func(context.Context) Event {
			failpoint.PassIn(a.JobID, failpoint.Build)
			return w.prepareJob(prepareCtx, a.JobID, meter)
		})
	case ReleaseJob:
		w.jobSlot.abortPreparation()
		w.dataLoadMeter = nil
		if current := w.currentJob; current != nil {
			// The job is closed outside the event loop. Unsubscribing waits for
			// a message delivery, which may in turn wait for the event loop.
			w.startTask(func(context.Context) { current.close() })
			w.currentJob = nil
			w.recorder.onJobReleased()
		}
	case FetchState:
		current, skipSwarm := w.currentJob, w.fellBehindAfterStateFetch()
		w.startJobTaskAndPostEvent(a.JobID, func(ctx context.Context) Event { return w.fetchState(ctx, a.JobID, current, skipSwarm) })
	case QueryReplicaStatus:
		w.startStatusQuery(a.JobID)
	case FetchGradient:
		w.startJobTaskAndPostEvent(a.JobID, func(ctx context.Context) Event { return w.fetchGradient(ctx, a) })
	case ComputeBlocks:
		w.recorder.onComputeStarted(a.Step)
		current := w.currentJob
		w.startTask(func(context.Context) { w.runComputation(current, a) })
	case ExtractFeatures:
		w.recorder.addPhaseTimeToCounter(w.recorder.metrics.WaitSeconds)
		current := w.currentJob
		w.startTask(func(context.Context) { w.runExtraction(current, a) })
	case SetGradientSubscription:
		w.setGradientSubscription(w.currentJob, a.Subscribed)
	default:
		panic(fmt.Sprintf("worker: unknown action %T", a))
	}
}

// setGradientSubscription subscribes to a job's gradients, or unsubscribes, in the background.
func (w *Worker) setGradientSubscription(lj *loadedJob, subscribed bool) {
	if lj == nil {
		return
	}
	lj.gradientSubscription.wantUnsubscribed.Store(!subscribed)
	w.startTask(func(context.Context) {
		if err := lj.gradientSubscription.reconcile(); err != nil {
			// A failed subscription is only logged, because the next fetch of a
			// snapshot subscribes again.
			w.cfg.Log.Debug("message lost, it will be repaired", zap.Error(err))
		}
	})
}

// publish sends a message over the bus, unless the MessageGate blocks it
// because the worker may not take part in the cluster. It stores the last
// heartbeat, so that repeatHeartbeatWhileBusy can send that heartbeat again.
func (w *Worker) publish(a Send) {
	if !w.gate.StampAndAllowOutgoing(w.uptime(), a.Message) {
		w.lastHeartbeat.Store(nil)
		a.Message.Buffer.Release()
		return
	}
	if a.Message.GetHello() != nil {
		w.lastHeartbeat.Store(&a)
	}
	partial := a.Message.GetPartial() != nil
	if partial {
		failpoint.Pass(failpoint.WorkerBeforePartial)
	}
	if err := w.cfg.Transport.Publish(a.Subject, a.Message); err != nil {
		w.onPublishFailed(a.Subject, err)
	}
	if partial {
		failpoint.Pass(failpoint.WorkerAfterPartial)
	}
}

// sendDirect sends a message over direct TCP connections, unless the
// MessageGate blocks it because the worker may not take part in the cluster.
func (w *Worker) sendDirect(a SendDirect) {
	if !w.gate.StampAndAllowOutgoing(w.uptime(), a.Message) {
		a.Message.Buffer.Release()
		return
	}
	if a.Message.GetAddend() != nil {
		failpoint.Pass(failpoint.WorkerBeforeAddend)
	} else if a.Message.GetPart() != nil {
		failpoint.Pass(failpoint.WorkerBeforePart)
	}
	w.peerMesh.Send(a.Step, a.To, a.Message)
}
