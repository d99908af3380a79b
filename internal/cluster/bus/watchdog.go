package bus

import (
	"context"
	"net"
	"slices"
	"sync"

	"convoy/internal/system/sleep"
)

// The watchdog is a goroutine that distinguishes a dead NATS server from a slow link. A ping timeout
// cannot do that, because pings and pongs queue behind gradient chunks. Instead, any byte from the server
// proves that the server is alive. The byte may arrive on either of the transport's two sockets, or on a
// probe: a new connection that only waits for the server's greeting.
//
// The watchdog counts ticks instead of elapsed time, so that a process that was suspended does not
// declare the server dead when it resumes.
const (
	// watchdogTickInterval is the time between two liveness checks. It is the period on which the
	// process's periodic timers are coalesced, so that an idle process wakes up rarely.
	watchdogTickInterval = sleep.IdleTick
	// silentTicksBeforePing is the number of ticks without a byte from the server after which the
	// watchdog pings it. An idle server would otherwise look dead.
	silentTicksBeforePing = 1
	// silentTicksBeforeProbe is the number of ticks without a byte from the server after which the
	// watchdog opens probe connections. It leaves one tick for the cheaper ping to be answered.
	silentTicksBeforeProbe = 2
	// maxSilentTicks is the number of ticks without a byte from the server after which the watchdog
	// closes the socket. A lower limit leaves the probes too little time; a higher one delays failover.
	maxSilentTicks = 4
	// stalledTicksBeforePing is the number of ticks without progress on one socket of a live server
	// after which the watchdog pings on that socket. An idle socket would otherwise look stalled.
	stalledTicksBeforePing = 8
	// maxStalledTicks is the number of ticks without progress on one socket after which the watchdog
	// closes the socket, although the server is alive. The limit is high because congestion can starve a
	// healthy connection for a long time.
	maxStalledTicks = 80
)

// startWatchdog starts the goroutine that checks whether the links' NATS servers are alive, and closes
// the sockets to dead servers. The returned function stops the goroutine and waits for it.
func startWatchdog(links ...*natsLink) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for sleep.ForTick(ctx, watchdogTickInterval) {
			var open []*socket
			for _, l := range links {
				if s := l.socket.Load(); s != nil && s.ctx.Err() == nil {
					open = append(open, s)
				}
			}
			for _, s := range runWatchdogTick(open) {
				running.Go(func() { s.probeServer(ctx) })
			}
			for _, l := range links {
				if l.connected.Load() && l.socket.Load().needsPing() && !l.pingPending.Swap(true) {
					running.Go(func() {
						defer l.pingPending.Store(false)
						_ = l.flush(l.conn) // the ping's result is not needed, because socket.Read records the pong
					})
				}
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// runWatchdogTick runs one watchdog tick. It updates each socket's silence and stall counters, and
// closes the sockets that have reached a limit. It returns the sockets whose servers should be probed.
func runWatchdogTick(sockets []*socket) (toProbe []*socket) {
	var liveServers []string
	for _, s := range sockets {
		heard := s.receivedSinceTick.Swap(false)
		if s.probeAnsweredSinceTick.Swap(false) || heard {
			liveServers = append(liveServers, s.serverAddress)
		}
		s.ticksWithoutIOProgress++
		if s.wroteSinceTick.Swap(false) || heard {
			s.ticksWithoutIOProgress = 0
		}
	}
	for _, s := range sockets {
		s.serverSilentTicks++
		if slices.Contains(liveServers, s.serverAddress) {
			s.serverSilentTicks = 0
		}
		if s.serverSilentTicks >= maxSilentTicks || s.ticksWithoutIOProgress >= maxStalledTicks {
			s.abort()
		} else if s.serverSilentTicks >= silentTicksBeforeProbe {
			toProbe = append(toProbe, s)
		}
	}
	return toProbe
}

// needsPing reports whether the socket has been quiet for so long that the watchdog should ping the
// server. The pong shows that an idle server is still alive.
func (s *socket) needsPing() bool {
	return s.serverSilentTicks >= silentTicksBeforePing || s.ticksWithoutIOProgress >= stalledTicksBeforePing
}

// probeServer opens a new connection to the NATS server, and records whether the server sends its
// greeting. A successful connect alone proves nothing, because the kernel also accepts connections for a
// frozen process.
func (s *socket) probeServer(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, connectAttemptTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.serverAddress)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() }) // a close error does not affect the probe's result
	var greeted bool
	if s.relayTLSKeys != nil {
		greeted = probeRelayedServerGreeting(conn, s.relayTLSKeys)
	} else {
		greeted = receivesGreeting(conn)
	}
	if greeted {
		s.probeAnsweredSinceTick.Store(true)
	}
}

func receivesGreeting(conn net.Conn) bool {
	n, _ := conn.Read(make([]byte, 1))
	return n > 0
}
