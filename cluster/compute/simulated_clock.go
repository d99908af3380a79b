package compute

import (
	"runtime"
	"time"

	"convoy/internal/system/host"
)

// A clock keeps the time of a simulated machine, which shares its cores with other simulated
// machines. Each sleep ends when the machine would be done on cores of its own, so a sleep makes up
// for the time that was spent waiting for a core.
type clock struct {
	late time.Duration // by which the next computation begins too late
	due  time.Time     // the end of the last sleep of the current computation

	// otherWork, if not nil, returns the time that the process's real work has taken from each core.
	otherWork func() time.Duration
	charged   time.Duration // its last result
}

// onAllCores makes the clock that of a computation on all cores, which takes longer if the
// process also sends, sums or saves. Only Linux counts that work.
func (c *clock) onAllCores() {
	if runtime.GOOS == "linux" {
		c.otherWork = func() time.Duration { return host.ProcessTime() / time.Duration(runtime.GOMAXPROCS(0)) }
	}
}

// start begins a computation whose result is zeros. Writing them is part of its time.
func (c *clock) start(result []float32) (stop func()) {
	c.due = time.Now().Add(-c.late)
	clear(result)
	if c.otherWork != nil {
		c.charged = c.otherWork()
	}
	return func() { c.late = max(0, time.Since(c.due)) }
}

// sleep continues the computation for some time.
func (c *clock) sleep(d time.Duration) {
	c.wait(d)
	if c.otherWork != nil {
		before := c.charged
		c.charged = c.otherWork()
		c.wait(min(c.charged-before, d)) // a scheduler leaves the computation half of the time
	}
}

func (c *clock) wait(d time.Duration) {
	c.due = c.due.Add(d)
	time.Sleep(time.Until(c.due))
}
