package protocol

import (
	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/optim"
	"convoy/ps/wire"
)

// These are the events that Machine.Step accepts.
type (
	// Event is an input of a state machine: one of the event types in this
	// file, or MetricsComputed.
	Event = any
	// Tick is the periodic timer event, which drives heartbeats and timeouts.
	// It carries the total number of bytes received over direct connections,
	// which shows whether data still flows.
	Tick struct{ DirectBytesReceived uint64 }
	// Continue is both an action and an event. When Step returns it, the driver
	// carries out the other actions and then passes Continue to Step. So the
	// leader sends a gradient before it spends time on applying the gradient
	// itself.
	Continue struct{}
	// MessageReceived delivers a message from the message bus or from a direct
	// connection.
	MessageReceived struct{ bus.Message }
	// InitialStateLoaded delivers the job's first training state on this replica:
	// the initial parameters, or those of a checkpoint.
	InitialStateLoaded struct{ TrainState *state.TrainState }
	// BecameLeader says that this replica has won the Raft election and has
	// applied all earlier log entries.
	BecameLeader struct{ Term uint64 }
	// BecameFollower says that this replica is not the Raft leader. Leader is
	// the leader's replica ID, or "" if no leader is known.
	BecameFollower struct {
		Term   uint64
		Leader string
	}
	// MembersChanged delivers a new Raft configuration: the IDs of the voters,
	// and of the non-voters that are joining.
	MembersChanged struct{ Voters, Joining []string }
	// WorkerRevoked removes a worker from the job. No event adds a worker: its
	// first heartbeat does.
	WorkerRevoked struct{ Worker string }
	// JobRecordChanged delivers the job's record after the Raft FSM has changed
	// it.
	JobRecordChanged struct{ Job *api.JobRecord }
	// ProposalApplied is the response to a Propose action: Raft has committed
	// the entry and the FSM has applied it, possibly as a no-op.
	ProposalApplied struct{}
	// ProposalFailed is the response to a Propose action whose outcome is
	// unknown: Raft may or may not have committed the entry.
	ProposalFailed struct{ Err error }
	// ReplicaStatusReceived delivers one replica's response to a
	// QueryReplicaStatus action.
	ReplicaStatusReceived struct{ Response *api.HeldResponse }
	// GradientFetched is the response to a FetchGradient action: the gradient,
	// or the error of the gRPC call.
	GradientFetched struct {
		Gradient *state.Gradient
		Err      error
	}
	// StateFetched is the response to a FetchState action: a snapshot of
	// another replica's training state, or the error of the gRPC call.
	StateFetched struct {
		*state.Snapshot
		Err error
	}
	// CheckpointWritten is the response to a WriteCheckpoint action: the file
	// is synced to disk. Before InitialStateLoaded, the event reports a checkpoint
	// file that the replica found on its disk at startup.
	CheckpointWritten struct {
		Step   int
		SHA256 digest.Sum
	}
)

// AckEvent wraps an acknowledgement that arrived over gRPC as a bus message, so
// that the machine handles both routes alike.
func AckEvent(a *api.Ack) MessageReceived {
	return MessageReceived{bus.Message{Envelope: &api.Envelope{
		Job: a.Job, From: a.Replica, Term: a.Term, Body: &api.Envelope_Ack{Ack: a},
	}}}
}

// These are the actions that Machine.Step returns.
type (
	// Action is an output of a state machine, which the driver must carry out:
	// one of the action types in this file, ComputeMetrics, Continue, or a
	// bus.Rejection. A Rejection reports that the received message, or the
	// gradient that it completed, was invalid.
	Action = any
	// Send publishes a message on the message bus.
	Send = wire.Send
	// SendDirect sends a message to each peer in a list, over direct TCP
	// connections, bypassing the message bus.
	SendDirect = wire.SendDirect
	// SetDirectPeers replaces the set of peers to which this replica keeps direct
	// TCP connections.
	SetDirectPeers = wire.SetDirectPeers
	// SendAckOverGRPC sends an acknowledgement to the leader over gRPC. A
	// follower uses it while it hears nothing from the leader over NATS.
	SendAckOverGRPC struct {
		To  string
		Ack *api.Ack
	}
	// Propose appends an entry to the Raft log.
	Propose struct{ Entry *api.Entry }
	// QueryReplicaStatus asks other replicas over gRPC which training step they
	// have reached.
	QueryReplicaStatus struct{ Replicas []string }
	// FetchGradient downloads one step's gradient from another replica over
	// gRPC, after the message bus has lost it.
	FetchGradient struct {
		From string
		Step int
	}
	// FetchState downloads a snapshot of another replica's training state over
	// gRPC.
	FetchState struct{ From string }
	// CopySnapshotInBackground asks the driver to copy the parameters of a copy-on-write
	// snapshot in the background. Otherwise the next optimizer update would
	// have to make that copy first.
	CopySnapshotInBackground struct{ State *optim.Snapshot }
	// WriteCheckpoint writes a snapshot of the training state to disk, and then
	// releases the snapshot.
	WriteCheckpoint struct {
		State     *optim.Snapshot
		Step      int
		ChainHash digest.Sum
	}
	// JobLogLine appends a line to the log that users see for the job.
	JobLogLine = wire.JobLogLine
)
