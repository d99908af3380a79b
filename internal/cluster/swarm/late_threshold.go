package swarm

import (
	"cmp"
	"time"
)

const (
	// lateThresholdFactor is the multiple of the typical transfer time after
	// which a piece transfer counts as late. A lower factor would replace slow
	// sources sooner, but send more pieces twice.
	lateThresholdFactor = 4
	// baseLateThreshold is the fixed part of the minimum time after which a
	// piece transfer counts as late. It keeps short delays on a fast network
	// from counting.
	baseLateThreshold = 40 * time.Millisecond
	// lateThresholdPerByte is the size-dependent part of the minimum time after
	// which a piece transfer counts as late. It is the time of one byte at 250
	// Mbit/s.
	lateThresholdPerByte = 32 * time.Nanosecond
	// maxJitter caps the measured delay of transfers between fast links, by
	// which the scheduler lengthens the time after which a piece transfer
	// counts as late.
	maxJitter = time.Second
)

// recordTransferTime updates the scheduler's timing estimates with a finished
// piece transfer. The typical transfer time follows shorter transfers quickly
// and longer transfers slowly, so it reflects the fast links even if most links
// are slow.
func (s *scheduler) recordTransferTime(t *transfer) {
	took := s.now - t.startedAt
	if t.from == nil {
		s.lastCoordinatorSendTime = took
	}
	switch {
	case s.typicalTransferTime == 0:
		s.typicalTransferTime = took
	case took < s.typicalTransferTime:
		s.typicalTransferTime -= (s.typicalTransferTime - took) / 2
	default:
		s.typicalTransferTime += min(took-s.typicalTransferTime, s.typicalTransferTime/64)
	}
	s.transferJitter -= s.transferJitter / 128
	sourceIsFast := t.from == nil || s.isFastLink(t.from.fastestSendTime)
	if took > s.lateThresholdWithoutJitter() && s.isFastLink(t.to.fastestReceiveTime) && sourceIsFast {
		s.transferJitter = max(s.transferJitter, min(took, maxJitter))
	}
	t.to.fastestReceiveTime = min(cmp.Or(t.to.fastestReceiveTime, took), took)
	if t.from != nil {
		t.from.fastestSendTime = min(cmp.Or(t.from.fastestSendTime, took), took)
	}
}

// isFastLink reports whether a worker's shortest piece transfer shows that its
// network link is fast. It is false if the worker has finished no transfer.
func (s *scheduler) isFastLink(fastestTransferTime time.Duration) bool {
	return fastestTransferTime > 0 && fastestTransferTime <= s.lateThresholdWithoutJitter()/2
}

// lateThreshold returns the duration after which a piece transfer counts as
// late.
func (s *scheduler) lateThreshold() time.Duration {
	return max(s.lateThresholdWithoutJitter(), 2*s.transferJitter)
}

// lateThresholdWithoutJitter returns the duration after which a piece transfer
// would count as late, without the allowance for recent delays on fast links.
func (s *scheduler) lateThresholdWithoutJitter() time.Duration {
	return max(s.minLateThreshold(), lateThresholdFactor*cmp.Or(s.typicalTransferTime, s.minLateThreshold()))
}

func (s *scheduler) minLateThreshold() time.Duration {
	return baseLateThreshold + time.Duration(s.largestPieceBytes)*lateThresholdPerByte
}
