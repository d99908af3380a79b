package bandwidth

import "time"

// The sizes of bursts are in full messages, which usually have 64 KB.
const (
	minBurstMessages, maxBurstMessages = 4, 64
	// A burst is long enough after shortProbeDuration, or longProbeDuration in a long probe. One of only minBurstMessages
	// needs sufficientBurstDuration, because a shaped link lets its beginning pass faster.
	shortProbeDuration, longProbeDuration, sufficientBurstDuration = 30 * time.Millisecond, 120 * time.Millisecond, 200 * time.Millisecond
	// minMessageGap is the time of a full message at 2 Gbit/s. Shorter times measure the processes, not the link.
	minMessageGap = 250 * time.Microsecond
)

// A Burst is the traffic of a probe. It begins small, and grows until it takes long enough to be timed.
type Burst struct {
	Messages, Floats    int // Floats is for each message
	maxFloatsPerMessage int
}

// FirstBurst returns the smallest burst, if a full message has some floats.
func FirstBurst(maxFloatsPerMessage int) Burst {
	return Burst{minBurstMessages, max(1, maxFloatsPerMessage/16), maxFloatsPerMessage}
}

// Rate returns the bytes per second, from the time between two messages.
func (b Burst) Rate(gap time.Duration) float64 {
	return min(float64(4*b.Floats)/gap.Seconds(), float64(4*b.maxFloatsPerMessage)/minMessageGap.Seconds())
}

// Long reports whether a burst has taken as long as that of a long probe.
func (b Burst) Long(gap time.Duration) bool {
	return gap*time.Duration(b.Messages) >= longProbeDuration
}

// Grow enlarges a burst that was too short for a probe, and reports whether it was.
func (b *Burst) Grow(p Probe, gap time.Duration) bool {
	duration, target := gap*time.Duration(b.Messages), shortProbeDuration
	if p.Long {
		target = longProbeDuration
	}
	switch {
	case duration >= sufficientBurstDuration, b.Messages == maxBurstMessages, b.Messages > minBurstMessages && duration >= target:
		return false
	case b.Floats < b.maxFloatsPerMessage:
		b.Floats = min(4*b.Floats, b.maxFloatsPerMessage)
	default:
		b.Messages *= 2
	}
	return true
}
