package raftnode

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/test/testports"
)

// raftAt opens a node that others can reach.
func raftAt(t *testing.T, dir, id string, l net.Listener, cfg Config) *Node {
	t.Helper()
	cfg.Listener = l
	n, err := Open(cfg, host(dir, id, &lines{}, zap.NewNop()))
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func listen(t *testing.T, address string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestNewcomersDoNotVote: a node that joins with an empty log does not vote, also not after
// a restart, until it has the log of the cluster that added it. See newcomer for the reason.
func TestNewcomersDoNotVote(t *testing.T) {
	at := testports.Listen(t)
	address, dir := at.Addr().String(), t.TempDir()
	join := Config{Join: true, Members: []Member{{ID: "b", RaftAddress: address}}}
	leads := testports.Listen(t)
	a := raftAt(t, t.TempDir(), "a", leads, Config{Members: []Member{{ID: "a", RaftAddress: leads.Addr().String()}}})
	defer func() {
		if err := a.Close(); err != nil {
			t.Error(err)
		}
	}()
	gives := func(b *Node) bool { // its vote to one whose log is as long as can be
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("a"), Addr: []byte(a.voice.LocalAddr())}
		vote := &raft.RequestVoteResponse{}
		ask := &raft.RequestVoteRequest{RPCHeader: header, Term: b.Term() + 1, LastLogIndex: 1 << 40, LastLogTerm: 1 << 40, LeadershipTransfer: true}
		for range 5 { // the pool has connections to its earlier process
			if a.voice.RequestVote("b", Member{ID: "b", RaftAddress: address}.logged(), ask, vote) == nil {
				return vote.Granted
			}
		}
		t.Fatal("b does not answer")
		return false
	}
	b := raftAt(t, dir, "b", at, join)
	for run := range 2 {
		if gives(b) {
			t.Errorf("with an empty log it votes in run %d", run+1)
		}
		if err := b.Close(); err != nil {
			t.Fatal(err)
		}
		b = raftAt(t, dir, "b", listen(t, address), join)
	}
	if err := errors.Join(applyAll(a, "a command"), a.PutMember(t.Context(), Member{ID: "b", RaftAddress: address})); err != nil {
		t.Fatal(err)
	}
	for look := time.NewTicker(10 * time.Millisecond); ; <-look.C {
		if joined, err := b.HasJoined(); err != nil {
			t.Fatal(err)
		} else if joined {
			look.Stop()
			break
		}
	}
	if !gives(b) {
		t.Error("with the cluster's log it does not vote")
	}
	if err := b.Close(); err != nil {
		t.Fatal(err)
	}
	b = raftAt(t, dir, "b", listen(t, address), join)
	if joined, err := b.HasJoined(); !joined || err != nil {
		t.Errorf("started again it has not joined: %v", err)
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
}
