package raftnode

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"convoy/cluster/lineage"
)

// Raft takes whichever process listens at an address for the member that its log has there. That
// may be another member after addresses have changed, or a coordinator of another cluster after a
// recovery. So each call that counts says for which member of which cluster it is. The label
// travels in the fields Leader and Candidate, which Raft reads only if a call's header has no address.
const labelStart = "for "

// labelIn returns the field of a call that has its label, or nil.
func labelIn(command any) *[]byte {
	switch asks := command.(type) {
	case *raft.AppendEntriesRequest:
		//lint:ignore SA1019 it is free because it is deprecated
		return &asks.Leader
	case *raft.InstallSnapshotRequest:
		return &asks.Leader
	case *raft.RequestVoteRequest:
		//lint:ignore SA1019 it is free because it is deprecated
		return &asks.Candidate
	}
	return nil
}

// labelled returns a copy of a call with its label, since Raft may send one call to several members.
func labelled[Call any](from *Node, to raft.ServerID, call *Call) *Call {
	call = new(*call)
	*labelIn(call) = fmt.Appendf(nil, "%s%s %s", labelStart, to, from.host.Cluster())
	return call
}

// misdirected returns an error if a call is for another node. Earlier releases send no label.
func (n *Node) misdirected(command any) error {
	field := labelIn(command)
	if field == nil || !bytes.HasPrefix(*field, []byte(labelStart)) {
		return nil
	}
	switch id, cluster, _ := strings.Cut(string((*field)[len(labelStart):]), " "); {
	case id != n.host.ID:
		return fmt.Errorf("this is coordinator %s, not %s", n.host.ID, id)
	case lineage.Differ(cluster, n.host.Cluster()):
		return fmt.Errorf("this coordinator %s belongs to another cluster", id)
	}
	return nil
}

// screen is the transport that Raft gets. It keeps from Raft the calls that are misdirected, or that
// a newcomer has no right to answer.
type screen struct {
	retrying
	calls chan raft.RPC
	done  chan struct{}
	close sync.Once
}

func newScreen(to retrying) *screen {
	s := &screen{retrying: to, calls: make(chan raft.RPC), done: make(chan struct{})}
	go s.forward()
	return s
}

// Consumer returns the calls of other nodes that Raft gets to see.
func (s *screen) Consumer() <-chan raft.RPC { return s.calls }

// SetHeartbeatHandler guards heartbeats, which do not pass Consumer.
func (s *screen) SetHeartbeatHandler(handle func(raft.RPC)) {
	s.NetworkTransport.SetHeartbeatHandler(func(call raft.RPC) {
		if !s.refuses(call) {
			handle(call)
		}
	})
}

// Close ends the transport. Raft closes it too.
func (s *screen) Close() error {
	s.close.Do(func() { close(s.done) })
	return s.NetworkTransport.Close()
}

func (s *screen) forward() {
	for {
		select {
		case <-s.done:
			return
		case call := <-s.NetworkTransport.Consumer():
			if s.refuses(call) {
				continue
			}
			select {
			case <-s.done:
				return
			case s.calls <- call:
			}
		}
	}
}

// refuses answers a call that Raft must not see.
func (s *screen) refuses(call raft.RPC) bool {
	err := s.node.misdirected(call.Command)
	if gate := s.node.gate; err == nil {
		if gate == nil || gate.admits(call.Command) {
			return false
		}
		err = excuse(call.Command)
	}
	if call.Reader != nil { // the transport would take a snapshot for the next call
		_, _ = io.Copy(io.Discard, call.Reader)
	}
	call.Respond(denial(call.Command), err)
	return true
}

// denial returns the answer that grants a call nothing.
func denial(command any) any {
	own := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	switch asks := command.(type) {
	case *raft.AppendEntriesRequest:
		return &raft.AppendEntriesResponse{RPCHeader: own}
	case *raft.InstallSnapshotRequest:
		return &raft.InstallSnapshotResponse{RPCHeader: own}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{RPCHeader: own, Term: asks.Term}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{RPCHeader: own, Term: asks.Term}
	}
	return &raft.TimeoutNowResponse{RPCHeader: own}
}
