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
	"convoy/internal/cluster/metrics"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// leadership tracks this replica's Raft role. While the replica is the leader,
// leadership also proposes log entries, confirms linearizable reads and
// transfers leadership to other voters. Only the event loop changes the role.
// The exported methods are safe for concurrent use.
type leadership struct {
	loop            *eventLoop
	node            *raftnode.Node
	members         *memberList
	notifier        *changeNotifier
	control         *control.FSM
	isNATSConnected func() bool
	metrics         *metrics.Replica
	log             *zap.Logger

	// role has the current Raft leader and term, and says whether this replica
	// leads. Only the event loop's goroutine may access it.
	role raftnode.LeadershipState
	// atomicRole is a copy of the replica's Raft role that goroutines other
	// than the event loop may read.
	atomicRole atomic.Pointer[raftnode.LeadershipState]
	// tooOldMemberID names a member that keeps the log from being upgraded,
	// because its release is older than the previous one. It is nil without such
	// a member.
	tooOldMemberID atomic.Pointer[string]

	// lastNATSHealthyAt is the last tick at which this replica was connected to
	// NATS or was not the leader. It marks the start of a leader's NATS outage.
	// Only the event loop may access it.
	lastNATSHealthyAt time.Time
	// lastTransferAttemptAt is when this replica last tried to transfer
	// leadership because it had lost NATS. Only the event loop may access it.
	lastTransferAttemptAt time.Time
}

// setRole records the replica's new Raft role, and reports whether the replica
// has just become the leader. It runs on the event loop.
func (l *leadership) setRole(role raftnode.LeadershipState) (becameLeader bool) {
	becameLeader = role.IsLeader && !l.role.IsLeader
	if role.LeaderID != l.role.LeaderID {
		l.metrics.LeaderChanges.Inc()
	}
	l.metrics.IsLeader.Set(0)
	if role.IsLeader {
		l.metrics.IsLeader.Set(1)
	}
	l.role = role
	l.atomicRole.Store(&role)
	l.notifier.markChanged()
	l.log.Debug("leadership", zap.String("leader", role.LeaderID), zap.Uint64("term", role.Term), zap.Bool("leading", role.IsLeader))
	return becameLeader
}

// Leader returns the Raft leader's replica ID and gRPC address, and the current
// term. id and address are empty while no leader is known.
func (l *leadership) Leader() (id, address string, term uint64) {
	role := l.atomicRole.Load()
	return role.LeaderID, l.members.address(role.LeaderID), role.Term
}

// IsLeader reports whether this replica is the Raft leader and has applied the
// whole log.
func (l *leadership) IsLeader() bool { return l.atomicRole.Load().IsLeader }

// Propose appends an entry to the Raft log, and returns once this replica has
// applied it. On a follower it returns raftnode.ErrNotLeader. The FSM ignores
// an entry whose preconditions do not hold any more, and Propose still returns
// nil. So callers must read the FSM to learn whether the entry took effect.
func (l *leadership) Propose(ctx context.Context, e *api.Entry) error {
	if !l.IsLeader() {
		return raftnode.ErrNotLeader
	}
	if err := l.awaitLogVersion(ctx, control.RequiredLogVersion(e)); err != nil {
		return err
	}
	e.UnixNanos = cmp.Or(e.UnixNanos, time.Now().UnixNano())
	b, err := proto.Marshal(e)
	if err != nil {
		return fmt.Errorf("encode an entry: %w", err)
	}
	return l.node.Propose(ctx, b)
}

// confirmLeadershipTimeout limits how long the log entry with which a leader
// confirms its leadership may wait to be accepted into the Raft log.
const confirmLeadershipTimeout = 5 * time.Second

// ConfirmLeadership confirms that this replica is still the Raft leader, so that a
// following read of the FSM is linearizable. It returns nil once a quorum has
// accepted a log entry that was appended after the call, and this replica has
// applied the log up to that entry. A deposed leader that was partitioned or
// suspended, and does not know of its successor yet, gets an error.
//
// Ongaro's thesis (section 6.4) has a cheaper way: a round of heartbeats to a
// quorum. But hashicorp/raft's VerifyLeader also counts responses to messages
// that were sent before the call. Responses that lay unread while the process
// was suspended have confirmed a deposed leader.
func (l *leadership) ConfirmLeadership(ctx context.Context) error {
	role := l.atomicRole.Load()
	if !role.IsLeader {
		return raftnode.ErrNotLeader
	}
	if err := l.node.ConfirmLeadership(ctx, confirmLeadershipTimeout); err != nil {
		return err
	}
	// If the term has changed, this replica lost leadership and was elected
	// again. It may not have applied the entries of the leaders in between.
	if l.node.Term() != role.Term {
		return fmt.Errorf("%w in term %d any more", raftnode.ErrNotLeader, role.Term)
	}
	return nil
}

const (
	// maxLeaderNATSOutage is how long a leader may be disconnected from NATS
	// before it transfers leadership. A leader without NATS cannot reach the
	// workers, but a brief reconnect should not cause a transfer.
	maxLeaderNATSOutage = time.Second
	// leaderTransferBackoff is the minimum time between two attempts to
	// transfer leadership after a NATS outage. A replica also waits this long
	// before it restarts a job that failed on it, because each such failure can
	// cause a transfer.
	leaderTransferBackoff = 5 * time.Second
)

// transferIfNATSLost transfers Raft leadership to a voter that is connected to
// NATS, if this leader has been disconnected for maxLeaderNATSOutage. It runs
// on the event loop at each tick.
func (l *leadership) transferIfNATSLost() {
	now := time.Now()
	if l.isNATSConnected() || !l.role.IsLeader {
		l.lastNATSHealthyAt = now
		return
	}
	if now.Sub(l.lastNATSHealthyAt) < maxLeaderNATSOutage || now.Sub(l.lastTransferAttemptAt) < leaderTransferBackoff || len(l.members.otherVoters()) == 0 {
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

// transferToAnyVoter transfers Raft leadership to another voter, which Raft
// chooses. It does nothing if this replica is not the leader or is the only
// voter, and it only logs a failure.
func (l *leadership) transferToAnyVoter() {
	if !l.IsLeader() || len(l.members.otherVoters()) == 0 {
		return
	}
	if err := l.node.TransferLeadership(); err != nil {
		l.log.Warn("leadership not handed over, another replica will be elected", zap.Error(err))
	}
}

// maxLeaderTransferAttempts is how many times a leader tries to transfer
// leadership to its chosen successor. Raft abandons an attempt after one
// election timeout, and a single slow write to the successor's disk can take
// that long.
const maxLeaderTransferAttempts = 6

// transferTo transfers Raft leadership to the voter targetID. If targetID is
// "", it chooses the eligible voter with the most advanced training state. It
// returns once this replica has stepped down.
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
		err = l.node.TransferLeadershipTo(ctx, to)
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

// chooseSuccessor returns a voter that can take over as leader immediately: the
// voter responds, is connected to NATS, and has a training state of the oldest
// active job. If targetID is not empty, only that voter is considered.
// Otherwise the voter with the highest step wins. The error is a gRPC status
// that says why no voter qualifies.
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
