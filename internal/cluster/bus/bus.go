package bus

import (
	"errors"
	"fmt"
	"strings"
)

// Transport is a publish/subscribe message transport with at-most-once delivery. It delivers each
// message to all subscribers of the message's subject, including the sender's own subscriptions. As an
// exception, the NATS transport does not echo bulk messages (see Message.IsBulk) to their sender.
// A Transport is safe for concurrent use.
type Transport interface {
	// Publish sends m to all subscribers of subject. Publish neither waits for delivery nor blocks for
	// long. An error means that the message is lost; without an error, the message may still be lost.
	// The caller must not modify the message, its envelope or its floats after the call.
	Publish(subject string, m Message) error
	// Subscribe calls f for each message published to subject, one message at a time. f must not block
	// for long, and must not call unsubscribe. After unsubscribe returns, f is not called again.
	//
	// If the transport is connected, the subscription receives messages that are published at the same
	// server after Subscribe returns. Clustered NATS servers propagate subscriptions asynchronously, so
	// messages published at another server may be missed for some milliseconds.
	Subscribe(subject string, f func(Message)) (unsubscribe func(), err error)
	// Connected reports whether the transport can currently send messages.
	Connected() bool
	// Close ends all subscriptions and stops the transport's goroutines.
	Close() error
}

// Transport.Publish returns these errors when it loses a message because the transport is closed,
// reconnecting or busy. Any other error is a rejection, which would recur if the same message were
// published again. RejectionTracker tracks rejections.
var (
	ErrClosed        = errors.New("the carrier is closed")
	ErrDisconnected  = errors.New("not connected to NATS")
	ErrSendQueueFull = errors.New("the queue to NATS is full")
)

// Stats holds a transport's cumulative message and byte counters.
type Stats struct {
	PublishedMessages uint64 // number of messages that Publish accepted for sending
	ReceivedMessages  uint64 // number of messages that were delivered to subscribers
	SendFailures      uint64 // number of messages that Publish accepted but the transport could not send
	ReceiveQueueDrops uint64 // number of received messages discarded because a subscriber's queue was full
	MalformedMessages uint64 // number of received messages that were corrupt or invalid
	// SentBytes and ReceivedBytes count the bytes of encoded messages. They stay 0 for the in-process
	// transport, which does not encode messages.
	SentBytes, ReceivedBytes uint64
}

// ReplicaInboxSubject returns the subject on which a parameter-server replica receives partial gradients and
// acknowledgements.
func ReplicaInboxSubject(cluster, replica string) string {
	return "cv." + cluster + ".r." + replica + ".in"
}

// WorkerInboxSubject returns the subject on which a worker receives the leader's work plans and requests.
func WorkerInboxSubject(cluster, worker string) string {
	return "cv." + cluster + ".w." + worker + ".in"
}

// JobBroadcastSubject returns the subject on which the leader broadcasts a job's gradients, ledger rows and
// leader heartbeats.
func JobBroadcastSubject(cluster, job string) string { return "cv." + cluster + ".j." + job + ".g" }

// WorkerHeartbeatSubject returns the subject on which a worker publishes its heartbeats.
func WorkerHeartbeatSubject(cluster, worker string) string {
	return "cv." + cluster + ".hello." + worker
}

// WorkerHeartbeatWildcard returns the wildcard pattern that matches the heartbeat subjects of all workers.
func WorkerHeartbeatWildcard(cluster string) string { return WorkerHeartbeatSubject(cluster, "*") }

// maxNameLength limits the name of a cluster, replica, worker or job, in bytes. These names must fit
// into NATS subjects, file names and printed tables.
const maxNameLength = 64

// CheckName returns an error unless name is a valid name for a cluster, replica, worker or job: 1 to 64
// letters, digits, hyphens and underscores. A valid name is exactly one token of a NATS subject, and is
// never a wildcard.
func CheckName(name string) error {
	if name == "" {
		return errors.New("a name is empty: use letters, digits, - and _")
	}
	if len(name) > maxNameLength {
		return fmt.Errorf("name %q has %d characters: use at most %d", name, len(name), maxNameLength)
	}
	for _, r := range name {
		if !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_", r) {
			return fmt.Errorf("name %q contains %q: use letters, digits, - and _", name, r)
		}
	}
	return nil
}

// checkSubject returns an error unless every dot-separated token of subject is a valid name. An empty
// token or a space would corrupt the NATS protocol. If allowWildcards is true, as it is for subscriptions,
// the token "*" is allowed too.
func checkSubject(subject string, allowWildcards bool) error {
	for word := range strings.SplitSeq(subject, ".") {
		if word == "*" && allowWildcards {
			continue
		}
		if CheckName(word) != nil {
			return fmt.Errorf("subject %q has the word %q: use names that bus.CheckName takes", subject, word)
		}
	}
	return nil
}

// matchesPattern reports whether a subject matches a subscription pattern, in which the token "*"
// matches any single token.
func matchesPattern(pattern, subject string) bool {
	for {
		p, restP, moreP := strings.Cut(pattern, ".")
		s, restS, moreS := strings.Cut(subject, ".")
		if p != s && p != "*" {
			return false
		}
		if !moreP || !moreS {
			return moreP == moreS
		}
		pattern, subject = restP, restS
	}
}
