package ps

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/sleep"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// bootstrapper brings a replica that started without a log into its cluster. protocol.Bootstrap decides
// how.
type bootstrapper struct {
	cfg      Config
	node     *raftnode.Node
	members  *memberList
	identity *identityFile
	policy   protocol.Bootstrap

	waitReason atomic.Pointer[string] // what it waits for; nil for nothing

	// Only run's goroutine accesses these fields.
	peerIDByAddress  map[string]string // the ids of other coordinators by address; "" for an unknown one
	lastLoggedReason string            // what the log says that it waits for
	lastLoggedAt     time.Time
}

const (
	minBootstrapPollInterval = 50 * time.Millisecond // between two polls at least
	bootstrapWarningDelay    = 2 * time.Second       // a start may wait this long without a warning
	warningRepeatInterval    = time.Minute
	// A poll counts at most this long as listening: a process that was suspended could not hear
	// its peers.
	maxBootstrapListenTimePerPoll = protocol.BootstrapListenTime / 4
	replaceMemberTimeout          = 15 * time.Second // for two changes of members
)

// OtherBackup is the error of a restored folder whose leader began with another state.
func OtherBackup(leader, dir string) error {
	return fmt.Errorf("the leader %s did not begin with the backup in %s: stop all coordinators, restore the same file into a new folder on each, and start them with the same --peers", leader, dir)
}

// describeWaitReason says what a replica without a log waits for, "" for nothing.
func (b *bootstrapper) describeWaitReason() string {
	if !b.node.Newcomer() {
		return ""
	}
	if why := b.waitReason.Load(); why != nil {
		return *why
	}
	return "lacks " + raftnode.LacksLog
}

// run returns once the replica has founded a cluster or has its cluster's log, or when ctx ends.
func (b *bootstrapper) run(ctx context.Context) error {
	b.peerIDByAddress = map[string]string{}
	for _, address := range b.cfg.Join {
		b.peerIDByAddress[address] = ""
	}
	b.addPeers(b.cfg.Raft.Members)
	var d protocol.BootstrapDecision
	var running, listened time.Duration
	for started := time.Now(); b.node.Newcomer() && ctx.Err() == nil; {
		now := time.Since(started)
		running, listened = now, listened+min(now-running, maxBootstrapListenTimePerPoll)
		b.addPeers(b.members.readFromRaft())
		peers, pollErr := b.pollPeers(ctx, d.Action == protocol.BootstrapConfirmLeader)
		d = b.policy.Decide(listened, b.node.LogState(), peers)
		switch d.Action {
		case protocol.BootstrapNewCluster:
			return b.bootstrapNewCluster(ctx)
		case protocol.BootstrapFollow:
			return b.joinCluster(ctx, d.Leader)
		case protocol.BootstrapReplaceMember:
			pollErr = b.removeAndReAddSelf(ctx, d)
		case protocol.BootstrapWrongCluster:
			if b.policy.Restored {
				return OtherBackup(d.Leader.Replica, b.cfg.Dir)
			}
		}
		b.recordWaitReason(d.WaitReason, pollErr, running)
		sleepWithJitter(ctx, min(running/20, time.Second/2))
	}
	return nil
}

// sleepWithJitter waits at least d. Its length varies, so that founders do not all stand for election together.
func sleepWithJitter(ctx context.Context, d time.Duration) {
	var share [1]byte
	_, _ = rand.Read(share[:]) // it never fails
	sleep.For(ctx, d+minBootstrapPollInterval+minBootstrapPollInterval*time.Duration(share[0])/256)
}

func (b *bootstrapper) recordWaitReason(reason string, cause error, elapsed time.Duration) {
	b.waitReason.Store(&reason)
	if elapsed >= bootstrapWarningDelay && (reason != b.lastLoggedReason || time.Since(b.lastLoggedAt) >= warningRepeatInterval) {
		b.lastLoggedReason, b.lastLoggedAt = reason, time.Now()
		b.cfg.Log.Warn("this coordinator does not vote", zap.String("text", reason), zap.Error(cause))
	}
}

func (b *bootstrapper) addPeers(list []raftnode.Member) {
	for _, m := range list {
		if m.ID != b.cfg.ID && m.ID != "" {
			b.peerIDByAddress[cmp.Or(m.Address, m.RaftAddress)] = m.ID // an earlier release logged only the second
		}
	}
}

