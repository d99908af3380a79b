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
	"convoy/internal/cluster/rpc"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/keys"
	"convoy/ps/raftnode"
)

const (
	// peerPingInterval is the time between two rounds of pings to the other
	// replicas while the cluster is healthy. While a member is unreachable or
	// there is no leader, the rounds follow each other after sleep.IdleTick.
	peerPingInterval = 10 * time.Second
	// peerUnreachableTimeout is how long pings to a running replica must fail
	// before the replica is reported as unreachable. It is longer than the gap
	// that a mere restart causes: one call in progress, gRPC's reconnect
	// backoff, and the pause between two rounds of pings.
	peerUnreachableTimeout = 4 * time.Second
	// maxPeerAddressHints limits how many addresses a replica remembers from
	// its peers' pings, so that obsolete addresses do not accumulate. A larger
	// set is cleared.
	maxPeerAddressHints = 64
)

// peerMonitor pings the other cluster members over gRPC, and so learns which
// members this replica cannot reach. It is safe for concurrent use: mu guards
// its maps.
//
// If the Raft node is configured to announce addresses, each ping and its
// response also carry the sender's current addresses. While a member is
// unreachable, this replica pings every address that it has heard of. So even
// if all members have moved, they find each other as long as each knows the
// address of one other member.
type peerMonitor struct {
	cfg            Config
	node           *raftnode.Node
	members        *memberList
	leadership     *leadership
	startedAt      time.Time
	rateLimitedLog *zap.Logger

	mu sync.Mutex
	// peerAddressHints is the set of gRPC addresses that other replicas have
	// mentioned in pings and responses. The monitor tries them when it searches
	// for a member that has moved.
	peerAddressHints map[string]bool
	// pingFailuresByMember has, by replica ID, the current run of failed pings
	// to each member that did not answer the last round.
	pingFailuresByMember map[string]pingFailureStreak
	// lastContactByMember has, by replica ID, the latest ping or ping response
	// that this replica received from each member.
	lastContactByMember map[string]peerContact
}

// pingFailureStreak is a period in which all pings to a member at one address
// have failed.
type pingFailureStreak struct {
	address                       string
	firstFailureAt, lastFailureAt time.Time
}

// peerContact records the latest ping or ping response from a member. It proves
// that the member was running at that time, and has the address that the member
// advertises.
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

// run pings the other members periodically. It returns an error that wraps
// ErrRemovedFromCluster if the cluster was recovered or restored without this replica, and
// returns nil when ctx ends.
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
		if !sleep.ForTick(ctx, sleep.IdleTick) {
			return nil
		}
	}
}

// addressesToPing returns the gRPC addresses of the members, without this
// replica's current address. If addresses are announced and some member is
// unreachable, it adds the configured join addresses and the addresses that
// peers have mentioned.
func (p *peerMonitor) addressesToPing(members []raftnode.Member, allReachable bool) []string {
	var all []string
	// Include the address that Raft has for this replica: if this replica
	// has moved, another member may be using that address.
	for _, m := range members {
		all = append(all, m.Address)
	}
	if p.cfg.Raft.MembersAnnounceAddresses && !allReachable {
		p.mu.Lock()
		all = slices.Concat(all, p.cfg.JoinAddresses, slices.Collect(maps.Keys(p.peerAddressHints)))
		p.mu.Unlock()
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(a string) bool { return a == "" || a == p.node.Self().Address })
}

// pingAll pings the addresses concurrently, and returns the responses by
// address. It omits failed calls, and responses from this replica itself.
func (p *peerMonitor) pingAll(ctx context.Context, addresses []string) map[string]*api.HeldResponse {
	var list []raftnode.Member
	for _, address := range addresses {
		list = append(list, raftnode.Member{Address: address})
	}
	responses := map[string]*api.HeldResponse{}
	for i, h := range p.members.queryStatuses(ctx, list, &api.HeldRequest{From: memberToProto(p.node.Self()), Uid: p.members.clusterUID()}) {
		if h != nil && h.Replica != p.cfg.ReplicaID {
			responses[addresses[i]] = h
		}
	}
	return responses
}

