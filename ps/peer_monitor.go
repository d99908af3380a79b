package ps

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/lineage"
	"convoy/internal/system/coalesce"
	"convoy/internal/system/logs"
	"convoy/keys"
	"convoy/ps/raftnode"
)

const (
	peerPingInterval = 10 * time.Second // while all members reach each other
	// peerUnreachableTimeout is how long a running member may stay out of another's reach. A restart takes
	// less: a call in progress, gRPC's pause between connections, and the pause between two rounds.
	peerUnreachableTimeout = 4 * time.Second
	maxPeerAddressHints    = 64
)

// peerMonitor greets the other members, and so knows which of them this replica cannot reach.
//
// With raftnode.Config.Announces, a greeting and its answer also say where both sides are. If a member is
// missing, this replica greets each address that it has heard of. So members that have all moved
// find each other if each knows one other's address.
type peerMonitor struct {
	cfg            Config
	node           *raftnode.Node
	members        *memberList
	leadership     *leadership
	startedAt      time.Time
	rateLimitedLog *zap.Logger

	mu                   sync.Mutex
	peerAddressHints     map[string]bool              // addresses that others have named
	pingFailuresByMember map[string]pingFailureStreak // by member
	lastContactByMember  map[string]peerContact       // by member
}

// pingFailureStreak is a time in which all greetings at an address have failed.
type pingFailureStreak struct {
	address                       string
	firstFailureAt, lastFailureAt time.Time
}

// peerContact says that a member runs, and where it takes itself to be.
type peerContact struct {
	advertisedAddress string
	receivedAt        time.Time
}

func newPeerMonitor(cfg Config, node *raftnode.Node, members *memberList, l *leadership) *peerMonitor {
	return &peerMonitor{
		cfg: cfg, node: node, members: members, leadership: l, startedAt: time.Now(), rateLimitedLog: logs.Seldom(cfg.Log, warningRepeatInterval),
		peerAddressHints: map[string]bool{}, pingFailuresByMember: map[string]pingFailureStreak{}, lastContactByMember: map[string]peerContact{},
	}
}

// run returns an error if the cluster has continued without this replica, or nil when ctx ends.
func (p *peerMonitor) run(ctx context.Context) error {
	var pinged []raftnode.Member
	var lastPingAt time.Time
	for allReachable := false; ; {
		leader, _, _ := p.leadership.Leader()
		members := p.members.Members()
		clusterIsStable := allReachable && leader != "" && slices.Equal(members, pinged)
		if !clusterIsStable || time.Since(lastPingAt) >= peerPingInterval {
			responses := p.pingAll(ctx, p.addressesToPing(members, allReachable))
			if err := p.checkClusterNotSuperseded(members, responses); err != nil {
				return err
			}
			pinged, lastPingAt, allReachable = members, time.Now(), p.handlePingResponses(members, responses)
		}
		if !coalesce.Sleep(ctx, coalesce.Period) {
			return nil
		}
	}
}

// addressesToPing returns the addresses to greet.
func (p *peerMonitor) addressesToPing(members []raftnode.Member, allReachable bool) []string {
	var all []string
	for _, m := range members { // another member may have taken this one's earlier address
		all = append(all, m.Address)
	}
	if p.cfg.Raft.Announces && !allReachable {
		p.mu.Lock()
		all = slices.Concat(all, p.cfg.Join, slices.Collect(maps.Keys(p.peerAddressHints)))
		p.mu.Unlock()
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(a string) bool { return a == "" || a == p.node.Self().Address })
}

// pingAll returns the answers by address.
func (p *peerMonitor) pingAll(ctx context.Context, addresses []string) map[string]*api.HeldResponse {
	var list []raftnode.Member
	for _, address := range addresses {
		list = append(list, raftnode.Member{Address: address})
	}
	responses := map[string]*api.HeldResponse{}
	for i, h := range p.members.queryStatuses(ctx, list, &api.HeldRequest{From: memberToProto(p.node.Self()), Uid: p.members.clusterUID()}) {
		if h != nil && h.Replica != p.cfg.ID {
			responses[addresses[i]] = h
		}
	}
	return responses
}

// checkClusterNotSuperseded returns an error if a later generation of this cluster runs at a member's address.
// The members that it has left out could otherwise form a second cluster. A trial of a backup at
// another address stops nothing.
func (p *peerMonitor) checkClusterNotSuperseded(members []raftnode.Member, responses map[string]*api.HeldResponse) error {
	if p.node.Newcomer() || p.cfg.Raft.Seed != nil { // arrival compares the backups of a restore
		return nil
	}
	for _, m := range members {
		if h := responses[m.Address]; h.GetLeader() != "" && lineage.Replaces(h.Uid, p.members.clusterUID()) {
			return supersededClusterError(h.Replica, m.Address)
		}
	}
	return nil
}

