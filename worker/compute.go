package worker

import (
	"context"
	"runtime"
	"sync"
	"time"

	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/failure"
)

// computePoolLock is a mutex for the worker's compute thread pool. It is needed because a job that the worker
// has left may still be computing when the next job begins. Unlike with sync.Mutex, the holder can see that
// another goroutine is waiting, and can then stop optional work such as prefetching.
type computePoolLock struct {
	mu sync.Mutex
	// waiterSignal holds a token while a goroutine waits for the lock of the
	// compute thread pool.
	waiterSignal chan struct{}
}

func newComputePoolLock() computePoolLock {
	return computePoolLock{waiterSignal: make(chan struct{}, 1)}
}

func (l *computePoolLock) acquire() {
	l.waiterSignal <- struct{}{}
	l.mu.Lock()
	select {
	case <-l.waiterSignal:
	// The previous holder of the lock has already consumed the token that
	// announced this waiter.
	default:
	}
}

func (l *computePoolLock) release() { l.mu.Unlock() }

// isHeld reports whether a computation holds the pool's lock.
func (l *computePoolLock) isHeld() bool {
	if l.mu.TryLock() {
		l.mu.Unlock()
		return false
	}
	return true
}

// isContended reports whether another goroutine is waiting for the pool's lock.
func (l *computePoolLock) isContended() bool { return len(l.waiterSignal) > 0 }

// idleTimeBeforePrefetch is how long a worker waits for its next computation before it
// starts to prefetch inputs. A leader in the same process finishes a small
// network's step within that time. Prefetching meanwhile would take the
// leader's core, and would load the inputs into the wrong CPU cache.
const idleTimeBeforePrefetch = 300 * time.Microsecond

// waitBrieflyForContender waits up to idleTimeBeforePrefetch for another goroutine to request the pool's
// lock, and reports whether such a request came.
func (l *computePoolLock) waitBrieflyForContender() bool {
	select {
	case <-l.waiterSignal:
		return true
	case <-time.After(idleTimeBeforePrefetch):
		return false
	}
}

// runComputation computes the requested blocks of micro-batches, and posts the results as events. Then,
// while the leader finishes the step, it prefetches the inputs that the same plan needs in the next step.
func (w *Worker) runComputation(lj *loadedJob, action ComputeBlocks) {
	// Read the total time spent waiting for data before taking the pool's
	// lock, because a prefetch may hold that lock while it waits for
	// examples.
	waited := lj.dataLoadMeter.TotalWait()
	lj.computePoolLock.acquire()
	defer lj.computePoolLock.release()
	w.runPoolWorkCatchingPanics(lj, func() {
		lj.computer.SetEarlyStopStep(action.EarlyStopStep)
		lj.computer.SetSimulatedTiming(action.EvenShareMicroBatches, action.CPUWaitTime)
		lj.dropStaleFeatures(action.FeatureCacheGeneration)
		lj.computer.SetAssignedBlocks(action.AssignedMicroBatchRanges)
		lj.computer.Schedule(action.Step, action.Blocks)
		failpoint.Step(lj.ctx, lj.job.ID, action.Step)
		lj.computeBlocks(lj.ctx, action, func(done BlockComputed) {
			done.DataWaitTime = lj.dataLoadMeter.TotalWait() - waited
			w.postEvent(done)
		})
	})
	w.postEvent(ComputationFinished{})
	// On a single core, yield so that the event loop sends the computed
	// results before prefetching starts.
	runtime.Gosched()
	if lj.ctx.Err() != nil {
		lj.computer.StopDataLoader()
		return
	}
	if !lj.computePoolLock.waitBrieflyForContender() {
		w.runPoolWorkCatchingPanics(lj, func() { lj.computer.PrefetchWhileIdle(lj.computePoolLock.isContended) })
	}
}

// dropStaleFeatures discards the cached outputs of frozen layers if they belong to another cache
// generation, because they may then stem from a corrupt state.
func (lj *loadedJob) dropStaleFeatures(generation int) {
	if generation != lj.featureCacheGeneration {
		lj.featureCacheGeneration = generation
		lj.stopFeatureDownloads()
		lj.computer.InvalidateCaches()
	}
}

// runPoolWorkCatchingPanics runs f, which uses the compute thread pool, unless the worker has left the job.
// If f panics, runPoolWorkCatchingPanics cancels the job, resets the pool for the next job, and reports the
// panic to the state machine.
func (w *Worker) runPoolWorkCatchingPanics(lj *loadedJob, f func()) {
	if lj.ctx.Err() != nil {
		return
	}
	err := failure.CatchPanic(f)
	w.cfg.Metrics.FeatureExtractionImages.Add(float64(lj.computer.TakeFrozenOrTeacherImageCount()))
	if err == nil {
		return
	}
	// A cancelled job's computation may have read invalid inputs, so its
	// panic is not reported.
	dropped := lj.ctx.Err() != nil
	lj.cancel()
	lj.computer.StopDataLoader()
	w.computePool.Reset()
	if !dropped {
		w.postEvent(w.logPanic(lj.job.ID, err))
	}
}

// computeBlocks computes the blocks of micro-batches one after the other. For each block it posts the
// finished tail of the gradient during the backward pass, and then the complete result. Each result gets a
// separate buffer, because the bus and a leader in the same process share that memory.
func (lj *loadedJob) computeBlocks(ctx context.Context, action ComputeBlocks, post func(BlockComputed)) {
	for _, n := range action.Blocks {
		if ctx.Err() != nil {
			return
		}
		done := BlockComputed{Step: action.Step, Block: n}
		length := lj.computer.GradientLen(action.Step, n)
		if action.WantPredictions {
			length = lj.computer.PredictionsLen(action.Step, n)
		}
		if length > 0 {
			done.Buffer = floats.GetBuffer(length)
			done.GradientOrPredictions = done.Buffer.Floats
		}
		done.LossAndCounts = lj.computer.ComputeBlock(action.State, action.Step, n, done.GradientOrPredictions, newBackwardProgressCallback(ctx, action, done, post))
		if ctx.Err() != nil {
			// The job was cancelled during the computation, so the partial gradient
			// is invalid and is not posted.
			return
		}
		post(done)
	}
}

// newBackwardProgressCallback returns a callback for the backward pass. The callback posts the unfinished
// result whenever another chunk of the gradient is final, so that sending overlaps with computation. It is
// nil if the result fits in one chunk, or holds predictions instead of a gradient.
func newBackwardProgressCallback(ctx context.Context, action ComputeBlocks, progress BlockComputed, post func(BlockComputed)) func(finalFromOffset int) {
	chunks := state.ChunkCount(len(progress.GradientOrPredictions), action.ChunkFloats)
	if chunks < 2 || action.WantPredictions {
		return nil
	}
	// last is the index of the highest gradient chunk that the backward
	// pass has not finished yet.
	last := chunks - 1
	return func(finalFromOffset int) {
		if finalFromOffset == 0 {
			// The backward pass has finished the whole gradient, because the
			// remaining layers are frozen. The complete result follows immediately,
			// so no progress is posted.
			return
		}
		before := last
		for state.ChunkStart(len(progress.GradientOrPredictions), chunks, last) >= finalFromOffset {
			last--
		}
		// Progress is posted only if another gradient chunk is finished. A
		// cancelled job posts nothing, because its results are invalid.
		if last < before && ctx.Err() == nil {
			progress.GradientFinalFromOffset = finalFromOffset
			post(progress)
		}
	}
}
