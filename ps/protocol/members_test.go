package protocol

import (
	"testing"

	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/test/toyjob"
)

// gradientOf is the gradient of the training state's step, as one worker computes it.
func gradientOf(m *Machine) *state.Gradient {
	k := m.trainState
	root := tree.Node{Low: 0, High: m.job.Recipe.MicroBatches}
	data, sums := toyjob.Partial(m.job, k.Step(), root, k.State().Params)
	for i := range data {
		data[i] /= float32(sums.Examples)
	}
	row := k.NewLedgerRow(data, sums)
	row.Chunks = uint32(state.ChunkCount(len(data), m.cfg.ChunkFloats))
	recordContributions(row, []blockContribution{{"w1", root}})
	return &state.Gradient{LedgerRow: row, Data: data}
}

// acked is an ack for the first received gradients.
func acked(id string, received int) MessageReceived {
	return AckEvent(&api.Ack{Job: toyjob.ID, Replica: id, Received: uint64(received)})
}

// committed is the end of the range of steps that actions propose, 0 for none.
func committed(actions []Action) (end int) {
	for _, a := range actions {
		if p, ok := a.(Propose); ok {
			end = max(end, int(p.Entry.GetStepCommit().GetFirst())+len(p.Entry.GetStepCommit().GetRows()))
		}
	}
	return end
}

// TestMajoritiesAreOfTheVotersNow publishes a step under three voters and then changes the
// voters. The step is proposed, and the next one published, exactly when a majority of the
// new voters holds it.
func TestMajoritiesAreOfTheVotersNow(t *testing.T) {
	for _, c := range []struct {
		name            string
		voters, joining []string
		acks            []string // in this order
		enough          int      // so many of them make a majority
	}{
		{"nothing changes", []string{"r1", "r2", "r3"}, nil, []string{"r2", "r3"}, 1},
		{"one that joins does not count", []string{"r1", "r2", "r3"}, []string{"r4"}, []string{"r4", "r4", "r2"}, 3},
		{"a fourth voter raises the majority", []string{"r1", "r2", "r3", "r4"}, nil, []string{"r4", "r2"}, 2},
		{"a removed one does not count", []string{"r1", "r2"}, nil, []string{"r3", "r2"}, 2},
		{"a replaced one counts", []string{"r1", "r2", "r4"}, nil, []string{"r3", "r4"}, 2},
		{"the leader that goes does not count", []string{"r2", "r3"}, nil, []string{"r2", "r3"}, 2},
		{"alone", []string{"r1"}, nil, nil, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, now := leading(t, toyjob.Floats), second
			m.trainState.AddGradient(gradientOf(m))
			m.Step(now, Tick{})
			m.Step(now, Continue{})
			if m.trainState.Step() != 1 {
				t.Fatal("the first step was not published")
			}
			m.trainState.AddGradient(gradientOf(m))
			actions := m.Step(now, MembersChanged{c.voters, c.joining})
			for n := 0; ; n++ {
				now += maxCommitBatchDelay
				actions = append(actions, m.Step(now, Tick{})...)
				for range 2 { // an action may ask for more
					actions = append(actions, m.Step(now, Continue{})...)
				}
				if end, held := committed(actions), n >= c.enough; (end >= 1) != held || (m.trainState.Step() > 1) != held {
					t.Errorf("after %d receipts of %v: proposed up to %d, at step %d; want a majority: %v", n, c.acks, end, m.trainState.Step(), held)
				}
				if n == len(c.acks) {
					break
				}
				actions = append(actions, m.Step(now, acked(c.acks[n], 1))...)
			}
		})
	}
}

// TestAdoptionAsksTheVotersNow: a new leader counts only the answers of voters, and takes
// the state of the most advanced one.
func TestAdoptionAsksTheVotersNow(t *testing.T) {
	m := leading(t, toyjob.Floats)
	m.Step(second, BecameLeader{Term: 2})
	m.Step(second, MembersChanged{[]string{"r1", "r2", "r3", "r4"}, []string{"r5"}})
	for _, id := range []string{"r5", "r2", "r9"} {
		m.Step(second, ReplicaStatusReceived{&api.HeldResponse{Replica: id, Ready: true}})
		if m.leader.recovery.done {
			t.Fatalf("the leader goes on after %s has answered, with 2 of 4 voters", id)
		}
	}
	m.Step(second, MembersChanged{[]string{"r1", "r2", "r3"}, nil})
	if !m.leader.recovery.done {
		t.Error("the leader waits although 2 of 3 voters have told what they hold")
	}
}

// TestCheckpointsCountByTheVotersNow: files of a removed replica do not count for a
// majority.
func TestCheckpointsCountByTheVotersNow(t *testing.T) {
	m := leading(t, toyjob.Floats)
	m.jobRecord.Committed = 4
	for _, id := range []string{"r2", "r3"} {
		m.Step(second, AckEvent(&api.Ack{Job: toyjob.ID, Replica: id, CheckpointStep: 4, CheckpointSha256: []byte{1}}))
	}
	m.Step(second, MembersChanged{[]string{"r1", "r2", "r4"}, nil})
	if c := m.leader.proposer.nextCheckpointRecord(m.jobRecord); c != nil {
		t.Errorf("a checkpoint at step %d is recorded, which one voter has", c.Step)
	}
	m.Step(second, AckEvent(&api.Ack{Job: toyjob.ID, Replica: "r4", CheckpointStep: 4, CheckpointSha256: []byte{1}}))
	if c := m.leader.proposer.nextCheckpointRecord(m.jobRecord); c.GetStep() != 4 {
		t.Errorf("the checkpoint of two of three voters is not recorded: %v", c)
	}
}

// A replica that joins under the name of a removed one has none of its files.
func TestCheckpointsGoWithTheirReplica(t *testing.T) {
	m := leading(t, toyjob.Floats)
	m.jobRecord.Committed = 4
	for _, id := range []string{"r1", "r2"} {
		m.leader.proposer.recordReplicaCheckpoint(&api.Ack{Replica: id, CheckpointStep: 4, CheckpointSha256: []byte{1}})
	}
	m.Step(second, MembersChanged{[]string{"r1", "r3"}, nil})
	m.Step(second, MembersChanged{[]string{"r1", "r2", "r3"}, nil})
	if c := m.leader.proposer.nextCheckpointRecord(m.jobRecord); c != nil {
		t.Errorf("a checkpoint at step %d is recorded, which one voter has", c.Step)
	}
}
