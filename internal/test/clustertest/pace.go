package clustertest

import (
	"time"

	"convoy/internal/bus"
)

// stepTime is the least time that a worker on NATS takes for a result.
const stepTime = 4 * time.Millisecond

// paced is the carrier of a worker that is slow without using a core. Most stories wait for an
// election or a timeout while their job runs. A job at full speed would fill the cores
// meanwhile, or end before its fault strikes.
type paced struct{ bus.Carrier }

func (p paced) Publish(subject string, m bus.Message) error {
	if partial := m.GetPartial(); partial != nil && partial.Chunk == 0 { // which is sent last
		time.Sleep(stepTime)
	}
	return p.Carrier.Publish(subject, m)
}
