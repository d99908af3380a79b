package wire

import (
	"time"

	"convoy/api"
	"convoy/internal/cluster/state"
)

// GradientsSentCount returns the number of gradients that the leader had finished
// sending when it sent the given heartbeat.
func GradientsSentCount(leaderHeartbeat *api.Head) int {
	return int(leaderHeartbeat.Step) - int(leaderHeartbeat.Unsent)
}

// A MissingGradientDetector decides when a gradient that the leader has sent, but that has
// not arrived, counts as lost and must be fetched. It times the wait for one
// gradient at a time, and belongs to the state machine of one follower or
// worker. The zero value is ready for use.
type MissingGradientDetector struct {
	// waitingSince is the time at which the wait for the missing gradient began
	// or last made progress. It is 0 while no gradient is missing.
	waitingSince time.Duration
	awaitedStep  int
	// directBytesReceived is the total number of bytes that had arrived over
	// direct connections at the time waitingSince.
	directBytesReceived uint64
	// firstStepAfterSenderLoss is the step after the one in which a worker that
	// sends all-reduce results was lost. The gradients of earlier steps may
	// never be completed, so they get only the short timeout.
	firstStepAfterSenderLoss int
}

// NoteSenderLost records that a worker that sends all-reduce results to this
// process was lost during the given step, so that step's gradient may stay
// incomplete.
func (d *MissingGradientDetector) NoteSenderLost(step int) { d.firstStepAfterSenderLoss = step + 1 }

// ResetWaitTimer stops the timer for the missing gradient. Call it when chunks of the
// gradient arrive, or when the gradient is being fetched.
func (d *MissingGradientDetector) ResetWaitTimer() { d.waitingSince = 0 }

// ShouldFetch reports whether the next gradient that the training state ts
// needs has been missing for so long that the caller should fetch it.
// gradientsSent is the number of gradients that the leader has sent, and
// directBytesReceived is the total that has arrived over direct connections.
// All-reduce results from workers are not ordered with the leader's heartbeats,
// so they get a longer timeout, which restarts whenever more bytes arrive.
func (d *MissingGradientDetector) ShouldFetch(now time.Duration, ts *state.TrainState, gradientsSent int, directBytesReceived uint64) bool {
	isNearLeader := gradientsSent-ts.Step() <= state.MaxBufferedGradients/2
	isNewWait := d.waitingSince == 0 || d.awaitedStep != ts.Step()
	isStillArriving := isNearLeader && directBytesReceived != d.directBytesReceived
	if isNewWait || isStillArriving {
		d.waitingSince, d.awaitedStep, d.directBytesReceived = now, ts.Step(), directBytesReceived
		return false
	}
	if isNearLeader && ts.HasIncompleteReducedGradient() && ts.Step() >= d.firstStepAfterSenderLoss {
		return now-d.waitingSince > DirectConnectionStallTimeout
	}
	return now-d.waitingSince > MissingGradientFetchDelay
}
