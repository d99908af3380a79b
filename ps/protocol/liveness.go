package protocol

import (
	"time"

	"convoy/ps/wire"
)

// liveness is the failure detector. It tells workers that are gone from workers whose
// messages wait in a queue. On a saturated link a false alarm makes things worse: others
// compute and send the same again. So silence says nothing while chunks still move, and
// timeouts grow with the measured delay.
type liveness struct {
	out      *wire.Outbox
	silence  time.Duration  // the timeout for a silent worker, before the margin for queueing
	delay    wire.PeakDelay // the measured queueing delay of hellos
	noQueues bool           // see rules

	movedAt       time.Duration // when a chunk last arrived, here or at a worker
	begun, before time.Duration // when this step began, and the one before it
}

// failureDetector is what other parts of the leader may ask of liveness.
type failureDetector interface {
	gone(w *Worker) bool
	unheard(w *Worker, limit time.Duration) bool
	passed(since, limit time.Duration) bool
	trafficMonitor
}

// trafficMonitor reports whether gradient chunks still move on any of the job's links.
type trafficMonitor interface {
	still(limit time.Duration) bool
}

func (v *liveness) begin() { v.begun, v.before = v.out.Now, v.begun }

// hello takes what a worker's last hello shows of the links.
func (v *liveness) hello(w *Worker) {
	if v.noQueues {
		return
	}
	v.delay.Add(v.out.Now, w.clock.Measure(v.out, w.Heartbeat.UpNanos))
	if w.receiving {
		v.movedAt = v.out.Now
	}
}

// moved notes that a worker has sent or acknowledged a chunk. w is nil for a replica.
func (v *liveness) moved(w *Worker) {
	v.movedAt = v.out.Now
	if w != nil {
		w.heard, w.caughtUp, w.gone = v.out.Now, v.out.Now, false
	}
}

// passed reports whether more than limit has passed since some time, beyond what queues
// explain. A queue empties in every step, so a much longer delay was an outage.
func (v *liveness) passed(since, limit time.Duration) bool {
	step := max(v.begun-v.before, v.movedAt-v.begun)
	margin := min(v.delay.TimeoutMargin(v.out.Now), wire.StallTimeout+2*step)
	if margin < lateFloor { // every limit allows for a busy machine
		margin = 0
	}
	return v.out.Now-since > limit+margin
}

// still reports whether no chunk has moved for some time.
func (v *liveness) still(limit time.Duration) bool { return v.noQueues || v.passed(v.movedAt, limit) }

// unheard reports whether nothing has come from a worker for some time.
func (v *liveness) unheard(w *Worker, limit time.Duration) bool {
	return v.passed(max(w.HeartbeatAt, w.heard), limit)
}

// gone reports whether a worker is silent although the links are idle, or was silent for a
// whole step. It stays gone until it is heard again.
func (v *liveness) gone(w *Worker) bool {
	if v.unheard(w, v.silence) && (v.still(v.silence) || max(w.HeartbeatAt, w.heard) < v.before) {
		w.gone = true
	}
	return w.gone
}
