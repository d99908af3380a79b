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
	since    time.Duration // 0: none
	step     int
	received uint64 // bytes over direct connections
	broken   int    // the parts of gradients before this one may never come
}

// NoteSenderLost notes that a sender of parts was lost during a step.
func (m *LossDetector) NoteSenderLost(step int) { m.broken = step + 1 }

// Reset forgets the gradient: it is arriving, or is being fetched.
func (m *LossDetector) Reset() { m.since = 0 }

// ShouldFetch reports whether the keeper's gradient should be fetched. The leader has sent the given number of
// gradients, and direct connections have brought the given bytes. Parts from workers do not
// travel in order with heads, so they get more time, and are not late while bytes arrive.
func (m *LossDetector) ShouldFetch(now time.Duration, k *state.TrainState, sent int, received uint64) bool {
	near := sent-k.Step() <= state.MaxBufferedGradients/2
	if m.since == 0 || m.step != k.Step() || near && received != m.received {
		m.since, m.step, m.received = now, k.Step(), received
		return false
	}
	if near && k.AwaitsParts() && k.Step() >= m.broken {
		return now-m.since > StallTimeout
	}
	return now-m.since > RepairDelay
}
