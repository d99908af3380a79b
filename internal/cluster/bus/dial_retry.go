package bus

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"convoy/internal/system/logs"
)

// errNoServerResponded marks a dial error that means no NATS server responded. Such a dial is worth retrying,
// unlike one that a server rejected.
var errNoServerResponded = errors.New("no connection")

const (
	// firstDialTimeout limits the first attempt of DialWithRetry, unless Options.DialTimeout is set. It is
	// short, so that the user soon sees a log line about the missing NATS server.
	firstDialTimeout = 2 * time.Second
	// waitingForServerLogInterval is the minimum time between two "waiting for NATS" log lines, so that a long
	// outage does not flood the log.
	waitingForServerLogInterval = time.Minute
)

// DialWithRetry connects to NATS like Dial, but retries for as long as no server responds, and periodically logs
// that it is waiting. It returns an error if the options are invalid or a server rejects the connection.
// A server that belongs to another cluster ends the retries only if every address in Options.RelayAddresses
// leads to such a server.
//
// When ctx ends, the call returns immediately. A dial attempt that is blocked in a DNS lookup cannot be
// interrupted, and finishes in the background.
func DialWithRetry(ctx context.Context, o Options) (*NATS, error) {
	type result struct {
		transport *NATS
		err       error
	}
	done := make(chan result)
	go func() {
		transport, err := dialUntilServerResponds(ctx, o)
		select {
		case done <- result{transport, err}:
		case <-ctx.Done():
			if err == nil {
				_ = transport.Close() // the unused transport has sent no messages, so a close error is harmless
			}
		}
	}()
	select {
	case r := <-done:
		return r.transport, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func dialUntilServerResponds(ctx context.Context, o Options) (*NATS, error) {
	log := logs.Seldom(cmp.Or(o.Log, zap.NewNop()), waitingForServerLogInterval)
	attempt := o
	attempt.DialTimeout = cmp.Or(o.DialTimeout, firstDialTimeout)
	for ; ; attempt = o {
		transport, err := Dial(ctx, attempt)
		if !errors.Is(err, errNoServerResponded) {
			return transport, err
		}
		log.Warn("waiting for NATS", zap.Error(err))
	}
}
