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

// bootstrapper handles the start of a replica that has no Raft log, because the
// replica is new or has lost its data folder. The bootstrapper polls the other
// coordinators, lets protocol.BootstrapDecider decide whether to create a new cluster
// or join an existing one, and carries that decision out. It runs in one
// background task.
type bootstrapper struct {
	cfg      Config
	node     *raftnode.Node
	members  *memberList
	identity *identityFile
	policy   protocol.BootstrapDecider

	// waitReason tells users why this replica cannot yet create or join a
	// cluster. It is nil before the first poll of the peers, and once the
	// replica is joining. Any goroutine may read it.
	waitReason atomic.Pointer[string]

	// Only the goroutine that executes bootstrapper.run accesses the fields
	// below.
	//
	// peerIDByAddress maps the address of each known peer coordinator to its
	// replica ID, or to "" if only the address is known.
	peerIDByAddress map[string]string
	// lastLoggedReason is the wait reason in the bootstrapper's most recent
	// warning. It suppresses repeats of the same warning.
	lastLoggedReason string
	lastLoggedAt     time.Time
}

const (
	// minBootstrapPollInterval is the shortest pause between two polls of the
	// peers by a replica that has no Raft log. It is also the range of the
	// random jitter that is added to each pause.
	minBootstrapPollInterval = 50 * time.Millisecond
	// bootstrapWarningDelay is how long a replica without a Raft log may wait
	// for its peers before it logs a warning, so that a normal cluster start
	// logs none.
	bootstrapWarningDelay = 2 * time.Second
	// warningRepeatInterval is the minimum time between two log warnings about
	// the same lasting problem, so that the problem stays visible without
	// flooding the log.
	warningRepeatInterval = time.Minute
	// maxListenTimeCreditPerPoll limits how much one poll adds to the time
	// that a replica has spent listening for an existing cluster before it
	// bootstraps a new one. Without the limit, a suspended process would count
	// time in which it could not hear its peers.
	maxListenTimeCreditPerPoll = protocol.MinUptimeBeforeBootstrap / 4
)

// BackupMismatchError returns the error for a replica whose data folder dir was
// restored from a backup, but whose Raft leader did not start from the same
// backup.
func BackupMismatchError(leaderID, dir string) error {
	return fmt.Errorf("the leader %s did not begin with the backup in %s: stop all coordinators, restore the same file into a new folder on each, and start them with the same --peers", leaderID, dir)
}

// describeWaitReason tells users why a replica that started without a Raft log
// cannot vote yet. It returns "" once the replica has created a cluster or has
// received its cluster's log.
func (b *bootstrapper) describeWaitReason() string {
	if !b.node.IsJoining() {
		return ""
	}
	if why := b.waitReason.Load(); why != nil {
		return *why
	}
	return "lacks " + raftnode.RaftLogDisplayName
}

// run polls the peer coordinators and carries out the bootstrap decision. It
// returns once this replica has created a new cluster or has received an
// existing cluster's Raft log, or when ctx ends.
func (b *bootstrapper) run(ctx context.Context) error {
	b.peerIDByAddress = map[string]string{}
	for _, address := range b.cfg.JoinAddresses {
		b.peerIDByAddress[address] = ""
	}
	b.addPeersToPoll(b.cfg.Raft.InitialMembers)
	var d protocol.BootstrapDecision
	var running, listened time.Duration
	for started := time.Now(); b.node.IsJoining() && ctx.Err() == nil; {
		now := time.Since(started)
		running, listened = now, listened+min(now-running, maxListenTimeCreditPerPoll)
		b.addPeersToPoll(b.members.readFromRaft())
		peers, pollErr := b.pollPeers(ctx, d.Action == protocol.BootstrapConfirmLeader)
		d = b.policy.Decide(listened, b.node.LogCompleteness(), peers)
		switch d.Action {
		case protocol.BootstrapNewCluster:
			return b.bootstrapNewCluster(ctx)
		case protocol.BootstrapFollow:
			return b.joinCluster(ctx, d.Leader)
		case protocol.BootstrapWrongCluster:
			if b.cfg.Raft.InitialFSMSnapshot != nil {
				return BackupMismatchError(d.Leader.Replica, b.cfg.DataDir)
			}
		}
		b.recordWaitReason(d.WaitReason, pollErr, running)
		sleepWithJitter(ctx, min(running/20, time.Second/2))
	}
	return nil
}

// sleepWithJitter sleeps for d plus a random time of one to two
// minBootstrapPollInterval, or until ctx ends. The jitter keeps the first
// members of a new cluster from starting Raft elections at the same moment.
func sleepWithJitter(ctx context.Context, d time.Duration) {
	var share [1]byte
	_, _ = rand.Read(share[:]) // crypto/rand.Read never returns an error
	sleep.For(ctx, d+minBootstrapPollInterval+minBootstrapPollInterval*time.Duration(share[0])/256)
}

