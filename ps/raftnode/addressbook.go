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
	self      Member
	keys      *keys.Ring
	announces bool
	cluster   func() string
	identify  func(ctx context.Context, address string) (id, cluster string, err error) // nil: there are only the log's addresses

	mu         sync.Mutex
	log        []Member          // as the log has them
	configured map[string]Member // where the other members are said to be, by id; replaced as a whole
	found      map[string]found
}

// found is where a member answered; the zero Member means nowhere.
type found struct {
	at    Member
	until time.Time
}

const (
	foundFor  = 3 * time.Second        // an answer counts, short enough for a member that moves again
	lookLimit = time.Second            // for an answer
	lookGrace = 100 * time.Millisecond // for the other address, once one has answered
)

func newAddressBook(self Member, cfg Config, host Host) *addressBook {
	b := &addressBook{self: self, keys: cfg.Keys, announces: cfg.Announces, configured: map[string]Member{}, found: map[string]found{}, cluster: host.Cluster, identify: host.Identify}
	for _, m := range cfg.Members {
		if m.ID != self.ID && m.Address != "" && m.RaftAddress != "" && host.Identify != nil {
			b.configured[m.ID] = addressOf(m)
		}
	}
	return b
}

// addressOf returns a member's record without its vote: where it is.
func addressOf(m Member) Member {
	m.Voter = false
	return m
}

// note takes the members as the log has them.
func (b *addressBook) note(log []Member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.log = log
}

func (b *addressBook) members() []Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.log
}

func (b *addressBook) said() map[string]Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.configured
}

// Announced takes the addresses that another member has named as its own. They count once it answers
// there.
func (n *Node) Announced(m Member) {
	b := n.addresses
	b.mu.Lock()
	defer b.mu.Unlock()
	if m = addressOf(m); m.ID != b.self.ID && b.configured[m.ID] != m {
		b.configured = maps.Clone(b.configured)
		b.configured[m.ID] = m
		delete(b.found, m.ID)
	}
}

// current returns a member of the log with the addresses where it answered last.
func (b *addressBook) current(m Member) Member {
	b.mu.Lock()
	defer b.mu.Unlock()
	if other, known := b.configured[m.ID]; known && b.found[m.ID].at == other {
		other.Voter = m.Voter
		return other
	}
	return m
}

// dial connects to the Raft of the member that the log has at an address. Members may
// have swapped their addresses. So where an address could belong to another one, dial
// asks who is there: a process that is taken for two members would vote twice.
func (b *addressBook) dial(to raft.ServerAddress, limit time.Duration) (net.Conn, error) {
	at := memberOf(raft.Server{Address: to}).RaftAddress
	if b.identify == nil {
		return dialNode(context.Background(), b.keys, at, limit)
	}
	begun, m := time.Now(), b.loggedAt(to)
	if addresses, sure := b.addresses(m); m.ID != "" && !sure {
		found := b.look(m.ID, addresses)
		if found.ID == "" {
			return nil, fmt.Errorf("coordinator %s is not where the cluster's log has it, at %s: %s", m.ID, m.Address, MovedAdvice(b.announces))
		}
		at = found.RaftAddress
	} else if m.ID != b.self.ID && b.isAnother(m) {
		return nil, fmt.Errorf("the coordinator at %s has another name or cluster than %s, which the cluster's log has there: stop the one that should not run", m.Address, m.ID)
	}
	conn, err := dialNode(context.Background(), b.keys, at, limit-time.Since(begun))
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
	book *addressBook
	to   raft.ServerAddress
	id   string
}

func (c memberConn) Write(b []byte) (int, error) {
	if id := c.book.loggedAt(c.to).ID; id != c.id {
		return 0, fmt.Errorf("the connection leads to coordinator %q, and the log has %q at %s", c.id, id, c.to)
	}
	return c.Conn.Write(b)
}

