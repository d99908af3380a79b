package bus

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"convoy/internal/system/logs"
)

// errAbsent says that no server has answered, as opposed to one that refuses.
var errAbsent = errors.New("no connection")

const (
	firstWait = 2 * time.Second // before Await says that it waits, unless Options.Timeout is set
	waitLog   = time.Minute     // between two such lines
)

// Await is Dial without a time limit: it waits while no server answers, and logs that now and
// then. It returns an error if the options are wrong or a server refuses them. A server
// of another cluster ends the wait only if all addresses of Options.Through have one.
//
// When ctx ends, it returns immediately. An attempt that waits for a name server cannot be
// interrupted, and ends by itself.
func Await(ctx context.Context, o Options) (*NATS, error) {
	type result struct {
		carrier *NATS
		err     error
	}
	done := make(chan result)
	go func() {
		carrier, err := redial(ctx, o)
		select {
		case done <- result{carrier, err}:
		case <-ctx.Done():
			if err == nil {
				_ = carrier.Close() // it has sent nothing
			}
		}
	}()
	select {
	case r := <-done:
		return r.carrier, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func redial(ctx context.Context, o Options) (*NATS, error) {
	log := logs.Seldom(cmp.Or(o.Log, zap.NewNop()), waitLog)
	attempt := o
	attempt.Timeout = cmp.Or(o.Timeout, firstWait)
	for ; ; attempt = o {
		carrier, err := Dial(ctx, attempt)
		if !errors.Is(err, errAbsent) {
			return carrier, err
		}
		log.Warn("waiting for NATS", zap.Error(err))
	}
}
