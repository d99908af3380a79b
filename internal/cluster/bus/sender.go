package bus

import (
	"fmt"
	"strings"

	"convoy/api"
	"convoy/keys"
)

// NATS does not tell a subscriber who published a message. So in a cluster with TLS keys, the sender
// appends its role and name to the subject. The NATS server's permissions let a worker append only its
// own role and name, and the receiver compares them with the sender that the message claims.

// anySenderSubjectSuffix is appended to a subscription's subject. Its two wildcards match the role and the
// name that every sender appends to the subject.
const anySenderSubjectSuffix = ".*.*"

func senderSubjectSuffix(role keys.Role, name string) string { return "." + string(role) + "." + name }

// SubjectsAllowedForWorker returns the NATS subject patterns to which an authenticated worker may publish and
// subscribe. The worker's ID must have passed CheckName.
func SubjectsAllowedForWorker(id string) (publish, subscribe []string) {
	own := senderSubjectSuffix(keys.Worker, id)
	return []string{WorkerHeartbeatSubject("*", id) + own, ReplicaInboxSubject("*", "*") + own, ReplicaInboxSubject("*", "*") + own + bulkSubjectSuffix},
		[]string{WorkerHeartbeatSubject("*", id) + ".>", WorkerInboxSubject("*", id) + ".>", JobBroadcastSubject("*", "*") + ".>"}
}

// checkSender returns an error if the message claims another sender than the one authenticated by its
// subject, or if that sender's role may not send this kind of message. subject must end with the
// sender's role and name.
func (m Message) checkSender(subject string) error {
	rest, name := cutLastToken(subject)
	rest, role := cutLastToken(rest)
	if m.From != name {
		return fmt.Errorf("%s %s calls itself %s: revoke its key", role, name, m.From)
	}
	if keys.Role(role) != keys.Coordinator && !m.workerMaySendTo(rest) {
		return fmt.Errorf("%s %s has sent a message of kind %s, which workers do not send there: revoke its key", role, name, m.kindName())
	}
	return nil
}

func (m Message) workerMaySendTo(subject string) bool {
	switch m.Body.(type) {
	case *api.Envelope_Hello:
		return matchesPattern(WorkerHeartbeatSubject("*", m.From), subject)
	case *api.Envelope_Partial, *api.Envelope_Probe, *api.Envelope_Credit, *api.Envelope_Gauge,
		*api.Envelope_Gradient, *api.Envelope_Row: // a worker may offer its last gradient and ledger row to a new leader
		return matchesPattern(ReplicaInboxSubject("*", "*"), subject)
	}
	return false
}

// InboxOwner returns the name of the replica or worker that owns an inbox subject (see
// ReplicaInboxSubject and WorkerInboxSubject). It also reports whether the holder of the given TLS
// identity may act as that owner.
func InboxOwner(inbox string, key keys.Identity) (name string, allowed bool) {
	_, name = cutLastToken(strings.TrimSuffix(inbox, ".in"))
	if matchesPattern(ReplicaInboxSubject("*", "*"), inbox) {
		return name, key == keys.Identity{Role: keys.Coordinator, Name: name}
	}
	return name, key.Works(name) && matchesPattern(WorkerInboxSubject("*", "*"), inbox)
}

func cutLastToken(subject string) (rest, token string) {
	i := strings.LastIndexByte(subject, '.')
	return subject[:max(i, 0)], subject[i+1:]
}
