package internal_test

import (
	"testing"
	"time"

	"convoy/internal/system/sleep"
)

func TestTimersFireTogetherAndOnce(t *testing.T) {
	grid := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Truncate(sleep.IdleTick)
	for _, late := range []time.Duration{-time.Millisecond, 0, time.Millisecond, sleep.IdleTick / 2} {
		if from := grid.Add(late); !from.Add(sleep.UntilTick(from, sleep.IdleTick)).Equal(grid.Add(sleep.IdleTick)) {
			t.Errorf("a timer set %v after a multiple waits %v, not for the next one", late, sleep.UntilTick(from, sleep.IdleTick))
		}
	}
}
