package raftnode

import (
	"context"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/cluster/rpc"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

// An addressBook finds members whose addresses differ from those in Raft's
// configuration.
//
// Coordinators that were all restarted at other addresses cannot elect a
// leader, and only a leader can change the addresses in Raft's configuration.
// So each node also tries address hints, which come from its own settings or
// from the members' announcements. It asks the process at each address for its
// node ID and cluster ID. The set of voters does not change, and the first
// leader corrects Raft's configuration.
//
// An addressBook is safe for concurrent use. The fields above mu never change,
// and mu guards the others.
type addressBook struct {
	self                     Member
	keyRing                  *keys.Ring
	membersAnnounceAddresses bool
	clusterID                func() string
	// identifyPeer asks the coordinator at a gRPC address for its node ID and
	// cluster ID. If it is nil, members are dialled only at the addresses in
	// Raft's configuration.
	identifyPeer func(ctx context.Context, address string) (id, cluster string, err error)

	mu sync.Mutex
	// raftConfigMembers lists the members with the addresses that Raft's latest
	// configuration records, which may be outdated.
	raftConfigMembers []Member
	// addressHintsByID holds the configured or announced addresses of the other
	// members. The map is copied on write, so a reader may keep it after
	// unlocking mu.
	addressHintsByID map[string]Member
	lookupsByID      map[string]addressLookup
}

// An addressLookup is the cached result of searching for a member at its
// possible addresses. Its member field has the addresses at which the member
// answered, or is zero if the member answered at none.
type addressLookup struct {
	member    Member
	expiresAt time.Time
}

const (
	// addressLookupCacheTTL is how long a successful lookup of a member's address is
	// cached. It is short, so that a member that moves again is found soon. A
	// failed lookup is cached for a tenth of this time.
	addressLookupCacheTTL = 3 * time.Second
	// addressLookupTimeout is how long an address lookup waits for a member to
	// identify itself.
	addressLookupTimeout = time.Second
	// secondAddressGracePeriod is how much longer an address lookup waits for a
	// member's other possible address, once the member has answered at one
	// address.
	secondAddressGracePeriod = 100 * time.Millisecond
)

func newAddressBook(self Member, cfg Config, env Environment) *addressBook {
	b := &addressBook{self: self, keyRing: cfg.TLSKeyRing, membersAnnounceAddresses: cfg.MembersAnnounceAddresses, addressHintsByID: map[string]Member{}, lookupsByID: map[string]addressLookup{}, clusterID: env.ClusterID, identifyPeer: env.IdentifyPeer}
	for _, m := range cfg.InitialMembers {
		hasAddresses := m.Address != "" && m.RaftAddress != ""
		if m.ID != self.ID && hasAddresses && env.IdentifyPeer != nil {
			b.addressHintsByID[m.ID] = withVoterFlagCleared(m)
		}
	}
	return b
}

// withVoterFlagCleared returns m with Voter cleared, so that comparing two members
// compares only their IDs and addresses.
func withVoterFlagCleared(m Member) Member {
	m.Voter = false
	return m
}

// setRaftConfigMembers stores the member list of Raft's latest configuration in
// the address book.
func (b *addressBook) setRaftConfigMembers(members []Member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.raftConfigMembers = members
}

func (b *addressBook) getRaftConfigMembers() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.raftConfigMembers
}

func (b *addressBook) getAddressHints() map[string]Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addressHintsByID
}

// RecordAnnouncedAddress records the addresses that another member has announced as its own.
// The node uses these addresses only after the member has identified itself
// there.
func (n *Node) RecordAnnouncedAddress(m Member) {
	b := n.addressBook
	b.mu.Lock()
	defer b.mu.Unlock()
	m = withVoterFlagCleared(m)
	if m.ID != b.self.ID && b.addressHintsByID[m.ID] != m {
		b.addressHintsByID = maps.Clone(b.addressHintsByID)
		b.addressHintsByID[m.ID] = m
		delete(b.lookupsByID, m.ID)
	}
}

