package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"math"
	"time"

	"google.golang.org/grpc"
)

// patience is how long a stream may be silent before its replica counts as hung; 0 means no
// limit.
type patience struct{ first, later time.Duration }

const forever time.Duration = math.MaxInt64

// stream is a call that returns many messages.
type stream[T any] struct {
	open func(context.Context, replica) (grpc.ServerStreamingClient[T], error)
	take func(*T) error
	// complete reports whether a stream that ended is complete; nil means that it always is.
	complete func() bool
	patience patience
}

// follow reads a stream to its end. If it breaks, follow continues with another replica. It
// returns an error of take unchanged.
func follow[T any](ctx context.Context, c *Client, s stream[T]) error {
	a := c.attempts(c.timeout)
	for {
		err, taken := s.read(ctx, a)
		switch {
		case taken != nil:
			return taken
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, io.EOF):
			if s.complete == nil || s.complete() {
				return nil
			}
			err = errors.New("the stream ended before the job")
		case !repeatable(err):
			return sentence(err)
		}
		if err := a.retry(ctx, err); err != nil {
			return err
		}
	}
}

// read reads one stream until it ends or breaks (err), or take returns an error (taken).
func (s stream[T]) read(ctx context.Context, a *attempts) (err, taken error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	first := s.patience.first
	if first > 0 {
		first = min(first, a.share())
	}
	alarm := time.AfterFunc(cmp.Or(first, forever), cancel)
	defer alarm.Stop()
	messages, err := s.open(ctx, a.replica())
	if err != nil {
		return err, nil
	}
	for heard := false; ; heard = true {
		message, err := messages.Recv()
		if err != nil {
			if heard && s.patience.later == 0 {
				a.answered() // its silence was not a failure, so the time limit starts here
			}
			return err, nil
		}
		alarm.Reset(cmp.Or(s.patience.later, forever))
		a.answered()
		a.c.learnNowAndThen(ctx, a.replica())
		if err := s.take(message); err != nil {
			return nil, err
		}
	}
}
