// Package wire has the parts of the training protocol that replicas and workers
// share. Package protocol has the state machine of a replica, and package
// worker has that of a worker.
//
// Start reading at wire.go. It has the shared timeouts, the flow control of
// gradient chunks, and [Outbox], which collects a state machine's actions and
// addresses its messages.
//
//   - lossdetector.go decides when a missing gradient is fetched.
//   - delay.go measures queueing delay, which extends timeouts.
//   - plans.go and routes.go interpret the layout of an all-reduce
//     (api.Exchange).
//   - probe.go sends and times bandwidth probes.
//
// The tests are in the parent folder, in files whose names begin with wire_:
//
//	go test ./ps -run 'TestClock|DelayRises|MissingIs|MissingWaits|WeightedChunks|ViewsAgree'
package wire

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/mesh"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
)

const (
	// FlowControlWindowChunks is the flow-control window: the number of gradient chunks
	// that a sender may have sent without an acknowledgement from the receiver.
	FlowControlWindowChunks = 16
	// ChunksPerCredit is the number of gradient chunks after which a receiver
	// sends a flow-control acknowledgement. It is half of the window, so that
	// the sender need not stop and wait.
	ChunksPerCredit = FlowControlWindowChunks / 2
	// TickInterval is the time between two timer events of a replica's or
	// worker's state machine.
	TickInterval = 20 * time.Millisecond
	// IdleTickInterval replaces TickInterval in a process without a job. An
	// idle worker sends one heartbeat per tick. The interval must stay below
	// one second: after a second of silence, a leader gives a
	// worker no job, and a replica concludes that its own process was
	// suspended.
	IdleTickInterval = sleep.IdleTick
	// MissingGradientFetchDelay is how long a process waits for a gradient that, according to
	// the leader's heartbeat, has already been sent. After this delay the
	// process fetches the gradient over gRPC.
	MissingGradientFetchDelay = 150 * time.Millisecond
	// DirectConnectionStallTimeout is how long the direct connections between processes may
	// deliver no data before the awaited gradient chunks count as lost. It
	// covers the 1.4 s that TCP needs if the same packet is lost three times in
	// a row.
	DirectConnectionStallTimeout = 1500 * time.Millisecond
	// MaxReportedUnreachablePeers limits the number of unreachable peers that a worker
	// lists in its heartbeat.
	MaxReportedUnreachablePeers = 16
	// MaxErrorTextBytes limits the length of the error text that a worker reports
	// to the leader.
	MaxErrorTextBytes = 1024
)

// These types are actions that the state machines of both replicas and workers
// return for their drivers to carry out. bus.Rejection is another such action.
type (
	// Send is the action of publishing a message under a subject on the message
	// bus.
	Send struct {
		Subject string
		Message bus.Message
	}
	// SetDirectPeers is the action of replacing the set of peers to which this process
	// keeps direct TCP connections. Each peer is identified by its inbox on the
	// message bus.
	SetDirectPeers struct{ Peers []mesh.Peer }
	// SendDirect is the action of sending a message that belongs to a training
	// step to some peers over direct TCP connections, bypassing the message
	// bus.
	SendDirect struct {
		Step    int
		To      []string
		Message bus.Message
	}
	// JobLogLine is the action of logging an event of a job, both in the
	// process's log and in the job's own log.
	JobLogLine struct {
		// Line is the event as a structured entry for the process's log.
		Line logs.Line
		// Text is the event as a sentence for the job's log, which users read.
		Text string
	}
)

// An Outbox collects, in order, the actions that a state machine produces while
// it handles one event. It also stamps outgoing messages with the sender, the
// job and the Raft term. An Outbox belongs to one state machine, and is not
// safe for concurrent use.
type Outbox struct {
	// Now is the time of the event that the state machine is handling, on the
	// process's monotonic clock.
	Now       time.Duration
	ClusterID string
	// SenderID is the ID of the replica or worker that sends the messages.
	SenderID string
	// JobID is the ID of the job that outgoing messages belong to, or "" if the
	// state machine has no job.
	JobID string
	// Term is the latest Raft term of the leader that this process knows.
	// Outgoing messages carry this term.
	Term uint64

	// bfloat16GradientLayouts holds the job's gradient layouts if gradients are
	// sent as bfloat16. It is nil if gradients are sent as float32.
	bfloat16GradientLayouts *state.GradientLayouts
	actions                 []any
	// lastResumedAt is the time at which the process last resumed after a
	// suspension, which is detected as a long gap between two events.
	lastResumedAt time.Duration
}

// SetGradientPrecision makes the outbox send gradients as bfloat16 or as float32, as
// the job of the training state ts specifies.
func (o *Outbox) SetGradientPrecision(ts *state.TrainState) {
	o.bfloat16GradientLayouts = nil
	if ts.Job().Recipe.BFloat16() {
		o.bfloat16GradientLayouts = ts.GradientLayouts()
	}
}