// withCurrentAddress returns the member m with its configured or announced
// addresses, if the last lookup found the member there. Otherwise it returns m
// unchanged.
func (b *addressBook) withCurrentAddress(m Member) Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	if hint, known := b.addressHintsByID[m.ID]; known && b.lookupsByID[m.ID].member == hint {
		hint.Voter = m.Voter
		return hint
	}
	return m
}

// dialMember opens a Raft connection to the member that Raft's configuration
// lists under the address to. Members may have swapped addresses. So if an
// address could belong to another member, dialMember first asks the process
// there for its ID: a process that is mistaken for two members would vote
// twice.
func (b *addressBook) dialMember(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	raftAddress := memberFromServer(raft.Server{Address: to}).RaftAddress
	if b.identifyPeer == nil {
		return dialNode(context.Background(), b.keyRing, raftAddress, timeout)
	}
	startedAt, m := time.Now(), b.memberAtRaftConfigAddress(to)
	if addresses, unambiguous := b.candidateAddresses(m); m.ID != "" && !unambiguous {
		found := b.locateMember(m.ID, addresses)
		if found.ID == "" {
			return nil, fmt.Errorf("coordinator %s is not where the cluster's log has it, at %s: %s", m.ID, m.Address, AddressChangeAdvice(b.membersAnnounceAddresses))
		}
		raftAddress = found.RaftAddress
	}
	conn, err := dialNode(context.Background(), b.keyRing, raftAddress, timeout-time.Since(startedAt))
	if err != nil {
		return nil, err
	}
	return memberBoundConn{conn, b, to, m.ID}, nil
}

// AddressChangeAdvice returns instructions for an operator whose coordinators cannot
// find each other after an address change. membersAnnounceAddresses says whether the members
// announce their addresses (--join) or use a fixed list (--peers).
func AddressChangeAdvice(membersAnnounceAddresses bool) string {
	if membersAnnounceAddresses {
		return "restart each coordinator that has moved, with the present address of another one in --join"
	}
	return "start all coordinators with the present addresses in --peers"
}

// A memberBoundConn is a Raft connection that is bound to one member ID. Raft pools
// connections by address, so it would reuse the connection for another member
// if the configuration gave the address to that member. Write fails in that
// case.
type memberBoundConn struct {
	net.Conn
	addressBook       *addressBook
	raftConfigAddress raft.ServerAddress
	memberID          string
}

func (c memberBoundConn) Write(b []byte) (int, error) {
	if id := c.addressBook.memberAtRaftConfigAddress(c.raftConfigAddress).ID; id != c.memberID {
		return 0, fmt.Errorf("the connection leads to coordinator %q, and the log has %q at %s", c.memberID, id, c.raftConfigAddress)
	}
	return c.Conn.Write(b)
}

// memberAtRaftConfigAddress returns the member that Raft's configuration lists
// under address, with Voter cleared. It returns the zero Member if no member
// has that address.
func (b *addressBook) memberAtRaftConfigAddress(address raft.ServerAddress) Member {
	for _, m := range b.getRaftConfigMembers() {
		if m.serverAddress() == address {
			return withVoterFlagCleared(m)
		}
	}
	return Member{}
}

// candidateAddresses returns the addresses at which the member m may be
// listening: the one in Raft's configuration, and the configured or announced
// one. unambiguous is true if there is only one candidate, and no other member
// claims m's Raft address.
func (b *addressBook) candidateAddresses(m Member) (all []Member, unambiguous bool) {
	// A node dials its own address when it sends itself TimeoutNow to start
	// an election.
	if m.ID == b.self.ID {
		return []Member{m}, true
	}
	hints := b.getAddressHints()
	hint, known := hints[m.ID]
	taken := m.RaftAddress == b.self.RaftAddress
	for id, o := range hints {
		taken = taken || id != m.ID && o.RaftAddress == m.RaftAddress
	}
	if m.RaftAddress != b.self.RaftAddress {
		all = append(all, m)
	}
	if known && hint != m {
		all = append(all, hint)
	}
	return all, !taken && len(all) == 1
}

