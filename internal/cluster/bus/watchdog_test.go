package bus

import (
	"strings"
	"testing"

	"go.uber.org/zap/zaptest/observer"

	proxy "convoy/internal/system/link"
)

func TestJudge(t *testing.T) {
	server := startServer(t, 0)
	defer server.stop()
	const never = 2 * maxStalledTicks
	for name, c := range map[string]struct {
		round func(s, other *socket)
		probe bool
		want  int // rounds until s is aborted
	}{
		"silence":              {round: func(_, _ *socket) {}, want: maxSilentTicks},
		"download":             {round: func(s, _ *socket) { s.receivedSinceTick.Store(true) }, want: never},
		"upload":               {round: func(s, other *socket) { s.wroteSinceTick.Store(true); other.receivedSinceTick.Store(true) }, want: never},
		"upload with probes":   {round: func(s, _ *socket) { s.wroteSinceTick.Store(true) }, probe: true, want: never},
		"upload into silence":  {round: func(s, _ *socket) { s.wroteSinceTick.Store(true) }, want: maxSilentTicks},
		"one socket is stuck":  {round: func(_, other *socket) { other.receivedSinceTick.Store(true) }, want: maxStalledTicks},
		"another server lives": {round: func(_, other *socket) { other.serverAddress = "other"; other.receivedSinceTick.Store(true) }, want: maxSilentTicks},
	} {
		var both []*socket
		for range 2 {
			conn, err := new(natsLink).Dial("tcp", strings.TrimPrefix(server.url, "nats://"))
			if err != nil {
				t.Fatal(err)
			}
			both = append(both, conn.(*socket))
			t.Cleanup(conn.(*socket).abort)
		}
		rounds := 0
		for ; rounds < never && both[0].ctx.Err() == nil; rounds++ {
			c.round(both[0], both[1])
			if doubtful := runWatchdogTick(both); c.probe && len(doubtful) > 0 {
				doubtful[0].probeServer(t.Context())
			}
		}
		if rounds != c.want {
			t.Errorf("%s: the socket lasted %d rounds, want %d", name, rounds, c.want)
		}
	}
}

func TestFrozenServerIsNoticed(t *testing.T) {
	t.Parallel()
	server := startServer(t, 0)
	defer server.stop()
	p, err := proxy.Listen("127.0.0.1:0", strings.TrimPrefix(server.url, "nats://"), proxy.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = p.Close() }()
	events := make(chan observer.LoggedEntry, 16)
	n := dial(t, p.Addr(), events)
	defer closeTransport(t, n)
	wait(t, events, "connection")
	bulk := n.bulkLink.socket.Load()
	p.Set(func(string) proxy.Fate { return proxy.Hold })
	for i := range uint32(32) {
		publish(t, n, JobBroadcastSubject("x", "j"), chunk("c1", i, 128<<10))
	}
	if e := wait(t, events, "loss"); e.Message != down {
		t.Fatalf("event %v of a frozen server", e.Message)
	}
	wait(t, bulk.ctx.Done(), "end of the blocked upload")
	p.Set(func(string) proxy.Fate { return proxy.Pass })
	if e := wait(t, events, "reconnect"); e.Message != up {
		t.Fatalf("event %v after the server continued", e.Message)
	}
}

func TestOnlyQuietSocketsArePinged(t *testing.T) {
	both := []*socket{{}, {}}
	for round := 1; round <= stalledTicksBeforePing; round++ {
		both[0].receivedSinceTick.Store(true)
		if runWatchdogTick(both); both[0].needsPing() || both[1].needsPing() != (round == stalledTicksBeforePing) {
			t.Errorf("round %d: pings on the used socket: %t, on the other: %t", round, both[0].needsPing(), both[1].needsPing())
		}
	}
	if runWatchdogTick(both); !both[0].needsPing() {
		t.Error("a silent server is not pinged")
	}
}
