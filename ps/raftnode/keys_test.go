package raftnode

import (
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/test/patience"
	"convoy/keys"
	"convoy/test/testkeys"
)

// keyed opens a node that waits to be added to a group.
func keyed(t *testing.T, id string, ring *keys.Ring) *Node {
	l := listen(t, "127.0.0.1:0")
	self := Member{ID: id, RaftAddress: l.Addr().String()}
	n, err := Open(Config{Members: []Member{self}, Listener: l, Election: time.Minute, Keys: ring}, host(t.TempDir(), id, &lines{}, zap.NewNop()))
	if err != nil {
		t.Fatal(err)
	}
	n.Join(0, 1)
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// answers reports whether a call of Raft gets an answer.
func answers(from, to *Node) bool {
	ask := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	return from.voice.AppendEntries(raft.ServerID(to.host.ID), to.Self().logged(), ask, new(raft.AppendEntriesResponse)) == nil
}

func TestOnlyCoordinatorsSpeakRaft(t *testing.T) {
	testkeys.Table(t, []keys.Role{keys.Coordinator}, func(t *testing.T, own, key *keys.Ring) bool {
		node, guest := keyed(t, "own", own), keyed(t, "guest", key)
		in, out := answers(guest, node), answers(node, guest)
		if in != out {
			t.Errorf("the guest may call: %v, and be called: %v", in, out)
		}
		return in
	})
}

func TestRevocationEndsKeptConnections(t *testing.T) {
	a := testkeys.New(t)
	node, guest := keyed(t, "own", a.Key(keys.Coordinator, "own")), keyed(t, "guest", a.Key(keys.Coordinator, "guest"))
	silent, err := net.DialTimeout("tcp", node.Self().RaftAddress, patience.Limit)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	if !answers(guest, node) || !answers(node, guest) {
		t.Fatal("no answer behind a silent caller")
	}
	if err := node.cfg.Keys.Revoke(a.Revoked("guest")...); err != nil {
		t.Fatal(err)
	}
	if answers(guest, node) || answers(node, guest) {
		t.Error("a revoked key keeps its connection")
	}
}
