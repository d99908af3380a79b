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

// arrival brings a replica that started without a log into its cluster. protocol.Bootstrap decides
// how.
type arrival struct {
	cfg      Config
	node     *raftnode.Node
	members  *members
	identity *identityFile
	rule     protocol.Bootstrap

	why atomic.Pointer[string] // what it waits for; nil for nothing

	// Only run's goroutine accesses these fields.
	known  map[string]string // the ids of other coordinators by address; "" for an unknown one
	told   string            // what the log says that it waits for
	toldAt time.Time
}

const (
	arrivalPause = 50 * time.Millisecond // between two polls at least
	quietFor     = 2 * time.Second       // a start may wait this long without a warning
	remindEvery  = time.Minute
	// A poll counts at most this long as listening: a process that was suspended could not hear
	// its peers.
	longestPoll  = protocol.BootstrapListenTime / 4
	replaceLimit = 15 * time.Second // for two changes of members
)

// OtherBackup is the error of a restored folder whose leader began with another state.
func OtherBackup(leader, dir string) error {
	return fmt.Errorf("the leader %s did not begin with the backup in %s: stop all coordinators, restore the same file into a new folder on each, and start them with the same --peers", leader, dir)
}

// problem says what a replica without a log waits for, "" for nothing.
func (a *arrival) problem() string {
	if !a.node.Newcomer() {
		return ""
	}
	if why := a.why.Load(); why != nil {
		return *why
	}
	return "lacks " + raftnode.LacksLog
}

// run returns once the replica has founded a cluster or has its cluster's log, or when ctx ends.
func (a *arrival) run(ctx context.Context) error {
	a.known = map[string]string{}
	for _, address := range a.cfg.Join {
		a.known[address] = ""
	}
	a.learn(a.cfg.Raft.Members)
	var d protocol.BootstrapDecision
	var running, listened time.Duration
	for started := time.Now(); a.node.Newcomer() && ctx.Err() == nil; {
		now := time.Since(started)
		running, listened = now, listened+min(now-running, longestPoll)
		a.learn(a.members.read())
		peers, silence := a.ask(ctx, d.Action == protocol.BootstrapConfirmLeader)
		d = a.rule.Decide(listened, a.node.LogState(), peers)
		switch d.Action {
		case protocol.BootstrapNewCluster:
			return a.found(ctx)
		case protocol.BootstrapFollow:
			return a.follow(ctx, d.Leader)
		case protocol.BootstrapReplaceMember:
			silence = a.replace(ctx, d)
		case protocol.BootstrapWrongCluster:
			if a.rule.Restored {
				return OtherBackup(d.Leader.Replica, a.cfg.Dir)
			}
		}
		a.tell(d.WaitReason, silence, running)
		pause(ctx, min(running/20, time.Second/2))
	}
	return nil
}

// pause waits at least d. Its length varies, so that founders do not all stand for election together.
func pause(ctx context.Context, d time.Duration) {
	var share [1]byte
	_, _ = rand.Read(share[:]) // it never fails
	sleep.For(ctx, d+arrivalPause+arrivalPause*time.Duration(share[0])/256)
}

func (a *arrival) tell(why string, cause error, running time.Duration) {
	a.why.Store(&why)
	if running >= quietFor && (why != a.told || time.Since(a.toldAt) >= remindEvery) {
		a.told, a.toldAt = why, time.Now()
		a.cfg.Log.Warn("this coordinator does not vote", zap.String("text", why), zap.Error(cause))
	}
}

func (a *arrival) learn(list []raftnode.Member) {
	for _, m := range list {
		if m.ID != a.cfg.ID && m.ID != "" {
			a.known[cmp.Or(m.Address, m.RaftAddress)] = m.ID // an earlier release logged only the second
		}
	}
}

