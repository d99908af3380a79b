package bus

import (
	"context"
	"net"
	"slices"
	"sync"

	"convoy/internal/system/coalesce"
)

// The watchdog tells a lost server from a slow link. A late pong cannot do that, because
// pings and pongs wait behind floats. Instead any byte from the server shows that it
// lives: on this socket, on the carrier's other one, or on a probe, which is a new
// connection that only waits for the greeting. Counting ticks, not time, keeps a process
// that was suspended from blaming the server.
const (
	watchInterval = coalesce.Period
	pingTicks     = 1  // without a byte from the server, before it is pinged
	probeTicks    = 2  // without a byte from the server, before probes start
	silentTicks   = 4  // without a byte from the server, before it counts as lost
	quietTicks    = 8  // without progress on one socket of a living server, before it is pinged
	stuckTicks    = 80 // without progress on one socket of a living server
)

// watch runs the watchdog over the links' sockets until stop is called.
func watch(links ...*link) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for coalesce.Sleep(ctx, watchInterval) {
			var open []*socket
			for _, l := range links {
				if s := l.socket.Load(); s != nil && s.ctx.Err() == nil {
					open = append(open, s)
				}
			}
			for _, s := range judge(open) {
				running.Go(func() { s.probe(ctx) })
			}
			for _, l := range links {
				if l.up.Load() && l.socket.Load().quiet() && !l.pinging.Swap(true) {
					running.Go(func() {
						defer l.pinging.Store(false)
						_ = l.flush(l.conn) // the socket notes the answer
					})
				}
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// judge is one tick. It aborts lost sockets and returns those that need a probe.
func judge(sockets []*socket) (doubtful []*socket) {
	var living []string
	for _, s := range sockets {
		heard := s.heard.Swap(false)
		if s.answered.Swap(false) || heard {
			living = append(living, s.server)
		}
		s.stuck++
		if s.wrote.Swap(false) || heard {
			s.stuck = 0
		}
	}
	for _, s := range sockets {
		s.silent++
		if slices.Contains(living, s.server) {
			s.silent = 0
		}
		if s.silent >= silentTicks || s.stuck >= stuckTicks {
			s.abort()
		} else if s.silent >= probeTicks {
			doubtful = append(doubtful, s)
		}
	}
	return doubtful
}

// quiet reports whether the socket needs a ping, which makes an idle server speak.
func (s *socket) quiet() bool { return s.silent >= pingTicks || s.stuck >= quietTicks }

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
