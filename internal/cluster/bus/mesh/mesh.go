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

	"convoy/internal/cluster/bus"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

const (
	// maxStepDistanceBeforeDrop is how many training steps a queued message may be away from the step of the
	// latest Send before it is dropped. It bounds the memory that is held for a slow peer. A smaller
	// distance would drop chunks that a slightly late peer still needs.
	maxStepDistanceBeforeDrop = 4
	// repeatedLogMinInterval is the minimum time between two log lines with the same message, so that an
	// unreachable peer does not flood the log.
	repeatedLogMinInterval = 10 * time.Second
)

// timeouts holds the mesh's durations. They are fields rather than constants so that tests can change
// them. Open sets the production values.
type timeouts struct {
	// unreachableAfter is how long a peer may be disconnected before it counts as unreachable and its
	// queued messages are dropped. It must leave time for an ordinary reconnection.
	unreachableAfter time.Duration
	// waitForPeerToBeAdded is how long an incoming connection from an unknown peer waits for Mesh.SetPeers to
	// add that peer. It must cover the delay with which two processes learn of each other.
	waitForPeerToBeAdded time.Duration
	// preferredDialerHeadStart is how long only the peer with the lower name dials, if both peers listen. A
	// longer window delays the connection when a firewall blocks that direction.
	preferredDialerHeadStart time.Duration
	// heartbeatInterval is the time between two heartbeat ticks. The limits on a peer's silence are
	// counted in these ticks.
	heartbeatInterval time.Duration
	// slowFrameThreshold is the transfer time above which a frame shows that the network is congested.
	// While the network is congested, silent peers are tolerated for longer.
	slowFrameThreshold time.Duration
}

// Peer identifies another process with which this process exchanges messages directly.
type Peer struct {
	Name    string // the name that the peer has in its own Options.SelfName
	Address string // the host:port on which the peer listens, or "" if the peer only dials
}

// Options configures the Mesh that Open creates.
type Options struct {
	SelfName      string // the name of this process, which must be unique in the cluster
	ListenAddress string // host:port for incoming connections (port 0 picks a free port); "" to only dial
	// OnMessage is called for each received message, and must release the message's Buffer. Calls for
	// different connections run concurrently. While a call blocks, its connection is not read, which
	// applies backpressure to the sender.
	OnMessage func(bus.Message)
	Log       *zap.Logger // receives connection problems; nil disables logging
	// TLSKeys, if not nil, turns on mutual TLS. The name of every process must then be its inbox subject
	// (bus.ReplicaInboxSubject or bus.WorkerInboxSubject), which is checked against its certificate.
	TLSKeys *keys.Ring
	// ServeSideChannel, if not nil, serves each connection that another process opens with Mesh.DialSideChannel. Such a
	// connection shares the mesh's port but carries another protocol.
	ServeSideChannel func(net.Conn)
}

// Mesh holds one process's direct connections to its peers, with a send queue for each peer. It is safe
// for concurrent use. Each connection has a reader and a writer goroutine, and one further goroutine
// drives the heartbeats of all connections.
type Mesh struct {
	opts       Options
	timeouts   timeouts
	listener   net.Listener    // accepts connections from peers; nil if this process only dials
	ctx        context.Context // cancelled when the mesh is closed
	cancel     context.CancelFunc
	goroutines sync.WaitGroup

	// mu guards the four fields below, and the connection and send queue of every peer. It is never held
	// during I/O.
	mu           sync.Mutex
	clusterID    string
	peers        map[string]*peer
	peerAdded    chan struct{} // closed and replaced when Mesh.SetPeers adds a peer, to wake waiting handshakes
	lastSendStep int           // the training step that was passed to the most recent Send

	// slowFrameSeenSinceTick is true if a frame that is slower than slowFrameThreshold has made progress
	// since the last heartbeat tick.
	slowFrameSeenSinceTick atomic.Bool

	publishedMessages, receivedMessages, sendFailures, malformedMessages atomic.Uint64
	sentBytes, receivedBytes                                             atomic.Uint64
}

// Open returns a mesh without peers, which listens for connections if Options.ListenAddress is set. Call Close
// to release the listener and the goroutines.
func Open(o Options) (*Mesh, error) {
	return open(o, timeouts{unreachableAfter: time.Second, waitForPeerToBeAdded: 3 * time.Second, preferredDialerHeadStart: 250 * time.Millisecond, heartbeatInterval: 2 * time.Second, slowFrameThreshold: time.Second})
}

func open(o Options, t timeouts) (*Mesh, error) {
	if o.SelfName == "" || o.OnMessage == nil {
		return nil, errors.New("a mesh needs a name and a function that receives")
	}
	o.Log = logs.Seldom(cmp.Or(o.Log, zap.NewNop()), repeatedLogMinInterval)
	m := &Mesh{opts: o, timeouts: t, peers: map[string]*peer{}, peerAdded: make(chan struct{})}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	if o.ListenAddress != "" {
		var err error
		if m.listener, err = net.Listen("tcp", o.ListenAddress); err != nil {
			m.cancel()
			return nil, fmt.Errorf("listen for peers on %s: %w: choose an address of this machine and a free port", o.ListenAddress, err)
		}
		m.goroutines.Go(m.runAcceptLoop)
	}
	m.goroutines.Go(m.runHeartbeatLoop)
	return m, nil
}

