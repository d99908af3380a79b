package protocol

import (
	"testing"
	"time"
)

func TestWorkClockCountsOnlyWork(t *testing.T) {
	var c workClock
	c.set(2*time.Second, true) // the first plan
	c.set(3*time.Second, false)
	c.set(6*time.Second, true) // a worker has returned
	now := time.Hour           // the process was suspended
	for range 30 {             // a long round
		c.set(now, true)
		now += time.Second
	}
	if first, second := c.lap(now), c.lap(now+time.Second); first != 31*time.Second || second != time.Second {
		t.Errorf("the steps took %v and %v, want 31s and 1s", first, second)
	}
}
