package protocol

import (
	"time"

	"convoy/ps/wire"
)

// minQueueDelayTimeoutMargin is the smallest margin for queueing delay that extends the
// leader's timeouts. A smaller margin is ignored, because every timeout already
// allows for the small delays of a busy machine.
const minQueueDelayTimeoutMargin = 100 * time.Millisecond

// livenessTracker is the leader's failure detector. It distinguishes workers
// that have failed from workers whose heartbeats only wait in a network queue.
// On a saturated link a false alarm makes things worse, because other workers
// then compute and send the same gradients again. So silence alone is no
// failure while gradient chunks still move, and all timeouts grow with the
// measured queueing delay.
type livenessTracker struct {
	out *wire.Outbox
	// workerTimeout is the shortest silence after which a worker can be declared
	// failed, not counting the margin for queueing delay. isFailed has the other
	// condition.
	workerTimeout time.Duration
	// peakQueueingDelay is the longest time that a recent worker heartbeat has
	// spent in network queues.
	peakQueueingDelay wire.PeakQueueDelay
	// ignoreQueueingDelay is the test mutation that makes all timeouts fixed,
	// however congested the network is.
	ignoreQueueingDelay bool

	// lastChunkAt is when a gradient chunk last arrived anywhere in the job, at
	// the leader or at a worker.
	lastChunkAt           time.Duration
	stepStartedAt         time.Duration
	previousStepStartedAt time.Duration
}

// failureDetector is the read side of livenessTracker, through which the
// scheduler asks whether a worker has failed or a timeout has expired.
type failureDetector interface {
	isFailed(w *Worker) bool
	isSilentFor(w *Worker, limit time.Duration) bool
	timedOut(since, limit time.Duration) bool
	trafficMonitor
}

// trafficMonitor reports whether gradient chunks still move on any of the job's
// network links.
type trafficMonitor interface {
	noTrafficFor(limit time.Duration) bool
}

func (t *livenessTracker) beginStep() {
	t.stepStartedAt, t.previousStepStartedAt = t.out.Now, t.stepStartedAt
}

// observeHeartbeat learns from a worker's latest heartbeat how congested the
// network is, and whether the worker is still receiving chunks.
func (t *livenessTracker) observeHeartbeat(w *Worker) {
	if t.ignoreQueueingDelay {
		return
	}
	t.peakQueueingDelay.Observe(t.out.Now, w.heartbeatDelayMeter.Measure(t.out, w.Heartbeat.UpNanos))
	if w.isReceivingChunks {
		t.lastChunkAt = t.out.Now
	}
}

// recordChunkProgress records that a process has sent or acknowledged a
// gradient chunk. If the process is a worker, that also proves it alive. w is
// nil for a replica.
func (t *livenessTracker) recordChunkProgress(w *Worker) {
	t.lastChunkAt = t.out.Now
	if w != nil {
		w.lastChunkAt, w.lastCaughtUpAt, w.declaredFailed = t.out.Now, t.out.Now, false
	}
}

// timedOut reports whether more than limit has elapsed since the given time,
// after allowing for queueing delay. The allowance is capped at about two
// steps: the queues empty in every step, so a much longer delay must have been
// an outage.
func (t *livenessTracker) timedOut(since, limit time.Duration) bool {
	step := max(t.stepStartedAt-t.previousStepStartedAt, t.lastChunkAt-t.stepStartedAt)
	margin := min(t.peakQueueingDelay.TimeoutMargin(t.out.Now), wire.DirectConnectionStallTimeout+2*step)
	if margin < minQueueDelayTimeoutMargin {
		margin = 0
	}
	return t.out.Now-since > limit+margin
}

// noTrafficFor reports whether no gradient chunk has moved on any link for
// longer than limit.
func (t *livenessTracker) noTrafficFor(limit time.Duration) bool {
	return t.ignoreQueueingDelay || t.timedOut(t.lastChunkAt, limit)
}

// isSilentFor reports whether neither a heartbeat nor a chunk has arrived from
// a worker for longer than limit.
func (t *livenessTracker) isSilentFor(w *Worker, limit time.Duration) bool {
	return t.timedOut(max(w.HeartbeatAt, w.lastChunkAt), limit)
}

// isFailed reports whether a worker counts as failed: it has been silent for
// the worker timeout, and either no gradient chunk has moved for as long, or
// the silence began before the previous step. isFailed stores that decision in
// w, where it stays until the worker is heard again.
func (t *livenessTracker) isFailed(w *Worker) bool {
	if t.isSilentFor(w, t.workerTimeout) && (t.noTrafficFor(t.workerTimeout) || max(w.HeartbeatAt, w.lastChunkAt) < t.previousStepStartedAt) {
		w.declaredFailed = true
	}
	return w.declaredFailed
}
