package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/lists"
)

const (
	// learnEvery is how often a client that is in use asks for the cluster's
	// members, and learnTimeout how long that may take.
	learnEvery, learnTimeout = 10 * time.Second, time.Second
	// mostReplicas bounds the connections that a client keeps: a cluster has a
	// handful of replicas, and few are replaced while a client runs.
	mostReplicas = 64
)

// replicas returns the known replicas, first the ones that Dial was given.
func (c *Client) replicas() []replica { return *c.known.Load() }

// Known returns the addresses that Dial was given, and then those that the client has learned.
func (c *Client) Known() []string {
	return lists.Map(c.replicas(), func(r replica) string { return r.address })
}

// Members returns the coordinators' own addresses, as the client has last heard them.
func (c *Client) Members() []string {
	if own := c.members.Load(); own != nil {
		return slices.Clone(*own)
	}
	return nil
}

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
			var err error
			if r, err = c.connect(address); err != nil {
				return err
			}
			c.conns[address] = r
		}
		list = append(list, r)
	}
	c.known.Store(&list)
	return nil
}

// learn adds the members that a replica reports. The addresses given to Dial stay: if the
// client reaches the cluster through other addresses than its own, only they work.
// It reports whether the answer was from the client's cluster.
func learn[M interface{ GetAddress() string }](c *Client, uid string, members []M) bool {
	if !c.identity.accept(uid) {
		return false
	}
	list, own := slices.Clone(c.named), []string{}
	for _, m := range members {
		if !strings.Contains(m.GetAddress(), ":") { // the coordinator of `train` has no address
			continue
		}
		own = append(own, m.GetAddress())
		if !slices.Contains(list, m.GetAddress()) {
			list = append(list, m.GetAddress())
		}
	}
	c.members.Store(&own)
	_ = c.use(list) // an invalid address cannot be used, and the others can
	return true
}

// learnNowAndThen asks the replica that just answered for the other members.
func (c *Client) learnNowAndThen(ctx context.Context, r replica) {
	c.mu.Lock()
	due := time.Since(c.learned) >= learnEvery
	if due {
		c.learned = time.Now()
	}
	c.mu.Unlock()
	if due {
		c.learnFrom(ctx, r)
	}
}

// learnFrom asks a replica for the members, and reports whether it answered.
func (c *Client) learnFrom(ctx context.Context, r replica) bool {
	ctx, cancel := context.WithTimeout(ctx, learnTimeout)
	defer cancel()
	answer, err := r.Held(ctx, &api.HeldRequest{})
	return err == nil && learn(c, answer.GetUid(), answer.GetMembers())
}

// Learn asks a coordinator for the cluster's identity and members. It needs no leader.
func (c *Client) Learn(ctx context.Context) error {
	return c.ask(ctx, c.timeout, func(ctx context.Context, r replica) error {
		answer, err := r.Held(ctx, &api.HeldRequest{})
		if err == nil && !learn(c, answer.GetUid(), answer.GetMembers()) {
			return status.Errorf(codes.Unavailable, "coordinator %s does not have the log of this key's cluster", answer.GetReplica())
		}
		return err
	})
}

// checkRelease returns an error if a coordinator is older than the previous release. Such a coordinator
// would accept a submission, and ignore the parts that it does not know.
func (c *Client) checkRelease(ctx context.Context) error {
	answer, err := call(ctx, c, c.timeout, replica.Held, &api.HeldRequest{})
	if answer.IsTooOld() {
		return errTooOld
	}
	if _, answered := errors.AsType[*Error](err); answered {
		return nil // the submission gets the same refusal, in its own words
	}
	return err
}

// KeepUp discovers new coordinators until ctx ends. Long-running users of Connections
// should run it.
func (c *Client) KeepUp(ctx context.Context) {
	every(ctx, learnEvery, func() {
		for _, r := range c.replicas() {
			if c.learnFrom(ctx, r) {
				break
			}
		}
	})
}

// every calls do immediately and then at each interval, until ctx ends.
func every(ctx context.Context, interval time.Duration, do func()) {
	for ticks := time.Tick(interval); ; {
		do()
		select {
		case <-ticks:
		case <-ctx.Done():
			return
		}
	}
}

// Cluster returns the status of the cluster.
func (c *Client) Cluster(ctx context.Context) (*api.ClusterStatus, error) {
	return c.learnStatus(call(ctx, c, c.timeout, replica.Cluster, &api.ClusterRequest{}))
}

// changeTimeout is how long a change of the cluster may take at least: a leader
// that leaves hands over first.
const changeTimeout = 30 * time.Second

// AddReplica adds a coordinator to the cluster. It votes once it is ready.
func (c *Client) AddReplica(ctx context.Context, id, address, raftAddress string) (*api.ClusterStatus, error) {
	return c.learnStatus(call(ctx, c, max(changeTimeout, c.timeout), replica.AddReplica, &api.AddReplicaRequest{Id: id, Address: address, RaftAddress: raftAddress}))
}

// RemoveReplica removes a coordinator from the cluster.
func (c *Client) RemoveReplica(ctx context.Context, id string) (*api.ClusterStatus, error) {
	return c.learnStatus(call(ctx, c, max(changeTimeout, c.timeout), replica.RemoveReplica, &api.RemoveReplicaRequest{Id: id}))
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
	return c.learnStatus(call(ctx, c, max(changeTimeout, c.timeout), replica.TransferLeader, request))
}

// learnStatus passes on the result of a call, and learns the members from it.
func (c *Client) learnStatus(s *api.ClusterStatus, err error) (*api.ClusterStatus, error) {
	if err == nil {
		learn(c, cmp.Or(s.GetUid(), c.Identity()), s.GetReplicas()) // a coordinator without an address for Raft names none
	}
	return s, err
}

// Health returns nil once a coordinator reports that it is serving: it knows a leader, votes, and
// holds the running jobs' states. If one answers and does not serve, the error says why.
func (c *Client) Health(ctx context.Context) error {
	var unready string
	err := c.ask(ctx, c.timeout, func(ctx context.Context, r replica) error {
		answer, err := grpc_health_v1.NewHealthClient(r.conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		if err != nil || answer.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING {
			return err
		}
		why := "is stopping"
		switch h, err := r.Held(ctx, &api.HeldRequest{}); {
		case status.Code(err) == codes.Unauthenticated:
			why = "tells only its owner why"
		case ctx.Err() != nil && unready != "":
			return ctx.Err()
		case h.GetUnready() != "":
			why = h.Unready
		}
		unready = fmt.Sprintf("the coordinator at %s does not serve: it %s", r.address, why)
		return status.Error(codes.Unavailable, "it says that it does not serve")
	})
	if e, is := errors.AsType[*UnreachableError](err); is {
		e.unready = unready
	}
	return err
}
