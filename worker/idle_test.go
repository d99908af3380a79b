package worker

import (
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/ps/wire"
)

func TestWorkerIdlesOnlyWhileItIsHeardAndHasNoJob(t *testing.T) {
	m := NewMachine(MachineConfig{ClusterName: "x", WorkerID: "w"})
	plan := bus.Message{Envelope: &api.Envelope{Job: "j", Body: &api.Envelope_Plan{Plan: &api.Plan{Version: 1}}}}
	for i, c := range []struct {
		event Event
		want  time.Duration
	}{
		{Tick{}, unregisteredTickInterval},
		{ReplicaStatusReceived{&api.HeldResponse{Heard: true}}, wire.IdleTickInterval},
		{ReplicaStatusReceived{&api.HeldResponse{}}, unregisteredTickInterval},
		{ReplicaStatusReceived{&api.HeldResponse{Heard: true}}, wire.IdleTickInterval},
		{MessageReceived{plan}, wire.TickInterval},
	} {
		if m.Step(0, c.event); m.TickInterval() != c.want {
			t.Errorf("after event %d it ticks every %v, want %v", i, m.TickInterval(), c.want)
		}
	}
}

func TestWorkerTakesThePlansOfARestoredCluster(t *testing.T) {
	m := NewMachine(MachineConfig{ClusterName: "x", WorkerID: "w"})
	plan := func(version uint64) {
		m.Step(0, MessageReceived{bus.Message{Envelope: &api.Envelope{Job: "j", Term: 2, Body: &api.Envelope_Plan{Plan: &api.Plan{Version: version}}}}})
	}
	for _, c := range []struct {
		uid           string
		version, want uint64
	}{{"old", 7, 7}, {"old", 1, 7}, {"", 1, 7}, {"old.restored", 1, 1}} {
		m.Step(0, ReplicaStatusReceived{&api.HeldResponse{Cluster: "x", Uid: c.uid, Leader: "a", Term: 2}})
		if plan(c.version); m.plan.version != c.want {
			t.Errorf("after plan %d of cluster %q it has plan %d, want %d", c.version, c.uid, m.plan.version, c.want)
		}
	}
}