// checkClusterNotSuperseded returns an error if a successor of this cluster,
// created by a disaster recovery or a restore from backup, runs at a member's
// address. This replica must then stop, because the members that the successor
// left out could otherwise form a second cluster. A test restore at an address
// that belongs to no member has no effect.
func (p *peerMonitor) checkClusterNotSuperseded(members []raftnode.Member, responses map[string]*api.HeldResponse) error {
	// Skip the check for a replica that is joining or was just restored
	// from a backup. The bootstrapper checks that such a replica is in the
	// right cluster.
	if p.node.IsJoining() || p.cfg.Raft.InitialFSMSnapshot != nil {
		return nil
	}
	for _, m := range members {
		if h := responses[m.Address]; h.GetLeader() != "" && rpc.IsLaterGeneration(h.Uid, p.members.clusterUID()) {
			return supersededClusterError(h.Replica, m.Address)
		}
	}
	return nil
}

// handlePingResponses updates the contact and failure records from one round of
// pings, and logs a warning for lasting failures in either direction. It
// reports whether this replica reaches every member and every member reaches
// this replica.
func (p *peerMonitor) handlePingResponses(members []raftnode.Member, responses map[string]*api.HeldResponse) (allReachable bool) {
	maps.DeleteFunc(responses, func(_ string, h *api.HeldResponse) bool {
		return rpc.AreKnownAndDifferentClusterIDs(h.Uid, p.members.clusterUID())
	})
	allReachable = len(members) > 0
	for _, h := range responses {
		p.recordContact(h.Self, h.Members)
		if ms, fails := h.UnreachedMs[p.cfg.ReplicaID]; fails {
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
		if m.ID == p.cfg.ReplicaID || responses[m.Address].GetReplica() == m.ID {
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
			p.rateLimitedLog.Warn("another coordinator is out of reach", zap.String("peer", h.Replica), zap.String("text", unreachablePeerMessage(p.cfg.ReplicaID, cmp.Or(h.GetSelf().GetAddress(), s.address))))
		}
	}
	return allReachable && len(silent) == 0
}

// recordContact records that the coordinator from is running, and at which
// address. It also keeps the addresses of from and others as hints for finding
// members that have moved.
func (p *peerMonitor) recordContact(from *api.Member, others []*api.Member) {
	if _, is := p.members.find(from.GetId()); is && p.cfg.Raft.MembersAnnounceAddresses {
		p.node.RecordAnnouncedAddress(memberFromProto(from))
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

// handlePing handles the ping part of a status request. It records the sender's
// address if the sender is an authenticated coordinator of this cluster. It
// always adds to resp this replica's addresses, its uptime, and how long it has
// failed to reach each unreachable member.
func (p *peerMonitor) handlePing(ctx context.Context, req *api.HeldRequest, resp *api.HeldResponse) {
	genuine := p.cfg.Raft.TLSKeyRing == nil || keys.PeerOf(ctx).Identity == keys.Identity{Role: keys.Coordinator, Name: req.From.GetId()}
	if req.From != nil && genuine && !rpc.AreKnownAndDifferentClusterIDs(req.Uid, p.members.clusterUID()) {
		p.recordContact(req.From, nil)
	}
	resp.Self, resp.RunningMs, resp.UnreachedMs = memberToProto(p.node.Self()), uint64(time.Since(p.startedAt).Milliseconds()), map[string]uint64{}
	p.mu.Lock()
	defer p.mu.Unlock()
	for id, s := range p.pingFailuresByMember {
		resp.UnreachedMs[id] = uint64(s.lastFailureAt.Sub(s.firstFailureAt).Milliseconds())
	}
}

// addressIfAliveButUnreachable detects one-way connectivity. It returns a
// member's advertised address if the member has contacted this replica
// recently, although this replica's pings to the member have failed for
// peerUnreachableTimeout. Otherwise it returns "".
func (p *peerMonitor) addressIfAliveButUnreachable(replicaID string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, r := p.pingFailuresByMember[replicaID], p.lastContactByMember[replicaID]
	if r.receivedAt.After(s.firstFailureAt) && time.Since(r.receivedAt) < peerUnreachableTimeout && s.lastFailureAt.Sub(s.firstFailureAt) >= peerUnreachableTimeout {
		return r.advertisedAddress
	}
	return ""
}

// peerUptime returns how long the replica that sent a status response has been
// running.
func peerUptime(h *api.HeldResponse) time.Duration {
	return time.Duration(h.RunningMs) * time.Millisecond
}

// unreachablePeerMessage returns the operator's message for a running
// coordinator that the replicas callerIDs cannot reach at address.
func unreachablePeerMessage(callerIDs, address string) string {
	return fmt.Sprintf("runs, but %s cannot reach it at %s: open that port in the firewall, or restart it with --advertise and an address that the others reach", callerIDs, address)
}
