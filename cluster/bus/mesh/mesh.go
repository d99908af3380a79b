// Package mesh sends messages directly between processes, over one TCP connection for
// each pair. It carries the chunks of gradients, for which a broker costs too much.
// A central broker's link would carry all chunks. A broker in each worker took 47 to 90 ms
// of CPU time in a step of NiN, more than the worker's whole part in the all-reduce, and it
// could not join an external NATS server.
//
// A process that does not listen dials. If both listen, the one with the lower name dials
// first, and the other one if that fails, as it does behind a firewall or NAT.
// After a handshake, both sides send each bus.Frame prefixed by its length: 4 bytes,
// little-endian. A length of 0 is a heartbeat. Without keys, the handshake protects only
// against mistakes. With keys, all of this runs inside TLS, and a peer can send only
// addends, parts and the bursts of bandwidth probes, in a name that its key allows.
//
// A connection neither loses nor reorders messages. If it breaks, the messages in transit
// are lost without notice, and the queued ones wait for the next connection. Send says
// when queued messages are dropped. The protocol above repairs losses.
package mesh

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"convoy/cluster/bus"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

const (
	keptSteps   = 4                // see Send
	logInterval = 10 * time.Second // between two log lines of one kind
)

// timing has the durations that tests change.
type timing struct {
	grace time.Duration // a peer without a connection for longer is unreached
	hold  time.Duration // a connection from an unknown peer waits this long for Connect
	yield time.Duration // of two that listen, the lower name may dial alone for this long
	beat  time.Duration // between heartbeats
	crawl time.Duration // a frame that takes longer shows that the link is congested
}

// Peer is another process.
type Peer struct {
	Name    string // its Options.Name
	Address string // host:port; "" if it does not listen
}

// Options are the settings of Open.
type Options struct {
	Name   string // unique in the cluster
	Listen string // host:port, where port 0 means any; "" means that the process only dials
	// Receive gets each message and must release its Buffer. Calls for different
	// connections overlap. If Receive blocks, the sender's messages wait.
	Receive func(bus.Message)
	Log     *zap.Logger // nil means no log
	// Keys, if not nil, turns TLS on. All names must then be a bus.ReplicaInbox or bus.WorkerInbox.
	Keys *keys.Ring
	// Answer, if not nil, serves each connection that another process makes with Call.
	Answer func(net.Conn)
}

// Mesh has the connections of one process. It is safe for concurrent use.
type Mesh struct {
	opts     Options
	timing   timing
	listener net.Listener    // nil if the process only dials
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	running  sync.WaitGroup

	mu      sync.Mutex // never held during I/O
	cluster string
	peers   map[string]*peer
	added   chan struct{} // closed and replaced when Connect adds a peer
	step    int           // of the last Send

	congested atomic.Bool // a slow frame has made progress since the last beat

	published, received, lost, malformed atomic.Uint64
	sentBytes, receivedBytes             atomic.Uint64
}

// Open returns a mesh without peers. Call Close to release it.
func Open(o Options) (*Mesh, error) {
	return open(o, timing{grace: time.Second, hold: 3 * time.Second, yield: 250 * time.Millisecond, beat: 2 * time.Second, crawl: time.Second})
}

func open(o Options, t timing) (*Mesh, error) {
	if o.Name == "" || o.Receive == nil {
		return nil, errors.New("a mesh needs a name and a function that receives")
	}
	o.Log = logs.Seldom(cmp.Or(o.Log, zap.NewNop()), logInterval)
	m := &Mesh{opts: o, timing: t, peers: map[string]*peer{}, added: make(chan struct{})}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	if o.Listen != "" {
		var err error
		if m.listener, err = net.Listen("tcp", o.Listen); err != nil {
			m.cancel()
			return nil, fmt.Errorf("listen for peers on %s: %w: choose an address of this machine and a free port", o.Listen, err)
		}
		m.running.Go(m.accept)
	}
	m.running.Go(m.watch)
	return m, nil
}

