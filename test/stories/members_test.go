package stories

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"convoy/api"
	"convoy/internal/coordinator"
	"convoy/internal/test/skip"
	"convoy/ps"
	"convoy/ps/raftnode"
	"convoy/test/clustertest"
)

// raftRace is why no address changes under the race detector: hashicorp/raft 1.8.0 writes
// a member's entry under a lock, while updateLastAppended reads its name, which stays the
// same, without one.
const raftRace = "hashicorp/raft has a harmless race of its own when an address changes"

// TestMembersChangeNothing replaces, adds, removes and restarts replicas in the
// middle of a run. It goes on, and its record is that of a run without, as far as
// it got until the story was told. For the stories that change addresses, see raftRace.
func TestMembersChangeNothing(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	endless := clustertest.Job(1000, 3)
	stories := []struct {
		name  string
		tier  tier
		story func(c *clustertest.Cluster, job string)
	}{
		{"the leader is removed", longAndRace, func(c *clustertest.Cluster, _ string) { c.RemoveReplica(c.Leader()) }},
		{"a dead replica is replaced", longAndRace, func(c *clustertest.Cluster, _ string) {
			dead := c.Follower()
			c.Kill(dead)
			c.RemoveReplica(dead)
			c.WaitVoter(c.AddReplica())
		}},
		{"leadership goes round", long, func(c *clustertest.Cluster, job string) {
			for _, id := range []string{"r1", "r2", "r3", ""} {
				c.TransferLeader(id)
				c.WaitMore(job)
			}
		}},
		{"the leader alone loses NATS, and gets it back", longAndRace, func(c *clustertest.Cluster, job string) {
			id := c.Leader()
			c.CutNATS(id)
			c.WaitLeaderBut(id)
			c.WaitMore(job)
			c.MendNATS(id)
			c.WaitMore(job)
		}},
		{"all replicas restart, one after the other", longAndRace, func(c *clustertest.Cluster, job string) {
			for _, id := range []string{"r1", "r2", "r3"} {
				c.StopReplica(id)
				c.Restart(id)
				c.WaitLevel(id, job)
				c.WaitMore(job)
			}
		}},
		{"all replicas crash, one after the other", long, func(c *clustertest.Cluster, job string) {
			for _, id := range []string{"r1", "r2", "r3"} {
				c.Kill(id)
				c.Restart(id)
				c.WaitLevel(id, job)
				c.WaitMore(job)
			}
		}},
		{"all replicas come back at each other's addresses", long, func(c *clustertest.Cluster, job string) {
			c.Move(0)
			WaitListed(c)
			c.WaitMore(job)
		}},
		{"all replicas come back elsewhere, one where another was", long, func(c *clustertest.Cluster, job string) {
			c.Move(2)
			WaitListed(c)
			c.WaitMore(job)
		}},
		{"a majority is lost, and one replica goes on alone until another joins", long, func(c *clustertest.Cluster, job string) {
			id := c.Follower()
			c.WaitFiles(id, job, clustertest.Small())
			c.Recover(id, false)
			c.WaitMore(job)
			c.WaitVoter(c.AddReplica())
		}},
		{"all replicas are replaced by others", long, func(c *clustertest.Cluster, _ string) {
			for _, id := range []string{"r1", "r2", "r3"} {
				c.WaitVoter(c.AddReplica())
				c.RemoveReplica(id)
			}
		}},
	}
	records := make([][]*api.LedgerRow, len(stories))
	t.Run("stories", func(t *testing.T) { // ends when all of them have
		for i, s := range stories {
			t.Run(s.name, func(t *testing.T) {
				runIn(t, s.tier)
				t.Parallel()
				c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, Links: true, ChunkFloats: 4096})
				job := c.Submit(endless, clustertest.Small())
				c.WaitStep(job, 20)
				s.story(c, job)
				records[i] = record(c, job, int(c.Status(job).Committed)+20)
			})
		}
	})
	most := 0
	for _, rows := range records {
		most = max(most, len(rows))
	}
	alone := clustertest.Start(t, clustertest.Config{Workers: 1})
	want := record(alone, alone.Submit(endless, clustertest.Small()), most)
	for n, rows := range records {
		for i, r := range rows {
			if !bytes.Equal(r.Chain, want[i].Chain) || !bytes.Equal(r.StateDigest, want[i].StateDigest) {
				t.Errorf("%s: step %d has chain %x and state %x, want %x and %x", stories[n].name, i, r.Chain, r.StateDigest, want[i].Chain, want[i].StateDigest)
				break
			}
		}
	}
}

// TestLeftOutReplicasComeBack: a majority that was taken for lost starts again with its
// old folders. It stops, and leaves alone the replica that went on without it.
func TestLeftOutReplicasComeBack(t *testing.T) {
	skip.Under(t, skip.Race, raftRace)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3})
	id, uid := c.Follower(), ""
	before, err := ps.ReadIdentity(filepath.Join(c.Dir, id))
	c.Must(err, "read the identity")
	c.Recover(id, true)
	c.Eventually("a new identity", func(ctx context.Context) bool {
		s, err := c.SeenBy(ctx, id)
		uid = s.GetUid()
		return err == nil && s.Leader == id && uid != "" && uid != before.ClusterUID
	})
	for _, p := range c.Members {
		if p.ID != id {
			c.Restart(p.ID)
		}
	}
	for _, p := range c.Members {
		if p.ID == id {
			continue
		}
		if err := c.WaitStopped(p.ID); !errors.Is(err, ps.ErrRemovedFromCluster) {
			t.Errorf("%s was left out, and has ended with %v", p.ID, err)
		}
	}
	if s, err := c.SeenBy(t.Context(), id); err != nil || s.Leader != id || s.Uid != uid || len(s.Replicas) != 1 {
		t.Errorf("%v: the replica that went on alone has become part of %+v", err, s)
	}
}

// WaitListed waits until the cluster's log has all replicas where they are. A follower is
// started again that knows of the others by nothing else.
func WaitListed(c *clustertest.Cluster) {
	c.T.Helper()
	id := c.Follower()
	c.StopReplica(id)
	i := slices.IndexFunc(c.Members, func(p raftnode.Member) bool { return p.ID == id })
	c.StartReplica(coordinator.Config{ID: id, Members: c.Members[i : i+1]}, c.Listen(c.Members[i].Address), c.Listen(c.Members[i].RaftAddress))
	c.Eventually("the new addresses in the log", func(ctx context.Context) bool {
		s, err := c.SeenBy(ctx, id)
		return err == nil && slices.EqualFunc(s.Replicas, c.Members, func(r *api.ReplicaStatus, p raftnode.Member) bool {
			return r.Id == p.ID && r.Address == p.Address && r.RaftAddress == p.RaftAddress && r.Stage == "voter"
		})
	})
}

// record lets a job commit n steps, cancels it, and returns its ledger.
func record(c *clustertest.Cluster, job string, n int) []*api.LedgerRow {
	c.T.Helper()
	c.WaitStep(job, n)
	c.Watch(job, func(s *api.JobStatus) bool { return s.Committed >= uint64(n) })
	c.Cancel(job)
	done := c.WaitEnd(job)
	rows := c.Rows(job)
	if done.Phase != api.Phase_PHASE_CANCELLED || len(rows) < n {
		c.T.Fatalf("job %s ended as %v with %d rows, want it cancelled after at least %d", job, done.Phase, len(rows), n)
	}
	clustertest.CheckLedger(c.T, rows, &api.JobStatus{Steps: uint64(len(rows))})
	return rows
}
