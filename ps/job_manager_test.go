package ps

import (
	"context"
	"net"
	"testing"
	"time"

	"go.uber.org/zap/zaptest"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/raftnode"
	"convoy/test/toyjob"
)

// group is three replicas that wait a minute for a leader's heartbeats before they stand for
// election.
type group struct {
	t       *testing.T
	members []raftnode.Member
	dirs    map[string]string
	all     map[string]*Replica
	kill    map[string]func()
}

func startGroup(t *testing.T) *group {
	g := &group{t: t, dirs: map[string]string{}, all: map[string]*Replica{}, kill: map[string]func(){}}
	listeners := map[string]net.Listener{}
	for _, id := range []string{"r1", "r2", "r3"} {
		listeners[id] = testenv.ListenReserved(t)
		g.dirs[id] = t.TempDir()
		g.members = append(g.members, raftnode.Member{ID: id, RaftAddress: listeners[id].Addr().String()})
	}
	for id, l := range listeners {
		g.open(id, l)
		if err := g.all[id].node.BootstrapCluster(); err != nil { // it cannot ask the others
			t.Fatal(err)
		}
		g.restart(id) // as a voter that waits for its election timeout
	}
	return g
}

func (g *group) listen(address string) net.Listener {
	l, err := net.Listen("tcp", address)
	if err != nil {
		g.t.Fatal(err)
	}
	return l
}

func (g *group) open(id string, l net.Listener) {
	r, err := Open(Config{
		ReplicaID: id, ClusterName: "test", DataDir: g.dirs[id], Transport: bus.NewInProcessTransport(),
		Raft:            raftnode.Config{InitialMembers: g.members, Listener: l, ElectionTimeout: time.Minute},
		NewInitialState: func(r job.Recipe) (*optim.State, error) { return toyjob.Initial(state.NewJob(toyjob.ID, r)), nil },
		Dial:            func(string) (grpc.ClientConnInterface, error) { return nil, errReplicaStopping },
		Log:             zaptest.NewLogger(g.t),
	})
	if err != nil {
		g.t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(g.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.Run(ctx) }()
	g.all[id], g.kill[id] = r, func() {
		cancel(ErrSimulatedCrash)
		if err := <-ended; err != nil {
			g.t.Error(err)
		}
	}
}

func (g *group) restart(id string) {
	g.kill[id]()
	for _, s := range g.members {
		if s.ID == id {
			g.open(id, g.listen(s.RaftAddress))
		}
	}
}

// lead makes a replica stand for election in a group that has no leader.
func (g *group) lead(id string) {
	g.t.Helper()
	if err := g.all[id].node.Campaign(); err != nil {
		g.t.Fatal(err)
	}
	g.awaitAll(id)
}

func (g *group) awaitAll(id string) {
	g.t.Helper()
	for _, r := range g.all {
		awaitLeader(g.t, r, func(leader string) bool { return leader == id })
	}
}

// awaitLeader waits until r knows a leader that is one of those wanted.
func awaitLeader(t *testing.T, r *Replica, wanted func(leader string) bool) {
	t.Helper()
	timeout := time.After(testenv.PatienceLimit)
	for {
		changed := r.Changed()
		if id, _, _ := r.Leader(); id != "" && wanted(id) {
			return
		}
		select {
		case <-changed:
		case <-timeout:
			t.Fatalf("%s knows no such leader", r.cfg.ReplicaID)
		}
	}
}

// TestOldRecordsAreLeftAlone: a snapshot has a job that was cancelled after it. A replica that
// was restarted, and knows no leader yet, does not start that job.
func TestOldRecordsAreLeftAlone(t *testing.T) {
	g := startGroup(t)
	g.lead("r1")
	r := g.all["r1"]
	for _, e := range []*api.Entry{
		{Body: &api.Entry_JobSubmit{JobSubmit: &api.JobSubmit{Job: toyjob.ID, Recipe: toyjob.Recipe(4).Canonical()}}},
		{Body: &api.Entry_JobCancel{JobCancel: &api.JobCancel{Job: toyjob.ID}}},
	} {
		if err := r.Propose(t.Context(), e); err != nil {
			t.Fatal(err)
		}
		if e.GetJobSubmit() != nil {
			for changed := r.Changed(); !r.control.Job(toyjob.ID).Active; changed = r.Changed() {
				<-changed // an admission without a majority would hold up the restart
			}
			if err := r.node.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
	}
	g.kill["r2"]()
	g.kill["r3"]()
	g.restart("r1")
	r = g.all["r1"]
	if err := r.loop.postAndWait(t.Context(), func() {
		if r.control.Job(toyjob.ID).Phase.Ended() || len(r.jobs.driversByJob) > 0 {
			t.Error("it takes up a job that its log has cancelled")
		}
	}); err != nil {
		t.Fatal(err)
	}
	g.kill["r1"]()
}

func TestTheLogOfASuspectJobEndsWithTheEvidence(t *testing.T) {
	r := &api.JobRecord{Phase: api.Phase_PHASE_SUSPECT, Reason: "w1 and w2 differ"}
	if text := jobPhaseChangeLogText(r); text != "ended after 0 committed steps: w1 and w2 differ" {
		t.Errorf("its log ends with %q", text)
	}
}
