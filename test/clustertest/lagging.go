package clustertest

import (
	"context"
	"path/filepath"
	"slices"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/keys"
	"convoy/ps"
)

// A cluster answers once a majority has done something. Any one replica may lag by seconds, with
// its log, its vote or its files. A test that needs something of a certain replica waits for it here.

// waitWhole waits until all replicas are ready and have their identities on disk, and the leader
// has heard all workers.
func (c *Cluster) waitWhole() {
	c.T.Helper()
	for _, m := range c.Members {
		c.waitReady(m.ID)
		c.Eventually("identity of "+m.ID, func(context.Context) bool {
			folder, err := ps.ReadIdentity(filepath.Join(c.Dir, m.ID))
			return err == nil && folder.ClusterUID != ""
		})
	}
	c.Eventually("hello of each worker", func(context.Context) bool {
		unheard := len(c.Workers)
		for _, w := range c.led().Workers {
			if c.Workers[w.Id] != nil && w.Threads > 0 {
				unheard--
			}
		}
		return unheard <= 0
	})
}

// waitReady waits until a replica is healthy and connected to NATS.
func (c *Cluster) waitReady(id string) {
	c.T.Helper()
	c.waitSays(id, "readiness of "+id, func(h *api.HeldResponse) bool { return h.Unready == "" && h.Nats })
}

// WaitVoter waits until a replica that was added has its vote, and all running replicas know that.
// The leader shows the vote before the others have it in their logs.
func (c *Cluster) WaitVoter(id string) {
	c.T.Helper()
	c.waitReady(id)
	for other := range c.Replicas {
		c.waitSays(other, "vote of "+id+" at "+other, func(h *api.HeldResponse) bool {
			return slices.ContainsFunc(h.Members, func(m *api.Member) bool { return m.Id == id && m.Voter })
		})
	}
}

// waitSays waits for an answer of a running replica itself.
func (c *Cluster) waitSays(id, what string, enough func(*api.HeldResponse) bool) {
	c.T.Helper()
	conn := c.connect(c.Replicas[id].server.Addr())
	defer func() { c.Must(conn.Close(), "hang up") }()
	c.Eventually(what, func(ctx context.Context) bool {
		h, err := api.NewReplicasClient(conn).Held(ctx, &api.HeldRequest{})
		return err == nil && enough(h)
	})
}

// connect returns an admin's connection to one replica. The caller closes it.
func (c *Cluster) connect(address string) *grpc.ClientConn {
	c.T.Helper()
	conn, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(c.Authority.Key(keys.Admin, Admin).Credentials(nil)))
	c.Must(err, "dial %s", address)
	return conn
}

// WaitFiles waits until a replica's disk has a job's data set, rows of its ledger, and a checkpoint.
func (c *Cluster) WaitFiles(id, job string, set *core.Set) {
	c.T.Helper()
	dir := filepath.Join(c.Dir, id)
	files := rundir.Job(dir, job)
	c.Eventually("checkpoint on "+id, func(context.Context) bool { return len(rundir.ListCheckpoints(files)) > 0 })
	c.Eventually("ledger on "+id, func(context.Context) bool {
		for _, err := range ledger.ReadRows(rundir.Ledger(files)) {
			return err == nil
		}
		return false
	})
	store, err := core.OpenStore(filepath.Join(dir, rundir.Data))
	c.Must(err, "open the data of %s", id)
	c.Eventually("data set on "+id, func(context.Context) bool {
		_, err := store.Manifest(set.Manifest.Digest())
		return err == nil && len(store.Lacking(set.Manifest)) == 0
	})
}

// WaitStopped waits until a replica has stopped by itself, and returns its error.
func (c *Cluster) WaitStopped(id string) error {
	c.T.Helper()
	p := c.Replicas[id]
	c.Eventually("end of "+id, func(context.Context) bool { return p.HasEnded() })
	delete(c.Replicas, id)
	return p.Err
}
