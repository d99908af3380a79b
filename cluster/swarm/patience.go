package swarm

import (
	"cmp"
	"time"
)

const (
	// A transfer is late after lateFactor times the usual time, but not before minPatience and the time
	// that its bytes take at 250 Mbit/s.
	lateFactor      = 4
	minPatience     = 40 * time.Millisecond
	patiencePerByte = 32 * time.Nanosecond
	// maxJitter limits the delays that are excused because they hit fast links too.
	maxJitter = time.Second
)

// measure takes the time of a transfer. The usual time follows shorter ones quickly and longer ones
// slowly, so that it is that of the fast links even if most are slow.
func (s *schedule) measure(t *transfer) {
	took := s.now - t.begun
	if t.from == nil {
		s.ownTook = took
	}
	switch {
	case s.usual == 0:
		s.usual = took
	case took < s.usual:
		s.usual -= (s.usual - took) / 2
	default:
		s.usual += min(took-s.usual, s.usual/64)
	}
	s.jitter -= s.jitter / 128
	if took > s.expected() && s.fast(t.to.bestIn) && (t.from == nil || s.fast(t.from.bestOut)) {
		s.jitter = max(s.jitter, min(took, maxJitter))
	}
	t.to.bestIn = min(cmp.Or(t.to.bestIn, took), took)
	if t.from != nil {
		t.from.bestOut = min(cmp.Or(t.from.bestOut, took), took)
	}
}

// fast reports whether a member's best time shows a fast link.
func (s *schedule) fast(best time.Duration) bool { return best > 0 && best <= s.expected()/2 }

// patience is the time after which a transfer is late.
func (s *schedule) patience() time.Duration { return max(s.expected(), 2*s.jitter) }

// expected is the patience without jitter.
func (s *schedule) expected() time.Duration {
	return max(s.leastPatience(), lateFactor*cmp.Or(s.usual, s.leastPatience()))
}

func (s *schedule) leastPatience() time.Duration {
	return minPatience + time.Duration(s.largest)*patiencePerByte
}
