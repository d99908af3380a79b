// Package bus carries messages between replicas and workers.
//
// It defines the form of messages on the wire, the names of the subjects, and
// two transports, called carriers. Local passes messages inside one process
// without copying them. NATS sends them through a nats-server; package embedded
// runs one inside the process.
//
// A message's head is protobuf and follows its floats; NATS headers are not used.
// So there is one decoder to check, and the floats are used where they arrived.
//
// Delivery is at most once. A carrier may lose messages. It counts the losses
// that it notices and never blocks its caller. The protocol above repairs
// losses over gRPC. The package promises three things. A message arrives
// complete and unchanged, or not at all. Messages of one kind (control, or
// bulk) from one sender to one subject keep their order. Calls of one
// subscription's function never overlap. There is no order between control
// and bulk messages: a Plan may overtake a gradient or arrive after it.
//
// At-most-once delivery with separate repair follows NATS' core protocol and
// the end-to-end argument (Saltzer, Reed and Clark, 1984).
package bus

import (
	"errors"
	"fmt"
	"strings"
)

// Transport delivers messages to the subscribers of a subject, including the
// sender's own subscriptions. The exception is NATS, which does not return
// floats to their sender. Carrier is safe for concurrent use.
type Transport interface {
	// Publish sends m to all subscribers of subject. It neither waits for
	// delivery nor blocks for long. After an error, the message is lost. Without
	// an error, it may still be lost. The message, its envelope and its floats
	// must not change after the call.
	Publish(subject string, m Message) error
	// Subscribe calls f for each message of subject, one at a time. If the
	// carrier is connected, messages published at the same server after
	// Subscribe returns will arrive. NATS servers with routes tell each other
	// about subscriptions, so messages published at another server may be
	// missed for some milliseconds. f must not block for long and must not call
	// unsubscribe. After unsubscribe returns, f is not called again.
	Subscribe(subject string, f func(Message)) (unsubscribe func(), err error)
	// Connected reports whether the carrier can send messages.
	Connected() bool
	// Close ends all subscriptions and the carrier's goroutines.
	Close() error
}

// Publish returns these errors. In each case the message is lost. Any other error is a refusal,
// which the message would get again: see Refusals.
var (
	ErrClosed       = errors.New("the carrier is closed")
	ErrDisconnected = errors.New("not connected to NATS")
	ErrFull         = errors.New("the queue to NATS is full")
)

// Stats holds counters since the carrier was created.
type Stats struct {
	Published uint64 // messages that Publish accepted
	Received  uint64 // messages passed to subscribers
	Lost      uint64 // messages that Publish accepted but could not send
	Dropped   uint64 // messages that arrived while the subscriber's queue was full
	Malformed uint64 // messages that arrived damaged
	// SentBytes and ReceivedBytes count frames. Local sends none.
	SentBytes, ReceivedBytes uint64
}

// ReplicaInbox is the subject on which a replica receives partials and
// acknowledgements.
func ReplicaInbox(cluster, replica string) string { return "cv." + cluster + ".r." + replica + ".in" }

// WorkerInbox is the subject on which a worker receives plans and requests.
func WorkerInbox(cluster, worker string) string { return "cv." + cluster + ".w." + worker + ".in" }

// GradientSubject is the subject for a job's gradients, step rows and heads.
func GradientSubject(cluster, job string) string { return "cv." + cluster + ".j." + job + ".g" }

// HeartbeatSubject is the subject on which a worker announces itself.
func HeartbeatSubject(cluster, worker string) string { return "cv." + cluster + ".hello." + worker }

// AllHeartbeatSubjects is the pattern that matches Hello of every worker.
func AllHeartbeatSubjects(cluster string) string { return HeartbeatSubject(cluster, "*") }

// maxName is the maximum length of a name. Names are used in subjects, file
// names and tables.
const maxName = 64

// CheckName returns an error unless name is valid for a cluster, a replica, a
// worker or a job: 1 to 64 letters, digits, hyphens and underscores. Such a
// name is a single token of a subject and not a wildcard.
func CheckName(name string) error {
	if name == "" {
		return errors.New("a name is empty: use letters, digits, - and _")
	}
	if len(name) > maxName {
		return fmt.Errorf("name %q has %d characters: use at most %d", name, len(name), maxName)
	}
	for _, r := range name {
		if !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_", r) {
			return fmt.Errorf("name %q contains %q: use letters, digits, - and _", name, r)
		}
	}
	return nil
}

// checkSubject rejects subjects with unchecked names, since an empty token or a
// space would corrupt NATS' protocol. Only subscriptions may have wildcards.
func checkSubject(subject string, wildcards bool) error {
	for word := range strings.SplitSeq(subject, ".") {
		if word == "*" && wildcards {
			continue
		}
		if CheckName(word) != nil {
			return fmt.Errorf("subject %q has the word %q: use names that bus.CheckName takes", subject, word)
		}
	}
	return nil
}

// matches reports whether subject matches pattern, whose tokens may be "*".
func matches(pattern, subject string) bool {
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
