package bus

import "errors"

// Refusal is the reason why a receiver rejects a message that arrived intact.
// There is a fixed list of reasons, so that metrics can count each.
type Refusal string

// These are the reasons. Some occur in a healthy cluster too: messages may be
// late, repeated as a precaution, or from a leader that was just replaced.
const (
	OtherCluster Refusal = "cluster"    // from another cluster with the same name
	OtherJob     Refusal = "job"        // for a job other than the current one
	OtherRecipe  Refusal = "recipe"     // for another job file under the same name
	OtherStep    Refusal = "step"       // for a step that is done or too far ahead
	OtherChain   Refusal = "chain"      // computed from another state
	OldTerm      Refusal = "term"       // from a leader or for a plan that was replaced
	OtherSender  Refusal = "sender"     // the sender has no part in the job
	Duplicate    Refusal = "duplicate"  // received before
	Differs      Refusal = "digest"     // the floats do not match the digest in their closing row
	Malformed    Refusal = "malformed"  // impossible numbers, names or lengths
	Unexpected   Refusal = "unexpected" // of a kind that this receiver does not handle
)

// Error returns the reason as text.
func (r Refusal) Error() string { return "refused: " + string(r) }

// Refused is a message that its receiver has rejected.
type Refused struct {
	Kind string // the protocol's name for it, such as "partial"
	From string
	Err  error // a Refusal, or an error that describes what is malformed
}

// Refuse returns m's description with the reason why it was rejected.
func (m Message) Refuse(err error) Refused {
	return Refused{Kind: m.kind(), From: m.From, Err: err}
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
		return OtherCluster
	}
	return nil
}

// Reason returns the Refusal in Err, or Malformed if Err has none.
func (r Refused) Reason() Refusal {
	reason := Malformed
	errors.As(r.Err, &reason)
	return reason
}
