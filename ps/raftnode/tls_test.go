package raftnode

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/testkeys"
)

// openTLSNode opens a node that waits to be added to a group.
func openTLSNode(t *testing.T, id string, ring *keys.Ring) *Node {
	l := listen(t, "127.0.0.1:0")
	self := Member{ID: id, RaftAddress: l.Addr().String()}
	n, err := Open(Config{InitialMembers: []Member{self}, Listener: l, ElectionTimeout: time.Minute, TLSKeyRing: ring}, testEnvironment(t.TempDir(), id, &commandListFSM{}, zap.NewNop()))
	if err != nil {
		t.Fatal(err)
	}
	n.StartFollowing(0, 1)
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// respondsToRPC reports whether a call of Raft gets an answer.
func respondsToRPC(from, to *Node) bool {
	ask := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	return from.peerTransport.AppendEntries(raft.ServerID(to.env.NodeID), to.Self().serverAddress(), ask, new(raft.AppendEntriesResponse)) == nil
}

func TestOnlyCoordinatorsSpeakRaft(t *testing.T) {
	testkeys.Table(t, []keys.Role{keys.Coordinator}, func(t *testing.T, own, key *keys.Ring) bool {
		node, guest := openTLSNode(t, "own", own), openTLSNode(t, "guest", key)
		in, out := respondsToRPC(guest, node), respondsToRPC(node, guest)
		if in != out {
			t.Errorf("the guest may call: %v, and be called: %v", in, out)
		}
		return in
	})
}

func TestRevocationEndsKeptConnections(t *testing.T) {
	a := testkeys.New(t)
	node, guest := openTLSNode(t, "own", a.Key(keys.Coordinator, "own")), openTLSNode(t, "guest", a.Key(keys.Coordinator, "guest"))
	silent, err := net.DialTimeout("tcp", node.Self().RaftAddress, testenv.PatienceLimit)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	if !respondsToRPC(guest, node) || !respondsToRPC(node, guest) {
		t.Fatal("no answer behind a silent caller")
	}
	if err := node.cfg.TLSKeyRing.Revoke(a.Revoked("guest")...); err != nil {
		t.Fatal(err)
	}
	if respondsToRPC(guest, node) || respondsToRPC(node, guest) {
		t.Error("a revoked key keeps its connection")
	}
}
