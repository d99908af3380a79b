package clustertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/coordinator"
	"convoy/internal/system/link"
	"convoy/internal/test/testenv"
	"convoy/ps"
	"convoy/ps/raftnode"
)

// AddReplica adds a replica to the running cluster, starts it on an empty disk, and
// returns its name.
func (c *Cluster) AddReplica() string {
	c.T.Helper()
	id := fmt.Sprintf("r%d", len(c.Members)+len(c.joined)+1)
	apiListener, raftListener := testenv.ListenReserved(c.T), testenv.ListenReserved(c.T)
	p := raftnode.Member{ID: id, Address: apiListener.Addr().String(), RaftAddress: raftListener.Addr().String()}
	c.change("add "+id, func(ctx context.Context) (*api.ClusterStatus, error) {
		return c.Client.AddReplica(ctx, id, p.Address, p.RaftAddress)
	})
	c.joined[id] = p
	c.StartReplica(c.joining(p), apiListener, raftListener)
	return id
}

// Move stops all replicas that the cluster began with, and starts each again at the
// addresses that another one had. Fresh ones of them get new addresses instead.
func (c *Cluster) Move(fresh int) {
	c.T.Helper()
	for _, p := range c.Members {
		c.StopReplica(p.ID)
	}
	before := slices.Clone(c.Members)
	for i := range c.Members {
		to := before[(i+1)%len(before)]
		if i < fresh {
			to.Address, to.RaftAddress = testenv.ReserveAddress(c.T), testenv.ReserveAddress(c.T)
		}
		apiListener, raftListener := c.Listen(to.Address), c.Listen(to.RaftAddress)
		c.Members[i].Address, c.Members[i].RaftAddress = apiListener.Addr().String(), raftListener.Addr().String()
		defer func() {
			c.StartReplica(coordinator.Config{ID: c.Members[i].ID, Members: c.Members}, apiListener, raftListener)
		}()
	}
}

// Recover has one replica go on alone. The others are dead, and their
// disks are lost unless keep is set.
func (c *Cluster) Recover(id string, keep bool) {
	c.T.Helper()
	for other := range c.Replicas {
		c.Kill(other)
		if other != id && !keep {
			c.Must(os.RemoveAll(filepath.Join(c.Dir, other)), "lose the disk of %s", other)
		}
	}
	dir := filepath.Join(c.Dir, id)
	c.Must(coordinator.WithOfflineReplica(dir, func(r *ps.OfflineReplica) error {
		if r.ReplicaID != id || len(r.Members) != len(c.Members) || r.LastLogTerm < 2 || r.LastLogIndex < 2 {
			c.T.Errorf("the folder of %s has %+v", id, r)
		}
		return r.ForceNewCluster(dir)
	}), "recover %s", id)
	c.Restart(id)
}

// SeenBy is the cluster as one replica sees it.
func (c *Cluster) SeenBy(ctx context.Context, id string) (*api.ClusterStatus, error) {
	i := slices.IndexFunc(c.Members, func(p raftnode.Member) bool { return p.ID == id })
	conn := c.connect(c.Members[i].Address)
	defer func() { c.Must(conn.Close(), "hang up") }()
	return api.NewJobsClient(conn).Cluster(ctx, &api.ClusterRequest{})
}

// joining is the configuration of a replica that joins by asking any that runs.
func (c *Cluster) joining(p raftnode.Member) coordinator.Config {
	cfg := coordinator.Config{ID: p.ID, Advertise: p.Address, Members: []raftnode.Member{p}}
	for id, running := range c.Replicas {
		if id != p.ID {
			cfg.Join = append(cfg.Join, running.server.Addr())
		}
	}
	return cfg
}

// WaitLevel waits until a replica holds the job's state about as far as the leader
// does, so that the next one may be taken away; it returns at once when the job has
// ended.
func (c *Cluster) WaitLevel(id, job string) {
	c.T.Helper()
	c.Eventually("state of "+id, func(ctx context.Context) bool {
		s, err := c.Client.Cluster(ctx)
		if err != nil {
			return false
		}
		var own, most uint64
		for _, r := range s.Replicas {
			most = max(most, r.Step)
			if r.Id == id && r.Job == job {
				own = r.Step
			}
		}
		j, err := c.Client.Status(ctx, job)
		return err == nil && (own > 0 && own+8 >= most || j.Phase.Ended())
	})
}

// RemoveReplica removes a replica from the cluster. If it runs it must stop by
// itself and say why.
func (c *Cluster) RemoveReplica(id string) {
	c.T.Helper()
	c.change("remove "+id, func(ctx context.Context) (*api.ClusterStatus, error) { return c.Client.RemoveReplica(ctx, id) })
	if c.Replicas[id] == nil {
		return
	}
	if err := c.WaitStopped(id); !errors.Is(err, ps.ErrRemovedFromCluster) {
		c.T.Errorf("removed replica %s ended with %v", id, err)
	}
}

// TransferLeader hands leadership to a replica, or with "" to any other. On a busy machine
// another election may follow, and then it asks again.
func (c *Cluster) TransferLeader(id string) {
	c.T.Helper()
	for {
		before := c.led()
		c.change("hand leadership to "+id, func(ctx context.Context) (*api.ClusterStatus, error) { return c.Client.TransferLeader(ctx, id) })
		after := c.led()
		if id == "" || after.Leader == id {
			return
		}
		if after.Term == before.Term || after.Term == before.Term+1 && before.Leader != id {
			c.T.Fatalf("%s leads, want %s", after.Leader, id)
		}
	}
}

func (c *Cluster) change(what string, do func(context.Context) (*api.ClusterStatus, error)) {
	c.T.Helper()
	ctx, _ := testenv.PatientContext(c.T)
	_, err := do(ctx)
	for err != nil && strings.HasSuffix(err.Error(), "ask again") && ctx.Err() == nil { // as after an election that took too long
		_, err = do(ctx)
	}
	c.Must(err, "%s", what)
}

// natsFor is where a replica reaches NATS.
func (c *Cluster) natsFor(id string) string {
	c.T.Helper()
	if !c.cfg.Links {
		return c.NATS.ClientURL()
	}
	l := c.links[id]
	if l == nil {
		var err error
		l, err = link.Listen("127.0.0.1:0", strings.TrimPrefix(c.NATS.ClientURL(), "nats://"), link.Options{})
		c.Must(err, "link of %s to NATS", id)
		c.links[id] = l
	}
	return "nats://" + l.Addr()
}

// CutNATS takes NATS away from a replica, and MendNATS gives it back.
func (c *Cluster) CutNATS(id string) { c.links[id].Set(func(string) link.Fate { return link.Cut }) }

// MendNATS gives a replica NATS back.
func (c *Cluster) MendNATS(id string) { c.links[id].Set(func(string) link.Fate { return link.Pass }) }

// WaitLeaderBut waits until another replica than id leads.
func (c *Cluster) WaitLeaderBut(id string) {
	c.T.Helper()
	c.Eventually("leader but "+id, func(context.Context) bool { return c.Leader() != id })
}