func (b *bootstrapper) recordWaitReason(reason string, cause error, elapsed time.Duration) {
	b.waitReason.Store(&reason)
	if elapsed >= bootstrapWarningDelay && (reason != b.lastLoggedReason || time.Since(b.lastLoggedAt) >= warningRepeatInterval) {
		b.lastLoggedReason, b.lastLoggedAt = reason, time.Now()
		b.cfg.Log.Warn("this coordinator does not vote", zap.String("text", reason), zap.Error(cause))
	}
}

func (b *bootstrapper) addPeersToPoll(peers []raftnode.Member) {
	for _, m := range peers {
		if m.ID != b.cfg.ReplicaID && m.ID != "" {
			// Older releases stored only a member's Raft address in the Raft log,
			// and not its gRPC address.
			b.peerIDByAddress[cmp.Or(m.Address, m.RaftAddress)] = m.ID
		}
	}
}

// pollPeers asks all known coordinators for their status, concurrently, and
// returns one entry for each. The entry has no status if the coordinator did
// not answer, or was discovered only during this poll. pollErr joins the errors
// of the failed calls. If verifyLeader is true, a leader confirms its
// leadership with a quorum before it answers.
func (b *bootstrapper) pollPeers(ctx context.Context, verifyLeader bool) (peers []protocol.PolledPeer, pollErr error) {
	b.addPeersToPoll(b.node.PeersRejectedWhileJoining())
	addresses := slices.Sorted(maps.Keys(b.peerIDByAddress))
	responses, errs := make([]*api.HeldResponse, len(addresses)), make([]error, len(addresses))
	var asked sync.WaitGroup
	for i, address := range addresses {
		asked.Go(func() { responses[i], errs[i] = b.pollAddress(ctx, address, verifyLeader) })
	}
	asked.Wait()
	// A coordinator may be known under several addresses. listed ensures
	// that each replica ID appears only once in peers.
	listed := map[string]bool{b.cfg.ReplicaID: true}
	for i, h := range responses {
		if h != nil && !listed[h.Replica] {
			listed[h.Replica], peers = true, append(peers, protocol.PolledPeer{ID: h.Replica, Address: addresses[i], Status: h})
		}
		b.addPeersToPoll(membersInResponse(h))
	}
	b.addPeersToPoll(b.node.PeersRejectedWhileJoining())
	for _, address := range slices.Sorted(maps.Keys(b.peerIDByAddress)) {
		i, id := slices.Index(addresses, address), b.peerIDByAddress[address]
		if !listed[id] && (id != "" || responses[i] == nil) {
			listed[id], peers = id != "", append(peers, protocol.PolledPeer{ID: id, Address: address})
		}
	}
	return peers, errors.Join(errs...)
}

// pollAddress asks the coordinator at a gRPC address for its status. It returns
// an error if that coordinator is too old, or has a different cluster name.
func (b *bootstrapper) pollAddress(ctx context.Context, address string, verifyLeader bool) (*api.HeldResponse, error) {
	h, err := b.members.queryStatus(ctx, raftnode.Member{Address: address}, &api.HeldRequest{Complete: true, Verify: verifyLeader})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	if h.IsTooOld() {
		return nil, fmt.Errorf("the coordinator at %s %s", address, api.ReleaseTooOld)
	}
	if h.Cluster != b.cfg.ClusterName {
		return nil, fmt.Errorf("the coordinator at %s has --cluster %s, this one %s: use the same name", address, h.Cluster, b.cfg.ClusterName)
	}
	return h, nil
}

func (b *bootstrapper) bootstrapNewCluster(ctx context.Context) error {
	if err := b.node.BootstrapCluster(); err != nil {
		return err
	}
	b.cfg.Log.Info("no cluster exists, so a new one begins")
	for founded := time.Now(); ctx.Err() == nil; sleepWithJitter(ctx, 0) {
		if peers, _ := b.pollPeers(ctx, false); b.policy.MayCampaign(time.Since(founded), peers) {
			return b.node.AllowCampaigning()
		}
	}
	return nil
}

// joinCluster makes this replica follow the given Raft leader as a non-voter,
// and waits until the replica has applied the leader's log. It first writes the
// leader's cluster UID into the data folder, so that no other cluster can
// append to this replica's log.
func (b *bootstrapper) joinCluster(ctx context.Context, leaderStatus *api.HeldResponse) error {
	if b.policy.ClusterUID == "" && leaderStatus.Uid != "" {
		if err := b.identity.write(Identity{ReplicaID: b.cfg.ReplicaID, ClusterName: b.cfg.ClusterName, ClusterUID: leaderStatus.Uid}); err != nil {
			return err
		}
	}
	b.waitReason.Store(nil)
	b.cfg.Log.Info("joining the cluster without a vote", zap.String("leader", leaderStatus.Replica))
	b.node.StartFollowing(leaderStatus.Term, leaderStatus.Applied)
	for ; ctx.Err() == nil; sleepWithJitter(ctx, 0) {
		if joined, err := b.node.TryFinishJoining(); joined || err != nil {
			return err
		}
	}
	return nil
}