// loggedAt is where the member is that the log has at an address; the zero Member without
// one.
func (b *addressBook) loggedAt(address raft.ServerAddress) Member {
	for _, m := range b.members() {
		if m.logged() == address {
			return addressOf(m)
		}
	}
	return Member{}
}

// addresses returns where a member of the log may be, and whether that is sure.
func (b *addressBook) addresses(m Member) (all []Member, sure bool) {
	if m.ID == b.self.ID { // which asks itself to stand for election
		return []Member{m}, true
	}
	said := b.said()
	other, known := said[m.ID]
	taken := m.RaftAddress == b.self.RaftAddress
	for id, o := range said {
		taken = taken || id != m.ID && o.RaftAddress == m.RaftAddress
	}
	if m.RaftAddress != b.self.RaftAddress {
		all = append(all, m)
	}
	if known && other != m {
		all = append(all, other)
	}
	return all, !taken && len(all) == 1
}

// look asks at a member's places who is there, unless that is known. The zero Member
// means that it is at none of them. If it answers at several, it stays at the last one.
func (b *addressBook) look(id string, addresses []Member) Member {
	b.mu.Lock()
	last := b.found[id]
	b.mu.Unlock()
	if time.Now().Before(last.until) {
		return last.at
	}
	if i := slices.Index(addresses, last.at); i > 0 {
		slices.Reverse(addresses)
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookLimit)
	defer cancel()
	is := make([]bool, len(addresses))
	var asked sync.WaitGroup
	for i, at := range addresses {
		asked.Go(func() {
			if is[i] = b.isAt(ctx, at); is[i] {
				time.AfterFunc(lookGrace, cancel)
			}
		})
	}
	asked.Wait()
	now := found{until: time.Now().Add(foundFor / 10)}
	if i := slices.Index(is, true); i >= 0 {
		now = found{addresses[i], time.Now().Add(foundFor)}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.found[id] = now
	return now.at
}

// isAt reports whether a member of this cluster answers at its address.
func (b *addressBook) isAt(ctx context.Context, m Member) bool {
	id, cluster, err := b.identify(ctx, m.Address)
	return err == nil && b.isMember(m, id, cluster)
}

// isMember reports whether m gave an answer. A coordinator that has not heard of a leader
// may not know its cluster.
func (b *addressBook) isMember(m Member, id, cluster string) bool {
	return id == m.ID && !lineage.Differ(cluster, b.cluster())
}

// isAnother reports whether another process answers at a member's address, such as a
// coordinator that was recovered without this one: see Stopped.Reset. Silence proves
// nothing. It is for earlier releases, which do not read the labels of calls.
func (b *addressBook) isAnother(m Member) bool {
	if m.Address == "" {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*lookGrace)
	defer cancel()
	id, cluster, err := b.identify(ctx, m.Address)
	return err == nil && !b.isMember(m, id, cluster)
}

// FollowMoved calls moved with each member that answers at its configured address while
// the log has it at another one, again and again until ctx ends.
func (n *Node) FollowMoved(ctx context.Context, moved func(Member)) {
	b := n.addresses
	for b.announces || len(b.said()) > 0 {
		for _, m := range b.members() {
			other, known := b.said()[m.ID]
			if !known || other == addressOf(m) {
				continue
			}
			if addresses, _ := b.addresses(addressOf(m)); b.look(m.ID, addresses) == other {
				moved(other)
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
func (n *Node) Corrections(now Member) (records []Member) {
	b := n.addresses
	for _, m := range b.members() {
		if _, known := b.said()[m.ID]; (known || b.announces) && m.ID != now.ID && m.logged() == now.logged() {
			records = append(records, Member{ID: m.ID, Address: m.ID + "-moved", RaftAddress: m.ID + "-moved", Voter: m.Voter})
		}
	}
	for _, m := range b.members() {
		if m.ID == now.ID && !m.IsAt(now) {
			now.Voter = m.Voter
			records = append(records, now)
		}
	}
	return records
}
