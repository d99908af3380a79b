// Package wire has the parts of the protocol that replicas and workers share: the flow
// control of chunks, the timeouts after which a lost message is fetched, and the addressing
// of messages. Package protocol has the machine of a replica, package worker that of a
// worker.
package wire

import (
	"fmt"
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/bus/mesh"
	"convoy/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/coalesce"
	"convoy/internal/system/logs"
)

const (
	// WindowChunks is how many chunks a sender may be ahead of what its receiver has
	// acknowledged.
	WindowChunks = 16
	// ChunksPerCredit is the number of chunks after which a receiver acknowledges them. It is
	// less than Window, so that chunks never stop.
	ChunksPerCredit = WindowChunks / 2
	// TickInterval is the time between two Ticks of a machine.
	TickInterval = 20 * time.Millisecond
	// IdleTickInterval replaces TickInterval in a process without a job. An idle worker says hello
	// at each Tick. It must stay below a second: after that, the leaders of all releases give
	// a worker no job, and replicas conclude that they were suspended.
	IdleTickInterval = coalesce.Period
	// RepairDelay is how long a gradient may be missing behind a head that says it was
	// sent. After that it is fetched over gRPC.
	RepairDelay = 150 * time.Millisecond
	// StallTimeout is how long direct connections may bring nothing before chunks count as
	// lost. TCP takes 1.4 s to repair the loss of one packet three times in a row.
	StallTimeout = 1500 * time.Millisecond
	// MaxUnreachablePeers bounds the peers that a hello names.
	MaxUnreachablePeers = 16
	// MaxProblemBytes bounds the text of a worker's problem, in bytes.
	MaxProblemBytes = 1024
)

// Actions that both machines ask of their shells. bus.Rejection is another one.
type (
	// Send publishes a message.
	Send struct {
		Subject string
		Message bus.Message
	}
	// Connect replaces the processes to which there are direct connections. Each is named by
	// its inbox on the bus.
	Connect struct{ Peers []mesh.Peer }
	// SendDirect sends a message of a step over direct connections.
	SendDirect struct {
		Step    int
		To      []string
		Message bus.Message
	}
	// JobLogLine is an event of a job.
	JobLogLine struct {
		Line logs.Line // for the process's log
		Text string    // for the job's log
	}
)

// Outbox collects the actions of a machine's step, in order, and addresses its messages.
type Outbox struct {
	Now     time.Duration // the time of the event being handled
	Cluster string
	From    string // replica or worker
	Job     string // "" without one
	Term    uint64 // the leader's Raft term, as far as it is known here

	bfloat16Forms *state.Forms // the forms of gradients if they travel as bfloat16, else nil
	actions       []any
	runningSince  time.Duration // since when the process has run without being suspended
}

// SetVectorFormat sets the format of vectors to that of a keeper's job.
func (o *Outbox) SetVectorFormat(ts *state.TrainState) {
	o.bfloat16Forms = nil
	if ts.Job().Recipe.BFloat16() {
		o.bfloat16Forms = ts.Forms()
	}
}

// Begin starts a step.
func (o *Outbox) Begin(now time.Duration) {
	if now-o.Now > suspensionThreshold {
		o.runningSince = now
	}
	o.Now, o.actions = now, nil
}

// Actions returns what the step asks for so far.
func (o *Outbox) Actions() []any { return o.actions }

// Add adds an action.
func (o *Outbox) Add(action any) { o.actions = append(o.actions, action) }

// Log adds a Note.
func (o *Outbox) Log(line logs.Line, format string, args ...any) {
	o.Add(JobLogLine{line, fmt.Sprintf(format, args...)})
}

// Send sends a message without a vector.
func (o *Outbox) Send(subject string, e *api.Envelope) { o.SendFloats(subject, e, 0, nil, nil) }

// SendFloats sends the elements of a vector from first on. buffer holds their memory, or is nil.
func (o *Outbox) SendFloats(subject string, e *api.Envelope, first int, data []float32, buffer *floats.Buffer) {
	o.Add(Send{subject, o.Message(e, first, data, buffer)})
}

// Message completes a message and retains its buffer.
func (o *Outbox) Message(e *api.Envelope, first int, data []float32, buffer *floats.Buffer) bus.Message {
	e.Job, e.From, e.Term = o.Job, o.From, o.Term
	e.Bf16 = len(data) > 0 && o.bfloat16Forms != nil && !e.GetPartial().GetAnswers()
	if end := first + len(data); e.Bf16 {
		form := o.bfloat16Forms.ForStep(int(max(e.GetGradient().GetStep(), e.GetPartial().GetStep(), e.GetAddend().GetStep(), e.GetPart().GetStep())))
		for s := form.Statistic(first, end); s.First < end; s = form.Statistic(s.End, end) {
			e.Exact = append(e.Exact, &api.Exact{First: uint32(s.First - first), Values: slices.Clone(data[s.First-first : s.End-first])})
		}
	}
	buffer.Retain()
	return bus.Message{Envelope: e, Data: data, Buffer: buffer}
}

// SendChunk sends chunk i of a gradient. Chunk 0 carries the row that closes it.
func (o *Outbox) SendChunk(subject string, g *state.Gradient, i int) {
	chunks := int(g.Row.Chunks)
	low, high := state.ChunkRange(len(g.Data), chunks, i)
	chunk := &api.Gradient{RecipeHash: g.Row.RecipeHash, Step: g.Row.Step, Chunk: uint32(i), Chunks: g.Row.Chunks}
	if i == 0 {
		chunk.Row = g.Row
	}
	o.SendFloats(subject, &api.Envelope{Body: &api.Envelope_Gradient{Gradient: chunk}}, low, g.Data[low:high], g.Buffer)
}

// SendRow sends the row of a gradient without chunks, which closes it.
func (o *Outbox) SendRow(subject string, row *api.StepRow) {
	o.Send(subject, &api.Envelope{Body: &api.Envelope_Row{Row: row}})
}

// ReceiveChunk gives a chunk of a gradient to the keeper, and returns how many chunks of that gradient
// are here: 0 if this one was rejected. With credits it acknowledges them to the sender.
func (o *Outbox) ReceiveChunk(ts *state.TrainState, detector *LossDetector, msg bus.Message, credits bool) (count int, err error) {
	c := msg.GetGradient()
	count, err = ts.AddChunk(c, msg.Data)
	ts.Retain(int(c.Step), msg.Buffer)
	if count > 0 && int(c.Step) == ts.Step() {
		detector.Reset()
	}
	if credits && count > 0 && count%ChunksPerCredit == 0 {
		o.Send(bus.ReplicaInbox(o.Cluster, msg.From), &api.Envelope{Body: &api.Envelope_Credit{
			Credit: &api.Credit{Step: c.Step, Chunks: uint32(count)},
		}})
	}
	return count, err
}
