package bus

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// ErrUnrecoverableRejection marks rejections by the NATS server from which the transport cannot recover, such as a denied
// subscription. The operator must correct the server's settings and restart the process.
var ErrUnrecoverableRejection = errors.New("correct the NATS server's settings, and start this process again")

const (
	// persistentRejectionThreshold is how long message rejections must keep recurring before the process
	// gives up. The training protocol resends a message several times a second, so this time spans many
	// attempts.
	persistentRejectionThreshold = 5 * time.Second
	// maxGapInRejectionSeries is the longest time between two rejections that still belong to the same series.
	// After a longer gap the series starts again, so that rare rejections never count as persistent.
	maxGapInRejectionSeries = 2 * persistentRejectionThreshold
)

// RejectionTracker distinguishes persistent message rejections, which need an operator's attention, from
// transient message loss, which the training protocol repairs. The zero value is ready to use. The type
// has no lock, so one goroutine must own it.
type RejectionTracker struct {
	seriesStartedAt, lastRejectedAt time.Duration
	lastErr                         error
}

// Record records the error with which a message was rejected at time now. It ignores nil, and the
// transient errors of a transport that is busy, reconnecting or closed.
func (r *RejectionTracker) Record(now time.Duration, err error) {
	if err == nil || isTransientPublishError(err) {
		return
	}
	if r.lastErr == nil || now-r.lastRejectedAt > maxGapInRejectionSeries {
		r.seriesStartedAt = now
	}
	r.lastRejectedAt, r.lastErr = now, err
}

// isTransientPublishError reports whether err means that the transport was busy, reconnecting or closed,
// rather than that the message was rejected.
func isTransientPublishError(err error) bool {
	return errors.Is(err, ErrSendQueueFull) || errors.Is(err, ErrDisconnected) || errors.Is(err, ErrClosed)
}

// PersistentError returns the most recent rejection if rejections have recurred for at least
// persistentRejectionThreshold. Otherwise it returns nil.
func (r *RejectionTracker) PersistentError() error {
	if r.lastRejectedAt-r.seriesStartedAt < persistentRejectionThreshold {
		return nil
	}
	return r.lastErr
}

// TakeAsyncRejection returns a rejection that the transport learned of only after Publish or Subscribe had
// returned, or nil if there is none. Each rejection is returned once, except that an error wrapping
// ErrUnrecoverableRejection is returned by every call. An error wrapping ErrCorruptMessage reports a corrupt bulk message
// that this process received, which any process on the bus may have sent.
func TakeAsyncRejection(c Transport) error {
	if source, ok := c.(interface{ TakeAsyncRejection() error }); ok {
		return source.TakeAsyncRejection()
	}
	return nil
}

// TakeAsyncRejection returns the unrecoverable error of either NATS connection, if there is one.
// Otherwise it returns and clears the stored asynchronous rejection. bus.TakeAsyncRejection calls this method.
func (n *NATS) TakeAsyncRejection() error {
	for _, err := range []*error{n.controlLink.fatalErr.Load(), n.bulkLink.fatalErr.Load(), n.pendingAsyncRejection.Swap(nil)} {
		if err != nil {
			return *err
		}
	}
	return nil
}

// recordServerRejection stores an asynchronous error from the NATS server if the error rejects a
// published message or a subscription. NATS.TakeAsyncRejection later returns the stored error.
func (n *NATS) recordServerRejection(l *natsLink, err error) {
	denied := errors.Is(err, nats.ErrPermissionViolation)
	switch {
	case denied && strings.Contains(err.Error(), "Publish"):
		n.pendingAsyncRejection.Store(new(fmt.Errorf("%w: allow that subject in the NATS server's settings", err)))
	case denied || errors.Is(err, nats.ErrMaxSubscriptionsExceeded): // unrecoverable: nats.go resubscribes only after a reconnect
		l.fatalErr.Store(new(fmt.Errorf("%w: %w", err, ErrUnrecoverableRejection)))
	}
}

// checkMessageSize returns an error if m exceeds the payload limit of the NATS server to which the link
// is connected. After a reconnect, that limit may be lower than the limit that Dial found.
func (l *natsLink) checkMessageSize(m Message) error {
	if limit := l.maxPayloadBytes.Load(); limit > 0 && int64(m.frameBytes()) > limit {
		return fmt.Errorf("a message has %d bytes, and the NATS server takes at most %d: %s", m.frameBytes(), limit, raiseMaxPayloadAdvice)
	}
	return nil
}
