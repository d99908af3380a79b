package worker

import "context"

// An exclusiveJobSlot lets only one job at a time use the worker's memory. A job that the worker has left may
// still be loading or computing, so the next job waits until the old job has released the slot.
type exclusiveJobSlot struct {
	// semaphore holds one token while a job is using the worker's memory.
	semaphore chan struct{}
	// residentBuiltinDatasetBytes is the memory of the built-in dataset, which stays
	// allocated after the job that loaded it has ended. Only the holder of the
	// job slot may access this field.
	residentBuiltinDatasetBytes int64

	// prepareCtx is the context for loading the worker's current job, and
	// cancelPrepare cancels it. The event loop owns both. Both are nil while
	// the worker has no job.
	prepareCtx    context.Context
	cancelPrepare context.CancelFunc
}

func newExclusiveJobSlot() *exclusiveJobSlot {
	return &exclusiveJobSlot{semaphore: make(chan struct{}, 1)}
}

// prepareContext returns the context for loading the current job. abortPreparation cancels that context.
func (s *exclusiveJobSlot) prepareContext(ctx context.Context) context.Context {
	if s.prepareCtx == nil {
		s.prepareCtx, s.cancelPrepare = context.WithCancel(ctx)
	}
	return s.prepareCtx
}

func (s *exclusiveJobSlot) abortPreparation() {
	if s.prepareCtx != nil {
		s.cancelPrepare()
		s.prepareCtx, s.cancelPrepare = nil, nil
	}
}

// acquire blocks until the job slot is free or ctx ends. Unless it returns an error, the caller must call release.
func (s *exclusiveJobSlot) acquire(ctx context.Context) error {
	select {
	case s.semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *exclusiveJobSlot) release() { <-s.semaphore }