// locateMember returns the entry of candidates at which the member with the
// given ID answers, or the zero Member if it answers at none. It queries the
// addresses concurrently and caches the result. If the member answers at
// several addresses, the address from the previous lookup wins.
func (b *addressBook) locateMember(id string, candidates []Member) Member {
	b.mu.Lock()
	last := b.lookupsByID[id]
	b.mu.Unlock()
	if time.Now().Before(last.expiresAt) {
		return last.member
	}
	if i := slices.Index(candidates, last.member); i > 0 {
		slices.Reverse(candidates)
	}
	ctx, cancel := context.WithTimeout(context.Background(), addressLookupTimeout)
	defer cancel()
	responded := make([]bool, len(candidates))
	var lookups sync.WaitGroup
	for i, at := range candidates {
		lookups.Go(func() {
			if responded[i] = b.respondsAtAddress(ctx, at); responded[i] {
				time.AfterFunc(secondAddressGracePeriod, cancel)
			}
		})
	}
	lookups.Wait()
	lookup := addressLookup{expiresAt: time.Now().Add(addressLookupCacheTTL / 10)}
	if i := slices.Index(responded, true); i >= 0 {
		lookup = addressLookup{candidates[i], time.Now().Add(addressLookupCacheTTL)}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lookupsByID[id] = lookup
	return lookup.member
}

// respondsAtAddress reports whether the process at m's gRPC address identifies
// itself as the member m of this cluster. An empty cluster ID matches, because a
// coordinator that has not heard from a leader may not know its cluster.
func (b *addressBook) respondsAtAddress(ctx context.Context, m Member) bool {
	id, cluster, err := b.identifyPeer(ctx, m.Address)
	return err == nil && id == m.ID && !rpc.AreKnownAndDifferentClusterIDs(cluster, b.clusterID())
}

// WatchAddressChanges polls for members whose addresses have changed, until ctx ends.
// In each round it calls onMoved for every member that answers at its
// configured or announced address while Raft's configuration has another one.
// It returns at once if the node has no such addresses and expects no
// announcements.
func (n *Node) WatchAddressChanges(ctx context.Context, onMoved func(Member)) {
	b := n.addressBook
	for b.membersAnnounceAddresses || len(b.getAddressHints()) > 0 {
		for _, m := range b.getRaftConfigMembers() {
			hint, known := b.getAddressHints()[m.ID]
			if !known || hint == withVoterFlagCleared(m) {
				continue
			}
			if addresses, _ := b.candidateAddresses(withVoterFlagCleared(m)); b.locateMember(m.ID, addresses) == hint {
				onMoved(hint)
			}
		}
		if !sleep.ForTick(ctx, sleep.IdleTick) {
			return
		}
	}
}

// ConfigUpdatesForMovedMember returns the member records that the leader must write, in order,
// to give the member moved its new addresses in Raft's configuration. Raft
// rejects duplicate addresses. So if another member is still listed at the new
// address, the first record gives that member a placeholder address, provided
// that an address hint or an announcement can locate it again.
func (n *Node) ConfigUpdatesForMovedMember(moved Member) (records []Member) {
	b := n.addressBook
	for _, m := range b.getRaftConfigMembers() {
		_, hasHint := b.getAddressHints()[m.ID]
		canBeFoundAgain := hasHint || b.membersAnnounceAddresses
		occupiesNewAddress := m.ID != moved.ID && m.serverAddress() == moved.serverAddress()
		if occupiesNewAddress && canBeFoundAgain {
			records = append(records, Member{ID: m.ID, Address: m.ID + "-moved", RaftAddress: m.ID + "-moved", Voter: m.Voter})
		}
	}
	for _, m := range b.getRaftConfigMembers() {
		if m.ID == moved.ID && !m.HasSameIDAndAddresses(moved) {
			moved.Voter = m.Voter
			records = append(records, moved)
		}
	}
	return records
}
