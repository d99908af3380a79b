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

// openTransport returns Raft's TCP transport, or an in-memory transport if the
// node has no listener.
func (n *Node) openTransport(logger *hclogAdapter) raft.Transport {
	self := n.Self().serverAddress()
	if n.cfg.Listener == nil {
		_, t := raft.NewInmemTransport(self)
		n.transportCloser = t
		return t
	}
	listener := &connTrackingListener{Listener: n.cfg.Listener, openConns: map[net.Conn]struct{}{}}
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  tcpStreamLayer{tlsListener{listener, n.cfg.TLSKeyRing, logger}, advertisedAddr(self), n.addressBook},
		MaxPool: maxPooledConns,
		// Disable pipelining, because a full AppendEntries pipeline can
		// deadlock (hashicorp/raft #612).
		MaxRPCsInFlight: 1,
		Timeout:         2 * time.Second,
		Logger:          logger,
	})
	n.transportCloser, n.peerTransport = connClosingTransport{t, listener}, peerTransport{t, n}
	return n.peerTransport
}

// maxPooledConns is the number of idle connections that Raft's transport keeps
// open to each other node.
const maxPooledConns = 3

// A peerTransport wraps Raft's NetworkTransport for outgoing RPCs. It labels
// RPCs with their recipient, and delays empty AppendEntries RPCs while the node
// is idle. It also retries a vote request that fails on a pooled connection to
// a node that has restarted, because Raft asks each voter only once per
// election.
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

// retryOnStaleConn repeats a failed RPC until the failure cannot be caused by a
// stale pooled connection: the connection is refused, the RPC times out, or all
// pooled connections have been tried.
func retryOnStaleConn(call func() error) (err error) {
	for range maxPooledConns + 1 {
		err = call()
		if err == nil || platform.Refused(err) || isNetTimeout(err) {
			break
		}
	}
	return err
}

func isNetTimeout(err error) bool {
	var netErr net.Error
	return errors.As(err, &netErr) && netErr.Timeout()
}

// A connClosingTransport extends the Close method of Raft's NetworkTransport. It
// also closes the incoming and outgoing connections, which NetworkTransport
// leaves open.
type connClosingTransport struct {
	*raft.NetworkTransport
	listener *connTrackingListener
}

func (t connClosingTransport) Close() error {
	err := t.NetworkTransport.Close()
	t.CloseStreams()
	t.listener.closeAll()
	return err
}

// A connTrackingListener remembers the connections that it has accepted, so that a
// stopping node can close them, as the exit of its process would. Followers
// detect a stopped leader by that close (see campaignOnLeaderExit). mu guards openConns.
type connTrackingListener struct {
	net.Listener
	mu sync.Mutex
	// openConns is the set of accepted connections that are still open. It is
	// nil once the node has stopped.
	openConns map[net.Conn]struct{}
}

func (l *connTrackingListener) Accept() (net.Conn, error) {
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

func (l *connTrackingListener) closeAll() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for conn := range l.openConns {
		_ = conn.Close()
	}
	l.openConns = nil
}

// A trackedConn is an accepted connection that removes itself from its
// listener's set of open connections when it is closed.
type trackedConn struct {
	net.Conn
	listener *connTrackingListener
}

func (c trackedConn) Close() error {
	c.listener.mu.Lock()
	defer c.listener.mu.Unlock()
	delete(c.listener.openConns, c.Conn)
	return c.Conn.Close()
}

// tcpStreamLayer implements raft.StreamLayer over TCP. Its addresses have the
// format of Raft's configuration, "grpc-host:port/raft-host:port". Host names
// are resolved at every dial.
type tcpStreamLayer struct {
	net.Listener
	advertisedAddr advertisedAddr
	addressBook    *addressBook
}

func (s tcpStreamLayer) Addr() net.Addr { return s.advertisedAddr }

func (s tcpStreamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.addressBook.dialMember(to, timeout)
}

// An advertisedAddr is this node's address in Raft's configuration, as a
// net.Addr.
type advertisedAddr string

func (advertisedAddr) Network() string  { return "tcp" }
func (a advertisedAddr) String() string { return string(a) }