// ask asks all known coordinators. Those that it learns of meanwhile count as silent. silence says
// why the others did not answer.
func (a *arrival) ask(ctx context.Context, verify bool) (peers []protocol.PolledPeer, silence error) {
	a.learn(a.node.Callers())
	addresses := slices.Sorted(maps.Keys(a.known))
	answers, errs := make([]*api.HeldResponse, len(addresses)), make([]error, len(addresses))
	var asked sync.WaitGroup
	for i, address := range addresses {
		asked.Go(func() { answers[i], errs[i] = a.askAt(ctx, address, verify) })
	}
	asked.Wait()
	listed := map[string]bool{a.cfg.ID: true} // one answer is enough, at whichever address
	for i, h := range answers {
		if h != nil && !listed[h.Replica] {
			listed[h.Replica], peers = true, append(peers, protocol.PolledPeer{ID: h.Replica, Address: addresses[i], Status: h})
		}
		a.learn(membersOf(h))
	}
	a.learn(a.node.Callers())
	for _, address := range slices.Sorted(maps.Keys(a.known)) {
		i, id := slices.Index(addresses, address), a.known[address]
		if !listed[id] && (id != "" || answers[i] == nil) {
			listed[id], peers = id != "", append(peers, protocol.PolledPeer{ID: id, Address: address})
		}
	}
	return peers, errors.Join(errs...)
}

// askAt asks the coordinator at one address. It discards an answer from a
// cluster with another name.
func (a *arrival) askAt(ctx context.Context, address string, verify bool) (*api.HeldResponse, error) {
	h, err := a.members.ask(ctx, raftnode.Member{Address: address}, &api.HeldRequest{Complete: true, Verify: verify})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	if h.Cluster != "" && h.Cluster != a.cfg.Cluster {
		return nil, fmt.Errorf("the coordinator at %s has --cluster %s, this one %s: use the same name", address, h.Cluster, a.cfg.Cluster)
	}
	return h, nil
}

func (a *arrival) found(ctx context.Context) error {
	if err := a.node.Found(); err != nil {
		return err
	}
	a.cfg.Log.Info("no cluster exists, so a new one begins")
	for founded := time.Now(); ctx.Err() == nil; pause(ctx, 0) {
		if peers, _ := a.ask(ctx, false); a.rule.MayCampaign(time.Since(founded), peers) {
			return a.node.AllowElections()
		}
	}
	return nil
}

// follow first ties the folder to the leader's cluster, so that no other one continues its log.
func (a *arrival) follow(ctx context.Context, leader *api.HeldResponse) error {
	if a.rule.ClusterUID == "" && leader.Uid != "" {
		if err := a.identity.write(Identity{Replica: a.cfg.ID, Cluster: a.cfg.Cluster, UID: leader.Uid}); err != nil {
			return err
		}
	}
	a.why.Store(nil)
	a.cfg.Log.Info("joining the cluster without a vote", zap.String("leader", leader.Replica))
	a.node.Join(leader.Term, leader.Applied)
	for ; ctx.Err() == nil; pause(ctx, 0) {
		if joined, err := a.node.HasJoined(); joined || err != nil {
			return err
		}
	}
	return nil
}

// replace does what a user would do with a leader of an earlier release. It skips a member that is
// another process with this one's name.
func (a *arrival) replace(ctx context.Context, d protocol.BootstrapDecision) error {
	if h, err := a.askAt(ctx, d.Member.Address, false); err != nil || h.Replica != a.cfg.ID || !protocol.MayHaveLostLog(h) {
		return err
	}
	conn, err := a.cfg.Dial(d.Leader.LeaderAddress)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replaceLimit)
	defer cancel()
	leader := api.NewJobsClient(conn)
	if _, err = leader.RemoveReplica(ctx, &api.RemoveReplicaRequest{Id: a.cfg.ID}); err == nil {
		_, err = leader.AddReplica(ctx, &api.AddReplicaRequest{Id: a.cfg.ID, Address: d.Member.Address, RaftAddress: d.Member.RaftAddress})
	}
	return err
}
