package worker

import (
	"fmt"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/ps/wire"
)

// gauged answers a train by which the leader measures this worker's bandwidth.
func (m *Machine) gauged(from string, g *api.Gauge) error {
	switch {
	case from != m.plan.leader:
		return bus.OtherSender
	case !g.Last:
		return nil
	case g.MessageFloats == 0 || g.MessageFloats > wire.GaugeFloats || g.Floats > g.MessageFloats*wire.GaugeMessages:
		return fmt.Errorf("a train of %d floats in messages of %d", g.Floats, g.MessageFloats)
	}
	m.out.SendTrain(bus.ReplicaIn(m.cfg.Cluster, from), int(g.Floats), int(g.MessageFloats), &api.Gauge{Train: g.Train})
	return nil
}
