package raftnode

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"convoy/internal/cluster/rpc"
)

// recipientLabelPrefix begins the recipient label of a Raft RPC, "for <member
// ID> <cluster ID>".
//
// Raft assumes that the process at an address is the member that its
// configuration lists there. But that process may be another member after an
// address change, or a coordinator of another cluster after a recovery. So
// AppendEntries, InstallSnapshot and RequestVote name their intended recipient.
// The label travels in the fields Leader and Candidate, which Raft reads only
// if an RPC's header has no address.
const recipientLabelPrefix = "for "

// recipientLabelField returns a pointer to the field of a Raft request that
// carries the name of the intended recipient, or nil if that type of request
// carries none.
func recipientLabelField(command any) *[]byte {
	switch req := command.(type) {
	case *raft.AppendEntriesRequest:
		//lint:ignore SA1019 Raft has deprecated this field, which frees it for the recipient label
		return &req.Leader
	case *raft.InstallSnapshotRequest:
		return &req.Leader
	case *raft.RequestVoteRequest:
		//lint:ignore SA1019 Raft has deprecated this field, which frees it for the recipient label
		return &req.Candidate
	}
	return nil
}

// withRecipientLabel returns a copy of a Raft request that is labelled with the
// recipient's ID and the cluster's ID. It makes a copy because Raft may send
// the same request to several members.
func withRecipientLabel[Call any](from *Node, to raft.ServerID, req *Call) *Call {
	req = new(*req)
	*recipientLabelField(req) = fmt.Appendf(nil, "%s%s %s", recipientLabelPrefix, to, from.env.ClusterID())
	return req
}

// checkRPCRecipient returns an error if an incoming Raft request is labelled for
// another member or another cluster. It accepts requests without a label,
// because earlier releases send none.
func (n *Node) checkRPCRecipient(command any) error {
	field := recipientLabelField(command)
	if field == nil || !bytes.HasPrefix(*field, []byte(recipientLabelPrefix)) {
		return nil
	}
	switch id, cluster, _ := strings.Cut(string((*field)[len(recipientLabelPrefix):]), " "); {
	case id != n.env.NodeID:
		return fmt.Errorf("this is coordinator %s, not %s", n.env.NodeID, id)
	case rpc.AreKnownAndDifferentClusterIDs(cluster, n.env.ClusterID()):
		return fmt.Errorf("this coordinator %s belongs to another cluster", id)
	}
	return nil
}

// An rpcFilter is the transport that hashicorp/raft sees. It rejects incoming
// RPCs that are meant for another node, or that a joining replica may not
// answer yet. One goroutine, which runs until Close, forwards all other RPCs to
// Raft.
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

// Consumer returns the channel from which Raft reads the incoming RPCs that
// have passed the filter.
func (f *rpcFilter) Consumer() <-chan raft.RPC { return f.acceptedRPCs }

// SetHeartbeatHandler installs Raft's heartbeat handler behind the RPC filter.
// Heartbeats take this fast path and bypass the Consumer channel.
func (f *rpcFilter) SetHeartbeatHandler(handle func(raft.RPC)) {
	f.NetworkTransport.SetHeartbeatHandler(func(call raft.RPC) {
		if !f.rejectIfForbidden(call) {
			handle(call)
		}
	})
}

// Close stops the filter's goroutine and closes the transport. It is safe to
// call twice, because Raft also closes the transport when it shuts down.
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

// rejectIfForbidden sends a rejection for an RPC that is meant for another
// node, or that a joining replica may not answer yet. It reports whether it has
// rejected the RPC.
func (f *rpcFilter) rejectIfForbidden(call raft.RPC) bool {
	err := f.node.checkRPCRecipient(call.Command)
	if gate := f.node.joinGate; err == nil {
		if gate == nil || gate.allowsRPC(call.Command) {
			return false
		}
		err = stillJoiningErrorFor(call.Command)
	}
	// Drain the data of a rejected snapshot. Otherwise the transport would
	// parse that data as the next RPC.
	if call.Reader != nil {
		_, _ = io.Copy(io.Discard, call.Reader)
	}
	call.Respond(negativeRPCResponse(call.Command), err)
	return true
}

// negativeRPCResponse returns the negative response for a Raft request: one that
// grants no vote and acknowledges no entries.
func negativeRPCResponse(command any) any {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	switch req := command.(type) {
	case *raft.AppendEntriesRequest:
		return &raft.AppendEntriesResponse{RPCHeader: header}
	case *raft.InstallSnapshotRequest:
		return &raft.InstallSnapshotResponse{RPCHeader: header}
	case *raft.RequestPreVoteRequest:
		return &raft.RequestPreVoteResponse{RPCHeader: header, Term: req.Term}
	case *raft.RequestVoteRequest:
		return &raft.RequestVoteResponse{RPCHeader: header, Term: req.Term}
	}
	return &raft.TimeoutNowResponse{RPCHeader: header}
}
