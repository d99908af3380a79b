package mesh

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/floats"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	anyPort = "127.0.0.1:0"
	uid     = "u1"
)

// timeless lets nothing expire. Tests call beat themselves.
var timeless = timeouts{unreachableAfter: time.Hour, waitForPeerToBeAdded: time.Hour, preferredDialerHeadStart: time.Hour, heartbeatInterval: time.Hour, slowFrameThreshold: time.Hour}

// node is a mesh whose OnMessage blocks until the test takes the message.
type node struct {
	*Mesh
	t   testing.TB
	got chan bus.Message
}

func start(t testing.TB, name, listen string, times timeouts) node {
	t.Helper()
	return startWith(t, nil, name, listen, times)
}

func startWith(t testing.TB, key *keys.Ring, name, listen string, times timeouts) node {
	t.Helper()
	got, done := make(chan bus.Message), t.Context().Done()
	m, err := open(Options{SelfName: name, ListenAddress: listen, TLSKeys: key, OnMessage: func(m bus.Message) {
		select {
		case got <- m:
		case <-done:
		}
	}}, times)
	must(t, err)
	t.Cleanup(func() { must(t, m.Close()) })
	return node{m, t, got}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func until(t testing.TB, what string, holds func() bool) {
	t.Helper()
	ctx, _ := testenv.PatientContext(t)
	for ; !holds(); time.Sleep(time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("still waiting until %s", what)
		}
	}
}

func (n node) meet(others ...node) {
	var peers []Peer
	for _, o := range others {
		peers = append(peers, Peer{o.opts.SelfName, o.ListenAddress()})
	}
	n.SetPeers(uid, peers)
}

// partial returns chunk i. Its length and floats follow from i; odd chunks are bfloat16.
func partial(i int) bus.Message {
	b := floats.GetBuffer([]int{1 << 15, 1001, 0, 1 << 17, 3}[i%5])
	for k := range b.Floats {
		b.Floats[k] = float32((i + k) % 251)
	}
	body := &api.Envelope_Partial{Partial: &api.Partial{Chunk: uint32(i)}}
	return bus.Message{Envelope: &api.Envelope{From: "w", Bf16: i%2 == 1, Body: body}, Data: b.Floats, Buffer: b}
}

func (n node) expect(chunks ...int) {
	n.t.Helper()
	for _, i := range chunks {
		select {
		case m := <-n.got:
			if got := int(m.GetPartial().Chunk); got != i || !slices.Equal(m.Data, partial(i).Data) {
				n.t.Fatalf("%s received chunk %d with %d floats, want chunk %d unchanged", n.opts.SelfName, got, len(m.Data), i)
			}
			m.Buffer.Release()
		case <-time.After(testenv.PatienceLimit):
			n.t.Fatalf("%s did not receive chunk %d", n.opts.SelfName, i)
		}
	}
}

func TestEveryPairExchangesInOrder(t *testing.T) {
	nodes := []node{start(t, "a", anyPort, timeless), start(t, "b", anyPort, timeless), start(t, "r", "", timeless)}
	for _, n := range nodes {
		n.meet(nodes...)
	}
	const count = 60
	for _, from := range nodes {
		for i := range count {
			from.Send(0, []string{"a", "unknown", "b", "r"}, partial(i))
			from.meet(nodes...) // changes nothing
		}
		for _, to := range nodes {
			for i := 0; i < count && to != from; i++ {
				to.expect(i)
			}
		}
	}
	for _, n := range nodes {
		size := n.Stats().ReceivedBytes
		want := bus.Stats{PublishedMessages: 2 * count, ReceivedMessages: 2 * count, SentBytes: size, ReceivedBytes: size}
		until(t, "all is counted", func() bool { return n.Stats() == want })
	}
}

func TestRecentStepsWaitForALatePeer(t *testing.T) {
	for _, names := range [][]string{{"a", "b"}, {"b", "a"}} {
		early, late := start(t, names[0], anyPort, timeless), start(t, names[1], anyPort, timeless)
		early.meet(late)
		for i, step := range []int{100, 1, 2, 3, 6} {
			early.Send(step, names[1:], partial(i))
		}
		late.meet(early)
		late.expect(2, 3, 4)
		if lost := early.Stats().SendFailures; lost != 2 {
			t.Errorf("%d messages are lost, want those of steps 100 and 1", lost)
		}
	}
}

func TestUnreached(t *testing.T) {
	times := timeless
	times.unreachableAfter = time.Millisecond
	a, b, c := start(t, "a", anyPort, times), start(t, "b", anyPort, timeless), start(t, "c", "", timeless)
	unreached := func(want ...string) {
		t.Helper()
		until(t, fmt.Sprint(want, " are unreached"), func() bool { return slices.Equal(a.UnreachablePeers(), want) })
	}
	a.meet(c, b)
	for range 2 {
		unreached("b", "c")
		a.Send(0, []string{"b"}, partial(0))
		b.meet(a)
		if names := b.UnreachablePeers(); names != nil {
			t.Errorf("%v are unreached before their time", names)
		}
		unreached("c")
		a.Send(0, []string{"b"}, partial(1))
		b.expect(1)
		b.meet()
	}
	a.meet()
	unreached()
}

func BenchmarkSend(b *testing.B) {
	for _, n := range []int{16, 1 << 15, 1 << 17} {
		for _, bf16 := range []bool{false, true} {
			b.Run(fmt.Sprintf("floats=%d/bf16=%v", n, bf16), func(b *testing.B) {
				from, to := start(b, "a", "", timeless), start(b, "b", anyPort, timeless)
				from.meet(to)
				to.meet(from)
				m := bus.Message{Envelope: partial(0).Envelope, Data: slices.Repeat([]float32{1}, n)}
				m.Bf16 = bf16
				b.SetBytes(int64(4 * n))
				b.ReportAllocs()
				for b.Loop() {
					from.Send(0, []string{"b"}, m)
					(<-to.got).Buffer.Release()
				}
			})
		}
	}
}
