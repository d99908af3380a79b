package raftnode

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/testenv"
)

// openNetworkedNode opens a node that others can reach.
func openNetworkedNode(t *testing.T, dir, id string, l net.Listener, cfg Config) *Node {
	t.Helper()
	cfg.Listener = l
	n, err := Open(cfg, testEnvironment(dir, id, &commandListFSM{}, zap.NewNop()))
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

// bootstrapNode makes a joining replica a founder, as its owner does after asking the others.
func bootstrapNode(t *testing.T, n *Node) {
	t.Helper()
	if err := errors.Join(n.BootstrapCluster(), n.AllowCampaigning()); err != nil {
		t.Fatal(err)
	}
}

func closeNode(t *testing.T, n *Node) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Error(err)
	}
}

// rpcCaller makes calls of Raft at a node, in another one's name.
type rpcCaller struct{ from, to *Node }

func (c rpcCaller) header() raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(c.from.env.NodeID), Addr: []byte(c.from.peerTransport.LocalAddr())}
}

// grantsVote asks for a candidate whose log is as long as can be.
func (c rpcCaller) grantsVote(t *testing.T) bool {
	t.Helper()
	vote := &raft.RequestVoteResponse{}
	ask := &raft.RequestVoteRequest{RPCHeader: c.header(), Term: c.to.Term() + 1, LastLogIndex: 1 << 40, LastLogTerm: 1 << 40, LeadershipTransfer: true}
	if err := c.from.peerTransport.RequestVote(raft.ServerID(c.to.env.NodeID), c.to.Self().serverAddress(), ask, vote); err != nil {
		t.Fatal(err)
	}
	return vote.Granted
}

// acceptsAppend sends a heartbeat, or with entries what must be acknowledged.
func (c rpcCaller) acceptsAppend(term uint64, entries ...*raft.Log) bool {
	answer := &raft.AppendEntriesResponse{}
	ask := &raft.AppendEntriesRequest{RPCHeader: c.header(), Term: term, Entries: entries}
	return retryOnStaleConn(func() error {
		return c.from.peerTransport.AppendEntries(raft.ServerID(c.to.env.NodeID), c.to.Self().serverAddress(), ask, answer)
	}) == nil && answer.Success
}

// TestNewcomersTakeNoPart: a node with an empty log neither votes nor acknowledges, also not after
// a restart. It follows once its owner says so, and votes once it has the log.
func TestNewcomersTakeNoPart(t *testing.T) {
	at, leads := testenv.ListenReserved(t), testenv.ListenReserved(t)
	address, dir := at.Addr().String(), t.TempDir()
	first := Member{ID: "a", RaftAddress: leads.Addr().String()}
	a := openNetworkedNode(t, t.TempDir(), "a", leads, Config{InitialMembers: []Member{first}})
	defer closeNode(t, a)
	bootstrapNode(t, a)
	own := Config{InitialMembers: []Member{{ID: "b", RaftAddress: address}}}
	b := openNetworkedNode(t, dir, "b", at, own)
	restart := func() rpcCaller {
		closeNode(t, b)
		b = openNetworkedNode(t, dir, "b", listen(t, address), own)
		return rpcCaller{a, b}
	}
	defer func() { closeNode(t, b) }()
	c := restart()
	if c.grantsVote(t) || c.acceptsAppend(2) || c.acceptsAppend(2, &raft.Log{Index: 1, Term: 2, Type: raft.LogNoop}) || b.Campaign() == nil {
		t.Error("it takes part with an empty log")
	}
	if got := b.PeersRejectedWhileJoining(); b.LogCompleteness() != api.LogState_LOG_STATE_EMPTY || len(got) != 1 || !got[0].HasSameIDAndAddresses(first) {
		t.Errorf("it is %v, and was called by %v", b.LogCompleteness(), got)
	}
	if err := errors.Join(applyAll(a, "a command"), a.AddOrUpdateMember(t.Context(), Member{ID: "b", RaftAddress: address})); err != nil {
		t.Fatal(err)
	}
	b.StartFollowing(a.Term(), 1<<40)
	if c.acceptsAppend(a.Term()-1) || !c.acceptsAppend(a.Term()) || c.grantsVote(t) {
		t.Error("it must follow the leader, and no earlier one, and must not vote")
	}
	if c = restart(); c.acceptsAppend(a.Term()) || b.LogCompleteness() != api.LogState_LOG_STATE_PARTIAL {
		t.Errorf("after a restart it follows, or is %v", b.LogCompleteness())
	}
	b.StartFollowing(a.Term(), a.AppliedIndex())
	for look := time.Tick(10 * time.Millisecond); b.IsJoining(); <-look {
		if _, err := b.TryFinishJoining(); err != nil {
			t.Fatal(err)
		}
	}
	if c = restart(); !c.grantsVote(t) || b.LogCompleteness() != api.LogState_LOG_STATE_WHOLE {
		t.Errorf("with the cluster's log it does not vote, or is %v", b.LogCompleteness())
	}
}

// TestSnapshotWithoutLog: a folder that has lost its log and kept a snapshot does not vote, although
// the snapshot has it as the only voter.
func TestSnapshotWithoutLog(t *testing.T) {
	at, dir := testenv.ListenReserved(t), t.TempDir()
	own := Config{InitialMembers: []Member{{ID: "a", RaftAddress: at.Addr().String()}}, ElectionTimeout: 20 * time.Millisecond}
	a := openNetworkedNode(t, dir, "a", at, own)
	bootstrapNode(t, a)
	if err := errors.Join(applyAll(a, "a command"), a.Snapshot(), a.Close(),
		os.RemoveAll(filepath.Join(dir, rundir.Raft)), os.Remove(filepath.Join(dir, rundir.RaftSeal))); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenOfflineLog(dir); err == nil {
		t.Error("a cluster can be recovered from it")
	}
	a = openNetworkedNode(t, dir, "a", listen(t, at.Addr().String()), own)
	defer closeNode(t, a)
	if timeout := a.raft.ReloadableConfig().HeartbeatTimeout; a.LogCompleteness() != api.LogState_LOG_STATE_PARTIAL || timeout < time.Hour {
		t.Errorf("it is %v, and stands for election after %v", a.LogCompleteness(), timeout)
	}
}

func TestAloneBeginsNoSecondCluster(t *testing.T) {
	_, err := Open(Config{InitialMembers: []Member{{ID: "a"}}, ClusterExists: true}, testEnvironment(t.TempDir(), "a", &commandListFSM{}, zap.NewNop()))
	if err == nil || !strings.Contains(err.Error(), "restore a backup") {
		t.Errorf("a folder with the files of a cluster and no log: %v", err)
	}
}
