package coordinator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/ps/raftnode"
)

// serviceBase holds the configuration, the replica and the helpers that all gRPC services of a
// coordinator share. Each service embeds a pointer to the same serviceBase. Open sets the fields. After
// that only Run changes cleanupFuncs, so the services need no lock.
type serviceBase struct {
	cfg Config
	log *zap.Logger
	// rateLimitedLog writes each message at most once in ten seconds. It is for events that can repeat
	// without limit, such as those that unauthenticated clients cause.
	rateLimitedLog *zap.Logger
	replica        replica
	peerConns      *connPool
	measureDisk    func() *api.DiskSpace // returns the free space of the data folder's disk
	stopping       chan struct{}         // closed when the server begins to shut down
	cleanupFuncs   []func() error        // release resources in reverse order, after the server has stopped
}

// members returns the cluster's coordinators according to Raft's configuration, sorted by ID. If this
// coordinator is not among them, it is appended as a non-voter.
func (s *serviceBase) members() []raftnode.Member {
	list := slices.Clone(s.replica.Members())
	// This coordinator may not have been added yet, or may have been removed. Its stored data is still
	// useful.
	if !slices.ContainsFunc(list, func(m raftnode.Member) bool { return m.ID == s.cfg.ID }) {
		list = append(list, raftnode.Member{ID: s.cfg.ID, Address: s.cfg.Advertise})
	}
	return list
}

// otherMembers returns all coordinators of the cluster except this one.
func (s *serviceBase) otherMembers() []raftnode.Member {
	return slices.DeleteFunc(s.members(), func(m raftnode.Member) bool { return m.ID == s.cfg.ID })
}

// quorumSize returns the number of Raft voters that form a majority.
func (s *serviceBase) quorumSize() int { return s.voterCount()/2 + 1 }

// voterCount returns the number of coordinators that are Raft voters.
func (s *serviceBase) voterCount() (n int) {
	for _, m := range s.members() {
		if m.Voter {
			n++
		}
	}
	return n
}

// jobStatus returns a job's status, or a gRPC error if the job does not exist. If a nearly full disk
// may be delaying the job's checkpoint, the status says so.
func (s *serviceBase) jobStatus(id string) (*api.JobStatus, error) {
	if j, ok := s.replica.Job(id); ok {
		mayAwaitCheckpoint := j.Phase.Running() && (j.Reason != "" || j.Step == j.Steps)
		if mayAwaitCheckpoint && isLowOnSpace(s.measureDisk(), 0) {
			j.Reason = strings.TrimSuffix("the disk is nearly full, so checkpoints may wait: see `coordinator job usage`; "+j.Reason, "; ")
		}
		return j, nil
	}
	if s.replica.FSM().IsJobDeleted(id) {
		return nil, status.Errorf(codes.FailedPrecondition, "job %s was deleted, by a user or by retention: submit it again to train once more", id)
	}
	if id == "" {
		return nil, status.Error(codes.InvalidArgument, "no job is named: give the id that submit printed, or see `job list`")
	}
	return nil, status.Errorf(codes.NotFound, "there is no job %q: `job list` shows the jobs", id)
}

// propose appends an entry to the Raft log, and waits until the entry is applied. If leadership is
// lost, it returns errLeaderMoved, and the call is retried at the next leader. The entry may still have
// been committed, so every caller must check the FSM before it proposes.
func (s *serviceBase) propose(ctx context.Context, e *api.Entry) error {
	// Revoking a key cancels the calls made with it, and those calls must not take effect afterwards.
	if ctx.Err() != nil {
		return status.FromContextError(ctx.Err()).Err()
	}
	e.By = callerIdentity(ctx).String()
	err := s.replica.Propose(ctx, e)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return status.FromContextError(ctx.Err()).Err()
	case status.Code(err) == codes.FailedPrecondition:
		return err
	case errors.Is(err, raftnode.ErrNotLeader), !s.replica.IsLeader():
		return errLeaderMoved
	}
	return writeErrorCause(err).Attach(status.Errorf(codes.Internal, "coordinator %s: write to the log: %v: see its log, and ask again", s.cfg.ID, err))
}

// sleep waits for d. It returns early with an error if ctx ends or the coordinator shuts down.
func (s *serviceBase) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	case <-s.stopping:
		return errLeaderMoved
	}
}

// contextWhile returns a context that is cancelled as soon as condition returns false. The condition is
// checked after each change of the FSM or of the leadership. The caller must call stop.
func (s *serviceBase) contextWhile(ctx context.Context, condition func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		for range watchChanges(ctx, s.replica.Changed) {
			if !condition() {
				return
			}
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}
