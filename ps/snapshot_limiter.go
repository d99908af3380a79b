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

// largeSnapshotBytes is the size from which one copy of a state keeps a link busy: 64 ms at 1 Gbit/s.
const largeSnapshotBytes = 8 << 20

var errBusySendingSnapshot = errors.New("it is sending a state to another process")

// snapshotLimiter bounds the copies of states that are on their way to other processes. Each wave has
// one, and so has each receiver of FetchState.
type snapshotLimiter struct {
	budgetBytes            int64
	freeBytes              *semaphore.Weighted
	largeSnapshotsInFlight *atomic.Int32 // the copies of at least largeSnapshotBytes
}

// newSnapshotLimiter lets the copies take a tenth of the memory, where 0 is unknown. A larger copy is
// sent by itself.
func newSnapshotLimiter(memoryBytes int64) snapshotLimiter {
	memoryBytes = cmp.Or(memoryBytes, math.MaxInt64)
	return snapshotLimiter{memoryBytes / 10, semaphore.NewWeighted(memoryBytes / 10), new(atomic.Int32)}
}

// acquire waits until there is room for a copy of this size. Call done once it is sent.
func (s snapshotLimiter) acquire(ctx context.Context, bytes int64, unlessBusy bool) (done func(), err error) {
	var large int32
	if bytes >= largeSnapshotBytes {
		large = 1
	}
	taken := min(bytes, s.budgetBytes)
	if s.largeSnapshotsInFlight.Add(large) > 1 && large > 0 && unlessBusy {
		err = errBusySendingSnapshot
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

// reserveSnapshotMemory waits until a copy of a job's state may be made.
func (s *replicaService) reserveSnapshotMemory(ctx context.Context, req *api.FetchStateRequest) (done func(), err error) {
	var bytes int64
	err = s.loop.call(ctx, func() {
		if ts := s.jobs.driverOf(req.Job).trainState(); ts != nil {
			bytes = ts.StateBytes()
		}
	})
	if err != nil {
		return nil, err
	}
	return s.snapshotLimiter.acquire(ctx, bytes, req.UnlessBusy)
}
