package worker

import (
	"context"
	"runtime"
	"sync"
	"time"

	"convoy/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/panics"
)

// poolLock is held by the job that uses the worker's pool. A job that was dropped may
// still compute when the next one begins.
type poolLock struct {
	lock   sync.Mutex
	called chan struct{} // full while a goroutine waits for the lock
}

func newPoolLock() poolLock { return poolLock{called: make(chan struct{}, 1)} }

func (t *poolLock) acquire() {
	t.called <- struct{}{}
	t.lock.Lock()
	select {
	case <-t.called:
	default: // yield has taken it
	}
}

func (t *poolLock) release() { t.lock.Unlock() }

// held reports whether a computation holds the lock.
func (t *poolLock) held() bool {
	if t.lock.TryLock() {
		t.lock.Unlock()
		return false
	}
	return true
}

// contended reports whether a goroutine waits for the lock.
func (t *poolLock) contended() bool { return len(t.called) > 0 }

// soon is longer than a leader in the same process takes with a small network. Preparing
// inputs meanwhile would take its core, and put them into the wrong cache.
const soon = 300 * time.Microsecond

// yield waits briefly for another goroutine to ask for the lock, and reports whether one has.
func (t *poolLock) yield() bool {
	select {
	case <-t.called:
		return true
	case <-time.After(soon):
		return false
	}
}

// work computes nodes. Then, while the leader finishes the step, it prepares the inputs
// that the same plan needs in the next one.
func (w *Worker) work(a *assignment, c Compute) {
	waited := a.meter.Waited() // Rest may hold the lock while it waits for this step's examples
	a.poolLock.acquire()
	defer a.poolLock.release()
	w.onPool(a, func() {
		a.computer.StopAt(c.Stop)
		a.computer.Simulate(c.EvenShare, c.Late)
		a.forgetIf(c.Differed)
		a.computer.SetShare(c.Share)
		a.computer.Schedule(c.Step, c.Nodes)
		failpoint.Step(a.ctx, a.job.ID, c.Step)
		a.compute(a.ctx, c, func(done Computed) {
			done.Waited = a.meter.Waited() - waited
			w.post(done)
		})
	})
	w.post(Idle{})
	runtime.Gosched() // with one core, the results leave before inputs are prepared
	if a.ctx.Err() != nil {
		a.computer.Stop()
		return
	}
	if !a.poolLock.yield() {
		w.onPool(a, func() { a.computer.Rest(a.poolLock.contended) })
	}
}

// forgetIf discards what was computed from frozen layers if Compute.Differed has changed.
func (a *assignment) forgetIf(differed int) {
	if differed != a.differed {
		a.differed = differed
		a.stopDownloads()
		a.computer.Forget()
	}
}

// onPool runs f, which uses the pool, unless the job was dropped. After a panic the assignment
// computes nothing more, and the pool is ready for the next one.
func (w *Worker) onPool(a *assignment, f func()) {
	if a.ctx.Err() != nil {
		return
	}
	err := panics.Catch(f)
	w.cfg.Metrics.Features.Add(float64(a.computer.Forwarded()))
	if err == nil {
		return
	}
	dropped := a.ctx.Err() != nil // then its inputs were invalid
	a.cancel()
	a.computer.Stop()
	w.pool.Reset()
	if !dropped {
		w.post(w.caught(a.job.ID, err))
	}
}

// compute computes the nodes one after the other. It posts each result, and before that
// the parts that are final. A result has its own memory, because the bus and the leader
// share it.
func (a *assignment) compute(ctx context.Context, c Compute, post func(Computed)) {
	for _, n := range c.Nodes {
		if ctx.Err() != nil {
			return
		}
		done := Computed{Step: c.Step, Node: n}
		length := a.computer.GradientLen(c.Step, n)
		if c.Answers {
			length = a.computer.PredictionsLen(c.Step, n)
		}
		if length > 0 {
			done.Buffer = floats.GetBuffer(length)
			done.Data = done.Buffer.Floats
		}
		done.Sums = a.computer.ComputeBlock(a.computer.Params(c.State, c.Step), c.Step, n, done.Data, early(ctx, c, done, post))
		if ctx.Err() != nil {
			return // the result is invalid
		}
		post(done)
	}
}

// early returns a function that posts a result whenever more of its chunks are final, so
// that they are sent while backward continues. It is nil for a single chunk, and for answers.
func early(ctx context.Context, c Compute, part Computed, post func(Computed)) func(from int) {
	chunks := state.ChunkCount(len(part.Data), c.ChunkFloats)
	if chunks < 2 || c.Answers {
		return nil
	}
	last := chunks - 1 // chunk that is not final
	return func(from int) {
		if from == 0 {
			return // the rest is frozen, and the whole result follows with its sums
		}
		before := last
		for state.Begin(len(part.Data), chunks, last) >= from {
			last--
		}
		if last < before && ctx.Err() == nil { // see compute
			part.From = from
			post(part)
		}
	}
}
