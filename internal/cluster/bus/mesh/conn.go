package mesh

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"convoy/internal/cluster/bus"
	"convoy/internal/system/sleep"
)

// lengthPrefixBytes is the size of the little-endian length that precedes each frame on a connection.
const lengthPrefixBytes = 4

// These limits decide when a silent peer counts as dead. They count heartbeat ticks instead of elapsed
// time, so that a process that was suspended does not declare its peers dead when it resumes.
const (
	// silentTicksBeforeProbe is the number of ticks without a byte from the peer after which the peer is
	// probed with new connections. It is below maxSilentTicks, so that a probe can succeed in time.
	silentTicksBeforeProbe = 2
	// probesPerTick is the number of probe connections that are spread over one tick. There are several,
	// because a congested link may lose the packets of any single probe.
	probesPerTick = 4
	// maxSilentTicks is the number of ticks without a byte from the peer after which the connection is
	// closed, if there is no sign of congestion. A higher limit delays the detection of a dead peer.
	maxSilentTicks = 4
	// maxSilentTicksIfCongested is the higher limit on silence that applies while other frames are
	// arriving slowly, or after the peer has responded to a probe. On a congested link, TCP's
	// retransmission back-off can starve a healthy connection for a long time. A probe gets through
	// because a new connection has no back-off.
	maxSilentTicksIfCongested = 64
)

var (
	heartbeatFrame [lengthPrefixBytes]byte

	errPeerSilent   = errors.New("the peer is silent")
	errConnReplaced = errors.New("the peer has connected again")
)

// peerConn is an established connection to a peer. One goroutine reads from it and another writes to it.
// The connection has no I/O deadlines, so a slow transfer never times out. Instead, onHeartbeatTick closes
// the connection when the peer has been silent for too long.
type peerConn struct {
	socket
	peer           *peer
	closeWithCause context.CancelCauseFunc
	done           <-chan struct{} // closed when the connection ends or the peer is removed
	connectedAt    time.Time
	writerWakeup   chan struct{}

	heartbeatDue      atomic.Bool // tells the write loop to send a heartbeat if it has no frames to send
	receivedSinceTick atomic.Bool // bytes have arrived from the peer since the last heartbeat tick
	// inMessageHandler is true while the read loop is inside Options.OnMessage. The connection is not read
	// during that time, so the silence is not the peer's fault.
	inMessageHandler atomic.Bool
	// probeAnswered is true if the peer has responded to a probe connection during the current silence.
	// The peer is then alive, and this connection is only starved by congestion.
	probeAnswered atomic.Bool

	// silentTicks counts the consecutive heartbeat ticks without a byte from the peer.
	// silentTicksWithoutCongestion counts those of them that congestion does not explain. Mesh.mu guards both.
	silentTicks, silentTicksWithoutCongestion int
	// frameStartedAt is when the frame that is being read began to arrive. Only the read loop uses it.
	frameStartedAt time.Time
}

// serveConn installs s as the connection to the peer, replacing any previous connection, and releases the
// caller's handshake claim. It starts the read and write loops, and returns when the connection has ended.
func (p *peer) serveConn(s socket) {
	defer s.close() // closing the socket unblocks the read and write loops
	m := p.mesh
	ctx, end := context.WithCancelCause(p.ctx)
	c := &peerConn{socket: s, peer: p, closeWithCause: end, done: ctx.Done(), connectedAt: time.Now(), writerWakeup: make(chan struct{}, 1)}
	c.receivedSinceTick.Store(true)
	m.mu.Lock()
	if p.conn != nil {
		p.conn.closeWithCause(errConnReplaced)
	}
	p.conn, p.handshakesAboutToConnect = c, p.handshakesAboutToConnect-1
	m.mu.Unlock()

	m.goroutines.Go(func() { end(c.runReadLoop(ctx)) })
	m.goroutines.Go(func() { end(c.runWriteLoop(ctx)) })
	<-ctx.Done()

	m.mu.Lock()
	if p.conn == c {
		p.conn, p.disconnectedAt = nil, time.Now()
	}
	m.mu.Unlock()
	level, err := zap.DebugLevel, context.Cause(ctx) // peers disconnect after every job, so a normal close is logged only at debug level
	if errors.Is(err, errPeerSilent) || errors.Is(err, errForgedMessage) || errors.Is(err, bus.ErrCorruptMessage) {
		level = zap.WarnLevel
	}
	m.opts.Log.Log(level, "the connection to a peer has ended", zap.String("peer", p.Name), zap.Error(err))
}

