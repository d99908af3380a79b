package worker

import (
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/optim"
	"convoy/ps/wire"
)

// These are the events that Machine.Step takes.
type (
	// Event is one of the types below.
	Event = any
	// Tick advances time, and reports the state of the direct connections.
	Tick struct {
		Received  uint64   // bytes so far
		Unreached []string // peers without a connection
		Loading   *api.Loading
	}
	// Continue is an event that the machine asks for. It follows the events that are waiting.
	Continue struct{}
	// Received is a message from the bus.
	Received struct{ bus.Message }
	// Joined answers Join: the job's data and network are here, and its gradients are
	// subscribed to.
	Joined struct {
		ID     string // the job's ID
		Job    *state.Job
		Widest int // most micro-batches that fit into memory; 0: all
		// UpdateAhead lets updates begin while the gradient arrives, which takes memory.
		UpdateAhead bool
		Shares      bool // some stage begins with an extraction
		Limits      Limits
		Err         error
	}
	// FetchedState answers FetchState.
	FetchedState struct {
		Job string
		*state.Snapshot
		Err error
	}
	// FetchedGradient answers FetchGradient.
	FetchedGradient struct {
		Job      string
		Gradient *state.Gradient
		Err      error
	}
	// Computed has one node of a Compute, or the part of it that is final: a gradient is
	// computed from its end to its beginning.
	Computed struct {
		Step   int
		Node   tree.Node
		Data   []float32
		From   int            // Data is final from here on; 0: the node is done
		Buffer *floats.Buffer // the pooled memory behind Data, or nil
		Sums   digest.Sums    // once the node is done
		Waited time.Duration  // for examples, since the Compute began
	}
	// Extracted answers Extract, before its Idle.
	Extracted struct {
		Extract
		Progress *api.Extraction // nil if it is not known
		Over     bool            // no further turn is needed
	}
	// Idle says that the Compute is done, and no longer reads the state.
	Idle struct{}
	// Panicked says that something that the worker did for a job has panicked. It takes the place
	// of the answer to a Join or a fetch, and comes before the Idle of a Compute.
	Panicked struct {
		Job string
		Err error
	}
	// Located answers Locate with what a replica knows.
	Located struct{ Response *api.HeldResponse }
	// Warned has a problem that does not keep the worker from working, or "".
	Warned struct{ Text string }
	// Leave stops the worker, which says goodbye.
	Leave struct{}
)

// These are the actions that Machine.Step returns.
type (
	// Action is one of the types below, or a bus.Rejection: the message received was rejected.
	Action = any
	// Send publishes a message.
	Send = wire.Send
	// Connect replaces the direct connections.
	Connect = wire.Connect
	// SendDirect sends a message of a step over direct connections.
	SendDirect = wire.SendDirect
	// Join prepares a job: its recipe, data, network and subscription.
	Join struct{ Job string }
	// Drop ends the work on the job.
	Drop struct{}
	// Listen subscribes to the job's gradients again, or ends that subscription.
	Listen struct{ On bool }
	// FetchState gets the state from any replica.
	FetchState struct{ Job string }
	// FetchGradient gets one gradient from any replica.
	FetchGradient struct {
		Job  string
		Step int
	}
	// Compute computes nodes of a step. The machine does not change the state before Idle.
	Compute struct {
		Step        int
		Stop        int // see job.Sequence
		Nodes       []tree.Node
		Share       []tree.Node // the plan's ranges, which later steps have too
		State       *optim.State
		ChunkFloats int  // floats per chunk; a Computed is worth sending only for whole chunks
		Differed    int  // changes whenever what was computed from earlier states is suspect
		Answers     bool // the step is an evaluation, and its results have the answers as Data
		EvenShare   int  // see api.Plan

		Late time.Duration // set by the shell: see Worker.decideTimed
	}
	// Extract takes one turn of the pass in which the job's workers share the features of a stage's
	// frozen layers. The machine does not change the state before Idle.
	Extract struct {
		Step, Stage int
		State       *optim.State
		Differed    int  // see Compute
		Download    bool // this worker needs all features
	}
	// Locate asks any replica who leads.
	Locate struct{ Job string }
	// JobLogLine is a line for the log.
	JobLogLine = logs.Line
)
