package coalesce

import (
	"testing"
	"time"
)

func TestTimersFireTogetherAndOnce(t *testing.T) {
	grid := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Truncate(Period)
	for _, late := range []time.Duration{-time.Millisecond, 0, time.Millisecond, Period / 2} {
		if from := grid.Add(late); !from.Add(Until(from, Period)).Equal(grid.Add(Period)) {
			t.Errorf("a timer set %v after a multiple waits %v, not for the next one", late, Until(from, Period))
		}
	}
}
