package wire

import "time"

const (
	// maxPlausibleQueueDelay is the longest measured message delay that is
	// attributed to queueing. A longer delay is taken to mean that the sender's
	// clock has changed, and resets the clock offset.
	maxPlausibleQueueDelay = 30 * time.Second
	// peakDelayHalfLife is the time after which an observed peak of queueing
	// delay adds only half as much to timeouts.
	peakDelayHalfLife = 15 * time.Second
	// inverseMaxClockDrift is the reciprocal of the fastest assumed drift
	// between two machines' clocks: they drift apart by at most one second in
	// this many seconds.
	inverseMaxClockDrift = 1000
	// processSuspensionThreshold is the gap between two events of a state machine
	// above which its process counts as having been suspended.
	processSuspensionThreshold = 10 * TickInterval
)

// A QueueDelayMeter measures how long the messages of one sender wait in
// network queues. The clocks of sender and receiver need not agree: the fastest
// message so far is assumed to have had no queueing delay (LEDBAT, RFC 6817).
// The zero value is ready for use.
type QueueDelayMeter struct {
	// lastSentAt is the send time of the last measured message, on the sender's
	// clock. It is 0 before the first message.
	lastSentAt time.Duration
	// lastArrivalAt is the arrival time of the last measured message, on the
	// receiver's clock.
	lastArrivalAt time.Duration
	// minClockOffset is the smallest observed difference between a message's
	// arrival time and its send time. It is the offset between the two clocks
	// plus the latency of the fastest message, and it creeps upwards to allow
	// for clock drift.
	minClockOffset time.Duration
}

// Measure returns the queueing delay of a message that arrives at o.Now and was
// sent at sentAtNanos on the sender's clock. Time during which the receiving
// process was suspended does not count as delay.
func (m *QueueDelayMeter) Measure(o *Outbox, sentAtNanos uint64) time.Duration {
	sent := time.Duration(sentAtNanos)
	// A busy worker resends its last heartbeat with the same timestamp,
	// which says nothing about queueing delay.
	if sent <= 0 || sent == m.lastSentAt {
		return 0
	}
	offset := o.Now - sent
	m.minClockOffset = min(m.minClockOffset+(o.Now-m.lastArrivalAt)/inverseMaxClockDrift, offset)
	if m.lastSentAt == 0 || offset-m.minClockOffset > maxPlausibleQueueDelay {
		m.minClockOffset = offset
	}
	m.lastSentAt, m.lastArrivalAt = sent, o.Now
	return min(offset-m.minClockOffset, o.Now-o.lastResumedAt)
}

// PeakQueueDelay tracks the longest recent queueing delay of messages. The peak
// decays exponentially, and is used to extend timeouts on congested links. The
// zero value is ready for use.
type PeakQueueDelay struct{ peak, observedAt time.Duration }

// Observe records the queueing delay of one message. The delay becomes the new peak
// if it is at least as long as the decayed old peak.
func (d *PeakQueueDelay) Observe(now, queueDelay time.Duration) {
	if 2*queueDelay >= d.TimeoutMargin(now) {
		d.peak, d.observedAt = queueDelay, now
	}
}

// TimeoutMargin returns the time that a timeout should add to allow for network
// queues: twice the decayed peak of the queueing delay.
func (d *PeakQueueDelay) TimeoutMargin(now time.Duration) time.Duration {
	return 2 * d.peak >> (max(0, now-d.observedAt) / peakDelayHalfLife)
}
