package worker

import (
	"time"

	"convoy/internal/system/host"
)

// stepMachineMeasuringCPUWait calls stepMachine. In a job with simulated computation, it also measures how long the event
// loop waited for a core during the call, which may have applied a gradient. It adds that delay to each
// compute action, so that compute.Computer.SetSimulatedTiming shortens its sleep accordingly.
func (w *Worker) stepMachineMeasuringCPUWait(ev Event) (actions []Action) {
	if w.currentJob == nil || w.currentJob.job.Recipe.Simulated() == 0 {
		return w.stepMachine(ev)
	}
	began := time.Now()
	busyTime := host.OwnTime(func() { actions = w.stepMachine(ev) })
	for i, a := range actions {
		if c, is := a.(ComputeBlocks); is {
			c.CPUWaitTime = max(0, time.Since(began)-busyTime)
			actions[i] = c
		}
	}
	return actions
}
