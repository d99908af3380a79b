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

// largeState is the size from which one copy of a state keeps a link busy: 64 ms at 1 Gbit/s.
const largeState = 8 << 20

var errBusy = errors.New("it is sending a state to another process")

// sending bounds the copies of states that are on their way to other processes. Each wave has
// one, and so has each receiver of FetchState.
type sending struct {
	bytes int64
	free  *semaphore.Weighted
	large *atomic.Int32 // the copies of at least largeState
}

// newSending lets the copies take a tenth of the memory, where 0 is unknown. A larger copy is
// sent by itself.
func newSending(memory int64) sending {
	memory = cmp.Or(memory, math.MaxInt64)
	return sending{memory / 10, semaphore.NewWeighted(memory / 10), new(atomic.Int32)}
}

// await waits until there is room for a copy of this size. Call done once it is sent.
func (s sending) await(ctx context.Context, bytes int64, unlessBusy bool) (done func(), err error) {
	var large int32
	if bytes >= largeState {
		large = 1
	}
	taken := min(bytes, s.bytes)
	if s.large.Add(large) > 1 && large > 0 && unlessBusy {
		err = errBusy
	} else {
		err = s.free.Acquire(ctx, taken)
	}
	if err != nil {
		s.large.Add(-large)
		return nil, err
	}
	return func() {
		s.free.Release(taken)
		s.large.Add(-large)
	}, nil
}

// roomForState waits until a copy of a job's state may be made.
func (s *service) roomForState(ctx context.Context, req *api.FetchStateRequest) (done func(), err error) {
	var bytes int64
	err = s.loop.call(ctx, func() {
		if k := s.jobs.find(req.Job).keeper(); k != nil {
			bytes = k.StateBytes()
		}
	})
	if err != nil {
		return nil, err
	}
	return s.sending.await(ctx, bytes, req.UnlessBusy)
}
