package raftnode

import (
	"context"
	"net"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap/zaptest"

	"convoy/internal/test/testenv"
)

// group is three nodes that wait a minute for a leader's heartbeats. So if a leader dies,
// only the leader watch can have another one elected before a test ends.
type group struct {
	t       *testing.T
	members []Member
	dirs    map[string]string
	nodes   map[string]*follower
}

// follower is a node that runs.
type follower struct {
	*Node
	roles chan LeadershipState
	known LeadershipState
	kill  func()
}

func startGroup(t *testing.T) *group {
	g := &group{t: t, dirs: map[string]string{}, nodes: map[string]*follower{}}
	listeners := map[string]net.Listener{}
	for _, id := range []string{"r1", "r2", "r3"} {
		listeners[id] = testenv.ListenReserved(t)
		g.dirs[id] = t.TempDir()
		g.members = append(g.members, Member{ID: id, RaftAddress: listeners[id].Addr().String()})
	}
	for id, l := range listeners {
		g.open(id, l)
		if err := g.nodes[id].BootstrapCluster(); err != nil {
			t.Fatal(err)
		}
		g.restart(id) // as a voter that waits for its election timeout
	}
	return g
}

func (g *group) open(id string, l net.Listener) {
	g.t.Helper()
	n, err := Open(Config{InitialMembers: g.members, Listener: l, ElectionTimeout: time.Minute}, testEnvironment(g.dirs[id], id, &commandListFSM{}, zaptest.NewLogger(g.t)))
	if err != nil {
		g.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(g.t.Context())
	f := &follower{Node: n, roles: make(chan LeadershipState, 100)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		n.WatchLeadership(ctx, func() {}, func(r LeadershipState) { f.roles <- r })
	}()
	f.kill = func() {
		cancel()
		<-ended
		if err := n.Close(); err != nil {
			g.t.Error(err)
		}
	}
	g.nodes[id] = f
}

func (g *group) restart(id string) {
	g.nodes[id].kill()
	g.reopen(id)
}

func (g *group) reopen(id string) {
	for _, m := range g.members {
		if m.ID == id {
			g.open(id, listen(g.t, m.RaftAddress))
		}
	}
}

// elect makes a node stand for election in a group that has no leader.
func (g *group) elect(id string) {
	g.t.Helper()
	if err := g.nodes[id].Campaign(); err != nil {
		g.t.Fatal(err)
	}
	g.awaitAll(id)
}

func (g *group) awaitAll(id string) {
	g.t.Helper()
	for _, f := range g.nodes {
		f.await(g.t, func(leader string) bool { return leader == id })
	}
}

// await waits until the node knows a leader that is one of those wanted.
func (f *follower) await(t *testing.T, wanted func(leader string) bool) {
	t.Helper()
	timeout := time.After(testenv.PatienceLimit)
	for f.known.LeaderID == "" || !wanted(f.known.LeaderID) {
		select {
		case f.known = <-f.roles:
		case <-timeout:
			t.Fatalf("%s knows no such leader", f.env.NodeID)
		}
	}
}

func TestTheNextNodeLeadsAtOnce(t *testing.T) {
	g := startGroup(t)
	g.elect("r1")
	g.nodes["r1"].kill()
	g.nodes["r3"].await(t, func(leader string) bool { return leader != "r1" })
	g.nodes["r2"].kill()
	g.nodes["r3"].kill()
}

// TestARestartedNodeVotesAtOnce: the next leader still has connections to the voter's
// earlier process, from its last election.
func TestARestartedNodeVotesAtOnce(t *testing.T) {
	g := startGroup(t)
	g.elect("r2")
	if err := g.nodes["r2"].TransferLeadershipTo(t.Context(), g.members[0]); err != nil {
		t.Fatal(err)
	}
	g.awaitAll("r1")
	g.restart("r3")
	g.nodes["r3"].await(t, func(leader string) bool { return leader == "r1" })
	g.nodes["r1"].kill()
	g.nodes["r3"].await(t, func(leader string) bool { return leader != "r1" })
	g.nodes["r2"].kill()
	g.nodes["r3"].kill()
}

// TestARefusalBeginsTheNextTurn: r1's turn comes first, but it lacks an entry.
func TestARefusalBeginsTheNextTurn(t *testing.T) {
	g := startGroup(t)
	g.elect("r3")
	g.nodes["r1"].kill()
	if err := g.nodes["r3"].Propose(t.Context(), []byte("a command")); err != nil {
		t.Fatal(err)
	}
	g.nodes["r3"].kill()
	g.restart("r2")
	g.reopen("r1")
	var watches sync.WaitGroup
	for _, id := range []string{"r2", "r1"} {
		defer g.nodes[id].campaignOnLeaderExit(t.Context(), "r3", &watches)()
	}
	g.nodes["r2"].await(t, func(leader string) bool { return leader == "r2" })
	g.nodes["r1"].kill()
	g.nodes["r2"].kill()
}
