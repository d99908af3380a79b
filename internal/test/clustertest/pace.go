package clustertest

import (
	"sync/atomic"
	"time"

	"convoy/internal/cluster/bus"
)

// stepTime is the least time that a worker on NATS takes for a step.
const stepTime = 4 * time.Millisecond

// paced is the carrier of a worker that is slow without using a core. Most stories wait for an
// election or a timeout while their job runs. A job at full speed would fill the cores
// meanwhile, or end before its fault strikes.
type paced struct {
	*bus.NATS
	step atomic.Uint64 // the last one that it has waited in
}

func (p *paced) Publish(subject string, m bus.Message) error {
	if partial := m.GetPartial(); partial != nil && p.step.Swap(partial.Step) != partial.Step {
		time.Sleep(stepTime)
	}
	return p.NATS.Publish(subject, m)
}
