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
func (n *Node) openTransport(logger *hclogAdapter) raft.Transport {
	self := n.Self().serverAddress()
	if n.cfg.Listener == nil {
		_, t := raft.NewInmemTransport(self)
		n.transportCloser = t
		return t
	}
	listener := &trackingListener{Listener: n.cfg.Listener, openConns: map[net.Conn]struct{}{}}
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:          tcpStreamLayer{tlsListener{listener, n.cfg.Keys, logger}, advertisedAddr(self), n.addressBook},
		MaxPool:         maxPooledConns,
		MaxRPCsInFlight: 1, // hashicorp/raft #612: a full pipeline can deadlock
		Timeout:         2 * time.Second,
		Logger:          logger,
	})
	n.transportCloser, n.peerTransport = closingTransport{t, listener}, peerTransport{t, n}
	return n.peerTransport
}

// maxPooledConns is how many idle connections Raft keeps to each other node.
const maxPooledConns = 3

// peerTransport asks for a vote again if a kept connection has ended because the other node
// was restarted. Raft asks each voter once, and then waits for the election's timeout.
type peerTransport struct {
	*raft.NetworkTransport
	node *Node
}

func (t peerTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, vote *raft.RequestVoteResponse) error {
	return retryOnStaleConn(func() error { return t.NetworkTransport.RequestVote(id, to, withRecipientLabel(t.node, id, req), vote) })
}

func (t peerTransport) InstallSnapshot(id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	return t.NetworkTransport.InstallSnapshot(id, to, withRecipientLabel(t.node, id, req), resp, data)
}

func (t peerTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, vote *raft.RequestPreVoteResponse) error {
	return retryOnStaleConn(func() error { return t.NetworkTransport.RequestPreVote(id, to, req, vote) })
}

// retryOnStaleConn calls until a failure cannot come from a kept connection.
func retryOnStaleConn(call func() error) (err error) {
	for range maxPooledConns + 1 {
		var silent net.Error
		if err = call(); err == nil || platform.Refused(err) || errors.As(err, &silent) && silent.Timeout() {
			break
		}
	}
	return err
}

// closingTransport also closes the connections that Raft's transport leaves open, to other
// nodes and from them.
type closingTransport struct {
	*raft.NetworkTransport
	listener *trackingListener
}

func (t closingTransport) Close() error {
	err := t.NetworkTransport.Close()
	t.CloseStreams()
	t.listener.closeAll()
	return err
}

// trackingListener is a listener that knows the connections it has accepted. A node that stops
// closes them, as the end of its process would: see watchLeader.
type trackingListener struct {
	net.Listener
	mu        sync.Mutex
	openConns map[net.Conn]struct{} // nil once the node has stopped
}

func (l *trackingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.openConns == nil {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	l.openConns[conn] = struct{}{}
	return trackedConn{conn, l}, nil
}

func (l *trackingListener) closeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn := range l.openConns {
		_ = conn.Close()
	}
	l.openConns = nil
}

// trackedConn is a connection that another node has opened.
type trackedConn struct {
	net.Conn
	listener *trackingListener
}

func (c trackedConn) Close() error {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	delete(c.listener.openConns, c.Conn)
	return c.Conn.Close()
}

// tcpStreamLayer is Raft's view of TCP. Its addresses are those of the log, see Member.serverAddress.
// Hosts may be names, which are resolved at every dial.
type tcpStreamLayer struct {
	net.Listener
	advertisedAddr advertisedAddr
	book           *addressBook
}

func (s tcpStreamLayer) Addr() net.Addr { return s.advertisedAddr }

func (s tcpStreamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.book.dialMember(to, timeout)
}

type advertisedAddr string

func (advertisedAddr) Network() string  { return "tcp" }
func (a advertisedAddr) String() string { return string(a) }
