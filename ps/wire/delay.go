package wire

import "time"

const (
	// maxDelay is the longest delay that is believed. A longer one means another clock.
	maxDelay = 30 * time.Second
	// delayLasts is the time after which a delay counts half.
	delayLasts = 15 * time.Second
	// drift is how many seconds two clocks need at least to drift apart by one.
	drift = 1000
	// pauseAfter is the time without any event after which a process has stood still.
	pauseAfter = 10 * TickInterval
)

// QueueDelayMeter measures how long one sender's messages wait in queues. The two clocks need not
// agree: the fastest message counts as one that did not wait (LEDBAT, RFC 6817).
type QueueDelayMeter struct {
	sent   time.Duration // when the last message was sent, on the sender's clock; 0: there was none
	at     time.Duration // when it arrived
	offset time.Duration // between the clocks, with the time of the fastest message
}

// Measure returns how long a message has waited that arrives now, and was sent at nanos on
// its sender's clock. Time in which this process stood still does not count.
func (c *QueueDelayMeter) Measure(o *Outbox, nanos uint64) time.Duration {
	sent := time.Duration(nanos)
	if sent <= 0 || sent == c.sent { // a busy worker repeats its last hello
		return 0
	}
	offset := o.Now - sent
	c.offset = min(c.offset+(o.Now-c.at)/drift, offset)
	if c.sent == 0 || offset-c.offset > maxDelay {
		c.offset = offset
	}
	c.sent, c.at = sent, o.Now
	return min(offset-c.offset, o.Now-o.awake)
}

// PeakDelay is the longest time that messages have waited in queues lately.
type PeakDelay struct{ longest, at time.Duration }

// Add takes the time that one message has waited.
func (d *PeakDelay) Add(now, waited time.Duration) {
	if 2*waited >= d.TimeoutMargin(now) {
		d.longest, d.at = waited, now
	}
}

// TimeoutMargin is what a timeout adds for queues: twice the delay.
func (d *PeakDelay) TimeoutMargin(now time.Duration) time.Duration {
	return 2 * d.longest >> (max(0, now-d.at) / delayLasts)
}
