package mesh

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"convoy/internal/system/sleep"
)

// Either of two peers may be unreachable, so both may dial. They take turns, because a second
// connection would replace the first one and lose the messages on it.

var errConnected = errors.New("the peer has connected meanwhile")

// current returns the connection to p, or nil and the time since which there is none.
func (p *peer) current() (*conn, time.Time) {
	p.mesh.mu.Lock()
	defer p.mesh.mu.Unlock()
	return p.conn, p.since
}

// dialsFirst reports whether this process has the first turn to dial p.
func (p *peer) dialsFirst() bool {
	return p.Address != "" && (p.mesh.listener == nil || p.mesh.opts.Name < p.Name)
}

// redial keeps a connection to p until p leaves the set.
func (p *peer) redial() {
	warned := false
	for wait := time.Duration(0); sleep.For(p.ctx, wait) && p.awaitTurn(); wait = min(max(2*wait, firstBackoff), maxBackoff) {
		s, err := p.dial(confirmation)
		if err == nil {
			p.serve(s)
			wait, warned = 0, false
		} else if c, _ := p.current(); c == nil && wait == maxBackoff && !warned && p.ctx.Err() == nil {
			warned = true
			p.mesh.opts.Log.Warn("cannot reach a peer", zap.String("peer", p.Name), zap.String("address", p.Address), zap.Error(err))
		}
	}
}

// awaitTurn waits until there is no connection to p, and it is this process's turn to dial. It
// returns false once p has left the set.
func (p *peer) awaitTurn() bool {
	for p.ctx.Err() == nil {
		c, since := p.current()
		switch left := p.mesh.timing.yield - time.Since(since); {
		case c != nil:
			<-c.done
			sleep.For(p.ctx, firstBackoff) // until serve has noted its end
		case p.dialsFirst() || left <= 0:
			return true
		default:
			sleep.For(p.ctx, left)
		}
	}
	return false
}

// yields reports whether a call from p that arrived at some time may become the connection, and then
// claims p. The process with the first turn decides that, after its turn.
func (p *peer) yields(ctx context.Context, arrived time.Time) bool {
	if !p.dialsFirst() {
		p.addClaims(1)
		return true
	}
	if c, since := p.current(); c == nil {
		sleep.For(ctx, p.mesh.timing.yield-time.Since(since))
	}
	return p.claim(arrived)
}

// claim lets a handshake go on to make the connection to p. It fails if another one does, or has
// done so since some time. serve ends the claim, or the handshake if it fails.
func (p *peer) claim(since time.Time) bool {
	p.mesh.mu.Lock()
	defer p.mesh.mu.Unlock()
	if p.claims > 0 || p.conn != nil && !p.conn.made.Before(since) {
		return false
	}
	p.claims++
	return true
}

func (p *peer) addClaims(n int) {
	p.mesh.mu.Lock()
	defer p.mesh.mu.Unlock()
	p.claims += n
}
