package wire

import (
	"time"

	"convoy/api"
	"convoy/cluster/state"
)

// GradientsSent returns the number of gradients that the leader had sent before a head.
func GradientsSent(h *api.Head) int { return int(h.Step) - int(h.Unsent) }

// LossDetector is a gradient that a machine has not received although its leader has sent it.
type LossDetector struct {
	waitingSince        time.Duration // 0: none
	awaitedStep         int
	directBytesReceived uint64 // bytes over direct connections
	firstIntactStep     int    // the parts of gradients before this one may never come
}

// NoteSenderLost notes that a sender of parts was lost during a step.
func (d *LossDetector) NoteSenderLost(step int) { d.firstIntactStep = step + 1 }

// Reset forgets the gradient: it is arriving, or is being fetched.
func (d *LossDetector) Reset() { d.waitingSince = 0 }

// ShouldFetch reports whether the keeper's gradient should be fetched. The leader has sent the given number of
// gradients, and direct connections have brought the given bytes. Parts from workers do not
// travel in order with heads, so they get more time, and are not late while bytes arrive.
func (d *LossDetector) ShouldFetch(now time.Duration, ts *state.TrainState, sent int, received uint64) bool {
	near := sent-ts.Step() <= state.MaxBufferedGradients/2
	if d.waitingSince == 0 || d.awaitedStep != ts.Step() || near && received != d.directBytesReceived {
		d.waitingSince, d.awaitedStep, d.directBytesReceived = now, ts.Step(), received
		return false
	}
	if near && ts.AwaitsParts() && ts.Step() >= d.firstIntactStep {
		return now-d.waitingSince > StallTimeout
	}
	return now-d.waitingSince > RepairDelay
}
