package bus

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"convoy/internal/cluster/port"
	"convoy/keys"
)

// This file connects to NATS through a coordinator's shared port, which relays the connection. The port
// starts relaying only after it has read the TLS ClientHello. So the NATS server's plain-text greeting
// (its INFO line) arrives in the middle of the TLS handshake, just before the ServerHello.

// relayPlaceholderURL is the only server URL that nats.go sees when coordinators relay the connection.
// nats.go cannot change its server list, so the custom dialer chooses the real address for each attempt.
const relayPlaceholderURL = "nats://coordinators"

// dialStaggerDelay is how long a connection attempt runs before the next address is dialled in parallel,
// as in Happy Eyeballs. A shorter delay would ignore the order of preference; a longer delay would make
// every unreachable address slow down connecting.
const dialStaggerDelay = 100 * time.Millisecond

var errRelayUnsupported = errors.New("the coordinator does not relay NATS: name another one")

// dialViaRelay connects to NATS through the first coordinator that accepts a TCP connection, and performs
// the TLS handshake with the NATS server.
func (l *natsLink) dialViaRelay() (net.Conn, error) {
	addresses := l.opts.RelayAddresses()
	if i := slices.Index(addresses, l.preferredAddress()); i > 0 {
		addresses = slices.Concat(addresses[i:], addresses[:i])
	}
	// Start at the next address after each failed handshake, because a frozen coordinator still accepts
	// TCP connections and would otherwise be chosen every time.
	first := int(l.failedRelayHandshakes.Load()) % len(addresses)
	raw, address, err := dialFirstReachable(&l.dialer, slices.Concat(addresses[first:], addresses[:first]))
	if err != nil {
		return nil, err
	}
	s := l.newSocket(raw, raw.RemoteAddr().String())
	l.lastAcceptingRelayAddress.Store(&address)
	g := &greetingStripper{Conn: s}
	err = s.SetReadDeadline(time.Now().Add(l.dialer.Timeout)) // nats.go clears this deadline after connecting
	var conn net.Conn
	if err == nil {
		conn, err = l.handshakeWithServer(s, g, newRelayTLSClient, func() []byte { return g.greeting })
	}
	if err != nil {
		l.failedRelayHandshakes.Add(1)
		s.abort()
	}
	if errors.Is(err, errUntrustedServer) {
		l.untrustedRelayAddresses.Store(address, true)
	}
	return conn, err
}

// Prefer makes the transport reach NATS through the given coordinator whenever that coordinator is
// reachable. If the transport uses another coordinator, it reconnects, and messages are lost meanwhile.
// Prefer ignores an address that Options.RelayAddresses does not list.
func (n *NATS) Prefer(coordinatorAddress string) {
	if n.opts.RelayAddresses == nil || !slices.Contains(n.opts.RelayAddresses(), coordinatorAddress) || n.controlLink.preferredAddress() == coordinatorAddress {
		return
	}
	for _, l := range []*natsLink{n.controlLink, n.bulkLink} {
		l.preferredRelayAddress.Store(&coordinatorAddress)
		l.failedRelayHandshakes.Store(0)
		if *l.lastAcceptingRelayAddress.Load() != coordinatorAddress {
			n.switchingRelay.Store(true)
			l.socket.Load().abort()
		}
	}
}

func (l *natsLink) preferredAddress() string { return *cmp.Or(l.preferredRelayAddress.Load(), new("")) }

// hasOtherRelaysToTry reports whether Dial should be retried after an authentication error, because some
// coordinator addresses have not yet shown an untrusted certificate. For example, after a power cut, a
// coordinator that lost its data folder may bootstrap a new cluster and respond before the others do.
func (l *natsLink) hasOtherRelaysToTry(authErr error) bool {
	if l.opts.RelayAddresses == nil || !errors.Is(authErr, errUntrustedServer) {
		return false
	}
	return slices.ContainsFunc(l.opts.RelayAddresses(), func(address string) bool {
		_, untrusted := l.untrustedRelayAddresses.Load(address)
		return !untrusted
	})
}

func newRelayTLSClient(conn net.Conn, c *tls.Config) *tls.Conn {
	return tls.Client(conn, port.NATS.SetALPN(c))
}

// dialFirstReachable dials the addresses in order with staggered starts, and returns the first connection
// that succeeds. If all fail, it returns the first error. The attempts overlap because a worker behind a
// tunnel knows addresses that it cannot reach, and must not wait for each of them to time out.
func dialFirstReachable(dialer *net.Dialer, addresses []string) (winner net.Conn, winnerAddress string, failure error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	type result struct {
		conn    net.Conn
		address string
		err     error
	}
	results := make(chan result)
	for started, ended := 0, 0; ended < started || winner == nil && started < len(addresses); {
		var next <-chan time.Time
		if winner == nil && started < len(addresses) {
			go func(address string) {
				conn, err := dialer.DialContext(ctx, "tcp", address)
				results <- result{conn, address, err}
			}(addresses[started])
			started, next = started+1, time.After(dialStaggerDelay)
		}
		select {
		case <-next:
		case r := <-results:
			switch ended++; {
			case r.err != nil:
				failure = cmp.Or(failure, r.err)
			case winner == nil:
				winner, winnerAddress = r.conn, r.address
				cancel()
			default:
				_ = r.conn.Close() // another address connected first, so this connection is not needed
			}
		}
	}
	if winner != nil {
		return winner, winnerAddress, nil
	}
	return nil, "", failure
}

// greetingStripper removes the NATS server's plain-text greeting (its INFO line) from the start of a
// connection, so that the TLS client reads only TLS records. It keeps the greeting for nats.go.
type greetingStripper struct {
	net.Conn
	greeting      []byte
	afterGreeting io.Reader // the stream that follows the greeting; nil until the greeting has been read
}

func (g *greetingStripper) Read(b []byte) (int, error) {
	if g.afterGreeting == nil {
		in := bufio.NewReader(g.Conn)
		first, err := in.Peek(1)
		if err != nil {
			return 0, err
		} else if first[0] != 'I' {
			return 0, errRelayUnsupported
		}
		line, err := in.ReadSlice('\n')
		if err != nil {
			return 0, err
		}
		g.greeting, g.afterGreeting = slices.Clone(line), in
	}
	return g.afterGreeting.Read(b)
}

// probeRelayedServerGreeting reports whether the NATS server behind a coordinator's port sends its greeting.
// It starts a TLS handshake, because the port relays a connection only after a ClientHello.
func probeRelayedServerGreeting(conn net.Conn, ring *keys.Ring) (greets bool) {
	g := &greetingStripper{Conn: conn}
	_ = newRelayTLSClient(g, ring.Config(keys.Coordinator)).Handshake() // the handshake may fail: the greeting alone proves that the server is alive
	return g.greeting != nil
}