// handlePingResponses handles the answers of a round. It reports whether all members and this replica reach each
// other.
func (p *peerMonitor) handlePingResponses(members []raftnode.Member, responses map[string]*api.HeldResponse) (allReachable bool) {
	maps.DeleteFunc(responses, func(_ string, h *api.HeldResponse) bool { return lineage.Differ(h.Uid, p.members.clusterUID()) })
	allReachable = len(members) > 0
	for _, h := range responses {
		p.recordContact(h.Self, h.Members)
		if ms, fails := h.UnreachedMs[p.cfg.ID]; fails {
			allReachable = false
			if min(time.Duration(ms)*time.Millisecond, time.Since(p.startedAt)) >= peerUnreachableTimeout {
				p.rateLimitedLog.Warn("this coordinator is out of reach", zap.String("text", unreachablePeerMessage(h.Replica, p.node.Self().Address)))
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	silent := map[string]pingFailureStreak{}
	for _, m := range members {
		if m.ID == p.cfg.ID || responses[m.Address].GetReplica() == m.ID {
			continue
		}
		s := p.pingFailuresByMember[m.ID]
		if s.address != m.Address {
			s = pingFailureStreak{address: m.Address, firstFailureAt: time.Now()}
		}
		s.lastFailureAt = time.Now()
		silent[m.ID] = s
	}
	p.pingFailuresByMember = silent
	for _, h := range responses {
		if s, fails := silent[h.Replica]; fails && min(s.lastFailureAt.Sub(s.firstFailureAt), peerUptime(h)) >= peerUnreachableTimeout {
			p.rateLimitedLog.Warn("another coordinator is out of reach", zap.String("peer", h.Replica), zap.String("text", unreachablePeerMessage(p.cfg.ID, cmp.Or(h.GetSelf().GetAddress(), s.address))))
		}
	}
	return allReachable && len(silent) == 0
}

// recordContact notes that a coordinator of this cluster runs, and where it and the others are said to be.
func (p *peerMonitor) recordContact(from *api.Member, others []*api.Member) {
	if _, is := p.members.find(from.GetId()); is && p.cfg.Raft.Announces {
		p.node.Announced(memberFromProto(from))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, is := p.members.find(from.GetId()); is {
		p.lastContactByMember[from.Id] = peerContact{from.Address, time.Now()}
	}
	if len(p.peerAddressHints) > maxPeerAddressHints {
		clear(p.peerAddressHints)
	}
	for _, m := range append(slices.Clip(others), from) {
		p.peerAddressHints[m.GetAddress()] = true
	}
}

// handlePing takes the greeting in a request, if it has one, and adds to the answer what a greeter and
// the cluster's status need.
func (p *peerMonitor) handlePing(ctx context.Context, req *api.HeldRequest, resp *api.HeldResponse) {
	genuine := p.cfg.Raft.Keys == nil || keys.PeerOf(ctx).Identity == keys.Identity{Role: keys.Coordinator, Name: req.From.GetId()}
	if req.From != nil && genuine && !lineage.Differ(req.Uid, p.members.clusterUID()) {
		p.recordContact(req.From, nil)
	}
	resp.Self, resp.RunningMs, resp.UnreachedMs = memberToProto(p.node.Self()), uint64(time.Since(p.startedAt).Milliseconds()), map[string]uint64{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, s := range p.pingFailuresByMember {
		resp.UnreachedMs[id] = uint64(s.lastFailureAt.Sub(s.firstFailureAt).Milliseconds())
	}
}

// addressIfAliveButUnreachable returns where a member takes itself to be, if it runs although this replica has not
// reached it for a time. Otherwise it returns "".
func (p *peerMonitor) addressIfAliveButUnreachable(replicaID string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, r := p.pingFailuresByMember[replicaID], p.lastContactByMember[replicaID]
	if r.receivedAt.After(s.firstFailureAt) && time.Since(r.receivedAt) < peerUnreachableTimeout && s.lastFailureAt.Sub(s.firstFailureAt) >= peerUnreachableTimeout {
		return r.advertisedAddress
	}
	return ""
}

// peerUptime is 0 for an earlier release.
func peerUptime(h *api.HeldResponse) time.Duration {
	return time.Duration(h.RunningMs) * time.Millisecond
}

// unreachablePeerMessage describes a running coordinator that others cannot call.
func unreachablePeerMessage(callerIDs, address string) string {
	return fmt.Sprintf("runs, but %s cannot reach it at %s: open that port in the firewall, or restart it with --advertise and an address that the others reach", callerIDs, address)
}
