package bandwidth

import "time"

const (
	// minProbeMessages is the number of messages with which a bandwidth probe
	// starts. The messages are small at first, so that probing a very slow link
	// does not take long.
	minProbeMessages = 4
	// maxProbeMessages limits the number of messages in a bandwidth probe. A
	// full message usually has 64 KB, so a probe sends at most about 4 MB at a
	// time.
	maxProbeMessages = 64
	// shortProbeDuration is how long the traffic of an ordinary bandwidth probe
	// must last for its timing to count.
	shortProbeDuration = 30 * time.Millisecond
	// longProbeDuration is how long the traffic of a long bandwidth probe,
	// which confirms that a link is slow, must last for its timing to count.
	longProbeDuration = 120 * time.Millisecond
	// sufficientProbeDuration is the duration after which any bandwidth probe
	// counts, even one with only minProbeMessages messages. So few messages
	// need this longer time, because a traffic shaper lets the beginning of a
	// burst pass faster.
	sufficientProbeDuration = 200 * time.Millisecond
	// minMeasurableMessageGap is the time that a full probe message takes at 2 Gbit/s,
	// which caps the measured bandwidth. Shorter gaps between messages reflect
	// the speed of the processes, not of the link.
	minMeasurableMessageGap = 250 * time.Microsecond
)

// A ProbeSize is the amount of traffic that a bandwidth probe sends back to back.
// The amount starts small, and grows until the transfer takes long enough to be
// timed.
type ProbeSize struct {
	MessageCount int
	// FloatsPerMessage is the number of float32 values in each message of the probe.
	FloatsPerMessage    int
	maxFloatsPerMessage int
}

// InitialProbeSize returns the size with which a bandwidth probe starts: the minimum
// number of messages, each a sixteenth of a full message.
func InitialProbeSize(maxFloatsPerMessage int) ProbeSize {
	return ProbeSize{minProbeMessages, max(1, maxFloatsPerMessage/16), maxFloatsPerMessage}
}

// BytesPerSecond returns the bandwidth in bytes per second that a probe of this size has
// measured, given the mean time between the arrivals of its messages.
func (b ProbeSize) BytesPerSecond(messageGap time.Duration) float64 {
	return min(float64(4*b.FloatsPerMessage)/messageGap.Seconds(), float64(4*b.maxFloatsPerMessage)/minMeasurableMessageGap.Seconds())
}

// QualifiesAsLongProbe reports whether a probe of this size, with the given mean time between
// its messages, has lasted long enough to count as a long probe.
func (b ProbeSize) QualifiesAsLongProbe(messageGap time.Duration) bool {
	return messageGap*time.Duration(b.MessageCount) >= longProbeDuration
}

// GrowIfTooShort enlarges the traffic of the probe p if its last transfer was too short
// to be timed reliably. It returns true if it has done so, and the caller must
// then repeat the probe.
func (b *ProbeSize) GrowIfTooShort(p Probe, messageGap time.Duration) bool {
	duration, target := messageGap*time.Duration(b.MessageCount), shortProbeDuration
	if p.IsLongProbe {
		target = longProbeDuration
	}
	switch {
	case duration >= sufficientProbeDuration, b.MessageCount == maxProbeMessages, b.MessageCount > minProbeMessages && duration >= target:
		return false
	case b.FloatsPerMessage < b.maxFloatsPerMessage:
		b.FloatsPerMessage = min(4*b.FloatsPerMessage, b.maxFloatsPerMessage)
	default:
		b.MessageCount *= 2
	}
	return true
}
