package raftnode

import (
	"sync/atomic"
	"testing"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/test/testenv"
)

// TestMisdirectedCallsCountForNothing: a node takes no entries and gives no vote in another member's
// name, or to another cluster.
func TestMisdirectedCallsCountForNothing(t *testing.T) {
	var callers atomic.Value
	callers.Store("ours")
	open := func(id string, cluster func() string) *Node {
		l, h := testenv.ListenReserved(t), testEnvironment(t.TempDir(), id, &commandListFSM{}, zap.NewNop())
		h.ClusterID = cluster
		n, err := Open(Config{Listener: l, InitialMembers: []Member{{ID: id, RaftAddress: l.Addr().String()}}}, h)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { closeNode(t, n) })
		if err := n.BootstrapCluster(); err != nil {
			t.Fatal(err)
		}
		return n
	}
	c := rpcCaller{open("a", func() string { return callers.Load().(string) }), open("b", func() string { return "ours" })}
	header := c.header()
	header.ID = nil // Raft then votes for a candidate that is not in its configuration
	for _, test := range []struct {
		to      raft.ServerID
		cluster string
		counts  bool
	}{{"c", "ours", false}, {"b", "theirs", false}, {"b", "ours", true}, {"b", "", true}} {
		callers.Store(test.cluster)
		term := c.to.Term()
		vote, answer := &raft.RequestVoteResponse{}, &raft.AppendEntriesResponse{}
		voteErr := c.from.peerTransport.RequestVote(test.to, c.to.Self().serverAddress(), &raft.RequestVoteRequest{RPCHeader: header, Term: term + 1, LastLogIndex: 9, LastLogTerm: 9, LeadershipTransfer: true}, vote)
		appendErr := c.from.peerTransport.AppendEntries(test.to, c.to.Self().serverAddress(), &raft.AppendEntriesRequest{RPCHeader: c.header(), Term: term + 1}, answer)
		if vote.Granted != test.counts || answer.Success != test.counts || (c.to.Term() > term) != test.counts {
			t.Errorf("calls for %s of cluster %q: vote %v (%v), acknowledgement %v (%v), term %d after %d", test.to, test.cluster, vote.Granted, voteErr, answer.Success, appendErr, c.to.Term(), term)
		}
	}
}
