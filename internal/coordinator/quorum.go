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

// peerCallTimeout limits a short call to another coordinator, such as fetching one shard. A longer
// timeout would let one hung coordinator delay the attempt at the next.
const peerCallTimeout = 10 * time.Second

// quorumWriteTimeout limits how long a quorum of the coordinators may take to store data. It is long,
// because only a slow disk or host should need it. A coordinator that has stopped or hangs fails gRPC's
// keepalive pings within seconds.
const quorumWriteTimeout = 10 * time.Minute

// peerResponse is one coordinator's response or error in a call to all coordinators.
type peerResponse[T any] struct {
	raftnode.Member
	value T
	err   error
}

// callAllMembers makes a call at all coordinators concurrently, including this one, and returns their
// responses. If hasEnoughResponses is not nil, callAllMembers returns as soon as that function returns
// true for the responses so far. It then cancels the remaining calls, and waits for them to end.
func callAllMembers[T any](ctx context.Context, s *shardService, timeout time.Duration, call func(context.Context, peerStoreClient) (T, error), hasEnoughResponses func([]peerResponse[T]) bool) []peerResponse[T] {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()
	all := s.members()
	results := make(chan peerResponse[T], len(all))
	for _, m := range all {
		calls.Go(func() {
			a := peerResponse[T]{Member: m}
			var c peerStoreClient
			if c, a.err = s.storeClientFor(m); a.err == nil {
				a.value, a.err = call(ctx, c)
			}
			results <- a
		})
	}
	var responses []peerResponse[T]
	for range all {
		responses = append(responses, <-results)
		if hasEnoughResponses != nil && hasEnoughResponses(responses) {
			break
		}
	}
	return responses
}

// callAllAndAwaitQuorum makes a call at all coordinators, and returns nil once the call has succeeded on a
// quorum of the Raft voters. Otherwise the error lists the voters that failed, with their reasons. A
// coordinator that is still starting knows no voters, and returns Unavailable so that the client retries.
func (s *shardService) callAllAndAwaitQuorum(ctx context.Context, timeout time.Duration, description, advice string, call func(context.Context, peerStoreClient) error) error {
	if s.voterCount() == 0 {
		return status.Errorf(codes.Unavailable, "coordinator %s has not joined a cluster yet: start the other coordinators and ask again", s.cfg.ID)
	}
	need := s.quorumSize()
	countSuccesses := func(responses []peerResponse[struct{}]) (n int) {
		for _, a := range responses {
			if a.err == nil && a.Voter {
				n++
			}
		}
		return n
	}
	responses := callAllMembers(ctx, s, timeout, func(ctx context.Context, c peerStoreClient) (struct{}, error) {
		return struct{}{}, call(ctx, c)
	}, func(responses []peerResponse[struct{}]) bool { return countSuccesses(responses) >= need })
	if countSuccesses(responses) >= need {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return status.FromContextError(err).Err()
	}
	var reasons []string
	var cause api.Cause
	for _, a := range responses {
		if a.err != nil && a.Voter {
			reasons = append(reasons, fmt.Sprintf("%s: %s", a.ID, status.Convert(a.err).Message()))
			cause = cmp.Or(cause, api.CauseOf(a.err))
		}
	}
	// The code is not Unavailable, because the client would then retry at another coordinator in vain.
	return cause.Attach(status.Errorf(codes.FailedPrecondition, "%s on %d of %d coordinators, a majority is %d (%s): %s",
		description, countSuccesses(responses), s.voterCount(), need, strings.Join(reasons, "; "), advice))
}
