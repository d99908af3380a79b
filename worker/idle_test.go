package worker

import (
	"testing"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/ps/wire"
)

func TestWorkerIdlesOnlyWhileItIsHeardAndHasNoJob(t *testing.T) {
	m := NewMachine(MachineConfig{Cluster: "x", Self: "w"})
	plan := bus.Message{Envelope: &api.Envelope{Job: "j", Body: &api.Envelope_Plan{Plan: &api.Plan{Version: 1}}}}
	for i, c := range []struct {
		event Event
		want  time.Duration
	}{
		{Tick{}, waitEvery},
		{Located{&api.HeldResponse{Heard: true}}, wire.IdleTickEvery},
		{Located{&api.HeldResponse{}}, waitEvery},
		{Located{&api.HeldResponse{Heard: true}}, wire.IdleTickEvery},
		{Received{plan}, wire.TickEvery},
	} {
		if m.Step(0, c.event); m.TickEvery() != c.want {
			t.Errorf("after event %d it ticks every %v, want %v", i, m.TickEvery(), c.want)
		}
	}
}