// Address returns the host and port on which m listens, or "".
func (m *Mesh) Address() string {
	if m.listener == nil {
		return ""
	}
	return m.listener.Addr().String()
}

// Connect replaces the set of peers and returns immediately. cluster is the cluster's
// uid. Unchanged peers keep their connection and queue. m's own name is skipped.
func (m *Mesh) Connect(cluster string, peers []Peer) {
	wanted := make(map[string]Peer, len(peers))
	for _, p := range peers {
		wanted[p.Name] = p
	}
	delete(wanted, m.opts.Name)
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, p := range m.peers {
		if now, ok := wanted[name]; !ok || now != p.Peer || cluster != m.cluster {
			p.cancel()
			p.dropAll()
			delete(m.peers, name)
		}
	}
	m.cluster = cluster
	if len(m.peers) == len(wanted) || m.ctx.Err() != nil {
		return
	}
	for name, p := range wanted {
		if m.peers[name] == nil {
			m.peers[name] = m.newPeer(p)
		}
	}
	close(m.added)
	m.added = make(chan struct{})
}

// Send queues msg for the named peers and never blocks. It takes over one reference to
// msg.Buffer. The floats are not copied, so they must not change afterwards.
//
// Unknown names are skipped. Messages for unreached peers are dropped. So are all queued
// messages more than 4 steps before or after step, which bounds the memory.
func (m *Mesh) Send(step int, to []string, msg bus.Message) {
	defer msg.Buffer.Release()
	if len(to) == 0 {
		return
	}
	out, err := encode(step, msg)
	if err != nil {
		m.lost.Add(uint64(len(to)))
		m.opts.Log.Error("a message to peers is malformed", zap.Error(err))
		return
	}
	defer out.Buffer.Release()
	m.mu.Lock()
	defer m.mu.Unlock()
	if step != m.step {
		m.step = step
		for _, p := range m.peers {
			p.drop(func(o *outgoing) bool { return max(o.step-step, step-o.step) > keptSteps })
		}
	}
	for _, name := range to {
		if p := m.peers[name]; p != nil {
			p.push(out)
		}
	}
}

// Unreached returns the sorted names of the peers that have had no connection for more
// than a second.
func (m *Mesh) Unreached() (names []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, p := range m.peers {
		if p.unreached() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Stats returns the counters. A message counts once for each receiver. ReceivedBytes
// grows while a frame arrives, so it shows whether a slow link moves. Handshakes and
// heartbeats do not count.
func (m *Mesh) Stats() bus.Stats {
	return bus.Stats{
		Published: m.published.Load(), Received: m.received.Load(),
		Lost: m.lost.Load(), Malformed: m.malformed.Load(),
		SentBytes: m.sentBytes.Load(), ReceivedBytes: m.receivedBytes.Load(),
	}
}

// ReceivedFrom is the part of Stats' ReceivedBytes that some peers have sent since Connect
// added them.
func (m *Mesh) ReceivedFrom(peers []Peer) (bytes uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, wanted := range peers {
		if p := m.peers[wanted.Name]; p != nil {
			bytes += p.receivedBytes.Load()
		}
	}
	return bytes
}

// Close drops the queued messages and closes all connections. It waits for the mesh's
// goroutines, including running calls of Receive.
func (m *Mesh) Close() error {
	defer m.running.Wait()
	m.cancel()
	m.Connect("", nil)
	if m.listener != nil {
		if err := m.listener.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
	}
	return nil
}

// watch runs the heartbeats of all connections from one timer.
func (m *Mesh) watch() {
	for sleep.For(m.ctx, m.timing.beat) {
		m.beat()
	}
}

func (m *Mesh) beat() {
	congested := m.congested.Swap(false)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.peers {
		if p.conn != nil {
			p.conn.beat(congested)
		} else if p.unreached() {
			p.dropAll()
		}
	}
}
