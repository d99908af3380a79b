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
	greetEvery = 10 * time.Second // while all members reach each other
	// unreachedAfter is how long a running member may stay out of another's reach. A restart takes
	// less: a call in progress, gRPC's pause between connections, and the pause between two rounds.
	unreachedAfter = 4 * time.Second
	mostHints      = 64
)

// neighbours greets the other members, and so knows which of them this replica cannot reach.
//
// With raftnode.Config.Announces, a greeting and its answer also say where both sides are. If a member is
// missing, this replica greets each address that it has heard of. So members that have all moved
// find each other if each knows one other's address.
type neighbours struct {
	cfg        Config
	node       *raftnode.Node
	members    *members
	leadership *leadership
	started    time.Time
	seldom     *zap.Logger

	mu      sync.Mutex
	hints   map[string]bool    // addresses that others have named
	silent  map[string]silence // by member
	running map[string]sign    // by member
}

// silence is a time in which all greetings at an address have failed.
type silence struct {
	address     string
	first, last time.Time
}

// sign says that a member runs, and where it takes itself to be.
type sign struct {
	address string
	at      time.Time
}

func newNeighbours(cfg Config, node *raftnode.Node, members *members, l *leadership) *neighbours {
	return &neighbours{
		cfg: cfg, node: node, members: members, leadership: l, started: time.Now(), seldom: logs.Seldom(cfg.Log, remindEvery),
		hints: map[string]bool{}, silent: map[string]silence{}, running: map[string]sign{},
	}
}

// run returns an error if the cluster has continued without this replica, or nil when ctx ends.
func (n *neighbours) run(ctx context.Context) error {
	var greeted []raftnode.Member
	var last time.Time
	for settled := false; ; {
		leader, _, _ := n.leadership.Leader()
		if members := n.members.Members(); !settled || leader == "" || !slices.Equal(members, greeted) || time.Since(last) >= greetEvery {
			answers := n.greet(ctx, n.places(members, settled))
			if err := n.checkSuccessors(members, answers); err != nil {
				return err
			}
			greeted, last, settled = members, time.Now(), n.take(members, answers)
		}
		if !coalesce.Sleep(ctx, coalesce.Period) {
			return nil
		}
	}
}

// places returns the addresses to greet.
func (n *neighbours) places(members []raftnode.Member, settled bool) []string {
	var all []string
	for _, m := range members { // another member may have taken this one's earlier address
		all = append(all, m.Address)
	}
	if n.cfg.Raft.Announces && !settled {
		n.mu.Lock()
		all = slices.Concat(all, n.cfg.Join, slices.Collect(maps.Keys(n.hints)))
		n.mu.Unlock()
	}
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(a string) bool { return a == "" || a == n.node.Self().Address })
}

// greet returns the answers by address.
func (n *neighbours) greet(ctx context.Context, addresses []string) map[string]*api.HeldResponse {
	var list []raftnode.Member
	for _, address := range addresses {
		list = append(list, raftnode.Member{Address: address})
	}
	answers := map[string]*api.HeldResponse{}
	for i, h := range n.members.askAll(ctx, list, &api.HeldRequest{From: memberRecord(n.node.Self()), Uid: n.members.uid()}) {
		if h != nil && h.Replica != n.cfg.ID {
			answers[addresses[i]] = h
		}
	}
	return answers
}

// checkSuccessors returns an error if a later generation of this cluster runs at a member's address.
// The members that it has left out could otherwise form a second cluster. A trial of a backup at
// another address stops nothing.
func (n *neighbours) checkSuccessors(members []raftnode.Member, answers map[string]*api.HeldResponse) error {
	if n.node.Newcomer() || n.cfg.Raft.Seed != nil { // arrival compares the backups of a restore
		return nil
	}
	for _, m := range members {
		if h := answers[m.Address]; h.GetLeader() != "" && lineage.Replaces(h.Uid, n.members.uid()) {
			return leftOut(h.Replica, m.Address)
		}
	}
	return nil
}

