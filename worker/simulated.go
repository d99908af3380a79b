package worker

import (
	"time"

	"convoy/internal/system/host"
)

// decideTimed is decide. In a job with simulated computation it also tells each Compute how long
// the event, which has applied the last gradient, waited for a core: see compute.Computer.Simulate.
func (w *Worker) decideTimed(ev Event) (actions []Action) {
	if w.current == nil || w.current.job.Recipe.Simulated() == 0 {
		return w.decide(ev)
	}
	began := time.Now()
	own := host.OwnTime(func() { actions = w.decide(ev) })
	for i, a := range actions {
		if c, is := a.(Compute); is {
			c.Late = max(0, time.Since(began)-own)
			actions[i] = c
		}
	}
	return actions
}
