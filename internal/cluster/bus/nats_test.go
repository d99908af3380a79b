package bus

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"convoy/internal/test/testenv"
)

// testServer is a nats-server of its own: package embedded imports this one.
type testServer struct {
	url  string
	port int
	stop func()
}

func startServer(t testing.TB, port int) testServer {
	return startLimited(t, port, MaxEncodedMessageBytes)
}

// startLimited starts a server that takes messages of the given size.
func startLimited(t testing.TB, port int, payload int32) testServer {
	t.Helper()
	if port == 0 {
		port = testenv.ReservePort(t)
	}
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: port, NoSigs: true, NoLog: true, MaxPayload: payload})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	if !s.ReadyForConnections(testenv.PatienceLimit) {
		t.Fatal("the server does not listen")
	}
	return testServer{url: s.ClientURL(), port: port, stop: func() { s.Shutdown(); s.WaitForShutdown() }}
}

// The log lines about connections and slow subscribers.
const (
	up   = "connected to NATS"
	down = "lost the connection to NATS, reconnecting"
	slow = "a subscriber is too slow, messages were dropped"
)

// dial connects to url; those lines, where wanted, go to the channel.
func dial(t testing.TB, url string, events chan<- observer.LoggedEntry) *NATS {
	t.Helper()
	o := Options{URLs: []string{url}, ClientName: "test", DialTimeout: testenv.PatienceLimit}
	if events != nil {
		core, seen := observer.New(zap.InfoLevel)
		o.Log = zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
			if e.Message == up || e.Message == down || e.Message == slow {
				lines := seen.FilterMessage(e.Message).All()
				events <- lines[len(lines)-1]
			}
			return nil
		}))
	}
	n, err := Dial(context.Background(), o)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestServerRestarts(t *testing.T) {
	first := startServer(t, 0)
	events := make(chan observer.LoggedEntry, 16)
	n := dial(t, first.url, events)
	defer closeTransport(t, n)
	if e := wait(t, events, "first connection"); e.Message != up {
		t.Fatalf("first event %v", e.Message)
	}
	if host := n.LocalIP(); host != "127.0.0.1" {
		t.Errorf("local host %q", host)
	}
	got := collect(t, n, JobBroadcastSubject("x", "j"))
	publish(t, n, JobBroadcastSubject("x", "j"), plan(1))
	wait(t, got, "message before")

	first.stop()
	if e := wait(t, events, "loss"); e.Message != down {
		t.Fatalf("event %v after the server went down", e.Message)
	}
	if n.Connected() {
		t.Error("connected without a server")
	}
	// One of the two connections may notice a little later than the other; its queue
	// would fill meanwhile without a pause.
	for err := error(nil); !errors.Is(err, ErrDisconnected); err = n.Publish(JobBroadcastSubject("x", "j"), plan(2)) {
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
	late := collect(t, n, WorkerHeartbeatSubject("x", "w1")) // takes effect with the connection

	defer startServer(t, first.port).stop()
	if e := wait(t, events, "reconnect"); e.Message != up {
		t.Fatalf("event %v after the server came back", e.Message)
	}
	other := dial(t, first.url, nil)
	defer closeTransport(t, other)
	for _, m := range []Message{plan(3), chunk("c1", 3, 5)} {
		publish(t, other, JobBroadcastSubject("x", "j"), m)
		if r := wait(t, got, "message after"); !sameMessage(r, m) {
			t.Errorf("received %v, want %v: nothing sent meanwhile may arrive", r, m)
		}
	}
	publish(t, n, WorkerHeartbeatSubject("x", "w1"), plan(4))
	wait(t, late, "message of the late subscription")
}

func TestMalformedIsDropped(t *testing.T) {
	s := startServer(t, 0)
	defer s.stop()
	core, logs := observer.New(zap.WarnLevel)
	n, err := Dial(context.Background(), Options{URLs: []string{s.url}, Log: zap.New(core)})
	if err != nil {
		t.Fatal(err)
	}
	defer closeTransport(t, n)
	got := collect(t, n, WorkerHeartbeatSubject("x", "w1"))
	raw, err := nats.Connect(s.url)
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	bad := [][]byte{nil, {1}, {255, 255, 255, 255}, make([]byte, 100), mustEncode(t, chunk("c1", 0, 3))[:60]}
	for _, frame := range append(bad, mustEncode(t, plan(7))) {
		if err := raw.Publish(WorkerHeartbeatSubject("x", "w1"), frame); err != nil {
			t.Fatal(err)
		}
	}
	if m := wait(t, got, "good message"); m.GetPlan().GetVersion() != 7 {
		t.Errorf("received %v", m)
	}
	if s := n.Stats(); s.MalformedMessages != uint64(len(bad)) || s.ReceivedMessages != 1 {
		t.Errorf("%+v, want %d malformed", s, len(bad))
	}
	if lines := logs.FilterMessageSnippet("malformed").Len(); lines != 1 {
		t.Errorf("%d lines in the log, want 1", lines)
	}
}

func TestSlowSubscriberIsTold(t *testing.T) {
	s := startServer(t, 0)
	defer s.stop()
	events := make(chan observer.LoggedEntry, 16)
	n := dial(t, s.url, events)
	defer closeTransport(t, n)
	wait(t, events, "connection")
	leave := make(chan struct{})
	if _, err := n.Subscribe(WorkerHeartbeatSubject("x", "w1"), func(Message) { <-leave }); err != nil {
		t.Fatal(err)
	}
	for sub := range n.subscriptions {
		if err := sub.linkSubscriptions[0].SetPendingLimits(2, -1); err != nil {
			t.Fatal(err)
		}
	}
	for i := range uint64(100) {
		publish(t, n, WorkerHeartbeatSubject("x", "w1"), plan(i))
	}
	if e := wait(t, events, "slow"); e.Message != slow || e.ContextMap()["subject"] != WorkerHeartbeatSubject("x", "w1") {
		t.Errorf("event %v of %q", e.Message, e.ContextMap()["subject"])
	}
	if n.Stats().ReceiveQueueDrops == 0 {
		t.Error("nothing counted as dropped")
	}
	close(leave)
}

func TestDialNamesTheAddress(t *testing.T) {
	address := testenv.ReserveAddress(t)
	_, err := Dial(context.Background(), Options{URLs: []string{"nats://me:secret@" + address}, DialTimeout: 100 * time.Millisecond})
	if err == nil || !strings.Contains(err.Error(), address) || !strings.Contains(err.Error(), "start nats-server") {
		t.Errorf("error %v, want one that names %s and says what to do", err, address)
	}
	if strings.Contains(err.Error(), "secret") {
		t.Errorf("the error tells the password: %v", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := Dial(ctx, Options{URLs: []string{"nats://" + address}}); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v after the context ended", err)
	}
	if _, err := Dial(context.Background(), Options{}); err == nil {
		t.Error("no error without an address")
	}
	if _, err := Dial(context.Background(), Options{URLs: []string{"nats://[::1"}}); err == nil {
		t.Error("no error with a broken address")
	}
}

// TestPublishNeverBlocks has a server that answers the handshake and then reads
// no more, as one that was stopped does.
func TestPublishNeverBlocks(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	conns := make(chan net.Conn, 2)
	go func() {
		for range 2 {
			c, err := l.Accept()
			if err != nil {
				return
			}
			if err := shakeHands(c); err != nil {
				t.Error(err)
			}
			conns <- c
		}
	}()
	n := dial(t, "nats://"+l.Addr().String(), nil)
	m := chunk("c1", 0, 8<<10)
	var full error
	for full == nil {
		full = n.Publish(JobBroadcastSubject("x", "j"), m)
	}
	if !errors.Is(full, ErrSendQueueFull) {
		t.Errorf("a server that does not read: %v", full)
	}
	for range 2 {
		if err := wait(t, conns, "connection").Close(); err != nil {
			t.Error(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	closeTransport(t, n)
	if n.Stats().SendFailures == 0 {
		t.Error("queued messages that could not be sent are not counted as lost")
	}
}

// shakeHands does a server's part until the client counts as connected.
func shakeHands(c net.Conn) error {
	if _, err := fmt.Fprintf(c, "INFO {\"server_id\":\"S\",\"proto\":1,\"max_payload\":%d}\r\n", MaxEncodedMessageBytes); err != nil {
		return err
	}
	lines := bufio.NewScanner(c)
	for lines.Scan() {
		if lines.Text() == "PING" {
			_, err := fmt.Fprint(c, "PONG\r\n")
			return err
		}
	}
	return lines.Err()
}