// ListenAddress returns the host:port on which the mesh listens for peers, or "" if it only dials.
func (m *Mesh) ListenAddress() string {
	if m.listener == nil {
		return ""
	}
	return m.listener.Addr().String()
}

// SetPeers replaces the set of peers, and returns without waiting for connections. clusterID is the
// cluster's unique ID. Peers that have not changed keep their connection and send queue. An entry with
// this process's own name is ignored.
func (m *Mesh) SetPeers(clusterID string, peers []Peer) {
	wanted := make(map[string]Peer, len(peers))
	for _, p := range peers {
		wanted[p.Name] = p
	}
	delete(wanted, m.opts.SelfName)
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, p := range m.peers {
		if now, ok := wanted[name]; !ok || now != p.Peer || clusterID != m.clusterID {
			p.cancel()
			p.dropAllQueuedFrames()
			delete(m.peers, name)
		}
	}
	m.clusterID = clusterID
	if len(m.peers) == len(wanted) || m.ctx.Err() != nil {
		return
	}
	for name, p := range wanted {
		if m.peers[name] == nil {
			m.peers[name] = m.newPeer(p)
		}
	}
	close(m.peerAdded)
	m.peerAdded = make(chan struct{})
}

// Send queues msg for each of the named peers, and never blocks. It takes over one reference to
// msg.Buffer. The floats are not copied, so the caller must not modify them afterwards.
//
// Unknown names are skipped, and messages for unreachable peers are dropped. To bound memory, Send also
// drops all queued messages whose training step is more than maxStepDistanceBeforeDrop away from step.
func (m *Mesh) Send(step int, to []string, msg bus.Message) {
	defer msg.Buffer.Release()
	if len(to) == 0 {
		return
	}
	out, err := newQueuedFrame(step, msg)
	if err != nil {
		m.sendFailures.Add(uint64(len(to)))
		m.opts.Log.Error("a message to peers is malformed", zap.Error(err))
		return
	}
	defer out.FloatsBuffer.Release()
	m.mu.Lock()
	defer m.mu.Unlock()
	if step != m.lastSendStep {
		m.lastSendStep = step
		for _, p := range m.peers {
			p.dropQueuedFramesIf(func(o *queuedFrame) bool { return max(o.step-step, step-o.step) > maxStepDistanceBeforeDrop })
		}
	}
	for _, name := range to {
		if p := m.peers[name]; p != nil {
			p.enqueueFrame(out)
		}
	}
}

// UnreachablePeers returns the sorted names of the peers that have been disconnected for more than a second.
func (m *Mesh) UnreachablePeers() (names []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, p := range m.peers {
		if p.isUnreachable() {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Stats returns the mesh's message and byte counters. A message counts once for each receiver.
// ReceivedBytes grows while a frame is still arriving, so it shows whether a slow link makes progress.
// Handshakes and heartbeats are not counted.
func (m *Mesh) Stats() bus.Stats {
	return bus.Stats{
		PublishedMessages: m.publishedMessages.Load(), ReceivedMessages: m.receivedMessages.Load(),
		SendFailures: m.sendFailures.Load(), MalformedMessages: m.malformedMessages.Load(),
		SentBytes: m.sentBytes.Load(), ReceivedBytes: m.receivedBytes.Load(),
	}
}

// BytesReceivedFrom returns the total number of message bytes received from the given peers since
// Mesh.SetPeers added them.
func (m *Mesh) BytesReceivedFrom(peers []Peer) (bytes uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, wanted := range peers {
		if p := m.peers[wanted.Name]; p != nil {
			bytes += p.receivedBytes.Load()
		}
	}
	return bytes
}

// Close drops the queued messages and closes all connections. It waits for the mesh's goroutines,
// including running calls of Options.OnMessage.
func (m *Mesh) Close() error {
	defer m.goroutines.Wait()
	m.cancel()
	m.SetPeers("", nil)
	if m.listener != nil {
		if err := m.listener.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
	}
	return nil
}

// runHeartbeatLoop drives the heartbeats of all connections from one timer, until the mesh is closed.
func (m *Mesh) runHeartbeatLoop() {
	for sleep.For(m.ctx, m.timeouts.heartbeatInterval) {
		m.tickHeartbeats()
	}
}

// tickHeartbeats runs one heartbeat tick on every connection, and drops the messages that are queued for
// unreachable peers.
func (m *Mesh) tickHeartbeats() {
	congested := m.slowFrameSeenSinceTick.Swap(false)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range m.peers {
		if p.conn != nil {
			p.conn.onHeartbeatTick(congested)
		} else if p.isUnreachable() {
			p.dropAllQueuedFrames()
		}
	}
}
