package bus

import (
	"fmt"
	"strings"

	"convoy/api"
	"convoy/keys"
)

// NATS does not tell a receiver who has sent a message. So in a cluster with keys, the sender
// adds its role and name to the subject. The server lets a worker add only its own, and the
// receiver compares them with the message.

// anySender matches those two tokens.
const anySender = ".*.*"

func sentBy(role keys.Role, name string) string { return "." + string(role) + "." + name }

// WorkerSubjects returns the patterns that a worker with a key may publish and subscribe to.
// id must have passed CheckName.
func WorkerSubjects(id string) (publish, subscribe []string) {
	own := sentBy(keys.Worker, id)
	return []string{HeartbeatSubject("*", id) + own, ReplicaInbox("*", "*") + own, ReplicaInbox("*", "*") + own + bulkSuffix},
		[]string{HeartbeatSubject("*", id) + ".>", WorkerInbox("*", id) + ".>", GradientSubject("*", "*") + ".>"}
}

// checkSender rejects a message that the sender in its subject may not send. subject has matched
// a pattern that ends with anySender.
func (m Message) checkSender(subject string) error {
	rest, name := cutLast(subject)
	rest, role := cutLast(rest)
	if m.From != name {
		return fmt.Errorf("%s %s calls itself %s: revoke its key", role, name, m.From)
	}
	if keys.Role(role) != keys.Coordinator && !m.workersSend(rest) {
		return fmt.Errorf("%s %s has sent a message of kind %s, which workers do not send there: revoke its key", role, name, m.kind())
	}
	return nil
}

func (m Message) workersSend(subject string) bool {
	switch m.Body.(type) {
	case *api.Envelope_Hello:
		return matches(HeartbeatSubject("*", m.From), subject)
	case *api.Envelope_Partial, *api.Envelope_Probe, *api.Envelope_Credit, *api.Envelope_Gauge,
		*api.Envelope_Gradient, *api.Envelope_Row: // a worker offers its last gradient to a new leader
		return matches(ReplicaInbox("*", "*"), subject)
	}
	return false
}

// Holder returns the name in a ReplicaInbox or WorkerInbox, and reports whether a key may use it.
func Holder(inbox string, key keys.Identity) (name string, allowed bool) {
	_, name = cutLast(strings.TrimSuffix(inbox, ".in"))
	if matches(ReplicaInbox("*", "*"), inbox) {
		return name, key == keys.Identity{Role: keys.Coordinator, Name: name}
	}
	return name, key.Works(name) && matches(WorkerInbox("*", "*"), inbox)
}

func cutLast(subject string) (rest, token string) {
	i := strings.LastIndexByte(subject, '.')
	return subject[:max(i, 0)], subject[i+1:]
}
