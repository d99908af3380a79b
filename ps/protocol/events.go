package protocol

import (
	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/optim"
	"convoy/ps/wire"
)

// These are the events that Machine.Step takes.
type (
	// Event is one of the types below, or Measured.
	Event = any
	// Tick advances time. Received is the total of bytes received over direct connections.
	Tick struct{ Received uint64 }
	// Continue is the next event if a step asks for it. The shell first carries out the other
	// actions: so a gradient leaves before it is applied here.
	Continue struct{}
	// Received is a message from the bus.
	Received struct{ bus.Message }
	// StatePrepared brings the first state: the initial one or a checkpoint's.
	StatePrepared struct{ TrainState *state.TrainState }
	// BecameLeader says that this replica leads, and has applied the whole log.
	BecameLeader struct{ Term uint64 }
	// BecameFollower says that another replica leads, or none ("").
	BecameFollower struct {
		Term   uint64
		Leader string
	}
	// MembersChanged has the replicas that take part from now on.
	MembersChanged struct{ Voters, Joining []string }
	// WorkerRevoked removes a worker from the job. Workers are added by their hellos.
	WorkerRevoked struct{ Worker string }
	// JobRecordChanged is the job as the log has it.
	JobRecordChanged struct{ Job *api.JobRecord }
	// ProposalApplied answers a Propose: the entry has been applied, if only to change
	// nothing.
	ProposalApplied struct{}
	// ProposalFailed answers a Propose whose entry may not have been committed.
	ProposalFailed struct{ Err error }
	// ReplicaStatusReceived answers QueryReplicaStatus for one replica.
	ReplicaStatusReceived struct{ Response *api.HeldResponse }
	// FetchedGradient answers FetchGradient.
	FetchedGradient struct {
		Gradient *state.Gradient
		Err      error
	}
	// FetchedState answers FetchState.
	FetchedState struct {
		*state.Snapshot
		Err error
	}
	// CheckpointWritten answers WriteCheckpoint: the file is synced to disk. Before Prepared it
	// names a file that was found there.
	CheckpointWritten struct {
		Step   int
		SHA256 digest.Sum
	}
)

// AckEvent is an acknowledgement that came over gRPC, as the bus would have brought it.
func AckEvent(a *api.Ack) Received {
	return Received{bus.Message{Envelope: &api.Envelope{
		Job: a.Job, From: a.Replica, Term: a.Term, Body: &api.Envelope_Ack{Ack: a},
	}}}
}

// These are the actions that Machine.Step returns.
type (
	// Action is one of the types below, a Measure, or a bus.Rejection: the message received, or
	// the gradient that it completed, was rejected.
	Action = any
	// Send publishes a message.
	Send = wire.Send
	// SendDirect sends a message over a direct connection.
	SendDirect = wire.SendDirect
	// Connect replaces the direct connections.
	Connect = wire.Connect
	// SendAckOverGRPC sends a receipt over gRPC, where NATS is silent.
	SendAckOverGRPC struct {
		To  string
		Ack *api.Ack
	}
	// Propose appends an entry to the Raft log.
	Propose struct{ Entry *api.Entry }
	// QueryReplicaStatus asks replicas how far they are.
	QueryReplicaStatus struct{ Replicas []string }
	// FetchGradient gets a gradient that the bus lost.
	FetchGradient struct {
		From string
		Step int
	}
	// FetchState gets a replica's state.
	FetchState struct{ From string }
	// CopyState copies a snapshot in the background. Otherwise the next update has to copy
	// it first.
	CopyState struct{ State *optim.Snapshot }
	// WriteCheckpoint writes a state to disk and releases it.
	WriteCheckpoint struct {
		State *optim.Snapshot
		Step  int
		Chain digest.Sum
	}
	// JobLogLine is a line for the job's log.
	JobLogLine = wire.JobLogLine
)
