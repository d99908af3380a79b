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
	// Again is the next event if a step asks for it. The shell first carries out the other
	// actions: so a gradient leaves before it is applied here.
	Again struct{}
	// Received is a message from the bus.
	Received struct{ bus.Message }
	// Prepared brings the first state: the initial one or a checkpoint's.
	Prepared struct{ Keeper *state.Keeper }
	// Leading says that this replica leads, and has applied the whole log.
	Leading struct{ Term uint64 }
	// Following says that another replica leads, or none ("").
	Following struct {
		Term   uint64
		Leader string
	}
	// Membership has the replicas that take part from now on.
	Membership struct{ Voters, Joining []string }
	// Revoked removes a worker from the job. Workers are added by their hellos.
	Revoked struct{ Worker string }
	// Recorded is the job as the log has it.
	Recorded struct{ Job *api.JobRecord }
	// Proposed answers a Propose: the entry has been applied, if only to change
	// nothing.
	Proposed struct{}
	// ProposalFailed answers a Propose whose entry may not have been committed.
	ProposalFailed struct{ Err error }
	// Held answers AskHeld for one replica.
	Held struct{ Response *api.HeldResponse }
	// FetchedGradient answers FetchGradient.
	FetchedGradient struct {
		Gradient *state.Gradient
		Err      error
	}
	// FetchedState answers FetchState.
	FetchedState struct {
		*state.Copy
		Err error
	}
	// CheckpointWritten answers WriteCheckpoint: the file is synced to disk. Before Prepared it
	// names a file that was found there.
	CheckpointWritten struct {
		Step   int
		SHA256 digest.Sum
	}
)

// Receipt is an acknowledgement that came over gRPC, as the bus would have brought it.
func Receipt(a *api.Ack) Received {
	return Received{bus.Message{Envelope: &api.Envelope{
		Job: a.Job, From: a.Replica, Term: a.Term, Body: &api.Envelope_Ack{Ack: a},
	}}}
}

// These are the actions that Machine.Step returns.
type (
	// Action is one of the types below, a Measure, or a bus.Refused: the message received, or
	// the gradient that it completed, was rejected.
	Action = any
	// Send publishes a message.
	Send = wire.Send
	// SendDirect sends a message over a direct connection.
	SendDirect = wire.SendDirect
	// Connect replaces the direct connections.
	Connect = wire.Connect
	// Acknowledge sends a receipt over gRPC, where NATS is silent.
	Acknowledge struct {
		To  string
		Ack *api.Ack
	}
	// Propose appends an entry to the Raft log.
	Propose struct{ Entry *api.Entry }
	// AskHeld asks replicas how far they are.
	AskHeld struct{ Replicas []string }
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
	// Note is a line for the job's log.
	Note = wire.Note
)
