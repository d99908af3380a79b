package bus

import "errors"

// RejectReason says why a receiver rejected a message that arrived intact. The reasons form a fixed
// list, so that they can serve as a metric label.
type RejectReason string

// These are the reasons for rejecting a message. Some rejections also occur in a healthy cluster, because
// a message may arrive late, be resent as a precaution, or come from a leader that was just replaced.
const (
	WrongCluster   RejectReason = "cluster" // the message is from another cluster that has the same name
	WrongJob       RejectReason = "job"     // the message is for a job other than the receiver's current job
	WrongRecipe    RejectReason = "recipe"  // the message is for a job with the same name but other settings
	WrongStep      RejectReason = "step"    // the message is for a step that is finished or too far ahead
	WrongChainHash RejectReason = "chain"   // the message was computed from another training state (its chain hash differs)
	// WrongTermOrPlan means that the sender and the receiver disagree about the leader or about its plan. The
	// message is from another Raft term, belongs to another version of the plan, or is meant for the leader
	// but has reached a follower. It also labels a worker's result in the wrong reduction mode: a digest
	// while the leader sums the gradients, or floats during an all-reduce.
	WrongTermOrPlan RejectReason = "term"
	WrongSender     RejectReason = "sender" // the sender does not take part in the job
	// DuplicateOrUnneeded means that the receiver does not need the message, usually because it already has the
	// message, or another worker's result for the same micro-batches. During an all-reduce, it also labels
	// a first result that the leader has not requested from that worker.
	DuplicateOrUnneeded RejectReason = "duplicate"
	DigestMismatch      RejectReason = "digest"     // the gradient does not match the digest in its ledger row
	Malformed           RejectReason = "malformed"  // the message has impossible numbers, names or lengths
	UnexpectedKind      RejectReason = "unexpected" // the receiver does not handle this kind of message
)

// Error implements the error interface, so that a RejectReason can be returned as an error.
func (r RejectReason) Error() string { return "refused: " + string(r) }

// Rejection describes a message that its receiver rejected, for logs and metrics.
type Rejection struct {
	MessageKind string // the name of the message's kind in the protobuf envelope, such as "partial"
	SenderID    string // the name of the process that sent the message
	Err         error  // a RejectReason, or another error that describes how the message is malformed
}

// NewRejection returns a Rejection with m's kind and sender, and with err as the cause.
func (m Message) NewRejection(err error) Rejection {
	return Rejection{MessageKind: m.kindName(), SenderID: m.From, Err: err}
}

func (m Message) kindName() string {
	envelope := m.ProtoReflect()
	return string(envelope.WhichOneof(envelope.Descriptor().Oneofs().ByName("body")).Name())
}

// CheckClusterID returns WrongCluster unless the message carries the given cluster ID. Two clusters may
// share both a name and a NATS server, so the subject does not identify the cluster. While clusterID is
// "", because the process has not yet learned its cluster ID, every message is rejected.
func (m Message) CheckClusterID(clusterID string) error {
	if clusterID == "" || m.Cluster != clusterID {
		return WrongCluster
	}
	return nil
}

// Reason returns the RejectReason that r.Err wraps, or Malformed if r.Err wraps none.
func (r Rejection) Reason() RejectReason {
	reason := Malformed
	errors.As(r.Err, &reason)
	return reason
}
