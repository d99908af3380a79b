package worker

import (
	"time"

	"convoy/cluster/metrics"
)

// counts are for the metrics. The zero value is that of a worker without a job.
type counts struct {
	metrics *metrics.Worker
	step    int       // the step computed last; -1: none
	since   time.Time // when it began to compute or to wait
}

// joined starts to count for a job.
func (c *counts) joined() {
	c.metrics.Joins.Inc()
	c.step, c.since = -1, time.Now()
}

// dropped stops counting.
func (c *counts) dropped() { c.since = time.Time{} }

// begins notes that nodes of a step are computed.
func (c *counts) begins(step int) {
	if step != c.step {
		c.step = step
		c.metrics.Steps.Inc()
	}
	c.spent(c.metrics.Waiting)
}

// spent adds the time since the last change to the time of computing or waiting.
func (c *counts) spent(on interface{ Add(float64) }) {
	if now := time.Now(); !c.since.IsZero() {
		on.Add(now.Sub(c.since).Seconds())
		c.since = now
	}
}

// count notes an event before the machine takes it.
func (w *Worker) count(ev Event) {
	switch ev := ev.(type) {
	case Computed:
		w.counts.metrics.Images.Add(float64(ev.Sums.Examples))
	case Idle:
		w.counts.spent(w.counts.metrics.Computing)
	case FetchedGradient:
		if ev.Err == nil {
			w.counts.metrics.Repaired(metrics.Gradient, 1)
		}
	case FetchedState:
		if ev.Err == nil && w.machine.keeper != nil { // the first one is not a repair
			w.counts.metrics.Repaired(metrics.State, 1)
		}
	}
}
