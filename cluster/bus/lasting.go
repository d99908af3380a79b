package bus

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// ErrBroken is wrapped by the refusals that only a new carrier can overcome.
var ErrBroken = errors.New("correct the NATS server's settings, and start this process again")

const (
	// lastingAfter is how long refusals must recur before a process gives up. The protocol
	// repeats a message several times a second.
	lastingAfter = 5 * time.Second
	// refusalsApart is the longest time between two refusals that count as recurring.
	refusalsApart = 2 * lastingAfter
)

// Refusals tells refusals that last from losses, which the protocol repairs. The zero value has
// seen none.
type Refusals struct {
	first, last time.Duration
	cause       error
}

// Note takes the reason why a message was not sent or not accepted. It ignores nil, and the errors of
// a carrier that is busy, reconnecting or closed.
func (r *Refusals) Note(now time.Duration, err error) {
	if err == nil || errors.Is(err, ErrFull) || errors.Is(err, ErrDisconnected) || errors.Is(err, ErrClosed) {
		return
	}
	if r.cause == nil || now-r.last > refusalsApart {
		r.first = now
	}
	r.last, r.cause = now, err
}

// Lasting returns the newest refusal if they have recurred for long enough, else nil.
func (r *Refusals) Lasting() error {
	if r.last-r.first < lastingAfter {
		return nil
	}
	return r.cause
}

// TakeRefusal returns a refusal that Publish or Subscribe could not return, because it came later,
// or nil. It returns each one once, but an ErrBroken at every call. An ErrDamaged is about floats that
// have arrived, which anybody on the bus may have sent.
func TakeRefusal(c Transport) error {
	if late, ok := c.(interface{ TakeRefusal() error }); ok {
		return late.TakeRefusal()
	}
	return nil
}

// TakeRefusal implements the function of that name.
func (n *NATS) TakeRefusal() error {
	for _, err := range []*error{n.control.broken.Load(), n.bulk.broken.Load(), n.refusal.Swap(nil)} {
		if err != nil {
			return *err
		}
	}
	return nil
}

// noteRefusal keeps an error of the server if it refuses a message or a subscription.
func (n *NATS) noteRefusal(l *link, err error) {
	denied := errors.Is(err, nats.ErrPermissionViolation)
	switch {
	case denied && strings.Contains(err.Error(), "Publish"):
		n.refusal.Store(new(fmt.Errorf("%w: allow that subject in the NATS server's settings", err)))
	case denied || errors.Is(err, nats.ErrMaxSubscriptionsExceeded): // nats.go subscribes again only after it reconnects
		l.broken.Store(new(fmt.Errorf("%w: %w", err, ErrBroken)))
	}
}

// checkLength rejects a message that is too long for the server, whose limit may be lower than that
// of the first one.
func (l *link) checkLength(m Message) error {
	if limit := l.payload.Load(); limit > 0 && int64(m.frameBytes()) > limit {
		return fmt.Errorf("a message has %d bytes, and the NATS server takes at most %d: %s", m.frameBytes(), limit, raisePayload)
	}
	return nil
}
