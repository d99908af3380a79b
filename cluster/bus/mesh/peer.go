package mesh

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"
	"time"

	"convoy/cluster/bus"
)

// batchBytes is the size at which one write takes no further frames. Frames in a write
// cannot be dropped, and keep their buffers until it ends.
const batchBytes = 512 << 10

// outgoing is an encoded message. All its receivers share it, and each holds one
// reference to its Buffer.
type outgoing struct {
	bus.Frame
	length [lengthBytes]byte
	step   int
}

func encode(step int, m bus.Message) (*outgoing, error) {
	if err := m.Check(); err != nil {
		return nil, err
	}
	frame, err := bus.NewFrame(m)
	if err != nil {
		return nil, err
	}
	o := &outgoing{Frame: frame, step: step}
	binary.LittleEndian.PutUint32(o.length[:], uint32(frame.Len()))
	return o, nil
}

// peer is a member of the set. It outlives its connections. The functions of this file
// need the mesh's lock.
type peer struct {
	Peer
	mesh          *Mesh
	ours, theirs  string          // the greetings
	ctx           context.Context // ends when the peer leaves the set
	cancel        context.CancelFunc
	receivedBytes atomic.Uint64

	// The mesh's lock guards these.
	conn   *conn
	since  time.Time // when conn became nil
	claims int       // see claim
	queue  []*outgoing
}

func (m *Mesh) newPeer(to Peer) *peer {
	p := &peer{
		Peer: to, mesh: m, since: time.Now(),
		ours:   greeting(m.cluster, m.opts.Name, to.Name),
		theirs: greeting(m.cluster, to.Name, m.opts.Name),
	}
	p.ctx, p.cancel = context.WithCancel(m.ctx)
	if to.Address != "" {
		m.running.Go(p.redial)
	}
	return p
}

func (p *peer) unreached() bool { return p.conn == nil && time.Since(p.since) > p.mesh.timing.grace }

func (p *peer) push(o *outgoing) {
	p.mesh.published.Add(1)
	o.Buffer.Retain()
	p.queue = append(p.queue, o)
	if p.conn != nil {
		p.conn.wakeWriter()
	} else if p.unreached() {
		p.dropAll()
	}
}

// pop moves the frames for one write from the queue to batch.
func (p *peer) pop(batch []*outgoing) []*outgoing {
	n := 0
	for size := 0; n < len(p.queue) && size < batchBytes; n++ {
		size += p.queue[n].Len()
	}
	batch = append(batch, p.queue[:n]...)
	p.queue = slices.Delete(p.queue, 0, n)
	return batch
}

func (p *peer) drop(stale func(*outgoing) bool) {
	p.queue = slices.DeleteFunc(p.queue, func(o *outgoing) bool {
		if !stale(o) {
			return false
		}
		o.Buffer.Release()
		p.mesh.lost.Add(1)
		return true
	})
}

func (p *peer) dropAll() { p.drop(func(*outgoing) bool { return true }) }
