package worker

import (
	"time"

	"convoy/internal/cluster/metrics"
)

// metricsRecorder updates the worker's Prometheus metrics. It counts steps, and splits the time in a job
// into phases of computing and waiting. The event loop owns it.
type metricsRecorder struct {
	metrics *metrics.Worker
	// lastComputedStep is the last training step that the step counter has
	// counted. It is −1 until the worker has computed a step of the job.
	lastComputedStep int
	// computeOrWaitStartedAt is when the worker began its current phase of computing or
	// waiting. It is zero while the worker has no job.
	computeOrWaitStartedAt time.Time
}

// onJobJoined counts a joined job, and starts the clock for computing and waiting time.
func (r *metricsRecorder) onJobJoined() {
	r.metrics.JobsJoined.Inc()
	r.lastComputedStep, r.computeOrWaitStartedAt = -1, time.Now()
}

// onJobReleased stops measuring the worker's computing and waiting time,
// because the worker has left its job.
func (r *metricsRecorder) onJobReleased() { r.computeOrWaitStartedAt = time.Time{} }

// onComputeStarted adds the time since the last computation to the worker's
// waiting-time metric. It also increments the step counter, once for each
// training step.
func (r *metricsRecorder) onComputeStarted(step int) {
	if step != r.lastComputedStep {
		r.lastComputedStep = step
		r.metrics.StepsComputed.Inc()
	}
	r.addPhaseTimeToCounter(r.metrics.WaitSeconds)
}

// addPhaseTimeToCounter adds the seconds of the current computing or waiting phase to a counter, and starts a
// new phase.
func (r *metricsRecorder) addPhaseTimeToCounter(secondsCounter interface{ Add(float64) }) {
	if now := time.Now(); !r.computeOrWaitStartedAt.IsZero() {
		secondsCounter.Add(now.Sub(r.computeOrWaitStartedAt).Seconds())
		r.computeOrWaitStartedAt = now
	}
}

// recordEventMetrics updates the metrics for an event, before the state machine handles the event.
func (w *Worker) recordEventMetrics(ev Event) {
	switch ev := ev.(type) {
	case BlockComputed:
		w.recorder.metrics.ImagesProcessed.Add(float64(ev.LossAndCounts.Examples))
	case ComputationFinished:
		w.recorder.addPhaseTimeToCounter(w.recorder.metrics.ComputeSeconds)
	case GradientFetched:
		if ev.Err == nil {
			w.recorder.metrics.CountRefetchedObjects(metrics.LabelGradient, 1)
		}
	case StateFetched:
		// The repair metric counts only snapshots that replace a state, not the
		// snapshot with which the worker joins a job.
		if ev.Err == nil && w.machine.trainState != nil {
			w.recorder.metrics.CountRefetchedObjects(metrics.LabelTrainState, 1)
		}
	}
}
