package embedded

import (
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// cable is one direction of a link that connections share. It carries 10 Mbit/s until a
// given time, and is unlimited afterwards.
type cable struct {
	sync.Mutex
	until time.Time
}

func (c *cable) carry(to, from net.Conn) {
	defer func() { _ = to.Close() }()
	for b := make([]byte, 8<<10); time.Now().Before(c.until); {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		c.Lock()
		time.Sleep(time.Duration(n) * 800 * time.Nanosecond)
		c.Unlock()
		if _, err := to.Write(b[:n]); err != nil {
			return
		}
	}
	_, _ = io.Copy(to, from) // until a side closes
}

// throttled returns the address of a proxy to s that is slow for d.
func throttled(t *testing.T, s *restartableServer, d time.Duration) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	up, down := &cable{until: time.Now().Add(d)}, &cable{until: time.Now().Add(d)}
	target := s.server.Load().Addr().String()
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				_ = near.Close()
				return
			}
			go up.carry(far, near)
			go down.carry(near, far)
		}
	}()
	return l.Addr().String()
}

// Four workers behind one link send or receive 16 MB each, or both. The link stays slow
// for longer than nats-server's default write deadline.
func TestSlowLinkLosesNothing(t *testing.T) {
	skip.Long(t, skip.Race)
	slow := 16 * time.Second
	if !skip.Full() {
		slow = 5 * time.Second // longer than a silent server is tolerated
	}
	const chunks = 32
	s := start(t, Options{})
	link := throttled(t, s, slow)
	leader, w1, w2, w3, w4 := dial(t, s.ClientURL()), dial(t, link), dial(t, link), dial(t, link), dial(t, link)
	flows := []struct{ from, to *bus.NATS }{{w1, leader}, {leader, w2}, {leader, w3}, {w3, leader}, {leader, w4}, {w4, leader}}
	got := make(chan struct{}, chunks*len(flows))
	for i, f := range flows {
		if _, err := f.to.Subscribe(fmt.Sprint("cv.", i), func(bus.Message) { got <- struct{}{} }); err != nil {
			t.Fatal(err)
		}
	}
	m := bus.Message{Envelope: &api.Envelope{From: "w", Body: &api.Envelope_Partial{Partial: &api.Partial{}}}, Data: make([]float32, 128<<10)}
	for i, f := range flows {
		for range chunks {
			if err := f.from.Publish(fmt.Sprint("cv.", i), m); err != nil {
				t.Fatal(err)
			}
		}
	}
	deadline := time.After(slow + testenv.PatienceLimit)
	for i := range cap(got) {
		select {
		case <-got:
		case <-deadline:
			t.Fatalf("%d of %d messages arrived", i, cap(got))
		}
	}
}
