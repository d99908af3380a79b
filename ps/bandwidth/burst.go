package bandwidth

import "time"

// The sizes of bursts are in full messages, which usually have 64 KB.
const (
	minMessages, maxMessages = 4, 64
	// A burst is long enough after shortBurst, or longBurst in a long probe. One of only minMessages
	// needs anyBurst, because a shaped link lets its beginning pass faster.
	shortBurst, longBurst, anyBurst = 30 * time.Millisecond, 120 * time.Millisecond, 200 * time.Millisecond
	// minGap is the time of a full message at 2 Gbit/s. Shorter times measure the processes, not the link.
	minGap = 250 * time.Microsecond
)

// A Burst is the traffic of a probe. It begins small, and grows until it takes long enough to be timed.
type Burst struct {
	Messages, Floats int // Floats is for each message
	full             int
}

// FirstBurst returns the smallest burst, if a full message has some floats.
func FirstBurst(full int) Burst { return Burst{minMessages, max(1, full/16), full} }

// Rate returns the bytes per second, from the time between two messages.
func (b Burst) Rate(gap time.Duration) float64 {
	return min(float64(4*b.Floats)/gap.Seconds(), float64(4*b.full)/minGap.Seconds())
}

// Long reports whether a burst has taken as long as that of a long probe.
func (b Burst) Long(gap time.Duration) bool { return gap*time.Duration(b.Messages) >= longBurst }

// Grow enlarges a burst that was too short for a probe, and reports whether it was.
func (b *Burst) Grow(p Probe, gap time.Duration) bool {
	took, enough := gap*time.Duration(b.Messages), shortBurst
	if p.Long {
		enough = longBurst
	}
	switch {
	case took >= anyBurst, b.Messages == maxMessages, b.Messages > minMessages && took >= enough:
		return false
	case b.Floats < b.full:
		b.Floats = min(4*b.Floats, b.full)
	default:
		b.Messages *= 2
	}
	return true
}
