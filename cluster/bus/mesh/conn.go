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

	"convoy/cluster/bus"
	"convoy/internal/system/sleep"
)

const lengthBytes = 4

// A connection ends after quietBeats without a byte. On a congested link, TCP's back-off
// can starve a healthy connection for longer. So it takes congestedBeats while other
// frames crawl, or if the peer answers a probe: a new connection, which has no back-off.
// Counting beats, not time, keeps a process that was suspended from blaming its peers.
const (
	probeBeats     = 2 // of silence before probes start
	probesPerBeat  = 4
	quietBeats     = 4
	congestedBeats = 64
)

var (
	heartbeat [lengthBytes]byte

	errSilent   = errors.New("the peer is silent")
	errReplaced = errors.New("the peer has connected again")
)

// conn is a connection after its handshake. It has no deadlines: only silence ends it.
type conn struct {
	socket
	peer *peer
	end  context.CancelCauseFunc
	done <-chan struct{} // closed by end
	made time.Time
	wake chan struct{}

	beatDue           atomic.Bool
	heard             atomic.Bool // bytes have arrived since the last beat
	delivering        atomic.Bool // Receive runs, so nothing can be heard
	starved           atomic.Bool // the peer has answered a probe during this silence
	silent, unexcused int         // beats of this silence; guarded by the mesh's lock
	frameStart        time.Time   // of the frame that is being read
}

// serve makes s the connection to p, and returns when it has ended.
func (p *peer) serve(s socket) {
	defer s.close() // which stops the reader and the writer
	m := p.mesh
	ctx, end := context.WithCancelCause(p.ctx)
	c := &conn{socket: s, peer: p, end: end, done: ctx.Done(), made: time.Now(), wake: make(chan struct{}, 1)}
	c.heard.Store(true)
	m.mu.Lock()
	if p.conn != nil {
		p.conn.end(errReplaced)
	}
	p.conn, p.claims = c, p.claims-1
	m.mu.Unlock()

	m.running.Go(func() { end(c.read(ctx)) })
	m.running.Go(func() { end(c.write(ctx)) })
	<-ctx.Done()

	m.mu.Lock()
	if p.conn == c {
		p.conn, p.since = nil, time.Now()
	}
	m.mu.Unlock()
	level, err := zap.DebugLevel, context.Cause(ctx) // peers hang up after every job
	if errors.Is(err, errSilent) || errors.Is(err, errForged) || errors.Is(err, bus.ErrDamaged) {
		level = zap.WarnLevel
	}
	m.opts.Log.Log(level, "the connection to a peer has ended", zap.String("peer", p.Name), zap.Error(err))
}

// beat asks for a heartbeat, and ends c if the peer has been silent for too long.
func (c *conn) beat(congested bool) {
	switch {
	case c.heard.Swap(false) || c.delivering.Load():
		c.silent, c.unexcused = 0, 0
		c.starved.Store(false)
	case congested || c.starved.Load():
		c.silent++
	default:
		c.silent++
		c.unexcused++
	}
	if c.unexcused >= quietBeats || c.silent >= congestedBeats {
		c.end(errSilent)
		return
	}
	if c.unexcused >= probeBeats && !congested && c.peer.Address != "" {
		m := c.peer.mesh
		for i := range time.Duration(probesPerBeat) {
			m.running.Go(func() { c.probe(i * m.timing.beat / probesPerBeat) })
		}
	}
	c.beatDue.Store(true)
	c.wakeWriter()
}

// probe exchanges greetings with the peer after a delay, unless it has shown life by then.
func (c *conn) probe(delay time.Duration) {
	if !sleep.For(c.peer.ctx, delay) || c.heard.Load() || c.starved.Load() {
		return
	}
	if s, err := c.peer.dial(farewell); err == nil {
		s.close()
		c.starved.Store(true)
	}
}

func (c *conn) wakeWriter() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// read delivers messages. A damaged frame ends the connection, because its length may be
// wrong too.
func (c *conn) read(ctx context.Context) error {
	m := c.peer.mesh
	var length [lengthBytes]byte
	for ctx.Err() == nil {
		if _, err := io.ReadFull(c.in, length[:]); err != nil {
			return err
		}
		c.heard.Store(true)
		if length == heartbeat {
			continue
		}
		c.frameStart = time.Now()
		msg, err := bus.ReadFrame(c, binary.LittleEndian.Uint32(length[:]))
		if err != nil {
			if errors.Is(err, bus.ErrDamaged) {
				m.malformed.Add(1)
			}
			return err
		}
		if c.forged(msg) {
			msg.Buffer.Release()
			m.malformed.Add(1)
			return errForged
		}
		c.delivering.Store(true)
		m.received.Add(1)
		m.opts.Receive(msg)
		c.delivering.Store(false)
	}
	return nil
}

// Read reads a part of a frame and records the progress.
func (c *conn) Read(b []byte) (int, error) {
	n, err := c.in.Read(b)
	if n > 0 {
		c.heard.Store(true)
		c.peer.mesh.moved(c.frameStart)
		c.peer.receivedBytes.Add(uint64(n))
		c.peer.mesh.receivedBytes.Add(uint64(n))
	}
	return n, err
}

// moved records progress of a transfer that began at start.
func (m *Mesh) moved(start time.Time) {
	if time.Since(start) > m.timing.crawl {
		m.congested.Store(true)
	}
}

// write sends the peer's queue, and heartbeats while that is empty.
func (c *conn) write(ctx context.Context) (err error) {
	m := c.peer.mesh
	var batch []*outgoing
	for err == nil {
		clear(batch)
		batch = batch[:0]
		m.mu.Lock()
		if ctx.Err() == nil { // otherwise the queue belongs to the next connection
			batch = c.peer.pop(batch)
		}
		m.mu.Unlock()
		switch due := c.beatDue.Swap(false); {
		case len(batch) > 0:
			err = c.writeBatch(batch)
		case due:
			_, err = c.tcp.Write(heartbeat[:])
		default:
			select {
			case <-c.wake:
			case <-ctx.Done():
				return nil
			}
		}
	}
	return err
}

// writeBatch writes frames and releases them.
func (c *conn) writeBatch(batch []*outgoing) error {
	m, start, size := c.peer.mesh, time.Now(), 0
	parts := make(net.Buffers, 0, 4*len(batch))
	for _, o := range batch {
		parts = append(append(parts, o.length[:]), o.Parts[:]...)
		size += o.Len()
	}
	err := c.writeParts(parts)
	for _, o := range batch {
		o.Buffer.Release()
	}
	if err != nil {
		m.lost.Add(uint64(len(batch)))
		return err
	}
	m.moved(start)
	m.sentBytes.Add(uint64(size))
	return nil
}