// onHeartbeatTick updates the connection's silence counters, and closes the connection if the peer has
// been silent for too long. Otherwise it requests a heartbeat, and probes a peer that has been silent for
// a while. The caller must hold Mesh.mu.
func (c *peerConn) onHeartbeatTick(congested bool) {
	switch {
	case c.receivedSinceTick.Swap(false) || c.inMessageHandler.Load():
		c.silentTicks, c.silentTicksWithoutCongestion = 0, 0
		c.probeAnswered.Store(false)
	case congested || c.probeAnswered.Load():
		c.silentTicks++
	default:
		c.silentTicks++
		c.silentTicksWithoutCongestion++
	}
	if c.silentTicksWithoutCongestion >= maxSilentTicks || c.silentTicks >= maxSilentTicksIfCongested {
		c.closeWithCause(errPeerSilent)
		return
	}
	if c.silentTicksWithoutCongestion >= silentTicksBeforeProbe && !congested && c.peer.Address != "" {
		m := c.peer.mesh
		for i := range time.Duration(probesPerTick) {
			m.goroutines.Go(func() { c.probePeer(i * m.timeouts.heartbeatInterval / probesPerTick) })
		}
	}
	c.heartbeatDue.Store(true)
	c.wakeWriter()
}

// probePeer checks, after a delay, whether a silent peer is alive, by exchanging greetings on a new
// connection. It skips the probe if the peer has sent bytes or answered another probe by then.
func (c *peerConn) probePeer(delay time.Duration) {
	if !sleep.For(c.peer.ctx, delay) || c.receivedSinceTick.Load() || c.probeAnswered.Load() {
		return
	}
	if s, err := c.peer.dial(handshakeAbortLine); err == nil {
		s.close()
		c.probeAnswered.Store(true)
	}
}

func (c *peerConn) wakeWriter() {
	select {
	case c.writerWakeup <- struct{}{}:
	default:
	}
}

// runReadLoop reads frames from the peer and passes the messages to Options.OnMessage. A corrupt frame ends
// the connection, because its length prefix may be wrong too, and the next frame could not be found.
func (c *peerConn) runReadLoop(ctx context.Context) error {
	m := c.peer.mesh
	var length [lengthPrefixBytes]byte
	for ctx.Err() == nil {
		if _, err := io.ReadFull(c.reader, length[:]); err != nil {
			return err
		}
		c.receivedSinceTick.Store(true)
		if length == heartbeatFrame {
			continue
		}
		c.frameStartedAt = time.Now()
		msg, err := bus.ReadFrame(c, binary.LittleEndian.Uint32(length[:]))
		if err != nil {
			if errors.Is(err, bus.ErrCorruptMessage) {
				m.malformedMessages.Add(1)
			}
			return err
		}
		if c.isForged(msg) {
			msg.Buffer.Release()
			m.malformedMessages.Add(1)
			return errForgedMessage
		}
		c.inMessageHandler.Store(true)
		m.receivedMessages.Add(1)
		m.opts.OnMessage(msg)
		c.inMessageHandler.Store(false)
	}
	return nil
}

// Read implements io.Reader for bus.ReadFrame. It counts the received bytes and marks the peer as alive,
// so that a large frame on a slow link is not mistaken for silence.
func (c *peerConn) Read(b []byte) (int, error) {
	n, err := c.reader.Read(b)
	if n > 0 {
		c.receivedSinceTick.Store(true)
		c.peer.mesh.markCongestedIfSlow(c.frameStartedAt)
		c.peer.receivedBytes.Add(uint64(n))
		c.peer.mesh.receivedBytes.Add(uint64(n))
	}
	return n, err
}

// markCongestedIfSlow is called when a frame transfer that began at frameStartedAt makes progress. It marks
// the network as congested if the transfer has taken longer than slowFrameThreshold.
func (m *Mesh) markCongestedIfSlow(frameStartedAt time.Time) {
	if time.Since(frameStartedAt) > m.timeouts.slowFrameThreshold {
		m.slowFrameSeenSinceTick.Store(true)
	}
}

// runWriteLoop sends the frames in the peer's send queue. While the queue is empty, it sends a heartbeat
// at each tick.
func (c *peerConn) runWriteLoop(ctx context.Context) (err error) {
	m := c.peer.mesh
	var batch []*queuedFrame
	for err == nil {
		clear(batch)
		batch = batch[:0]
		m.mu.Lock()
		if ctx.Err() == nil { // a closed connection must leave the queued frames for the next connection
			batch = c.peer.dequeueBatch(batch)
		}
		m.mu.Unlock()
		switch due := c.heartbeatDue.Swap(false); {
		case len(batch) > 0:
			err = c.writeBatch(batch)
		case due:
			_, err = c.netConn.Write(heartbeatFrame[:])
		default:
			select {
			case <-c.writerWakeup:
			case <-ctx.Done():
				return nil
			}
		}
	}
	return err
}

// writeBatch writes the length-prefixed frames with one vectored write, and releases their buffers.
func (c *peerConn) writeBatch(batch []*queuedFrame) error {
	m, start, size := c.peer.mesh, time.Now(), 0
	parts := make(net.Buffers, 0, 4*len(batch))
	for _, o := range batch {
		parts = append(append(parts, o.lengthPrefix[:]), o.PrefixFloatsEnvelope[:]...)
		size += o.Len()
	}
	err := c.writeParts(parts)
	for _, o := range batch {
		o.FloatsBuffer.Release()
	}
	if err != nil {
		m.sendFailures.Add(uint64(len(batch)))
		return err
	}
	m.markCongestedIfSlow(start)
	m.sentBytes.Add(uint64(size))
	return nil
}
