package ps

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"convoy/api"
)

// minLargeStateSnapshotBytes is the size from which a snapshot of a training state
// counts as large, because sending it saturates a network link for a noticeable
// time: about 64 ms at 1 Gbit/s.
const minLargeStateSnapshotBytes = 8 << 20

var errBusySendingTrainState = errors.New("it is sending a state to another process")

// trainStateSnapshotLimiter limits the memory of the training state snapshots that this
// replica is sending to other processes. Each trainStateTransferGroup holds one snapshot,
// and so does each FetchState call. The limiter is safe for concurrent use.
type trainStateSnapshotLimiter struct {
	budgetBytes int64
	freeBytes   *semaphore.Weighted
	// largeSnapshotsInFlight counts the snapshots of at least
	// minLargeStateSnapshotBytes that are being sent or are waiting for memory.
	largeSnapshotsInFlight *atomic.Int32
}

// newTrainStateSnapshotLimiter returns a limiter that lets training state snapshots use a
// tenth of memoryBytes, the process's memory limit. A limit of 0 means unknown,
// and imposes no bound. A snapshot that exceeds the whole budget is sent while
// no other snapshot is.
func newTrainStateSnapshotLimiter(memoryBytes int64) trainStateSnapshotLimiter {
	memoryBytes = cmp.Or(memoryBytes, math.MaxInt64)
	return trainStateSnapshotLimiter{memoryBytes / 10, semaphore.NewWeighted(memoryBytes / 10), new(atomic.Int32)}
}

// acquire blocks until the memory budget allows a snapshot of the given size.
// If failIfBusy is true and the snapshot is large, acquire fails with
// errBusySendingTrainState while another large snapshot is in flight. Call release
// after the snapshot has been sent.
func (s trainStateSnapshotLimiter) acquire(ctx context.Context, bytes int64, failIfBusy bool) (release func(), err error) {
	var large int32
	if bytes >= minLargeStateSnapshotBytes {
		large = 1
	}
	taken := min(bytes, s.budgetBytes)
	if s.largeSnapshotsInFlight.Add(large) > 1 && large > 0 && failIfBusy {
		err = errBusySendingTrainState
	} else {
		err = s.freeBytes.Acquire(ctx, taken)
	}
	if err != nil {
		s.largeSnapshotsInFlight.Add(-large)
		return nil, err
	}
	return func() {
		s.freeBytes.Release(taken)
		s.largeSnapshotsInFlight.Add(-large)
	}, nil
}

// reserveStateSnapshotMemory blocks until the memory budget allows a snapshot of the
// requested job's training state. Call release after the snapshot has been sent.
func (s *replicaService) reserveStateSnapshotMemory(ctx context.Context, req *api.FetchStateRequest) (release func(), err error) {
	var bytes int64
	err = s.loop.postAndWait(ctx, func() {
		if ts := s.jobs.driverOf(req.Job).trainState(); ts != nil {
			bytes = ts.StateBytes()
		}
	})
	if err != nil {
		return nil, err
	}
	return s.stateSnapshotLimiter.acquire(ctx, bytes, req.UnlessBusy)
}
