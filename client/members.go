package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"convoy/api"
)

const (
	// learnEvery is how often a client that is in use asks for the cluster's
	// members, and learnTimeout how long that may take.
	learnEvery, learnTimeout = 10 * time.Second, time.Second
	// mostReplicas bounds the connections that a client keeps: a cluster has a
	// handful of replicas, and few are replaced while a client runs.
	mostReplicas = 64
)

// replicas are those known now: first the ones that Dial was given.
func (c *Client) replicas() []replica { return *c.known.Load() }

// use replaces the known replicas by those at addresses, and connects to new ones.
func (c *Client) use(addresses []string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var list []replica
	for _, address := range addresses {
		r, ok := c.conns[address]
		if !ok {
			if c.closed || len(c.conns) >= mostReplicas {
				continue
			}
			conn, err := c.connect(address)
			if err != nil {
				return err
			}
			r = replica{address, conn, services{api.NewJobsClient(conn), api.NewExperimentsClient(conn), api.NewOperationsClient(conn)}}
			c.conns[address] = r
		}
		list = append(list, r)
	}
	c.known.Store(&list)
	return nil
}

// learn adds the members that a replica reports. The addresses given to Dial stay: if the
// client reaches the cluster through other addresses than its own, only they work.
func (c *Client) learn(members []*api.Member) {
	list := slices.Clone(c.named)
	for _, m := range members {
		if m.GetAddress() != "" && !slices.Contains(list, m.GetAddress()) {
			list = append(list, m.GetAddress())
		}
	}
	_ = c.use(list) // an address that is none cannot be used, and the others can
}

// learnNowAndThen asks the replica that just answered for the other members.
func (c *Client) learnNowAndThen(ctx context.Context, r replica) {
	c.mu.Lock()
	due := time.Since(c.learned) >= learnEvery
	if due {
		c.learned = time.Now()
	}
	c.mu.Unlock()
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, learnTimeout)
	defer cancel()
	if answer, err := api.NewReplicasClient(r.conn).Held(ctx, &api.HeldRequest{}); err == nil {
		c.learn(answer.GetMembers())
	}
}

// KeepUp looks for new coordinators until ctx ends. Run it if you use Connections for long.
func (c *Client) KeepUp(ctx context.Context) {
	for pause := time.NewTicker(learnEvery); ; {
		for _, r := range c.replicas() {
			one, cancel := context.WithTimeout(ctx, learnTimeout)
			answer, err := api.NewReplicasClient(r.conn).Held(one, &api.HeldRequest{})
			cancel()
			if err == nil {
				c.learn(answer.GetMembers())
				break
			}
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			return
		}
	}
}

// Cluster returns the status of the cluster.
func (c *Client) Cluster(ctx context.Context) (*api.ClusterStatus, error) {
	return c.cluster(ctx, c.timeout, func(ctx context.Context, jobs services) (*api.ClusterStatus, error) {
		return jobs.Cluster(ctx, &api.ClusterRequest{})
	})
}

// changeTimeout is how long a change of the cluster may take at least: a leader
// that goes hands over first.
const changeTimeout = 30 * time.Second

// AddReplica adds a coordinator to the cluster. It votes once it is ready.
func (c *Client) AddReplica(ctx context.Context, id, address, raftAddress string) (*api.ClusterStatus, error) {
	return c.cluster(ctx, max(changeTimeout, c.timeout), func(ctx context.Context, jobs services) (*api.ClusterStatus, error) {
		return jobs.AddReplica(ctx, &api.AddReplicaRequest{Id: id, Address: address, RaftAddress: raftAddress})
	})
}

// RemoveReplica removes a coordinator from the cluster.
func (c *Client) RemoveReplica(ctx context.Context, id string) (*api.ClusterStatus, error) {
	return c.cluster(ctx, max(changeTimeout, c.timeout), func(ctx context.Context, jobs services) (*api.ClusterStatus, error) {
		return jobs.RemoveReplica(ctx, &api.RemoveReplicaRequest{Id: id})
	})
}

// TransferLeader transfers leadership to the coordinator id, or to the most suitable one if id
// is "".
func (c *Client) TransferLeader(ctx context.Context, id string) (*api.ClusterStatus, error) {
	now, err := c.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	if now.GetLeader() == "" {
		return nil, fmt.Errorf("the cluster has no leader to take over from: see `coordinator cluster status`, and ask again")
	}
	request := &api.TransferLeaderRequest{Id: id}
	if id == "" { // a repeated call must not move leadership twice
		request.From = now.GetLeader()
	}
	return c.cluster(ctx, max(changeTimeout, c.timeout), func(ctx context.Context, jobs services) (*api.ClusterStatus, error) {
		return jobs.TransferLeader(ctx, request)
	})
}

// cluster makes a call that answers with the cluster's status, and learns from it.
func (c *Client) cluster(ctx context.Context, limit time.Duration, do func(context.Context, services) (*api.ClusterStatus, error)) (*api.ClusterStatus, error) {
	var s *api.ClusterStatus
	err := c.call(ctx, limit, func(ctx context.Context, jobs services) (err error) {
		s, err = do(ctx, jobs)
		return err
	})
	var members []*api.Member
	for _, r := range s.GetReplicas() {
		members = append(members, &api.Member{Address: r.GetAddress()})
	}
	if err == nil {
		c.learn(members)
	}
	return s, err
}