// pollPeers asks all known coordinators. Those that it learns of meanwhile count as silent. silence says
// why the others did not answer.
func (b *bootstrapper) pollPeers(ctx context.Context, verifyLeader bool) (peers []protocol.PolledPeer, pollErr error) {
	b.addPeers(b.node.Callers())
	addresses := slices.Sorted(maps.Keys(b.peerIDByAddress))
	responses, errs := make([]*api.HeldResponse, len(addresses)), make([]error, len(addresses))
	var asked sync.WaitGroup
	for i, address := range addresses {
		asked.Go(func() { responses[i], errs[i] = b.pollAddress(ctx, address, verifyLeader) })
	}
	asked.Wait()
	listed := map[string]bool{b.cfg.ID: true} // one answer is enough, at whichever address
	for i, h := range responses {
		if h != nil && !listed[h.Replica] {
			listed[h.Replica], peers = true, append(peers, protocol.PolledPeer{ID: h.Replica, Address: addresses[i], Status: h})
		}
		b.addPeers(membersInResponse(h))
	}
	b.addPeers(b.node.Callers())
	for _, address := range slices.Sorted(maps.Keys(b.peerIDByAddress)) {
		i, id := slices.Index(addresses, address), b.peerIDByAddress[address]
		if !listed[id] && (id != "" || responses[i] == nil) {
			listed[id], peers = id != "", append(peers, protocol.PolledPeer{ID: id, Address: address})
		}
	}
	return peers, errors.Join(errs...)
}

// pollAddress asks the coordinator at one address. It discards an answer from a
// cluster with another name.
func (b *bootstrapper) pollAddress(ctx context.Context, address string, verifyLeader bool) (*api.HeldResponse, error) {
	h, err := b.members.queryStatus(ctx, raftnode.Member{Address: address}, &api.HeldRequest{Complete: true, Verify: verifyLeader})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	if h.Cluster != "" && h.Cluster != b.cfg.Cluster {
		return nil, fmt.Errorf("the coordinator at %s has --cluster %s, this one %s: use the same name", address, h.Cluster, b.cfg.Cluster)
	}
	return h, nil
}

func (b *bootstrapper) bootstrapNewCluster(ctx context.Context) error {
	if err := b.node.Found(); err != nil {
		return err
	}
	b.cfg.Log.Info("no cluster exists, so a new one begins")
	for founded := time.Now(); ctx.Err() == nil; sleepWithJitter(ctx, 0) {
		if peers, _ := b.pollPeers(ctx, false); b.policy.MayCampaign(time.Since(founded), peers) {
			return b.node.AllowElections()
		}
	}
	return nil
}

// joinCluster first ties the folder to the leader's cluster, so that no other one continues its log.
func (b *bootstrapper) joinCluster(ctx context.Context, leader *api.HeldResponse) error {
	if b.policy.ClusterUID == "" && leader.Uid != "" {
		if err := b.identity.write(Identity{Replica: b.cfg.ID, Cluster: b.cfg.Cluster, UID: leader.Uid}); err != nil {
			return err
		}
	}
	b.waitReason.Store(nil)
	b.cfg.Log.Info("joining the cluster without a vote", zap.String("leader", leader.Replica))
	b.node.Join(leader.Term, leader.Applied)
	for ; ctx.Err() == nil; sleepWithJitter(ctx, 0) {
		if joined, err := b.node.HasJoined(); joined || err != nil {
			return err
		}
	}
	return nil
}

// removeAndReAddSelf does what a user would do with a leader of an earlier release. It skips a member that is
// another process with this one's name.
func (b *bootstrapper) removeAndReAddSelf(ctx context.Context, d protocol.BootstrapDecision) error {
	if h, err := b.pollAddress(ctx, d.Member.Address, false); err != nil || h.Replica != b.cfg.ID || !protocol.MayHaveLostLog(h) {
		return err
	}
	conn, err := b.cfg.Dial(d.Leader.LeaderAddress)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replaceMemberTimeout)
	defer cancel()
	leader := api.NewJobsClient(conn)
	_, err = leader.RemoveReplica(ctx, &api.RemoveReplicaRequest{Id: b.cfg.ID})
	if err == nil {
		_, err = leader.AddReplica(ctx, &api.AddReplicaRequest{Id: b.cfg.ID, Address: d.Member.Address, RaftAddress: d.Member.RaftAddress})
	}
	return err
}
