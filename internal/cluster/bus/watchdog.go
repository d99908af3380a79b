package bus

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"
)

// The watchdog tells a lost server from a slow link. A late pong cannot do that, because
// pings and pongs wait behind floats. Instead any byte from the server shows that it
// lives: on this socket, on the carrier's other one, or on a probe, which is a new
// connection that only waits for the greeting. Counting rounds, not time, keeps a process
// that was suspended from blaming the server.
const (
	watchInterval = 500 * time.Millisecond
	probeRounds   = 3   // without a byte from the server, before probes start
	silentRounds  = 6   // without a byte from the server, before it counts as lost
	stuckRounds   = 120 // without progress on one socket of a living server
)

// watch runs the watchdog over the links' sockets until stop is called.
func watch(links ...*link) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(watchInterval):
			}
			var open []*socket
			for _, l := range links {
				if s := l.socket.Load(); s != nil && s.ctx.Err() == nil {
					open = append(open, s)
				}
			}
			for _, s := range judge(open) {
				running.Go(func() { s.probe(ctx) })
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// judge is one round. It aborts lost sockets and returns those that need a probe.
func judge(sockets []*socket) (doubtful []*socket) {
	var living []string
	for _, s := range sockets {
		heard := s.heard.Swap(false)
		if s.answered.Swap(false) || heard {
			living = append(living, s.server)
		}
		if s.stuck++; s.wrote.Swap(false) || heard {
			s.stuck = 0
		}
	}
	for _, s := range sockets {
		if s.silent++; slices.Contains(living, s.server) {
			s.silent = 0
		}
		if s.silent >= silentRounds || s.stuck >= stuckRounds {
			s.abort()
		} else if s.silent >= probeRounds {
			doubtful = append(doubtful, s)
		}
	}
	return doubtful
}

// probe records whether the server greets a new connection. Connecting is not a proof: the
// system accepts connections for a frozen process too.
func (s *socket) probe(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.server)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // nothing depends on it
	if s.knock != nil && knockAt(conn, s.knock) || s.knock == nil && greets(conn) {
		s.answered.Store(true)
	}
}

func greets(conn net.Conn) bool {
	n, _ := conn.Read(make([]byte, 1))
	return n > 0
}
