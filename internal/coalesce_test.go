package internal_test

import (
	"testing"
	"time"

	"convoy/internal/system/coalesce"
)

func TestTimersFireTogetherAndOnce(t *testing.T) {
	grid := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Truncate(coalesce.Period)
	for _, late := range []time.Duration{-time.Millisecond, 0, time.Millisecond, coalesce.Period / 2} {
		if from := grid.Add(late); !from.Add(coalesce.Until(from, coalesce.Period)).Equal(grid.Add(coalesce.Period)) {
			t.Errorf("a timer set %v after a multiple waits %v, not for the next one", late, coalesce.Until(from, coalesce.Period))
		}
	}
}