// BeginEvent prepares the outbox for the state machine's next event. It sets the
// current time, and drops the actions of the previous event.
func (o *Outbox) BeginEvent(now time.Duration) {
	if now-o.Now > processSuspensionThreshold {
		o.lastResumedAt = now
	}
	o.Now, o.actions = now, nil
}

// Actions returns the actions that the state machine has produced so far for
// the current event.
func (o *Outbox) Actions() []any { return o.actions }

// Add appends an action for the state machine's driver to carry out.
func (o *Outbox) Add(action any) { o.actions = append(o.actions, action) }

// Log adds an action that writes line to the process's log, and the formatted
// text to the job's log.
func (o *Outbox) Log(line logs.Line, format string, args ...any) {
	o.Add(JobLogLine{line, fmt.Sprintf(format, args...)})
}

// Send adds an action that publishes a message without gradient data on the
// message bus.
func (o *Outbox) Send(subject string, e *api.Envelope) { o.SendFloats(subject, e, 0, nil, nil) }

// SendFloats adds an action that publishes a message with the payload data on
// the message bus. data is the slice of a gradient vector that begins at the
// element first. buffer is the reference-counted memory behind data, or nil.
func (o *Outbox) SendFloats(subject string, e *api.Envelope, first int, data []float32, buffer *floats.Buffer) {
	o.Add(Send{subject, o.BuildMessage(e, first, data, buffer)})
}

// BuildMessage builds a bus message from the envelope e and the payload data, which
// begins at the element first of a gradient. It stamps the envelope with the
// job, the sender and the term, and takes a reference to buffer. If the payload
// is sent as bfloat16, the batch-normalisation statistics in it are also
// attached at full precision.
func (o *Outbox) BuildMessage(e *api.Envelope, first int, data []float32, buffer *floats.Buffer) bus.Message {
	e.Job, e.From, e.Term = o.JobID, o.SenderID, o.Term
	e.Bf16 = len(data) > 0 && o.bfloat16GradientLayouts != nil && !e.GetPartial().GetAnswers()
	if end := first + len(data); e.Bf16 {
		form := o.bfloat16GradientLayouts.ForStep(int(max(e.GetGradient().GetStep(), e.GetPartial().GetStep(), e.GetAddend().GetStep(), e.GetPart().GetStep())))
		for s := form.Statistic(first, end); s.First < end; s = form.Statistic(s.End, end) {
			e.Exact = append(e.Exact, &api.Exact{First: uint32(s.First - first), Values: slices.Clone(data[s.First-first : s.End-first])})
		}
	}
	buffer.Retain()
	return bus.Message{Envelope: e, Data: data, Buffer: buffer}
}

// SendChunk adds an action that publishes one chunk of the gradient g. Chunk 0
// also carries the step's ledger row, with which the receiver verifies the
// gradient.
func (o *Outbox) SendChunk(subject string, g *state.Gradient, chunkIndex int) {
	chunks := int(g.LedgerRow.Chunks)
	low, high := state.ChunkRange(len(g.Data), chunks, chunkIndex)
	chunk := &api.Gradient{RecipeHash: g.LedgerRow.RecipeHash, Step: g.LedgerRow.Step, Chunk: uint32(chunkIndex), Chunks: g.LedgerRow.Chunks}
	if chunkIndex == 0 {
		chunk.Row = g.LedgerRow
	}
	o.SendFloats(subject, &api.Envelope{Body: &api.Envelope_Gradient{Gradient: chunk}}, low, g.Data[low:high], g.Buffer)
}

// SendLedgerRow adds an action that publishes only the ledger row of a step, without
// gradient chunks. Receivers that have the gradient's data use the row to
// verify and complete the gradient.
func (o *Outbox) SendLedgerRow(subject string, row *api.StepRow) {
	o.Send(subject, &api.Envelope{Body: &api.Envelope_Row{Row: row}})
}

// StoreChunkAndSendCredit adds a received gradient chunk to the training state ts. It
// returns how many different chunks of that gradient have arrived. The count is
// 0 if the chunk is malformed, or belongs to another job or to a step that ts
// does not accept. A duplicate chunk, or a chunk whose ledger row is rejected,
// returns the positive count together with an error. If sendCredits is true, it
// also sends the sender a flow-control acknowledgement after every
// ChunksPerCredit chunks.
func (o *Outbox) StoreChunkAndSendCredit(ts *state.TrainState, detector *MissingGradientDetector, msg bus.Message, sendCredits bool) (chunkCount int, err error) {
	c := msg.GetGradient()
	chunkCount, err = ts.AddChunk(c, msg.Data)
	ts.RetainChunkBuffer(int(c.Step), msg.Buffer)
	if chunkCount > 0 && int(c.Step) == ts.Step() {
		detector.ResetWaitTimer()
	}
	if sendCredits && chunkCount > 0 && chunkCount%ChunksPerCredit == 0 {
		o.Send(bus.ReplicaInboxSubject(o.ClusterID, msg.From), &api.Envelope{Body: &api.Envelope_Credit{
			Credit: &api.Credit{Step: c.Step, Chunks: uint32(chunkCount)},
		}})
	}
	return chunkCount, err
}
