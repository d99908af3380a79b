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
const recipientLabelPrefix = "for "

// recipientLabelField returns the field of a call that has its label, or nil.
func recipientLabelField(command any) *[]byte {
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

// withRecipientLabel returns a copy of a call with its label, since Raft may send one call to several members.
func withRecipientLabel[Call any](from *Node, to raft.ServerID, call *Call) *Call {
	call = new(*call)
	*recipientLabelField(call) = fmt.Appendf(nil, "%s%s %s", recipientLabelPrefix, to, from.env.Cluster())
	return call
}

// checkRecipient returns an error if a call is for another node. Earlier releases send no label.
func (n *Node) checkRecipient(command any) error {
	field := recipientLabelField(command)
	if field == nil || !bytes.HasPrefix(*field, []byte(recipientLabelPrefix)) {
		return nil
	}
	switch id, cluster, _ := strings.Cut(string((*field)[len(recipientLabelPrefix):]), " "); {
	case id != n.env.ID:
		return fmt.Errorf("this is coordinator %s, not %s", n.env.ID, id)
	case lineage.Differ(cluster, n.env.Cluster()):
		return fmt.Errorf("this coordinator %s belongs to another cluster", id)
	}
	return nil
}

// rpcFilter is the transport that Raft gets. It keeps from Raft the calls that are misdirected, or that
// a newcomer has no right to answer.
type rpcFilter struct {
	peerTransport
	acceptedRPCs chan raft.RPC
	done         chan struct{}
	closeOnce    sync.Once
}

func newRPCFilter(transport peerTransport) *rpcFilter {
	f := &rpcFilter{peerTransport: transport, acceptedRPCs: make(chan raft.RPC), done: make(chan struct{})}
	go f.forwardAcceptedRPCs()
	return f
}

// Consumer returns the calls of other nodes that Raft gets to see.
func (f *rpcFilter) Consumer() <-chan raft.RPC { return f.acceptedRPCs }

// SetHeartbeatHandler guards heartbeats, which do not pass Consumer.
func (f *rpcFilter) SetHeartbeatHandler(handle func(raft.RPC)) {
	f.NetworkTransport.SetHeartbeatHandler(func(call raft.RPC) {
		if !f.rejectIfForbidden(call) {
			handle(call)
		}
	})
}

// Close ends the transport. Raft closes it too.
func (f *rpcFilter) Close() error {
	f.closeOnce.Do(func() { close(f.done) })
	return f.NetworkTransport.Close()
}

func (f *rpcFilter) forwardAcceptedRPCs() {
	for {
		select {
		case <-f.done:
			return
		case call := <-f.NetworkTransport.Consumer():
			if f.rejectIfForbidden(call) {
				continue
			}
			select {
			case <-f.done:
				return
			case f.acceptedRPCs <- call:
			}
		}
	}
}

// rejectIfForbidden answers a call that Raft must not see.
func (f *rpcFilter) rejectIfForbidden(call raft.RPC) bool {
	err := f.node.checkRecipient(call.Command)
	if gate := f.node.joinGate; err == nil {
		if gate == nil || gate.allowsRPC(call.Command) {
			return false
		}
		err = rejectionError(call.Command)
	}
	if call.Reader != nil { // the transport would take a snapshot for the next call
		_, _ = io.Copy(io.Discard, call.Reader)
	}
	call.Respond(rejectionResponse(call.Command), err)
	return true
}

// rejectionResponse returns the answer that grants a call nothing.
func rejectionResponse(command any) any {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	switch asks := command.(type) {
	case *raft.AppendEntriesRequest:
		return &raft.AppendEntriesResponse{RPCHeader: header}
	case *raft.InstallSnapshotRequest:
		return &raft.InstallSnapshotResponse{RPCHeader: header}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{RPCHeader: header, Term: asks.Term}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{RPCHeader: header, Term: asks.Term}
	}
	return &raft.TimeoutNowResponse{RPCHeader: header}
}
