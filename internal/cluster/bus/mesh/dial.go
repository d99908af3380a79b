package mesh

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"convoy/internal/system/sleep"
)

// A firewall may block either direction between two peers, so both peers may dial. The functions in this
// file keep both from succeeding at the same time, because a second connection would replace the first
// and lose the messages in transit. One peer dials first, and the other waits for preferredDialerHeadStart.

var errAlreadyConnected = errors.New("the peer has connected meanwhile")

// currentConn returns the connection to the peer. If there is none, it returns nil and the time since
// which the peer has been disconnected.
func (p *peer) currentConn() (*peerConn, time.Time) {
	p.mesh.mu.Lock()
	defer p.mesh.mu.Unlock()
	return p.conn, p.disconnectedAt
}

// shouldDialFirst reports whether this process has priority in dialling the peer. That is the case if
// the peer listens, and this process either does not listen or has the lower name.
func (p *peer) shouldDialFirst() bool {
	return p.Address != "" && (p.mesh.listener == nil || p.mesh.opts.SelfName < p.Name)
}

// runDialLoop dials the peer, and redials with exponential back-off whenever there is no connection. It
// returns when the peer is removed.
func (p *peer) runDialLoop() {
	warned := false
	for wait := time.Duration(0); sleep.For(p.ctx, wait) && p.waitUntilMayDial(); wait = min(max(2*wait, minRedialBackoff), maxRedialBackoff) {
		s, err := p.dial(handshakeConfirmLine)
		if err == nil {
			p.serveConn(s)
			wait, warned = 0, false
		} else if wait == maxRedialBackoff && !warned && p.needsConn() {
			warned = true
			p.mesh.opts.Log.Warn("cannot reach a peer", zap.String("peer", p.Name), zap.String("address", p.Address), zap.Error(err))
		}
	}
}

// needsConn reports whether the peer is disconnected and has not been removed.
func (p *peer) needsConn() bool {
	c, _ := p.currentConn()
	return c == nil && p.ctx.Err() == nil
}

// waitUntilMayDial blocks until the peer is disconnected and this process may dial it: immediately if this
// process dials first, otherwise after preferredDialerHeadStart. It returns false if the peer is removed.
func (p *peer) waitUntilMayDial() bool {
	for p.ctx.Err() == nil {
		c, since := p.currentConn()
		switch left := p.mesh.timeouts.preferredDialerHeadStart - time.Since(since); {
		case c != nil:
			<-c.done
			sleep.For(p.ctx, minRedialBackoff) // give serveConn time to clear p.conn
		case p.shouldDialFirst() || left <= 0:
			return true
		default:
			sleep.For(p.ctx, left)
		}
	}
	return false
}

// claimHandshakeForIncoming reports whether an incoming connection, which arrived at the given time, may
// become the connection to the peer. If so, it takes a handshake claim.
//
// The process that dials first arbitrates: it waits until its own dial window has passed, and accepts the
// connection only if its own dial has not succeeded. The other process always accepts.
func (p *peer) claimHandshakeForIncoming(ctx context.Context, arrived time.Time) bool {
	if !p.shouldDialFirst() {
		p.addHandshakeClaims(1)
		return true
	}
	if c, since := p.currentConn(); c == nil {
		sleep.For(ctx, p.mesh.timeouts.preferredDialerHeadStart-time.Since(since))
	}
	return p.tryClaimHandshake(arrived)
}

// tryClaimHandshake reserves the right to install the next connection to the peer. It fails if another
// handshake holds a claim, or if the current connection was established at or after since. serveConn
// releases the claim; after a failed handshake, the caller must release it.
func (p *peer) tryClaimHandshake(since time.Time) bool {
	p.mesh.mu.Lock()
	defer p.mesh.mu.Unlock()
	if p.handshakesAboutToConnect > 0 || p.conn != nil && !p.conn.connectedAt.Before(since) {
		return false
	}
	p.handshakesAboutToConnect++
	return true
}

func (p *peer) addHandshakeClaims(delta int) {
	p.mesh.mu.Lock()
	defer p.mesh.mu.Unlock()
	p.handshakesAboutToConnect += delta
}
