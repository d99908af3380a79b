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

	"convoy/cluster/port"
	"convoy/keys"
)

// A coordinator's port relays a connection to NATS once it has read the ClientHello. So the
// server's plain greeting arrives after the client has begun TLS, and before the ServerHello.

// throughURL stands for the coordinators, because nats.go cannot change its list of servers.
const throughURL = "nats://coordinators"

// headStart is how long an address may take to connect before the next one is tried too.
const headStart = 100 * time.Millisecond

var errNoRelay = errors.New("the coordinator does not relay NATS: upgrade it, or name another one")

// dialThrough connects to NATS at the first coordinator that answers.
func (l *link) dialThrough() (net.Conn, error) {
	addresses := l.opts.Through()
	if i := slices.Index(addresses, l.preferredAddress()); i > 0 {
		addresses = slices.Concat(addresses[i:], addresses[:i])
	}
	first := int(l.failures.Load()) % len(addresses) // a frozen process still accepts connections
	raw, address, err := dialFirst(&l.dialer, slices.Concat(addresses[first:], addresses[:first]))
	if err != nil {
		return nil, err
	}
	s := l.newSocket(raw, raw.RemoteAddr().String())
	l.dialled.Store(&address)
	g := &greeted{Conn: s}
	err = s.SetReadDeadline(time.Now().Add(l.dialer.Timeout)) // nats.go resets it
	var conn net.Conn
	if err == nil {
		conn, err = l.secure(s, g, asNATS, func() []byte { return g.greeting })
	}
	if err != nil {
		l.failures.Add(1)
		s.abort()
	}
	if errors.Is(err, errDistrusted) {
		l.strangers.Store(address, true)
	}
	return conn, err
}

// Prefer connects through one of the addresses of Options.Through from now on, if that answers. Messages
// are lost while it reconnects. Other addresses are ignored.
func (n *NATS) Prefer(address string) {
	if n.opts.Through == nil || !slices.Contains(n.opts.Through(), address) || n.control.preferredAddress() == address {
		return
	}
	for _, l := range []*link{n.control, n.bulk} {
		l.preferred.Store(&address)
		l.failures.Store(0)
		if *l.dialled.Load() != address {
			n.moving.Store(true)
			l.socket.Load().abort()
		}
	}
}

func (l *link) preferredAddress() string { return *cmp.Or(l.preferred.Load(), new("")) }

// awaitsOthers reports whether a denial concerns only some addresses. After a power cut, a founder
// that has lost its folder may answer before the cluster's other coordinators do.
func (l *link) awaitsOthers(denial error) bool {
	if l.opts.Through == nil || !errors.Is(denial, errDistrusted) {
		return false
	}
	return slices.ContainsFunc(l.opts.Through(), func(address string) bool {
		_, stranger := l.strangers.Load(address)
		return !stranger
	})
}

func asNATS(conn net.Conn, c *tls.Config) *tls.Conn { return tls.Client(conn, port.NATS.Of(c)) }

// dialFirst returns the first connection to succeed, and prefers earlier addresses. A worker behind
// a tunnel knows addresses that it cannot reach, and must not wait for each of them.
func dialFirst(dialer *net.Dialer, addresses []string) (winner net.Conn, at string, failure error) {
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
			started, next = started+1, time.After(headStart)
		}
		select {
		case <-next:
		case r := <-results:
			switch ended++; {
			case r.err != nil:
				failure = cmp.Or(failure, r.err)
			case winner == nil:
				winner, at = r.conn, r.address
				cancel()
			default:
				_ = r.conn.Close() // unused
			}
		}
	}
	if winner != nil {
		return winner, at, nil
	}
	return nil, "", failure
}

// greeted takes the greeting from the beginning of a connection.
type greeted struct {
	net.Conn
	greeting []byte
	rest     io.Reader // nil until the greeting is read
}

func (g *greeted) Read(b []byte) (int, error) {
	if g.rest == nil {
		in := bufio.NewReader(g.Conn)
		first, err := in.Peek(1)
		if err != nil {
			return 0, err
		} else if first[0] != 'I' {
			return 0, errNoRelay
		}
		line, err := in.ReadSlice('\n')
		if err != nil {
			return 0, err
		}
		g.greeting, g.rest = slices.Clone(line), in
	}
	return g.rest.Read(b)
}

// knockAt begins TLS, so that a coordinator's port lets the NATS server greet.
func knockAt(conn net.Conn, ring *keys.Ring) (greets bool) {
	g := &greeted{Conn: conn}
	_ = asNATS(g, ring.Config(keys.Coordinator)).Handshake() // only the greeting counts
	return g.greeting != nil
}
