package ps

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"convoy/ps/wire"
)

func TestIdleLoopTicksRarelyUntilNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		l, busy := newEventLoop(), false
		var ticks atomic.Int64
		go l.run(ctx, func() bool { ticks.Add(1); return !busy }, func() bool { return busy }, func() {})
		expect := func(what string, d time.Duration, want int64) {
			time.Sleep(d)
			synctest.Wait()
			if got := ticks.Swap(0); got != want {
				t.Errorf("%s: %d ticks, want %d", what, got, want)
			}
		}
		expect("start", wire.TickInterval, 1)
		expect("idle", 10*wire.IdleTickInterval, 10)
		l.post(func() {})
		expect("an event without news", 0, 0)
		l.post(func() { busy = true })
		expect("news", 0, 1)
		expect("busy", 10*wire.TickInterval, 10)
	})
}
