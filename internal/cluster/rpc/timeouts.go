package rpc

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

// WithIdleTimeout returns a context that is cancelled when resetTimer has not been called for the given
// timeout. It suits a stream, which may take any time as long as messages keep arriving. stop releases
// the timer and cancels the context.
func WithIdleTimeout(ctx context.Context, timeout time.Duration) (_ context.Context, resetTimer, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("nothing came for %v", timeout)) })
	return ctx, func() { timer.Reset(timeout) }, func() {
		timer.Stop()
		cancel(nil)
	}
}

// maxTimeoutDoublings limits an AdaptiveTimeout to 128 times its base, which suffices for links of a few
// kilobytes a second.
const maxTimeoutDoublings = 7

// An AdaptiveTimeout fits the timeouts of large transfers to a link of unknown speed. It doubles them
// after each transfer that times out, so a transfer that is repeated succeeds in the end on any link
// that can carry it. It halves them again when transfers are fast, so that a hung peer is noticed soon.
// The zero value leaves timeouts as they are. An AdaptiveTimeout is safe for concurrent use.
type AdaptiveTimeout struct{ doublings atomic.Int32 }

// Scale returns the timeout to use for a transfer that would get base on a usual link.
func (a *AdaptiveTimeout) Scale(base time.Duration) time.Duration { return base << a.doublings.Load() }

// Record adapts later timeouts to a transfer that succeeded or timed out after elapsed, with the given
// timeout. Do not record transfers that failed for other reasons: they say nothing about the link.
func (a *AdaptiveTimeout) Record(elapsed, timeout time.Duration) {
	switch n := a.doublings.Load(); {
	case elapsed >= timeout:
		a.doublings.CompareAndSwap(n, min(n+1, maxTimeoutDoublings))
	case elapsed < timeout/4:
		a.doublings.CompareAndSwap(n, max(n-1, 0))
	}
}
