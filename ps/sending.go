package ps

import (
	"cmp"
	"context"
	"math"

	"golang.org/x/sync/semaphore"
)

// sending bounds the copies of states that are on their way to other processes. Each receiver
// gets a copy of its own, and all workers of a job ask at the same moment.
type sending struct {
	bytes int64
	free  *semaphore.Weighted
}

// newSending lets the copies take a tenth of the memory, where 0 is unknown. A larger copy is
// sent by itself.
func newSending(memory int64) sending {
	memory = cmp.Or(memory, math.MaxInt64)
	return sending{memory / 10, semaphore.NewWeighted(memory / 10)}
}

// await waits until there is room for a copy of this size. Call done once it is sent.
func (s sending) await(ctx context.Context, bytes int64) (done func(), err error) {
	taken := min(bytes, s.bytes)
	if err := s.free.Acquire(ctx, taken); err != nil {
		return nil, err
	}
	return func() { s.free.Release(taken) }, nil
}

// roomForState waits until a copy of a job's state may be made.
func (s *service) roomForState(ctx context.Context, job string) (done func(), err error) {
	var bytes int64
	err = s.loop.call(ctx, func() {
		if k := s.jobs.find(job).keeper(); k != nil {
			bytes = k.StateBytes()
		}
	})
	if err != nil {
		return nil, err
	}
	return s.sending.await(ctx, bytes)
}
