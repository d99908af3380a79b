package compute

import (
	"runtime"
	"time"

	"convoy/internal/system/host"
)

// A simulatedClock times the sleeps of a simulated host, which shares its cores with other simulated hosts.
// Each sleep ends when the host would have finished on dedicated cores. So a sleep is shortened by the time
// that the process has spent waiting for a core.
type simulatedClock struct {
	startDelay    time.Duration // how late the next computation starts; its first sleep makes up for this
	sleepDeadline time.Time     // when the latest sleep of the current computation should end

	// realWorkPerCore returns the CPU time that the process has used so far, divided by the number of
	// cores. It is nil unless real work should slow down the simulated computation.
	realWorkPerCore    func() time.Duration
	chargedWorkPerCore time.Duration // the result of realWorkPerCore that sleeps have already accounted for
}

// enableCPUContention models a computation that uses all cores, and so takes longer while the process also
// sends, sums or saves data. It has an effect only on Linux, where that CPU time is measured.
func (c *simulatedClock) enableCPUContention() {
	if runtime.GOOS == "linux" {
		c.realWorkPerCore = func() time.Duration { return host.ProcessTime() / time.Duration(runtime.GOMAXPROCS(0)) }
	}
}

// startComputation starts timing a simulated computation, and zeroes its result within that time. The
// returned function ends the computation, and records by how much the sleeps have overrun.
func (c *simulatedClock) startComputation(result []float32) (stop func()) {
	c.sleepDeadline = time.Now().Add(-c.startDelay)
	clear(result)
	if c.realWorkPerCore != nil {
		c.chargedWorkPerCore = c.realWorkPerCore()
	}
	return func() { c.startDelay = max(0, time.Since(c.sleepDeadline)) }
}

// sleep simulates computing for the duration d. With CPU contention enabled, it sleeps longer by the CPU
// time that the process has used meanwhile.
func (c *simulatedClock) sleep(d time.Duration) {
	c.advanceDeadline(d)
	if c.realWorkPerCore != nil {
		before := c.chargedWorkPerCore
		c.chargedWorkPerCore = c.realWorkPerCore()
		c.advanceDeadline(min(c.chargedWorkPerCore-before, d)) // at most doubles the sleep, since a fair scheduler gives the computation half of each core
	}
}

func (c *simulatedClock) advanceDeadline(d time.Duration) {
	c.sleepDeadline = c.sleepDeadline.Add(d)
	time.Sleep(time.Until(c.sleepDeadline))
}
