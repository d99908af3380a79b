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
	"convoy/cluster/lineage"
	"convoy/internal/lists"
	"convoy/ps/raftnode"
)

// memberList knows the replicas of the cluster and calls them.
type memberList struct {
	selfID           string        // this replica's id
	clusterUID       func() string // of the cluster
	node             *raftnode.Node
	dial             func(address string) (grpc.ClientConnInterface, error)
	queryLocalStatus func(context.Context, *api.HeldRequest) (*api.HeldResponse, error) // this replica's own answer

	// cachedMembers is the membership from which the jobs' machines compute their quorum.
	// Only the loop replaces it.
	cachedMembers atomic.Pointer[[]raftnode.Member]
}

// Members returns the cluster's replicas by id, as this replica's log has them. The list
// is empty until this replica has been added to a cluster.
func (m *memberList) Members() []raftnode.Member { return *m.cachedMembers.Load() }

// readFromRaft returns the newest list that Raft has.
func (m *memberList) readFromRaft() []raftnode.Member {
	if all, known := m.node.Members(); known {
		return all
	}
	return m.Members()
}

// refresh takes the newest list and reports whether it differs. It runs in the loop.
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

// address is the gRPC address of a replica, "" for one that is not a member.
func (m *memberList) address(replicaID string) string {
	found, _ := m.find(replicaID)
	return found.Address
}

// others returns all members but this replica.
func (m *memberList) others() []raftnode.Member {
	return slices.DeleteFunc(slices.Clone(m.Members()), func(o raftnode.Member) bool { return o.ID == m.selfID })
}

// otherVoters returns the voters that could lead instead of this replica.
func (m *memberList) otherVoters() []raftnode.Member {
	return slices.DeleteFunc(m.others(), func(o raftnode.Member) bool { return !o.Voter })
}

// votersAndJoining returns the ids of the voters, and of the members that are to become voters.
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

// client returns the API of the replica at a gRPC address.
func (m *memberList) client(address string) (api.ReplicasClient, error) {
	conn, err := m.dial(address)
	if err != nil {
		return nil, err
	}
	return api.NewReplicasClient(conn), nil
}

// errWrongPeerAtAddress comes with the answer of another process at a member's address.
var errWrongPeerAtAddress = errors.New("another coordinator answers at its address")

// queryStatus asks a member, which may be this replica, for its status. It waits a second at most. Without
// an ID it asks whichever coordinator has the address.
func (m *memberList) queryStatus(ctx context.Context, o raftnode.Member, req *api.HeldRequest) (*api.HeldResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if o.ID == m.selfID {
		return m.queryLocalStatus(ctx, req)
	}
	c, err := m.client(o.Address)
	if err != nil {
		return nil, err
	}
	resp, err := c.Held(ctx, req)
	if err != nil || o.ID == "" {
		return resp, err
	}
	if resp.Replica != o.ID || lineage.Differ(resp.Uid, m.clusterUID()) {
		return resp, errWrongPeerAtAddress
	}
	return resp, nil
}

// queryStatuses asks several members at the same time. An answer is nil if there was none.
func (m *memberList) queryStatuses(ctx context.Context, list []raftnode.Member, req *api.HeldRequest) []*api.HeldResponse {
	responses := make([]*api.HeldResponse, len(list))
	var asked sync.WaitGroup
	for i, o := range list {
		asked.Go(func() {
			if resp, err := m.queryStatus(ctx, o, req); err == nil {
				responses[i] = resp
			}
		})
	}
	asked.Wait()
	return responses
}

// identifyPeer asks the coordinator at a gRPC address for its id and its cluster.
func (m *memberList) identifyPeer(ctx context.Context, address string) (id, cluster string, err error) {
	c, err := m.client(address)
	if err != nil {
		return "", "", err
	}
	resp, err := c.Held(ctx, &api.HeldRequest{})
	return resp.GetReplica(), resp.GetUid(), err
}

// memberToProto converts a member for an answer.
func memberToProto(m raftnode.Member) *api.Member {
	return &api.Member{Id: m.ID, Address: m.Address, RaftAddress: m.RaftAddress, Voter: m.Voter}
}

func memberFromProto(m *api.Member) raftnode.Member {
	return raftnode.Member{ID: m.Id, Address: m.Address, RaftAddress: m.RaftAddress, Voter: m.Voter}
}

// membersInResponse returns the members that an answer lists.
func membersInResponse(h *api.HeldResponse) []raftnode.Member {
	return lists.Map(h.GetMembers(), memberFromProto)
}
