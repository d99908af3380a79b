package protocol

import (
	"testing"
	"time"
)

func TestWorkClockCountsOnlyWork(t *testing.T) {
	var c stepWorkStopwatch
	c.advance(2*time.Second, true) // the first plan
	c.advance(3*time.Second, false)
	c.advance(6*time.Second, true) // a worker has returned
	now := time.Hour               // the process was suspended
	for range 30 {                 // a long round
		c.advance(now, true)
		now += time.Second
	}
	if first, second := c.takeLap(now), c.takeLap(now+time.Second); first != 31*time.Second || second != time.Second {
		t.Errorf("the steps took %v and %v, want 31s and 1s", first, second)
	}
}
