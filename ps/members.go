package ps

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/internal/cluster/rpc"
	"convoy/internal/lists"
	"convoy/ps/raftnode"
)

// memberList caches the cluster's Raft membership, and makes gRPC status calls
// to the members. Only the event loop updates the cache, and any goroutine may
// read it.
type memberList struct {
	// selfID is the ID of this replica.
	selfID string
	// clusterUID returns the cluster's unique ID, or "" while this replica does
	// not know it.
	clusterUID func() string
	node       *raftnode.Node
	dial       func(address string) (grpc.ClientConnInterface, error)
	// queryLocalStatus answers a status request that is addressed to this
	// replica itself, without a network call.
	queryLocalStatus func(context.Context, *api.HeldRequest) (*api.HeldResponse, error)

	// cachedMembers is the Raft membership from which the jobs' state machines
	// compute their quorum. Only the event loop replaces it.
	cachedMembers atomic.Pointer[[]raftnode.Member]
}

// Members returns the cluster's replicas, sorted by ID, according to this
// replica's Raft log. The list is empty until this replica has been added to a
// cluster.
func (m *memberList) Members() []raftnode.Member { return *m.cachedMembers.Load() }

// readFromRaft returns the members in Raft's latest configuration, which may be
// newer than the cached list. After the Raft node has stopped, it returns the
// cached list.
func (m *memberList) readFromRaft() []raftnode.Member {
	if all, known := m.node.Members(); known {
		return all
	}
	return m.Members()
}

// refresh replaces the cached member list with Raft's latest configuration, and
// reports whether the list has changed. It runs on the event loop.
func (m *memberList) refresh() (changed bool) {
	now := m.readFromRaft()
	changed = !slices.Equal(now, m.Members())
	m.cachedMembers.Store(&now)
	return changed
}

func (m *memberList) find(replicaID string) (raftnode.Member, bool) {
	all := m.Members()
	if i := slices.IndexFunc(all, func(m raftnode.Member) bool { return m.ID == replicaID }); i >= 0 {
		return all[i], true
	}
	return raftnode.Member{}, false
}

// address returns a replica's gRPC address, or "" if the replica is not a
// cluster member.
func (m *memberList) address(replicaID string) string {
	found, _ := m.find(replicaID)
	return found.Address
}

// others returns all cluster members except this replica.
func (m *memberList) others() []raftnode.Member {
	return slices.DeleteFunc(slices.Clone(m.Members()), func(o raftnode.Member) bool { return o.ID == m.selfID })
}

// otherVoters returns the Raft voters except this replica.
func (m *memberList) otherVoters() []raftnode.Member {
	return slices.DeleteFunc(m.others(), func(o raftnode.Member) bool { return !o.Voter })
}

// votersAndJoining returns the IDs of the Raft voters, and the IDs of the
// non-voters, which are still catching up before their promotion.
func (m *memberList) votersAndJoining() (voters, joining []string) {
	for _, o := range m.Members() {
		if o.Voter {
			voters = append(voters, o.ID)
		} else {
			joining = append(joining, o.ID)
		}
	}
	return voters, joining
}

// client returns a gRPC client for the replica at address.
func (m *memberList) client(address string) (api.ReplicasClient, error) {
	conn, err := m.dial(address)
	if err != nil {
		return nil, err
	}
	return api.NewReplicasClient(conn), nil
}

// errWrongPeerAtAddress means that the process at a member's address answered
// with a different replica ID or cluster UID. queryStatus returns it together
// with that process's response.
var errWrongPeerAtAddress = errors.New("another coordinator answers at its address")

// queryStatus asks a member, which may be this replica, for its status,
// with a timeout of one second. If member.ID is empty, it accepts a response from
// any coordinator at member.Address. Otherwise a response from another replica or
// cluster gives errWrongPeerAtAddress.
func (m *memberList) queryStatus(ctx context.Context, member raftnode.Member, req *api.HeldRequest) (*api.HeldResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if member.ID == m.selfID {
		return m.queryLocalStatus(ctx, req)
	}
	c, err := m.client(member.Address)
	if err != nil {
		return nil, err
	}
	resp, err := c.Held(ctx, req)
	if err != nil || member.ID == "" {
		return resp, err
	}
	if resp.Replica != member.ID || rpc.AreKnownAndDifferentClusterIDs(resp.Uid, m.clusterUID()) {
		return resp, errWrongPeerAtAddress
	}
	return resp, nil
}

// queryStatuses asks the given members for their status, concurrently. It
// returns the responses in the order of members, with nil for each call that
// failed.
func (m *memberList) queryStatuses(ctx context.Context, members []raftnode.Member, req *api.HeldRequest) []*api.HeldResponse {
	responses := make([]*api.HeldResponse, len(members))
	var asked sync.WaitGroup
	for i, o := range members {
		asked.Go(func() {
			if resp, err := m.queryStatus(ctx, o, req); err == nil {
				responses[i] = resp
			}
		})
	}
	asked.Wait()
	return responses
}

// identifyPeer asks the coordinator at a gRPC address for its replica ID and
// its cluster's UID.
func (m *memberList) identifyPeer(ctx context.Context, address string) (id, cluster string, err error) {
	c, err := m.client(address)
	if err != nil {
		return "", "", err
	}
	resp, err := c.Held(ctx, &api.HeldRequest{})
	return resp.GetReplica(), resp.GetUid(), err
}

func memberToProto(m raftnode.Member) *api.Member {
	return &api.Member{Id: m.ID, Address: m.Address, RaftAddress: m.RaftAddress, Voter: m.Voter}
}

func memberFromProto(m *api.Member) raftnode.Member {
	return raftnode.Member{ID: m.Id, Address: m.Address, RaftAddress: m.RaftAddress, Voter: m.Voter}
}

// membersInResponse returns the cluster members that another replica lists in
// its status response. resp may be nil.
func membersInResponse(resp *api.HeldResponse) []raftnode.Member {
	return lists.Map(resp.GetMembers(), memberFromProto)
}
