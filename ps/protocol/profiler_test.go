package protocol

import (
	"fmt"
	"testing"
	"time"

	"convoy/internal/numeric/tree"
)

func TestTimingDividesAStep(t *testing.T) {
	s := newStory(t, 2, nil)
	for range 12 {
		for i, id := range s.workers {
			s.pass(20 * time.Millisecond)
			r := s.result(id, tree.Node{Low: 2 * i, High: 2*i + 2}, false)
			r.GetPartial().ComputeNanos = uint64(15 * time.Millisecond)
			s.step(r)
		}
	}
	var got []string
	for _, w := range s.m.AverageStepTiming().Workers {
		got = append(got, fmt.Sprintf("%.3f %.3f %.3f %s", w.ComputeSeconds, w.SendSeconds, w.WaitSeconds, w.WaitsFor))
	}
	s.expect("compute, send, wait", got, []string{"0.015 0.005 0.020 w2", "0.015 0.025 0.000 "})
}
