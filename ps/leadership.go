package ps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/metrics"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// leadership knows who leads, writes to the log while this replica does, and hands
// leadership over.
type leadership struct {
	loop            *eventLoop
	node            *raftnode.Node
	members         *memberList
	notifier        *changeNotifier
	control         *control.FSM
	isNATSConnected func() bool // whether NATS is connected
	metrics         *metrics.Replica
	log             *zap.Logger

	role       raftnode.Role                 // accessed only by the loop's goroutine
	atomicRole atomic.Pointer[raftnode.Role] // a copy of role for other goroutines

	natsConnectedAt       time.Time // when NATS was last connected; only the loop accesses this and lastTransferAttemptAt
	lastTransferAttemptAt time.Time // when this leader last tried to hand over because of that
}

// setRole takes a new role, and reports whether this replica begins to lead. It runs in the
// loop.
func (l *leadership) setRole(role raftnode.Role) (becameLeader bool) {
	becameLeader = role.Leading && !l.role.Leading
	if role.Leader != l.role.Leader {
		l.metrics.LeaderChanges.Inc()
	}
	l.metrics.Leads.Set(0)
	if role.Leading {
		l.metrics.Leads.Set(1)
	}
	l.role = role
	l.atomicRole.Store(&role)
	l.notifier.markChanged()
	l.log.Debug("leadership", zap.String("leader", role.Leader), zap.Uint64("term", role.Term), zap.Bool("leading", role.Leading))
	return becameLeader
}

// Leader returns the replica that leads, its gRPC address and the term. id and address
// are empty while no leader is known.
func (l *leadership) Leader() (id, address string, term uint64) {
	role := l.atomicRole.Load()
	return role.Leader, l.members.address(role.Leader), role.Term
}

// IsLeader reports whether this replica leads and has applied the whole log.
func (l *leadership) IsLeader() bool { return l.atomicRole.Load().Leading }

// Propose appends an entry to the log and returns once it is applied here. An entry that
// does not fit the state any more changes nothing, which is not an error: read the state
// to know.
func (l *leadership) Propose(ctx context.Context, e *api.Entry) error {
	if !l.IsLeader() {
		return raftnode.ErrNotLeader
	}
	if err := l.awaitLogVersionForEntry(ctx, e); err != nil {
		return err
	}
	e.UnixNanos = cmp.Or(e.UnixNanos, time.Now().UnixNano())
	b, err := proto.Marshal(e)
	if err != nil {
		return fmt.Errorf("encode an entry: %w", err)
	}
	return l.node.Propose(ctx, b)
}

// confirmLeadershipTimeout is how long an entry that confirms the leader may wait to get into the log.
const confirmLeadershipTimeout = 5 * time.Second

// Fresh returns nil once a majority has taken an entry of this leader after the call, and
// this replica has applied the log up to there. Subsequent reads are linearizable. A
// leader that was cut off or stopped for a while, and does not know yet that another one
// leads, gets an error.
//
// Ongaro's thesis (6.4) has a cheaper way: to hear from a majority since the call. But
// Raft's VerifyLeader also counts answers to messages from before the call. Answers that
// lay unread while the process was stopped have confirmed a leader that was deposed.
func (l *leadership) Fresh(ctx context.Context) error {
	role := l.atomicRole.Load()
	if !role.Leading {
		return raftnode.ErrNotLeader
	}
	if err := l.node.Confirm(ctx, confirmLeadershipTimeout); err != nil {
		return err
	}
	if l.node.Term() != role.Term { // it leads again, and may lack decisions of the time between
		return fmt.Errorf("%w in term %d any more", raftnode.ErrNotLeader, role.Term)
	}
	return nil
}

const (
	maxLeaderNATSOutage   = time.Second     // a leader without NATS for this long hands over
	leaderTransferBackoff = 5 * time.Second // between two attempts
)

