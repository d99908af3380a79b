package ps

import (
	"testing"
	"time"
)

func TestSpeedIsSteadyAndFallsToZero(t *testing.T) {
	for _, step := range []int{200, 1000, 10000} { // ms, and images
		var s throughputMeter
		for ms := 0; ms <= 20*step; ms += 50 {
			got := s.observe(time.UnixMilli(int64(ms)), ms/step*step)
			if ms >= step && (got < 999.9 || got > 1000.1) {
				t.Fatalf("steps of %d ms: %v images/s at %d ms, want 1000", step, got, ms)
			}
		}
		if got := s.observe(time.UnixMilli(int64(23*step+3000)), 20*step); got != 0 {
			t.Errorf("steps of %d ms: %v images/s at a standstill, want 0", step, got)
		}
	}
}
