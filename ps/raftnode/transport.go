package raftnode

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/system/platform"
)

// openTransport returns a transport over TCP, or one in memory for a single node.
func (n *Node) openTransport(logger *hcLog) raft.Transport {
	self := n.Self().logged()
	if n.cfg.Listener == nil {
		_, t := raft.NewInmemTransport(self)
		n.transport = t
		return t
	}
	incoming := &incoming{Listener: n.cfg.Listener, open: map[net.Conn]struct{}{}}
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          stream{guarded{incoming, n.cfg.Keys, logger}, address(self), n.addresses},
		MaxPool:         keptConnections,
		MaxRPCsInFlight: 1, // hashicorp/raft #612: a full pipeline can deadlock
		Timeout:         2 * time.Second,
		Logger:          logger,
	})
	n.transport, n.voice = tcpTransport{t, incoming}, retrying{t, n}
	return n.voice
}

// keptConnections is how many idle connections Raft keeps to each other node.
const keptConnections = 3

// retrying asks for a vote again if a kept connection has ended because the other node
// was restarted. Raft asks each voter once, and then waits for the election's timeout.
type retrying struct {
	*raft.NetworkTransport
	node *Node
}

func (t retrying) RequestVote(id raft.ServerID, to raft.ServerAddress, ask *raft.RequestVoteRequest, vote *raft.RequestVoteResponse) error {
	return retry(func() error { return t.NetworkTransport.RequestVote(id, to, labelled(t.node, id, ask), vote) })
}

func (t retrying) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, ask *raft.InstallSnapshotRequest, answer *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, to, labelled(t.node, id, ask), answer, data)
}

func (t retrying) RequestPreVote(id raft.ServerID, to raft.ServerAddress, ask *raft.RequestPreVoteRequest, vote *raft.RequestPreVoteResponse) error {
	return retry(func() error { return t.NetworkTransport.RequestPreVote(id, to, ask, vote) })
}

// retry calls until a failure cannot come from a kept connection.
func retry(call func() error) (err error) {
	for range keptConnections + 1 {
		var silent net.Error
		if err = call(); err == nil || platform.Refused(err) || errors.As(err, &silent) && silent.Timeout() {
			break
		}
	}
	return err
}

// tcpTransport also closes the connections that Raft's transport leaves open, to other
// nodes and from them.
type tcpTransport struct {
	*raft.NetworkTransport
	incoming *incoming
}

func (t tcpTransport) Close() error {
	err := t.NetworkTransport.Close()
	t.CloseStreams()
	t.incoming.closeAll()
	return err
}

// incoming is a listener that knows the connections it has accepted. A node that stops
// closes them, as the end of its process would: see watchLeader.
type incoming struct {
	net.Listener
	mu   sync.Mutex
	open map[net.Conn]struct{} // nil once the node has stopped
}

func (l *incoming) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == nil {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	l.open[conn] = struct{}{}
	return incomingConn{conn, l}, nil
}

func (l *incoming) closeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn := range l.open {
		_ = conn.Close()
	}
	l.open = nil
}

// incomingConn is a connection that another node has opened.
type incomingConn struct {
	net.Conn
	listener *incoming
}

func (c incomingConn) Close() error {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	delete(c.listener.open, c.Conn)
	return c.Conn.Close()
}

// stream is Raft's view of TCP. Its addresses are those of the log, see Member.logged.
// Hosts may be names, which are resolved at every dial.
type stream struct {
	net.Listener
	advertised address
	book       *addressBook
}

func (s stream) Addr() net.Addr { return s.advertised }

func (s stream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.book.dial(to, timeout)
}

type address string

func (address) Network() string  { return "tcp" }
func (a address) String() string { return string(a) }
