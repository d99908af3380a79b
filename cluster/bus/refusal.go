package bus

import "errors"

// RejectReason is the reason why a receiver rejects a message that arrived intact.
// There is a fixed list of reasons, so that metrics can count each.
type RejectReason string

// These are the reasons. Some occur in a healthy cluster too: messages may be
// late, repeated as a precaution, or from a leader that was just replaced.
const (
	WrongCluster   RejectReason = "cluster"    // from another cluster with the same name
	WrongJob       RejectReason = "job"        // for a job other than the current one
	WrongRecipe    RejectReason = "recipe"     // for another job file under the same name
	WrongStep      RejectReason = "step"       // for a step that is done or too far ahead
	WrongChain     RejectReason = "chain"      // computed from another state
	StaleTerm      RejectReason = "term"       // from a leader or for a plan that was replaced
	WrongSender    RejectReason = "sender"     // the sender has no part in the job
	Duplicate      RejectReason = "duplicate"  // received before
	DigestMismatch RejectReason = "digest"     // the floats do not match the digest in their closing row
	Malformed      RejectReason = "malformed"  // impossible numbers, names or lengths
	Unexpected     RejectReason = "unexpected" // of a kind that this receiver does not handle
)

// Error returns the reason as text.
func (r RejectReason) Error() string { return "refused: " + string(r) }

// Rejection is a message that its receiver has rejected.
type Rejection struct {
	Kind string // the protocol's name for it, such as "partial"
	From string
	Err  error // a Refusal, or an error that describes what is malformed
}

// Reject returns m's description with the reason why it was rejected.
func (m Message) Reject(err error) Rejection {
	return Rejection{Kind: m.kind(), From: m.From, Err: err}
}

func (m Message) kind() string {
	head := m.ProtoReflect()
	return string(head.WhichOneof(head.Descriptor().Oneofs().ByName("body")).Name())
}

// CheckCluster rejects a message from another cluster, which may have the same
// name and the same NATS server. uid identifies this cluster. While it is "",
// because it is not known yet, CheckCluster rejects all messages.
func (m Message) CheckCluster(uid string) error {
	if uid == "" || m.Cluster != uid {
		return WrongCluster
	}
	return nil
}

// Reason returns the Refusal in Err, or Malformed if Err has none.
func (r Rejection) Reason() RejectReason {
	reason := Malformed
	errors.As(r.Err, &reason)
	return reason
}
