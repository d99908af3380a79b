package sleep

import (
	"context"
	"time"
)

// This file makes periodic timers fire together, like round_jiffies in Linux.
//
// An idle Go process spends its CPU time on waking up, not on the work that follows: each timer
// that fires by itself wakes several threads, and keeps the runtime's monitor polling for up to a
// millisecond. So code that polls while a cluster is idle uses a multiple of IdleTick, and waits
// until the wall clock shows a multiple of that.

// IdleTick is the time between two wake-ups of an idle process.
const IdleTick = 750 * time.Millisecond

// UntilTick returns the time from a moment to the next multiple of period. It skips a multiple that
// is less than an eighth of period away, so that a timer that fired early does not fire twice.
func UntilTick(from time.Time, period time.Duration) time.Duration {
	return from.Add(period + period/8).Truncate(period).Sub(from)
}

// AfterTick is like time.After, but fires at the next multiple of period.
func AfterTick(period time.Duration) <-chan time.Time {
	return time.After(UntilTick(time.Now(), period))
}

// ForTick waits until the next multiple of period. It returns false if ctx ends first.
func ForTick(ctx context.Context, period time.Duration) bool {
	return For(ctx, UntilTick(time.Now(), period))
}
