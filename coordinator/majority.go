package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/ps/raftnode"
)

// askLimit is how long a question to all coordinators may take.
const askLimit = 10 * time.Second

// storeLimit is how long a majority may take to store something. Only a slow disk or a slow machine needs it:
// a coordinator that has stopped or hangs fails its connection's pings within seconds.
const storeLimit = 10 * time.Minute

// answer is that of one coordinator.
type answer[T any] struct {
	raftnode.Member
	value T
	err   error
}

// askAll asks all coordinators at the same time, including this one. It returns all
// answers, or those that it has when enough, which may be nil, returns true. Then it cancels the other calls
// and waits for them.
func askAll[T any](ctx context.Context, s *shardService, limit time.Duration, question func(context.Context, storeClient) (T, error), enough func([]answer[T]) bool) []answer[T] {
	ctx, cancel := context.WithTimeout(ctx, limit)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	all := s.members()
	answered := make(chan answer[T], len(all))
	for _, m := range all {
		calls.Go(func() {
			a := answer[T]{Member: m}
			var c storeClient
			if c, a.err = s.shardsAt(m); a.err == nil {
				a.value, a.err = question(ctx, c)
			}
			answered <- a
		})
	}
	var answers []answer[T]
	for range all {
		answers = append(answers, <-answered)
		if enough != nil && enough(answers) {
			break
		}
	}
	return answers
}

// onMajority calls do for all coordinators, and returns nil once it has succeeded for a
// majority of the voters. Otherwise the error names those where it failed, and why. A
// coordinator that is starting knows no voters, and makes the client ask again.
func (s *shardService) onMajority(ctx context.Context, limit time.Duration, what, advice string, do func(context.Context, storeClient) error) error {
	if s.voters() == 0 {
		return status.Errorf(codes.Unavailable, "coordinator %s has not joined a cluster yet: start the other coordinators and ask again", s.cfg.ID)
	}
	need := s.majority()
	done := func(answers []answer[struct{}]) (n int) {
		for _, a := range answers {
			if a.err == nil && a.Voter {
				n++
			}
		}
		return n
	}
	answers := askAll(ctx, s, limit, func(ctx context.Context, c storeClient) (struct{}, error) {
		return struct{}{}, do(ctx, c)
	}, func(answers []answer[struct{}]) bool { return done(answers) >= need })
	if done(answers) >= need {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	var why []string
	var cause api.Cause
	for _, a := range answers {
		if a.err != nil && a.Voter {
			why = append(why, fmt.Sprintf("%s: %s", a.ID, status.Convert(a.err).Message()))
			cause = cmp.Or(cause, api.CauseOf(a.err))
		}
	}
	// Unavailable would make the client ask another coordinator.
	return cause.Attach(status.Errorf(codes.FailedPrecondition, "%s on %d of %d coordinators, a majority is %d (%s): %s",
		what, done(answers), s.voters(), need, strings.Join(why, "; "), advice))
}
