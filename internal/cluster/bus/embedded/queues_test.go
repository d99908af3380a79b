package embedded

import (
	"bufio"
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/nats-io/nats.go"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/system/budget"
	"convoy/internal/system/link"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/testkeys"
)

// freezable returns a URL that leads to a server's URL, and a function that stops all traffic on that way
// without closing a connection.
func freezable(t *testing.T, url string) (_ string, freeze func()) {
	proxy, err := link.Listen("127.0.0.1:0", strings.TrimPrefix(url, "nats://"), link.Options{})
	must(t, err)
	t.Cleanup(func() { must(t, proxy.Close()) })
	return "nats://" + proxy.Addr(), func() { proxy.Set(func(string) link.Fate { return link.Hold }) }
}

func subscribeAndIgnore(t *testing.T, n *bus.NATS) {
	_, err := n.Subscribe("cv.x", func(bus.Message) {})
	must(t, err)
}

// Each case attaches a subscriber to the server s, and freezes it.
func TestAFrozenSubscriberIsDisconnectedAndItsQueueIsFreed(t *testing.T) {
	client := func(t *testing.T, s *restartableServer, o bus.Options) {
		url, freeze := freezable(t, s.ClientURL())
		n, err := bus.Dial(t.Context(), bus.Options{URLs: []string{url}, TLSKeys: o.TLSKeys, DialTimeout: testenv.PatienceLimit})
		must(t, err)
		subscribeAndIgnore(t, n)
		freeze()
		t.Cleanup(func() { s.Shutdown(); must(t, n.Close()) })
	}
	route := func(t *testing.T, s *restartableServer, o bus.Options) {
		url, freeze := freezable(t, s.ClusterURL())
		far := dialWith(t, start(t, Options{Name: "b", ClusterName: "c", Keys: o.TLSKeys, Routes: []string{url}}).ClientURL(), o)
		subscribeAndIgnore(t, far)
		// Probing with messages would leave some of them in the queues that this test measures.
		account := s.server.Load().GlobalAccount()
		until(t, "the subscription has crossed the route", func() bool {
			return account.SubscriptionInterest("cv.x.bulk") || account.SubscriptionInterest("cv.x.coordinator.c1.bulk")
		})
		freeze()
	}
	relayed := func(t *testing.T, s *restartableServer, _ bus.Options) {
		pipe, err := s.DialInProcess()
		must(t, err)
		t.Cleanup(func() { _ = pipe.Close() })
		_, err = bufio.NewReader(pipe).ReadString('\n')
		must(t, err)
		_, err = io.WriteString(pipe, "CONNECT {\"verbose\":false}\r\nSUB cv.> 1\r\n")
		must(t, err)
	}
	key := testkeys.New(t).Key(keys.Coordinator, "c1")
	for name, c := range map[string]struct {
		attach func(*testing.T, *restartableServer, bus.Options)
		key    *keys.Ring
	}{"client": {client, nil}, "client with TLS": {client, key}, "route": {route, nil}, "route with TLS": {route, key}, "relayed client": {relayed, nil}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			memory, o := budget.New(8<<20), bus.Options{TLSKeys: c.key}
			s := start(t, Options{Name: "a", ClusterName: "c", Keys: c.key, Budget: memory})
			c.attach(t, s, o)
			publisher, healthy, arrived := dialWith(t, s.ClientURL(), o), dialWith(t, s.ClientURL(), o), make(chan struct{}, 1)
			_, err := healthy.Subscribe("cv.x", func(bus.Message) { arrived <- struct{}{} })
			must(t, err)
			ctx, _ := testenv.PatientContext(t)
			gradient := bus.Message{Envelope: &api.Envelope{From: "c1", Body: &api.Envelope_Gradient{Gradient: &api.Gradient{}}}, Data: make([]float32, 128<<10)}
			for sent := 0; memory.Usage().DisconnectedPeers == 0; sent += 4 * len(gradient.Data) {
				if sent > maxPendingBytesPerClient/2 {
					t.Fatalf("the frozen subscriber is still connected: %+v", memory.Usage())
				}
				must(t, publisher.Publish("cv.x", gradient))
				select {
				case <-arrived:
				case <-ctx.Done():
					t.Fatal("the healthy subscriber has lost a message")
				}
			}
			until(t, "the queue is freed", func() bool { return len(sendQueuesOf(s.server.Load())) == 0 && memory.Usage().UsedBytes == 0 })
		})
	}
}

func TestAFrozenSubscriberDoesNotDelayTheShutdown(t *testing.T) {
	key := testkeys.New(t).Key(keys.Coordinator, "c1") // with TLS, a write may take longer than a test
	s := start(t, Options{Keys: key})
	url, freeze := freezable(t, s.ClientURL())
	frozen, err := nats.Connect(url, nats.Secure(key.Config(keys.Coordinator)), nats.NoReconnect(), nats.Timeout(testenv.PatienceLimit))
	must(t, err)
	defer frozen.Close()
	_, err = frozen.SubscribeSync("cv.x")
	must(t, errors.Join(err, frozen.Flush()))
	freeze()
	publisher, err := connect(t, s, key, "")
	must(t, err)
	for range 32 {
		must(t, publisher.Publish("cv.x", make([]byte, 1<<20)))
	}
	must(t, publisher.FlushTimeout(testenv.PatienceLimit))
	var stopped atomic.Bool
	go func() { s.Shutdown(); stopped.Store(true) }()
	until(t, "the server has stopped", stopped.Load)
}
