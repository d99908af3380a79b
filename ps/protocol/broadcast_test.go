package protocol

import (
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// toyGradient is the gradient of the machine's step, in the given number of chunks.
func toyGradient(m *Machine, chunks uint32) *state.Gradient {
	k := m.trainState
	data, sums := toyjob.Partial(m.job, k.Step(), tree.Node{Low: 0, High: m.job.Recipe.MicroBatches}, k.State().Params)
	g := &state.Gradient{LedgerRow: k.NewLedgerRow(data, sums), Data: data}
	g.LedgerRow.Chunks = chunks
	return g
}

// fanning returns a leader that has begun to send a gradient of 40 chunks to r2, r3 and
// w1.
func fanning(t *testing.T) (m *Machine, sent int) {
	t.Helper()
	m = leading(t, 1)
	m.out.BeginEvent(wire.TickInterval)
	m.leader.broadcast.enqueue(toyGradient(m, toyjob.Floats), m.leader)
	return m, len(bodies[*api.Envelope_Gradient](m.out.Actions()))
}

func credit(from string, chunks uint32) MessageReceived {
	return MessageReceived{bus.Message{Envelope: &api.Envelope{
		Job: toyjob.ID, From: from, Body: &api.Envelope_Credit{Credit: &api.Credit{Chunks: chunks}},
	}}}
}

// The fan-out keeps a window ahead of the slowest receiver, and ends with the row.
func TestFanoutKeepsTheWindow(t *testing.T) {
	m, sent := fanning(t)
	if sent != wire.FlowControlWindowChunks {
		t.Fatalf("%d chunks before any credit, want %d", sent, wire.FlowControlWindowChunks)
	}
	for _, c := range []struct {
		from   string
		chunks uint32
		sent   int
	}{
		{"r2", 8, 0},
		{"w1", 16, 0},
		{"r3", 8, 8}, // now all have 8
		{"r2", 8, 0},
		{"r2", 24, 0},
		{"w9", 40, 0}, // a stranger
		{"r3", 24, 8}, // w1 has 16
		{"w1", 24, 8}, // and that was the last
	} {
		actions := m.Step(wire.TickInterval, credit(c.from, c.chunks))
		if got := len(bodies[*api.Envelope_Gradient](actions)); got != c.sent {
			t.Errorf("%s has %d: %d chunks follow, want %d", c.from, c.chunks, got, c.sent)
		}
		if rows := len(closing(actions)); (rows == 1) != (c.from == "w1" && c.chunks == 24) {
			t.Errorf("%s has %d: %d rows", c.from, c.chunks, rows)
		}
	}
}

// The fan-out waits a second for a receiver that stalls, and again once it acknowledges
// chunks.
func TestStalledReceiversAreLeftBehind(t *testing.T) {
	m, _ := fanning(t)
	m.Step(wire.TickInterval, credit("r2", 16))
	m.Step(wire.TickInterval, credit("w1", 16))
	if got := m.Step(wire.TickInterval+broadcastReceiverStallTimeout-time.Millisecond, Tick{}); len(bodies[*api.Envelope_Gradient](got)) != 0 {
		t.Fatal("r3 is dropped too early")
	}
	got := m.Step(wire.TickInterval+broadcastReceiverStallTimeout, Tick{})
	if n := len(bodies[*api.Envelope_Gradient](got)); n != 16 {
		t.Fatalf("%d chunks after r3 was dropped, want 16", n)
	}
	begin := func() map[string]int {
		m.out.BeginEvent(m.out.Now)
		m.leader.broadcast.queue = []*state.Gradient{toyGradient(m, toyjob.Floats)}
		m.leader.broadcast.beginNextGradient(m.leader)
		return m.leader.broadcast.ackedChunksByReceiver
	}
	for _, id := range []string{"r2", "r3"} {
		m.Step(m.out.Now, AckEvent(&api.Ack{Job: toyjob.ID, Replica: id}))
	}
	if _, waits := begin()["r3"]; waits {
		t.Error("the next gradient waits for r3, which has not been heard of")
	}
	m.Step(m.out.Now, credit("r3", 8))
	if _, waits := begin()["r3"]; !waits {
		t.Error("r3 takes chunks again and is not waited for")
	}
}

// The fan-out does not wait for receivers that have the gradient, cannot take it, or are
// silent.
func TestFanoutWaitsForThoseOnly(t *testing.T) {
	m := leading(t, 1)
	m.trainState.Apply(toyGradient(m, 1))
	ack := func(id string, received uint64) {
		m.leader.handleAck(&api.Ack{Job: toyjob.ID, Replica: id, Received: received, Applied: min(received, 1)})
	}
	for _, c := range []struct {
		name     string
		received uint64
		silent   time.Duration
		waits    bool
	}{
		{"level", 1, 0, true},
		{"has it", 2, 0, false},
		{"a little behind", 0, 0, true},
		{"dead", 1, 2 * broadcastReceiverStallTimeout, false},
	} {
		m.out.Now = 10 * second
		m.out.BeginEvent(m.out.Now)
		ack("r2", c.received)
		m.out.Now += c.silent
		m.leader.broadcast.queue = []*state.Gradient{toyGradient(m, toyjob.Floats)}
		m.leader.broadcast.beginNextGradient(m.leader)
		if _, waits := m.leader.broadcast.ackedChunksByReceiver["r2"]; waits != c.waits {
			t.Errorf("%s: waited for: %v", c.name, waits)
		}
	}
}
