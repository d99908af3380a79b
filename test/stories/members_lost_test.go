package stories

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cluster/state"
	"convoy/internal/coordinator"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/keys"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
	"convoy/test/clustertest"
)

// lose kills a replica and deletes files of its folder; without names, all of it.
func lose(c *clustertest.Cluster, id string, names ...string) {
	if c.Replicas[id] != nil {
		c.Kill(id)
	}
	if len(names) == 0 {
		names = []string{"."}
	}
	for _, name := range names {
		c.Must(os.RemoveAll(filepath.Join(c.Dir, id, name)), "lose the disk of %s", id)
	}
}

// health is what `healthcheck` says of one of the first replicas, "" if it serves.
func health(ctx context.Context, c *clustertest.Cluster, id string) string {
	i := slices.IndexFunc(c.Members, func(m raftnode.Member) bool { return m.ID == id })
	cl, err := client.Dial(c.Members[i].Address, client.Options{Timeout: 200 * time.Millisecond, Keys: c.Authority.Key(keys.Admin, clustertest.Admin)})
	c.Must(err, "dial %s", id)
	defer func() { c.Must(cl.Close(), "hang up") }()
	if err := cl.Health(ctx); err != nil {
		return err.Error()
	}
	return ""
}

func waitHealthy(c *clustertest.Cluster, id string) {
	c.Eventually("health of "+id, func(ctx context.Context) bool { return health(ctx, c, id) == "" })
}

// waitSaying waits until the probe and the status of a replica both say something.
func waitSaying(c *clustertest.Cluster, id, text string) {
	c.Eventually(id+" saying "+text, func(ctx context.Context) bool {
		if probe := health(ctx, c, id); !strings.Contains(probe, "knows no leader") || !strings.Contains(probe, text) {
			return false
		}
		s, err := c.SeenBy(ctx, id)
		return err == nil && slices.ContainsFunc(s.Replicas, func(r *api.ReplicaStatus) bool {
			return r.Id == id && r.Stage == "joining" && strings.Contains(r.Problem, text)
		})
	})
}

// wantHolder wants a replica to vote, and to hold a job's state near a step.
func wantHolder(c *clustertest.Cluster, id, job string, step uint64) {
	c.Eventually("answer of "+id, func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		c.Must(err, "status")
		i := slices.IndexFunc(s.Replicas, func(r *api.ReplicaStatus) bool { return r.Id == id && r.Reachable })
		if i < 0 {
			return false
		}
		if r := s.Replicas[i]; r.Stage != "voter" || r.Job != job || r.Step+state.MaxBufferedGradients < step {
			c.T.Errorf("healthy, with %d steps committed: %v", step, r)
		}
		return true
	})
}

// TestHealthWaitsForTheState: a replica that restarts knows its leader long before it has the
// state, if that must come without NATS. No worker runs meanwhile.
func TestHealthWaitsForTheState(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Links: true})
	job := c.Submit(clustertest.Job(1000, 1)+"checkpoint: {every: 100000}\n", clustertest.Small())
	held := c.WaitFor(job, func(s *api.JobStatus) bool { return s.Committed > state.MaxBufferedGradients }).Committed
	c.KillWorker("w1")
	id := c.Follower()
	c.Kill(id)
	c.Restart(id)
	c.CutNATS(id)
	waitHealthy(c, id)
	wantHolder(c, id, job, held)
}

// TestDisksAreLostInTurn: each replica loses its folder, or its log, and returns with the same
// settings. It is healthy only once it has everything, so the job outlives all three disks.
func TestDisksAreLostInTurn(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Keys: true})
	job := c.Submit(clustertest.FaultJob(), clustertest.Sharded())
	c.WaitFor(job, func(s *api.JobStatus) bool { return s.CheckpointStep > 0 })
	c.KillWorker("w1")
	for id, files := range map[string][]string{"r1": nil, "r2": nil, "r3": {rundir.Raft, rundir.RaftSeal, rundir.Data}} {
		held := c.Status(job).Committed
		lose(c, id, files...)
		c.Restart(id)
		waitHealthy(c, id)
		store, err := core.OpenStore(filepath.Join(c.Dir, id, rundir.Data))
		c.Must(err, "open the data of %s", id)
		if lacks := store.Lacking(clustertest.Sharded().Manifest); len(lacks) > 0 {
			t.Errorf("%s is healthy without %d shards", id, len(lacks))
		}
		wantHolder(c, id, job, held)
	}
	c.AddWorker()
	if done, want := c.WaitDone(job), clustertest.Alone(t, clustertest.FaultJob()); done.Digest != want {
		t.Errorf("digest %s, want %s", done.Digest, want)
	}
}

// TestEmptyFoldersWait: while the only replica with an accepted job is away, the others elect
// nobody, whether one of them has an old log or none.
func TestEmptyFoldersWait(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3})
	c.Kill("r3")
	job := c.Submit(clustertest.Job(1, 1), clustertest.Small())
	c.Kill("r1")
	lose(c, "r2")
	c.Restart("r2")
	c.Restart("r3")
	waitSaying(c, "r2", "waits without a vote for a leader: start r1 at "+c.Members[0].Address)
	c.Restart("r1")
	for _, m := range c.Members {
		waitHealthy(c, m.ID)
	}
	c.Status(job)

	for _, id := range []string{"r1", "r2", "r3"} {
		c.Kill(id)
	}
	for _, id := range []string{"r2", "r3"} {
		lose(c, id)
		c.Restart(id)
	}
	for since := time.Now(); time.Since(since) < protocol.MinUptimeBeforeBootstrap; {
		waitSaying(c, "r3", "waits for r1 at "+c.Members[0].Address+", which")
	}
	c.Restart("r1")
	waitSaying(c, "r3", "coordinator cluster recover")
}

// TestFirstOfAClusterLosesItsDisk: its settings name no others, which were added later, with
// --join. They find it before it founds another cluster.
func TestFirstOfAClusterLosesItsDisk(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 2})
	job := c.Submit(clustertest.Job(1, 1), clustertest.Small())
	added := c.AddReplica()
	c.WaitVoter(added)
	first := c.Members[0]
	lose(c, first.ID)
	c.Leader() // on a slow disk, an election takes longer than a newcomer listens
	c.StartReplica(coordinator.Config{ID: first.ID, Members: c.Members[:1]}, c.Listen(first.Address), c.Listen(first.RaftAddress))
	waitHealthy(c, first.ID)
	if s, err := c.SeenBy(t.Context(), first.ID); err != nil || len(s.Replicas) != 3 {
		t.Fatalf("it is in the cluster %v: %v", s, err)
	}
	lose(c, added)
	c.Restart(added)
	c.WaitVoter(added)
	c.Status(job)
}
