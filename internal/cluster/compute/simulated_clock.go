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
	// startLagToMakeUp is how much later the next simulated computation starts than
	// it would on dedicated cores. That computation's first sleep is shortened
	// by this delay.
	startLagToMakeUp time.Duration
	// sleepDeadline is the time at which the latest sleep of the current
	// simulated computation should end.
	sleepDeadline time.Time

	// cpuTimePerCore returns the CPU time that the process has used so far, divided by the number of
	// cores. It is nil unless real work should slow down the simulated computation.
	cpuTimePerCore func() time.Duration
	// chargedCPUTimePerCore is the process's CPU time per core at the last
	// reading. The simulated computation's sleeps have already accounted for
	// that time.
	chargedCPUTimePerCore time.Duration
}

// enableCPUContention models a computation that uses all cores, and so takes longer while the process also
// sends, sums or saves data. It has an effect only on Linux, where that CPU time is measured.
func (c *simulatedClock) enableCPUContention() {
	if runtime.GOOS == "linux" {
		c.cpuTimePerCore = func() time.Duration { return host.ProcessTime() / time.Duration(runtime.GOMAXPROCS(0)) }
	}
}

// startComputation starts timing a simulated computation, and zeroes its result within that time. The
// returned function ends the computation, and records by how much the sleeps have overrun.
func (c *simulatedClock) startComputation(result []float32) (stop func()) {
	c.sleepDeadline = time.Now().Add(-c.startLagToMakeUp)
	clear(result)
	if c.cpuTimePerCore != nil {
		c.chargedCPUTimePerCore = c.cpuTimePerCore()
	}
	return func() { c.startLagToMakeUp = max(0, time.Since(c.sleepDeadline)) }
}

// sleep simulates computing for the duration d. With CPU contention enabled, it sleeps longer by the CPU
// time that the process has used meanwhile.
func (c *simulatedClock) sleep(d time.Duration) {
	c.extendDeadlineAndSleep(d)
	if c.cpuTimePerCore != nil {
		before := c.chargedCPUTimePerCore
		c.chargedCPUTimePerCore = c.cpuTimePerCore()
		// CPU contention at most doubles the sleep, because a fair scheduler
		// would give a real computation half of each core
		c.extendDeadlineAndSleep(min(c.chargedCPUTimePerCore-before, d))
	}
}

func (c *simulatedClock) extendDeadlineAndSleep(d time.Duration) {
	c.sleepDeadline = c.sleepDeadline.Add(d)
	time.Sleep(time.Until(c.sleepDeadline))
}
