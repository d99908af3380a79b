package threads

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"convoy/internal/system/failure"
)

// For calls do for 0…n−1 on all cores, but at most on limit of them. It is for calls that are long
// or may block, and needs no pool. It stops when ctx ends. Like a sequential loop, it returns the
// error of the lowest index that fails: calls start in order, and each one that starts is finished.
// If a call panics, so does For.
func For(ctx context.Context, n, limit int, do func(i int) error) error {
	return (&loop{ctx: ctx, do: do, named: do}).run(n, limit)
}

// ForRanges is For over ranges of at most longest indices. They are shorter if that gives each core
// several, so that all finish at about the same time.
func ForRanges(ctx context.Context, n, longest, limit int, do func(low, high int) error) error {
	size := max(1, min(longest, n/(rangesPerCore*Cores())))
	l := &loop{ctx: ctx, named: do, do: func(i int) error { return do(i*size, min((i+1)*size, n)) }}
	return l.run((n+size-1)/size, limit)
}

const rangesPerCore = 8

// Split calls do for ranges of size indices, which cover 0…n−1, on all cores. It is for a pass over
// much memory by code that has no pool.
func Split(n, size int, do func(low, high int)) {
	l := &loop{ctx: context.Background(), named: do, do: func(i int) error {
		do(i*size, min((i+1)*size, n))
		return nil
	}}
	_ = l.run((n+size-1)/size, n) // no call fails
}

// A loop is a call of For.
type loop struct {
	ctx    context.Context
	do     func(i int) error
	named  any // the caller's function, after which a span is named
	errs   []error
	failed atomic.Bool
}

func (l *loop) run(n, limit int) error {
	l.errs = make([]error, n)
	switch limit = min(limit, Cores()); {
	case limit <= 1 || n <= 1:
		for i := range n {
			l.Do(nil, i)
		}
	case simulated.Load() != nil:
		NewPool(limit).Run(n, l) // a timed pool needs no Close
	default:
		l.share(min(limit, n))
	}
	return cmp.Or(cmp.Or(l.errs...), l.ctx.Err())
}

// share makes the calls on some goroutines. Unlike those of a pool, they do not poll.
func (l *loop) share(goroutines int) {
	var next atomic.Int64
	var panicked atomic.Pointer[failure.PanicError]
	var running sync.WaitGroup
	work := func() {
		for l.goesOn() {
			i := int(next.Add(1)) - 1
			if i >= len(l.errs) {
				return
			}
			l.call(i)
		}
	}
	for range goroutines {
		running.Go(func() {
			if err := failure.CatchPanic(work); err != nil {
				panicked.CompareAndSwap(nil, err)
				l.failed.Store(true)
			}
		})
	}
	if running.Wait(); panicked.Load() != nil {
		panic(panicked.Load())
	}
}

// Do makes call i, if the calls run one after the other. So a loop is the Job of a timed pool.
func (l *loop) Do(_ *Thread, i int) {
	if l.goesOn() {
		l.call(i)
	}
}

func (l *loop) goesOn() bool { return !l.failed.Load() && l.ctx.Err() == nil }

func (l *loop) call(i int) {
	if l.errs[i] = l.do(i); l.errs[i] != nil {
		l.failed.Store(true)
	}
}
