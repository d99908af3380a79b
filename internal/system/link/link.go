// Package link is a TCP proxy that can cut connections, hold them, or change NATS messages.
//
// A connection under Pass carries exactly the bytes that were sent, unless a filter changes a
// message. Under Cut it is closed, and new ones are refused. Under Hold nothing gets through
// and nothing is lost: the bytes continue after the next Pass, as TCP resends data after a
// broken cable. The idea is from Shopify's toxiproxy. This proxy also knows which process
// dials, and parses NATS.
package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"convoy/internal/system/sleep"
)

// Fate is what happens to a connection.
type Fate int

// The fates.
const (
	Pass Fate = iota // data is forwarded
	Hold             // data waits, without an error
	Cut              // the connection is closed, and new ones are refused
)

func (f Fate) String() string { return [...]string{"pass", "hold", "cut"}[f] }

// Options are the settings of a Proxy.
type Options struct {
	// Who returns the name of the process that dials from an address of this machine. If it
	// is nil, connections have no name.
	Who func(dialer net.Addr) string
	// NATS returns the filter for one direction of a connection that the process from has
	// opened; up is towards the server. If it is nil, the proxy forwards bytes without
	// parsing them.
	NATS func(from string, up bool) Filter
	Wrap Wrap // may be nil
}

// Wrap replaces both sides of a new connection, for example to decrypt them. near is the dialer's.
type Wrap func(ctx context.Context, near, far net.Conn) (net.Conn, net.Conn, error)

// Proxy accepts connections at its own address and forwards them to another one.
type Proxy struct {
	target   string
	o        Options
	listener net.Listener
	ctx      context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup

	mu    sync.Mutex
	rule  func(from string) Fate
	conns map[*conn]struct{}
}

// dialTimeout is how long the target may take to answer.
const dialTimeout = 5 * time.Second

// Listen opens a proxy to target at an address of this machine, host:port.
func Listen(address, target string, o Options) (*Proxy, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("proxy to %s: %w: choose another address", target, err)
	}
	p := &Proxy{target: target, o: o, listener: l, rule: func(string) Fate { return Pass }, conns: map[*conn]struct{}{}}
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.running.Go(p.accept)
	return p, nil
}

// Addr is the proxy's own address, host:port.
func (p *Proxy) Addr() string { return p.listener.Addr().String() }

// Set replaces the rule that decides about each connection by the process that opened it. It
// also applies to existing connections.
func (p *Proxy) Set(rule func(from string) Fate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rule = rule
	for c := range p.conns {
		c.meet(rule(c.from))
	}
}

// Close ends all connections and waits for their goroutines.
func (p *Proxy) Close() error {
	p.stop()
	err := p.listener.Close()
	p.Set(func(string) Fate { return Cut })
	p.running.Wait()
	return err
}

func (p *Proxy) accept() {
	for {
		near, err := p.listener.Accept()
		if err != nil {
			if p.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// The process may be out of descriptors for a moment, so try the next one.
			sleep.For(p.ctx, 10*time.Millisecond)
			continue
		}
		p.running.Go(func() { p.serve(near) })
	}
}

func (p *Proxy) serve(near net.Conn) {
	c := &conn{near: near, ended: make(chan struct{})}
	if p.o.Who != nil {
		c.from = p.o.Who(near.RemoteAddr())
	}
	p.mu.Lock()
	p.conns[c] = struct{}{}
	c.meet(p.rule(c.from))
	if p.ctx.Err() != nil { // closed while it was accepted
		c.meet(Cut)
	}
	p.mu.Unlock()
	p.forward(c)
	p.mu.Lock()
	delete(p.conns, c)
	p.mu.Unlock()
}

// forward copies bytes in both directions until one side ends.
func (p *Proxy) forward(c *conn) {
	defer c.meet(Cut)
	if !c.pass() {
		return
	}
	d := net.Dialer{Timeout: dialTimeout}
	far, err := d.DialContext(p.ctx, "tcp", p.target)
	if err != nil || !c.reach(far) {
		return
	}
	near := c.near
	if p.o.Wrap != nil {
		if near, far, err = p.o.Wrap(p.ctx, near, far); err != nil {
			return
		}
	}
	var both sync.WaitGroup
	both.Go(func() { p.carry(c, far, near, true) })
	both.Go(func() { p.carry(c, near, far, false) })
	both.Wait()
}

func (p *Proxy) carry(c *conn, to io.Writer, from io.Reader, up bool) {
	defer c.meet(Cut) // if one direction ends, end both, as when a process dies
	// Either copy ends with the connection, whatever the error is.
	out := gated{c, to}
	if p.o.NATS != nil {
		_ = copyMessages(out, from, p.o.NATS(c.from, up))
		return
	}
	// Hide that both sides are TCP connections. Otherwise the kernel would splice them and
	// bypass the gate.
	_, _ = io.Copy(out, struct{ io.Reader }{from})
}

// conn is one forwarded connection.
type conn struct {
	near net.Conn
	from string

	mu    sync.Mutex
	far   net.Conn      // nil until it is reached
	open  chan struct{} // closed when what is held may go on; nil while nothing is
	ended chan struct{}
	over  bool
}

// meet applies a fate to the connection.
func (c *conn) meet(f Fate) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case f == Cut && !c.over:
		c.close()
	case f == Hold && c.open == nil:
		c.open = make(chan struct{})
	case f == Pass && c.open != nil:
		close(c.open)
		c.open = nil
	}
}

// pass waits while the connection is held, and reports whether it still stands.
func (c *conn) pass() bool {
	for {
		c.mu.Lock()
		open, over := c.open, c.over
		c.mu.Unlock()
		if over || open == nil {
			return !over
		}
		select {
		case <-open:
		case <-c.ended:
		}
	}
}

// reach sets the other side, unless the connection has ended meanwhile.
func (c *conn) reach(far net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over {
		_ = far.Close() // nothing was sent
		return false
	}
	c.far = far
	return true
}

// close resets both sides, so that readers return immediately. c.mu is held.
func (c *conn) close() {
	c.over = true
	close(c.ended)
	for _, side := range []net.Conn{c.near, c.far} {
		if tcp, ok := side.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0) // if it is gone already, so much the better
		}
		if side != nil {
			_ = side.Close() // likewise
		}
	}
}

// gated blocks writes while the connection is held.
type gated struct {
	c *conn
	w io.Writer
}

func (g gated) Write(b []byte) (int, error) {
	if !g.c.pass() {
		return 0, net.ErrClosed
	}
	return g.w.Write(b)
}
