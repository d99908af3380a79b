package wire

import "time"

const (
	// maxPlausibleQueueDelay is the longest delay that is believed. A longer one means another clock.
	maxPlausibleQueueDelay = 30 * time.Second
	// peakDelayHalfLife is the time after which a delay counts half.
	peakDelayHalfLife = 15 * time.Second
	// inverseMaxClockDrift is how many seconds two clocks need at least to drift apart by one.
	inverseMaxClockDrift = 1000
	// suspensionThreshold is the time without any event after which a process has stood still.
	suspensionThreshold = 10 * TickInterval
)

// QueueDelayMeter measures how long one sender's messages wait in queues. The two clocks need not
// agree: the fastest message counts as one that did not wait (LEDBAT, RFC 6817).
type QueueDelayMeter struct {
	lastSentAt     time.Duration // when the last message was sent, on the sender's clock; 0: there was none
	lastArrivalAt  time.Duration // when it arrived
	minClockOffset time.Duration // between the clocks, with the time of the fastest message
}

// Measure returns how long a message has waited that arrives now, and was sent at nanos on
// its sender's clock. Time in which this process stood still does not count.
func (m *QueueDelayMeter) Measure(o *Outbox, nanos uint64) time.Duration {
	sent := time.Duration(nanos)
	if sent <= 0 || sent == m.lastSentAt { // a busy worker repeats its last hello
		return 0
	}
	offset := o.Now - sent
	m.minClockOffset = min(m.minClockOffset+(o.Now-m.lastArrivalAt)/inverseMaxClockDrift, offset)
	if m.lastSentAt == 0 || offset-m.minClockOffset > maxPlausibleQueueDelay {
		m.minClockOffset = offset
	}
	m.lastSentAt, m.lastArrivalAt = sent, o.Now
	return min(offset-m.minClockOffset, o.Now-o.runningSince)
}

// PeakDelay is the longest time that messages have waited in queues lately.
type PeakDelay struct{ peak, observedAt time.Duration }

// Add takes the time that one message has waited.
func (d *PeakDelay) Add(now, waited time.Duration) {
	if 2*waited >= d.TimeoutMargin(now) {
		d.peak, d.observedAt = waited, now
	}
}

// TimeoutMargin is what a timeout adds for queues: twice the delay.
func (d *PeakDelay) TimeoutMargin(now time.Duration) time.Duration {
	return 2 * d.peak >> (max(0, now-d.observedAt) / peakDelayHalfLife)
}