// take handles the answers of a round. It reports whether all members and this replica reach each
// other.
func (n *neighbours) take(members []raftnode.Member, answers map[string]*api.HeldResponse) (settled bool) {
	maps.DeleteFunc(answers, func(_ string, h *api.HeldResponse) bool { return lineage.Differ(h.Uid, n.members.uid()) })
	settled = len(members) > 0
	for _, h := range answers {
		n.hear(h.Self, h.Members)
		if ms, fails := h.UnreachedMs[n.cfg.ID]; fails {
			settled = false
			if min(time.Duration(ms)*time.Millisecond, time.Since(n.started)) >= unreachedAfter {
				n.seldom.Warn("this coordinator is out of reach", zap.String("text", outOfReach(h.Replica, n.node.Self().Address)))
			}
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	silent := map[string]silence{}
	for _, m := range members {
		if m.ID == n.cfg.ID || answers[m.Address].GetReplica() == m.ID {
			continue
		}
		s := n.silent[m.ID]
		if s.address != m.Address {
			s = silence{address: m.Address, first: time.Now()}
		}
		s.last = time.Now()
		silent[m.ID] = s
	}
	n.silent = silent
	for _, h := range answers {
		if s, fails := silent[h.Replica]; fails && min(s.last.Sub(s.first), runningFor(h)) >= unreachedAfter {
			n.seldom.Warn("another coordinator is out of reach", zap.String("peer", h.Replica), zap.String("text", outOfReach(n.cfg.ID, cmp.Or(h.GetSelf().GetAddress(), s.address))))
		}
	}
	return settled && len(silent) == 0
}

// hear notes that a coordinator of this cluster runs, and where it and the others are said to be.
func (n *neighbours) hear(from *api.Member, others []*api.Member) {
	if _, is := n.members.find(from.GetId()); is && n.cfg.Raft.Announces {
		n.node.Announced(memberFrom(from))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, is := n.members.find(from.GetId()); is {
		n.running[from.Id] = sign{from.Address, time.Now()}
	}
	if len(n.hints) > mostHints {
		clear(n.hints)
	}
	for _, m := range append(slices.Clip(others), from) {
		n.hints[m.GetAddress()] = true
	}
}

// answer takes the greeting in a request, if it has one, and adds to the answer what a greeter and
// the cluster's status need.
func (n *neighbours) answer(ctx context.Context, req *api.HeldRequest, answer *api.HeldResponse) {
	genuine := n.cfg.Raft.Keys == nil || keys.PeerOf(ctx).Identity == keys.Identity{Role: keys.Coordinator, Name: req.From.GetId()}
	if req.From != nil && genuine && !lineage.Differ(req.Uid, n.members.uid()) {
		n.hear(req.From, nil)
	}
	answer.Self, answer.RunningMs, answer.UnreachedMs = memberRecord(n.node.Self()), uint64(time.Since(n.started).Milliseconds()), map[string]uint64{}
	n.mu.Lock()
	defer n.mu.Unlock()
	for id, s := range n.silent {
		answer.UnreachedMs[id] = uint64(s.last.Sub(s.first).Milliseconds())
	}
}

// heardOf returns where a member takes itself to be, if it runs although this replica has not
// reached it for a time. Otherwise it returns "".
func (n *neighbours) heardOf(id string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	s, r := n.silent[id], n.running[id]
	if r.at.After(s.first) && time.Since(r.at) < unreachedAfter && s.last.Sub(s.first) >= unreachedAfter {
		return r.address
	}
	return ""
}

// runningFor is 0 for an earlier release.
func runningFor(h *api.HeldResponse) time.Duration {
	return time.Duration(h.RunningMs) * time.Millisecond
}

// outOfReach describes a running coordinator that others cannot call.
func outOfReach(by, address string) string {
	return fmt.Sprintf("runs, but %s cannot reach it at %s: open that port in the firewall, or restart it with --advertise and an address that the others reach", by, address)
}