// transferIfNATSLost hands leadership to a follower that is connected to NATS while this
// leader is not. It runs in the loop, at each tick.
func (l *leadership) transferIfNATSLost() {
	now := time.Now()
	if l.isNATSConnected() || !l.role.Leading {
		l.natsConnectedAt = now
		return
	}
	if now.Sub(l.natsConnectedAt) < maxLeaderNATSOutage || now.Sub(l.lastTransferAttemptAt) < leaderTransferBackoff || len(l.members.otherVoters()) == 0 {
		return
	}
	l.lastTransferAttemptAt = now
	l.loop.goTask(func(ctx context.Context) {
		l.log.Warn("this leader has lost NATS and hands over")
		if err := l.transferTo(ctx, ""); err != nil {
			l.log.Warn("leadership not handed over: start nats-server again", zap.Error(err))
		}
	})
}

// transferToAnyVoter hands leadership to any other voter, if this replica leads.
func (l *leadership) transferToAnyVoter() {
	if !l.IsLeader() || len(l.members.otherVoters()) == 0 {
		return
	}
	if err := l.node.HandOver(); err != nil {
		l.log.Warn("leadership not handed over, another replica will be elected", zap.Error(err))
	}
}

// maxLeaderTransferAttempts is how often a leader asks its successor. Raft waits for one election timeout,
// which one slow write to the successor's disk can take.
const maxLeaderTransferAttempts = 6

// transferTo hands leadership to the voter id, or with "" to the fittest. It returns once
// this replica knows that another one leads.
func (l *leadership) transferTo(ctx context.Context, targetID string) error {
	if !l.IsLeader() {
		return raftnode.ErrNotLeader
	}
	if targetID == l.members.selfID {
		return nil
	}
	to, err := l.chooseSuccessor(ctx, targetID)
	if err != nil {
		return err
	}
	l.log.Info("handing leadership over", zap.String("peer", to.ID))
	for range maxLeaderTransferAttempts {
		err = l.node.HandOverTo(ctx, to)
		if err == nil || errors.Is(err, raftnode.ErrNotLeader) || ctx.Err() != nil {
			break
		}
	}
	switch {
	case err == nil, errors.Is(err, raftnode.ErrNotLeader):
	case ctx.Err() != nil:
		return ctx.Err()
	default:
		return status.Errorf(codes.FailedPrecondition, "coordinator %s did not take leadership over: %v: ask again", to.ID, err)
	}
	for {
		changed := l.notifier.Changed()
		if !l.IsLeader() {
			return nil
		}
		select {
		case <-changed:
		case <-l.loop.done:
			return errReplicaStopping
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// chooseSuccessor returns the voter id if it can lead immediately, or with "" the one that is
// furthest. Such a voter answers, is connected to NATS, and holds a state of the oldest
// active job.
func (l *leadership) chooseSuccessor(ctx context.Context, targetID string) (raftnode.Member, error) {
	candidates := l.members.otherVoters()
	if targetID != "" {
		m, found := l.members.find(targetID)
		switch {
		case !found:
			return m, status.Errorf(codes.NotFound, "there is no coordinator %q in this cluster: `coordinator cluster status` lists them", targetID)
		case !m.Voter:
			return m, status.Errorf(codes.FailedPrecondition, "coordinator %s does not vote yet: `coordinator cluster status` says what it lacks", targetID)
		}
		candidates = []raftnode.Member{m}
	}
	req := &api.HeldRequest{Job: oldestActiveJobID(l.control)}
	best, bestStep := raftnode.Member{}, int64(-1)
	var why []string
	for i, resp := range l.members.queryStatuses(ctx, candidates, req) {
		switch m := candidates[i]; {
		case resp == nil:
			why = append(why, m.ID+" does not answer")
		case !resp.Nats:
			why = append(why, m.ID+" is not connected to NATS")
		case req.Job != "" && !resp.Ready:
			why = append(why, m.ID+" holds no state of job "+req.Job+" yet")
		case int64(resp.Step) > bestStep:
			best, bestStep = m, int64(resp.Step)
		}
	}
	switch {
	case bestStep >= 0:
		return best, nil
	case len(candidates) == 0:
		return best, status.Errorf(codes.FailedPrecondition, "there is no other coordinator that votes: add one first")
	}
	return best, status.Errorf(codes.FailedPrecondition, "no other coordinator can lead now (%s): fix that and ask again", strings.Join(why, "; "))
}
