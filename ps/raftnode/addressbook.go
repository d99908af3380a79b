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

	"convoy/cluster/lineage"
	"convoy/internal/system/coalesce"
	"convoy/keys"
)

// addressBook finds members that are not where the log has them.
//
// Coordinators that were all restarted at other addresses cannot elect a leader, and only
// a leader can change the addresses in the log. So each node also looks for the others
// where its configuration has them or where they have announced themselves, and asks the
// process there for its id and its cluster. The voters do not change, and the first leader
// corrects the log.
type addressBook struct {
	self            Member
	keys            *keys.Ring
	membersAnnounce bool
	clusterID       func() string
	identifyPeer    func(ctx context.Context, address string) (id, cluster string, err error) // nil: there are only the log's addresses

	mu            sync.Mutex
	loggedMembers []Member          // as the log has them
	addressHints  map[string]Member // where the other members are said to be, by id; replaced as a whole
	lookupsByID   map[string]addressLookup
}

// addressLookup is where a member answered; the zero Member means nowhere.
type addressLookup struct {
	member    Member
	expiresAt time.Time
}

const (
	lookupCacheTTL    = 3 * time.Second        // an answer counts, short enough for a member that moves again
	lookupTimeout     = time.Second            // for an answer
	lookupGracePeriod = 100 * time.Millisecond // for the other address, once one has answered
)

func newAddressBook(self Member, cfg Config, env Host) *addressBook {
	b := &addressBook{self: self, keys: cfg.Keys, membersAnnounce: cfg.Announces, addressHints: map[string]Member{}, lookupsByID: map[string]addressLookup{}, clusterID: env.Cluster, identifyPeer: env.Identify}
	for _, m := range cfg.Members {
		if m.ID != self.ID && m.Address != "" && m.RaftAddress != "" && env.Identify != nil {
			b.addressHints[m.ID] = withoutVote(m)
		}
	}
	return b
}

// withoutVote returns a member's record without its vote: where it is.
func withoutVote(m Member) Member {
	m.Voter = false
	return m
}

// setLoggedMembers takes the members as the log has them.
func (b *addressBook) setLoggedMembers(members []Member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.loggedMembers = members
}

func (b *addressBook) getLoggedMembers() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.loggedMembers
}

func (b *addressBook) getAddressHints() map[string]Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addressHints
}

// Announced takes the addresses that another member has named as its own. They count once it answers
// there.
func (n *Node) Announced(m Member) {
	b := n.addressBook
	b.mu.Lock()
	defer b.mu.Unlock()
	if m = withoutVote(m); m.ID != b.self.ID && b.addressHints[m.ID] != m {
		b.addressHints = maps.Clone(b.addressHints)
		b.addressHints[m.ID] = m
		delete(b.lookupsByID, m.ID)
	}
}

// withCurrentAddress returns a member of the log with the addresses where it answered last.
func (b *addressBook) withCurrentAddress(m Member) Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	if hint, known := b.addressHints[m.ID]; known && b.lookupsByID[m.ID].member == hint {
		hint.Voter = m.Voter
		return hint
	}
	return m
}

// dialMember connects to the Raft of the member that the log has at an address. Members may
// have swapped their addresses. So where an address could belong to another one, dial
// asks who is there: a process that is taken for two members would vote twice.
func (b *addressBook) dialMember(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	raftAddress := memberFromServer(raft.Server{Address: to}).RaftAddress
	if b.identifyPeer == nil {
		return dialNode(context.Background(), b.keys, raftAddress, timeout)
	}
	startedAt, m := time.Now(), b.memberLoggedAt(to)
	if addresses, unambiguous := b.candidateAddresses(m); m.ID != "" && !unambiguous {
		found := b.locateMember(m.ID, addresses)
		if found.ID == "" {
			return nil, fmt.Errorf("coordinator %s is not where the cluster's log has it, at %s: %s", m.ID, m.Address, MovedAdvice(b.membersAnnounce))
		}
		raftAddress = found.RaftAddress
	} else if m.ID != b.self.ID && b.isAddressTakenByOther(m) {
		return nil, fmt.Errorf("the coordinator at %s has another name or cluster than %s, which the cluster's log has there: stop the one that should not run", m.Address, m.ID)
	}
	conn, err := dialNode(context.Background(), b.keys, raftAddress, timeout-time.Since(startedAt))
	if err != nil {
		return nil, err
	}
	return memberConn{conn, b, to, m.ID}, nil
}

// MovedAdvice says how members find each other after their addresses have changed.
func MovedAdvice(announces bool) string {
	if announces {
		return "restart each coordinator that has moved, with the present address of another one in --join"
	}
	return "start all coordinators with the present addresses in --peers"
}

