package stories

import (
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// TestFaultsChangeNothing tells one story for each kind of fault: it strikes in
// the middle of a run on three replicas, and the run ends with the hash of the
// run without faults.
func TestFaultsChangeNothing(t *testing.T) {
	t.Parallel()
	want := clustertest.Alone(t, clustertest.FaultJob())
	stories := []struct {
		name  string
		tier  tier
		fault func(c *clustertest.Cluster)
	}{
		{"a worker is killed", long, func(c *clustertest.Cluster) { c.KillWorker("w1") }},
		{"all workers are killed and others come", longAndRace, func(c *clustertest.Cluster) {
			c.KillWorker("w1")
			c.KillWorker("w2")
			c.AddWorker()
		}},
		{"a worker leaves", longAndRace, func(c *clustertest.Cluster) { c.StopWorker("w1") }},
		{"the leader leaves and comes back", long, func(c *clustertest.Cluster) {
			id := c.Leader()
			c.StopReplica(id)
			c.Restart(id)
		}},
		{"a worker joins", long, func(c *clustertest.Cluster) { c.AddWorker() }},
		{"a follower is killed", long, func(c *clustertest.Cluster) { c.Kill(c.Follower()) }},
		{"a follower is killed and comes back", long, func(c *clustertest.Cluster) {
			id := c.Follower()
			c.Kill(id)
			c.Restart(id)
		}},
		{"the leader is killed", long, func(c *clustertest.Cluster) { c.Kill(c.Leader()) }},
		{"the leader is killed and comes back", quick, func(c *clustertest.Cluster) {
			id := c.Leader()
			c.Kill(id)
			c.Restart(id)
		}},
		{"NATS restarts", longAndRace, func(c *clustertest.Cluster) {
			c.RestartNATS()
		}},
		{"all replicas are killed and come back", longAndRace, func(c *clustertest.Cluster) {
			for _, id := range []string{"r1", "r2", "r3"} {
				c.Kill(id)
			}
			for _, id := range []string{"r1", "r2", "r3"} {
				c.Restart(id)
			}
		}},
	}
	for _, s := range stories {
		t.Run(s.name, func(t *testing.T) {
			runIn(t, s.tier)
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, ChunkFloats: 4096})
			job := c.Submit(clustertest.FaultJob(), clustertest.Small())
			c.WaitStep(job, 20)
			s.fault(c)
			done := c.WaitDone(job)
			if done.Digest != want {
				t.Errorf("digest %s, want %s", done.Digest, want)
			}
			clustertest.CheckLedger(t, c.Rows(job), done)
		})
	}
}

// TestLedgerShowsWhoTookOver kills a worker: the ledger has it in steps before,
// and the other one alone in the steps after.
func TestLedgerShowsWhoTookOver(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	job := c.Submit(clustertest.OnWorkers(2, clustertest.FaultJob()), clustertest.Small())
	c.WaitStep(job, 20)
	c.KillWorker("w1")
	c.WaitDone(job)
	rows := c.Rows(job)
	if !slices.ContainsFunc(rows[:20], func(r *api.LedgerRow) bool { return slices.Contains(r.Workers, "w1") }) {
		t.Error("w1 is in no step before it was killed")
	}
	last := rows[len(rows)-1]
	if !slices.Equal(last.Workers, []string{"w2"}) {
		t.Errorf("the last step was computed by %v, want w2 alone", last.Workers)
	}
}
