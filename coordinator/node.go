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

// node is what all services of a coordinator share.
type node struct {
	cfg      Config
	log      *zap.Logger
	seldom   *zap.Logger // writes each message once in ten seconds, for what strangers can cause
	replica  replica
	conns    *connections
	space    func() *api.DiskSpace // measures the disk
	stopping chan struct{}         // closed when Run begins to stop
	release  []func() error        // called in reverse order, once everything has stopped
}

// members lists the cluster's coordinators by id, as the log has them, and always this one.
func (s *node) members() []raftnode.Member {
	list := slices.Clone(s.replica.Members())
	if !slices.ContainsFunc(list, func(m raftnode.Member) bool { return m.ID == s.cfg.ID }) { // it was not added yet, or was removed; its data is still here
		list = append(list, raftnode.Member{ID: s.cfg.ID, Address: s.cfg.Advertise})
	}
	return list
}

// others returns members without this coordinator.
func (s *node) others() []raftnode.Member {
	return slices.DeleteFunc(s.members(), func(m raftnode.Member) bool { return m.ID == s.cfg.ID })
}

// majority is the number of voters that make a majority.
func (s *node) majority() int { return s.voters()/2 + 1 }

// voters is the number of coordinators that vote.
func (s *node) voters() (n int) {
	for _, m := range s.members() {
		if m.Voter {
			n++
		}
	}
	return n
}

// job returns a job's status or NOT_FOUND.
func (s *node) job(id string) (*api.JobStatus, error) {
	if j, ok := s.replica.Job(id); ok {
		if j.Phase.Running() && (j.Reason != "" || j.Step == j.Steps) && short(s.space(), 0) {
			j.Reason = strings.TrimSuffix("the disk is nearly full, so checkpoints may wait: see `coordinator job usage`; "+j.Reason, "; ")
		}
		return j, nil
	}
	if s.replica.FSM().Deleted(id) {
		return nil, status.Errorf(codes.FailedPrecondition, "job %s was deleted, by a user or by retention: submit it again to train once more", id)
	}
	if id == "" {
		return nil, status.Error(codes.InvalidArgument, "no job is named: give the id that submit printed, or see `job list`")
	}
	return nil, status.Errorf(codes.NotFound, "there is no job %q: `job list` shows the jobs", id)
}

// propose writes an entry to the log. errLeaderMoved makes the forwarder call the next
// leader. The entry may have been committed, so all callers look before they propose.
func (s *node) propose(ctx context.Context, e *api.Entry) error {
	if ctx.Err() != nil { // an eviction ends the calls of its keys, and they must not take effect later
		return status.FromContextError(ctx.Err()).Err()
	}
	e.By = caller(ctx).String()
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
	return causeOf(err).Attach(status.Errorf(codes.Internal, "coordinator %s: write to the log: %v: see its log, and ask again", s.cfg.ID, err))
}

// pause waits. If the call or this coordinator ends, it returns early with an error.
func (s *node) pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	case <-s.stopping:
		return errLeaderMoved
	}
}

// while returns a context that ends when a condition on the log or the leadership stops holding.
func (s *node) while(ctx context.Context, holds func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		for range changes(ctx, s.replica.Changed) {
			if !holds() {
				return
			}
		}
	})
	return ctx, func() {
		cancel()
		watching.Wait()
	}
}
