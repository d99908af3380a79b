package protocol

import (
	"testing"
	"time"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/job"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// toyRecord is the record of a running job.
func toyRecord(r job.Recipe) *api.JobRecord {
	return &api.JobRecord{Submit: &api.JobSubmit{Job: toyjob.ID, Recipe: r.Canonical()}, Phase: api.Phase_PHASE_RUNNING}
}

// leading returns a machine that leads three replicas at step 0, with worker w1.
func leading(t *testing.T, chunkFloats int) *Machine {
	t.Helper()
	return leadingOn(t, toyjob.Recipe(4), chunkFloats)
}

// leadingOn is leading for a job of another recipe, submitted with the given changes.
func leadingOn(t *testing.T, r job.Recipe, chunkFloats int, changes ...func(*api.JobSubmit)) *Machine {
	t.Helper()
	record := toyRecord(r)
	for _, change := range changes {
		change(record.Submit)
	}
	j := state.NewJob(toyjob.ID, r)
	m := NewMachine(MachineConfig{
		Cluster: simCluster, Self: "r1", Voters: []string{"r1", "r2", "r3"}, ChunkFloats: chunkFloats,
	}, j, record)
	s := toyjob.Initial(j)
	m.Step(0, InitialStateLoaded{state.NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))})
	m.Step(0, BecameLeader{Term: 1})
	m.Step(0, ReplicaStatusReceived{&api.HeldResponse{Replica: "r2", Ready: true}})
	if !m.leader.recovery.done {
		t.Fatal("the leader waits for more than a majority")
	}
	for _, id := range []string{"r2", "r3"} {
		m.Step(0, AckEvent(&api.Ack{Job: toyjob.ID, Replica: id}))
	}
	m.Step(0, hello("w1", 0))
	m.Step(wire.TickInterval, Tick{})
	return m
}

func hello(id string, step uint64) MessageReceived {
	return MessageReceived{bus.Message{Envelope: &api.Envelope{
		From: id, Job: toyjob.ID, Term: 1,
		Body: &api.Envelope_Hello{Hello: &api.Hello{ArithmeticVersion: job.ArithmeticVersion, Ready: true, Release: api.Release, Step: step}},
	}}}
}

// bodies returns the messages of one kind among actions.
func bodies[T any](actions []Action) (all []T) {
	for _, a := range actions {
		if s, ok := a.(Send); ok {
			if b, ok := s.Message.Body.(T); ok {
				all = append(all, b)
			}
		}
	}
	return all
}

// closing returns the rows that close gradients among actions.
func closing(actions []Action) (rows []*api.StepRow) {
	for _, a := range actions {
		if s, ok := a.(Send); ok && s.Message.ClosingRow() != nil {
			rows = append(rows, s.Message.ClosingRow())
		}
	}
	return rows
}

const second = time.Second

func TestWorkersOfOldReleases(t *testing.T) {
	for name, c := range map[string]struct {
		id     string
		hello  *api.Hello
		tooOld bool
	}{
		"this release":                  {"w1", &api.Hello{Release: api.Release}, false},
		"release 8":                     {"w1", &api.Hello{TimesBursts: true, HostIds: []string{"host"}}, false},
		"release 8, in its coordinator": {"a-worker", &api.Hello{TimesBursts: true}, false},
		"release 7":                     {"w1", &api.Hello{TimesBursts: true}, true},
		"release 1":                     {"a-worker", &api.Hello{}, true},
	} {
		if got := isTooOld(c.id, c.hello); got != c.tooOld {
			t.Errorf("a worker of %s is too old: %v, want %v", name, got, c.tooOld)
		}
	}
}
