package raftnode

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/cluster/rpc"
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
	listener := &connTrackingListener{Listener: n.cfg.Listener}
	t := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: &tcpStreamLayer{
			Listener: tlsListener{listener, n.cfg.TLSKeyRing, logger}, advertisedAddr: advertisedAddr(self), addressBook: n.addressBook, dialedConns: &n.dialedConns,
		},
		MaxPool: maxPooledConns,
		// Disable pipelining, because a full AppendEntries pipeline can
		// deadlock (hashicorp/raft #612).
		MaxRPCsInFlight: 1,
		Timeout:         baseRPCTimeout,
		Logger:          logger,
	})
	n.transportCloser, n.peerTransport = connClosingTransport{t, &listener.acceptedConns}, peerTransport{t, n}
	return n.peerTransport
}

// maxPooledConns is the number of idle connections that Raft's transport keeps
// open to each other node.
const maxPooledConns = 3

// A peerTransport wraps Raft's NetworkTransport for outgoing RPCs. It labels
// RPCs with their recipient, splits large AppendEntries RPCs, and delays empty
// ones while the node is idle.
//
// It also retries a vote request that fails on a pooled connection to a node
// that has restarted, because Raft asks each voter only once per election.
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
// also closes the incoming and the pooled connections, which NetworkTransport
// leaves open. Followers detect a stopped leader by that close (see
// campaignOnLeaderExit).
type connClosingTransport struct {
	*raft.NetworkTransport
	acceptedConns *connSet
}

func (t connClosingTransport) Close() error {
	err := t.NetworkTransport.Close()
	t.CloseStreams()
	t.acceptedConns.closeAll()
	return err
}

// A connSet remembers open connections, so that a stopping node can close them,
// as the exit of its process would. The zero value is empty. mu guards the
// other fields.
type connSet struct {
	mu       sync.Mutex
	open     map[net.Conn]struct{}
	isClosed bool
}

// track adds conn to the set until the returned connection is closed. After
// closeAll, it closes conn and returns an error.
func (s *connSet) track(conn net.Conn) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.isClosed {
		return nil, errors.Join(net.ErrClosed, conn.Close())
	}
	if s.open == nil {
		s.open = map[net.Conn]struct{}{}
	}
	s.open[conn] = struct{}{}
	return trackedConn{conn, s}, nil
}

func (s *connSet) closeAll() {
	s.mu.Lock()
	open := s.open
	s.open, s.isClosed = nil, true
	s.mu.Unlock()
	for conn := range open {
		_ = conn.Close()
	}
}

// A trackedConn is a connection that removes itself from its connSet when it is
// closed.
type trackedConn struct {
	net.Conn
	set *connSet
}

func (c trackedConn) Close() error {
	c.set.mu.Lock()
	delete(c.set.open, c.Conn)
	c.set.mu.Unlock()
	return c.Conn.Close()
}

// A connTrackingListener adds the connections that it accepts to a connSet.
type connTrackingListener struct {
	net.Listener
	acceptedConns connSet
}

func (l *connTrackingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.acceptedConns.track(conn)
}

// tcpStreamLayer implements raft.StreamLayer over TCP. Its addresses have the
// format of Raft's configuration, "grpc-host:port/raft-host:port". Host names
// are resolved at every dial.
type tcpStreamLayer struct {
	net.Listener
	advertisedAddr advertisedAddr
	addressBook    *addressBook
	dialedConns    *connSet
	// linkTimeouts maps each address that has been dialed to its *rpc.AdaptiveTimeout.
	linkTimeouts sync.Map
}

func (s *tcpStreamLayer) Addr() net.Addr { return s.advertisedAddr }

func (s *tcpStreamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.addressBook.dialMember(to, timeout)
	if err != nil {
		return nil, err
	}
	linkTimeout, _ := s.linkTimeouts.LoadOrStore(to, new(rpc.AdaptiveTimeout))
	return s.dialedConns.track(&byteDeadlineConn{Conn: conn, linkTimeout: linkTimeout.(*rpc.AdaptiveTimeout)})
}

// An advertisedAddr is this node's address in Raft's configuration, as a
// net.Addr.
type advertisedAddr string

func (advertisedAddr) Network() string  { return "tcp" }
func (a advertisedAddr) String() string { return string(a) }