// memberConn is a connection to a member. Raft keeps connections by address. It would use
// this one for another member once the log has that one at the address.
type memberConn struct {
	net.Conn
	book          *addressBook
	loggedAddress raft.ServerAddress
	memberID      string
}

func (c memberConn) Write(b []byte) (int, error) {
	if id := c.book.memberLoggedAt(c.loggedAddress).ID; id != c.memberID {
		return 0, fmt.Errorf("the connection leads to coordinator %q, and the log has %q at %s", c.memberID, id, c.loggedAddress)
	}
	return c.Conn.Write(b)
}

// memberLoggedAt is where the member is that the log has at an address; the zero Member without
// one.
func (b *addressBook) memberLoggedAt(address raft.ServerAddress) Member {
	for _, m := range b.getLoggedMembers() {
		if m.serverAddress() == address {
			return withoutVote(m)
		}
	}
	return Member{}
}

// candidateAddresses returns where a member of the log may be, and whether that is sure.
func (b *addressBook) candidateAddresses(m Member) (all []Member, unambiguous bool) {
	if m.ID == b.self.ID { // which asks itself to stand for election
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

// locateMember asks at a member's places who is there, unless that is known. The zero Member
// means that it is at none of them. If it answers at several, it stays at the last one.
func (b *addressBook) locateMember(id string, addresses []Member) Member {
	b.mu.Lock()
	last := b.lookupsByID[id]
	b.mu.Unlock()
	if time.Now().Before(last.expiresAt) {
		return last.member
	}
	if i := slices.Index(addresses, last.member); i > 0 {
		slices.Reverse(addresses)
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	responded := make([]bool, len(addresses))
	var lookups sync.WaitGroup
	for i, at := range addresses {
		lookups.Go(func() {
			if responded[i] = b.respondsAtAddress(ctx, at); responded[i] {
				time.AfterFunc(lookupGracePeriod, cancel)
			}
		})
	}
	lookups.Wait()
	lookup := addressLookup{expiresAt: time.Now().Add(lookupCacheTTL / 10)}
	if i := slices.Index(responded, true); i >= 0 {
		lookup = addressLookup{addresses[i], time.Now().Add(lookupCacheTTL)}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.lookupsByID[id] = lookup
	return lookup.member
}

// respondsAtAddress reports whether a member of this cluster answers at its address.
func (b *addressBook) respondsAtAddress(ctx context.Context, m Member) bool {
	id, cluster, err := b.identifyPeer(ctx, m.Address)
	return err == nil && b.matchesIdentity(m, id, cluster)
}

// matchesIdentity reports whether m gave an answer. A coordinator that has not heard of a leader
// may not know its cluster.
func (b *addressBook) matchesIdentity(m Member, id, cluster string) bool {
	return id == m.ID && !lineage.Differ(cluster, b.clusterID())
}

// isAddressTakenByOther reports whether another process answers at a member's address, such as a
// coordinator that was recovered without this one: see Stopped.Reset. Silence proves
// nothing. It is for earlier releases, which do not read the labels of calls.
func (b *addressBook) isAddressTakenByOther(m Member) bool {
	if m.Address == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*lookupGracePeriod)
	defer cancel()
	id, cluster, err := b.identifyPeer(ctx, m.Address)
	return err == nil && !b.matchesIdentity(m, id, cluster)
}

// FollowMoved calls moved with each member that answers at its configured address while
// the log has it at another one, again and again until ctx ends.
func (n *Node) FollowMoved(ctx context.Context, onMoved func(Member)) {
	b := n.addressBook
	for b.membersAnnounce || len(b.getAddressHints()) > 0 {
		for _, m := range b.getLoggedMembers() {
			hint, known := b.getAddressHints()[m.ID]
			if !known || hint == withoutVote(m) {
				continue
			}
			if addresses, _ := b.candidateAddresses(withoutVote(m)); b.locateMember(m.ID, addresses) == hint {
				onMoved(hint)
			}
		}
		if !coalesce.Sleep(ctx, coalesce.Period) {
			return
		}
	}
}

// Corrections returns the records to write, in this order, so that the log has a member at
// its present addresses. Raft takes no address twice. So if members have swapped theirs,
// one of them first gets an unused address. That needs a way to find it again.
func (n *Node) Corrections(moved Member) (records []Member) {
	b := n.addressBook
	for _, m := range b.getLoggedMembers() {
		if _, known := b.getAddressHints()[m.ID]; (known || b.membersAnnounce) && m.ID != moved.ID && m.serverAddress() == moved.serverAddress() {
			records = append(records, Member{ID: m.ID, Address: m.ID + "-moved", RaftAddress: m.ID + "-moved", Voter: m.Voter})
		}
	}
	for _, m := range b.getLoggedMembers() {
		if m.ID == moved.ID && !m.IsAt(moved) {
			moved.Voter = m.Voter
			records = append(records, moved)
		}
	}
	return records
}
