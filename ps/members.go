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

// members knows the replicas of the cluster and calls them.
type members struct {
	self string        // this replica's id
	uid  func() string // of the cluster
	node *raftnode.Node
	dial func(address string) (grpc.ClientConnInterface, error)
	held func(context.Context, *api.HeldRequest) (*api.HeldResponse, error) // this replica's own answer

	// list is the membership from which the jobs' machines compute their quorum.
	// Only the loop replaces it.
	list atomic.Pointer[[]raftnode.Member]
}

// Members returns the cluster's replicas by id, as this replica's log has them. The list
// is empty until this replica has been added to a cluster.
func (m *members) Members() []raftnode.Member { return *m.list.Load() }

// read returns the newest list that Raft has.
func (m *members) read() []raftnode.Member {
	if all, known := m.node.Members(); known {
		return all
	}
	return m.Members()
}

// refresh takes the newest list and reports whether it differs. It runs in the loop.
func (m *members) refresh() (changed bool) {
	now := m.read()
	changed = !slices.Equal(now, m.Members())
	m.list.Store(&now)
	return changed
}

func (m *members) find(id string) (raftnode.Member, bool) {
	all := m.Members()
	if i := slices.IndexFunc(all, func(m raftnode.Member) bool { return m.ID == id }); i >= 0 {
		return all[i], true
	}
	return raftnode.Member{}, false
}

// address is the gRPC address of a replica, "" for one that is not a member.
func (m *members) address(id string) string {
	found, _ := m.find(id)
	return found.Address
}

// others returns all members but this replica.
func (m *members) others() []raftnode.Member {
	return slices.DeleteFunc(slices.Clone(m.Members()), func(o raftnode.Member) bool { return o.ID == m.self })
}

// otherVoters returns the voters that could lead instead of this replica.
func (m *members) otherVoters() []raftnode.Member {
	return slices.DeleteFunc(m.others(), func(o raftnode.Member) bool { return !o.Voter })
}

// byVote returns the ids of the voters, and of the members that are to become voters.
func (m *members) byVote() (voters, joining []string) {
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
func (m *members) client(address string) (api.ReplicasClient, error) {
	conn, err := m.dial(address)
	if err != nil {
		return nil, err
	}
	return api.NewReplicasClient(conn), nil
}

// errNotTheMember comes with the answer of another process at a member's address.
var errNotTheMember = errors.New("another coordinator answers at its address")

// ask asks a member, which may be this replica, for its status. It waits a second at most. Without
// an ID it asks whichever coordinator has the address.
func (m *members) ask(ctx context.Context, o raftnode.Member, req *api.HeldRequest) (*api.HeldResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if o.ID == m.self {
		return m.held(ctx, req)
	}
	c, err := m.client(o.Address)
	if err != nil {
		return nil, err
	}
	answer, err := c.Held(ctx, req)
	if err == nil && o.ID != "" && (answer.Replica != o.ID || lineage.Differ(answer.Uid, m.uid())) {
		err = errNotTheMember
	}
	return answer, err
}

// askAll asks several members at the same time. An answer is nil if there was none.
func (m *members) askAll(ctx context.Context, list []raftnode.Member, req *api.HeldRequest) []*api.HeldResponse {
	answers := make([]*api.HeldResponse, len(list))
	var asked sync.WaitGroup
	for i, o := range list {
		asked.Go(func() {
			if answer, err := m.ask(ctx, o, req); err == nil {
				answers[i] = answer
			}
		})
	}
	asked.Wait()
	return answers
}

// identify asks the coordinator at a gRPC address for its id and its cluster.
func (m *members) identify(ctx context.Context, address string) (id, cluster string, err error) {
	c, err := m.client(address)
	if err != nil {
		return "", "", err
	}
	answer, err := c.Held(ctx, &api.HeldRequest{})
	return answer.GetReplica(), answer.GetUid(), err
}

// memberRecord converts a member for an answer.
func memberRecord(m raftnode.Member) *api.Member {
	return &api.Member{Id: m.ID, Address: m.Address, RaftAddress: m.RaftAddress, Voter: m.Voter}
}

func memberFrom(m *api.Member) raftnode.Member {
	return raftnode.Member{ID: m.Id, Address: m.Address, RaftAddress: m.RaftAddress, Voter: m.Voter}
}

// membersOf returns the members that an answer lists.
func membersOf(h *api.HeldResponse) []raftnode.Member { return lists.Map(h.GetMembers(), memberFrom) }
