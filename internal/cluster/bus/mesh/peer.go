package mesh

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"convoy/internal/cluster/bus"
)

// writeBatchBytes is the size at which a batch of frames for one write is full. Batching saves system
// calls. But frames in a running write cannot be dropped as stale, and they hold their buffers until the
// write ends, so the batch must stay small.
const writeBatchBytes = 512 << 10

// queuedFrame is an encoded message that waits in the send queues of one or more peers. All these queues
// share the frame, and each queue holds one reference to the frame's Buffer.
type queuedFrame struct {
	bus.Frame
	lengthPrefix [lengthPrefixBytes]byte
	step         int // the training step of the message; Send drops frames of distant steps
}

func newQueuedFrame(step int, m bus.Message) (*queuedFrame, error) {
	if err := m.Validate(); err != nil {
		return nil, err
	}
	frame, err := bus.NewFrame(m)
	if err != nil {
		return nil, err
	}
	o := &queuedFrame{Frame: frame, step: step}
	binary.LittleEndian.PutUint32(o.lengthPrefix[:], uint32(frame.Len()))
	return o, nil
}

// peer is the mesh's state for one remote process: its current connection and its send queue. A peer
// outlives its connections, so queued frames survive a reconnection. Callers of the functions in this
// file that read or change a peer must hold Mesh.mu.
type peer struct {
	Peer
	mesh                             *Mesh
	greetingToSend, expectedGreeting string          // the handshake lines to and from this peer
	ctx                              context.Context // cancelled when the peer is removed or the mesh is closed
	cancel                           context.CancelFunc
	receivedBytes                    atomic.Uint64

	// Mesh.mu guards the following fields.
	conn                     *peerConn // the current connection; nil while the peer is disconnected
	disconnectedAt           time.Time // when the last connection ended, or else when the peer was added
	handshakesAboutToConnect int       // number of handshakes that are about to install a connection to this peer
	sendQueue                []*queuedFrame
}

func (m *Mesh) newPeer(to Peer) *peer {
	p := &peer{
		Peer: to, mesh: m, disconnectedAt: time.Now(),
		greetingToSend:   formatGreeting(m.clusterID, m.opts.SelfName, to.Name),
		expectedGreeting: formatGreeting(m.clusterID, to.Name, m.opts.SelfName),
	}
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	if to.Address != "" {
		m.goroutines.Go(p.runDialLoop)
	}
	return p
}

func (p *peer) isUnreachable() bool {
	return p.conn == nil && time.Since(p.disconnectedAt) > p.mesh.timeouts.unreachableAfter
}

func (p *peer) enqueueFrame(o *queuedFrame) {
	p.mesh.publishedMessages.Add(1)
	o.FloatsBuffer.Retain()
	p.sendQueue = append(p.sendQueue, o)
	if p.conn != nil {
		p.conn.wakeWriter()
	} else if p.isUnreachable() {
		p.dropAllQueuedFrames()
	}
}

// dequeueBatch moves frames from the front of the peer's send queue to batch, until they total at least
// writeBatchBytes or the queue is empty.
func (p *peer) dequeueBatch(batch []*queuedFrame) []*queuedFrame {
	n := 0
	for size := 0; n < len(p.sendQueue) && size < writeBatchBytes; n++ {
		size += p.sendQueue[n].Len()
	}
	batch = append(batch, p.sendQueue[:n]...)
	p.sendQueue = slices.Delete(p.sendQueue, 0, n)
	return batch
}

func (p *peer) dropQueuedFramesIf(stale func(*queuedFrame) bool) {
	p.sendQueue = slices.DeleteFunc(p.sendQueue, func(o *queuedFrame) bool {
		if !stale(o) {
			return false
		}
		o.FloatsBuffer.Release()
		p.mesh.sendFailures.Add(1)
		return true
	})
}

func (p *peer) dropAllQueuedFrames() { p.dropQueuedFramesIf(func(*queuedFrame) bool { return true }) }
