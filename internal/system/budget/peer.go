package budget

import (
	"net"
	"time"

	"go.uber.org/zap"
)

const (
	// StallTimeout is how long a server must wait for a peer without progress before the peer counts as
	// stalled. It outlasts several retransmissions on a congested link.
	StallTimeout = 5 * time.Second
	// ProgressBytes is how much a peer must read or send to count as progress. It is more than keep-alive
	// pings carry, so that a live process which ignores its data stalls too. Write large buffers in pieces
	// of about this size, and report each to Peer.Moved.
	ProgressBytes = 16 << 10
)

// A Peer is the account of one connection: the messages that the server holds for it, and whether the
// server is waiting for it. After Close or a disconnection, its methods do nothing.
type Peer struct {
	budget *Budget
	name   string
	conn   net.Conn
	log    *zap.Logger

	chargedBytes int64
	// waits counts the reads and writes that the peer has yet to complete.
	waits int
	// progressAt is when the peer last made progress, or when the server began to wait for it if that is
	// later. movedBytes counts the bytes since then.
	progressAt time.Time
	movedBytes int
}

// AddPeer opens an account for a connection. If the budget disconnects the peer, it closes conn and logs
// a warning with the peer's name.
func (b *Budget) AddPeer(name string, conn net.Conn, log *zap.Logger) *Peer {
	p := &Peer{budget: b, name: name, conn: conn, log: log}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.peers[p] = struct{}{}
	return p
}

// update calls change under the budget's lock, unless the account is closed.
func (p *Peer) update(change func()) {
	p.budget.mu.Lock()
	defer p.budget.mu.Unlock()
	if _, isOpen := p.budget.peers[p]; isOpen {
		change()
	}
}

// Charge records that the server holds more bytes for the peer, or fewer if bytes is negative. If the
// budget is exceeded, it disconnects peers, possibly this one.
func (p *Peer) Charge(bytes int64) {
	p.update(func() {
		p.chargedBytes += bytes
		p.budget.chargedBytes += bytes
		if bytes > 0 {
			p.budget.disconnectUntilChargesFit()
		}
	})
}

// BeginWait records that the server waits for the peer to send or to read something. Call EndWait once
// for each call. Waits may overlap.
func (p *Peer) BeginWait() {
	p.update(func() {
		if p.waits++; p.waits == 1 {
			p.progressAt, p.movedBytes = time.Now(), 0
		}
	})
}

// EndWait ends a wait that BeginWait has recorded.
func (p *Peer) EndWait() { p.update(func() { p.waits-- }) }

// Moved records that the peer has sent or read bytes.
func (p *Peer) Moved(bytes int) {
	p.update(func() {
		if p.movedBytes += bytes; p.movedBytes >= ProgressBytes {
			p.progressAt, p.movedBytes = time.Now(), 0
		}
	})
}

// Close closes the account, and cancels its charges. It does not close the connection.
func (p *Peer) Close() { p.update(p.remove) }

func (p *Peer) remove() {
	p.budget.chargedBytes -= p.chargedBytes
	delete(p.budget.peers, p)
}

// disconnect needs the budget's lock. It closes the connection in the background, because closing may
// call the budget.
func (p *Peer) disconnect(reason string) {
	p.remove()
	p.budget.disconnectedPeers++
	go func() {
		p.log.Warn("disconnected a peer to free memory", zap.String("peer", p.name), zap.String("text", reason))
		abort(p.conn)
	}()
}

// abort closes the connection beneath any wrappers, such as TLS, whose own Close would wait for the peer.
// It discards what the kernel has yet to send.
func abort(conn net.Conn) {
	switch c := conn.(type) {
	case interface{ NetConn() net.Conn }:
		abort(c.NetConn())
		return
	case *net.TCPConn:
		_ = c.SetLinger(0) // it fails only on a closed connection
	}
	_ = conn.Close()
}
