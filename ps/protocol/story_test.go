package protocol

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/division"
	"convoy/ps/wire"
	"convoy/test/toyjob"
)

// story steps a leading machine with several workers.
type story struct {
	t       *testing.T
	m       *Machine
	now     time.Duration
	workers []string
	notes   []string
	// extraction is the progress that the workers report, and that grows with time. It may be nil.
	extraction *api.Extraction
}

// newStory leads workers w1 to wn at step 0. Their speeds are not known yet.
func newStory(t *testing.T, workers int, change func(*api.JobSubmit)) *story {
	t.Helper()
	r := toyjob.Recipe(4)
	r.Epochs, r.Schedule.WarmupSteps = 1000, 0
	return newStoryOf(t, r, workers, change)
}

func newStoryOf(t *testing.T, r job.Recipe, workers int, change func(*api.JobSubmit)) *story {
	t.Helper()
	if change == nil {
		change = func(*api.JobSubmit) {}
	}
	s := &story{t: t, m: leadingOn(t, r, 0, change), now: wire.TickInterval}
	for i := range workers {
		s.workers = append(s.workers, fmt.Sprintf("w%d", i+1))
	}
	s.pass(wire.TickInterval)
	return s
}

// step takes one event, and those that the machine asks for.
func (s *story) step(ev Event) (actions []Action) {
	for ev != nil {
		got := s.m.Step(s.now, ev)
		ev = nil
		for _, a := range got {
			switch a := a.(type) {
			case Continue:
				ev = a
			case Propose:
				s.appended(a.Entry)
			case JobLogLine:
				s.notes = append(s.notes, a.Text)
			}
		}
		actions = append(actions, got...)
	}
	if len(closing(actions)) > 0 {
		actions = append(actions, s.acks()...)
	}
	return actions
}

// acks acknowledges all published gradients for the other replicas.
func (s *story) acks() (actions []Action) {
	n := uint64(s.m.trainState.Step())
	for _, id := range []string{"r2", "r3"} {
		actions = append(actions, s.step(AckEvent(&api.Ack{Job: toyjob.ID, Replica: id, Received: n, Applied: n}))...)
	}
	return actions
}

// appended commits an entry.
func (s *story) appended(e *api.Entry) {
	s.m.leader.proposer.proposalInFlight = false
	if c := e.GetStepCommit(); c != nil {
		s.m.jobRecord = proto.CloneOf(s.m.jobRecord)
		s.m.jobRecord.Committed = c.First + uint64(len(c.Rows))
		s.m.leader.proposer.dropCommittedSteps(int(s.m.jobRecord.Committed))
	}
}

// pass lets time pass, with ticks, heartbeats of all workers and acks of all replicas, and
// returns what the machine did.
func (s *story) pass(d time.Duration) (actions []Action) {
	for end := s.now + d; s.now < end; {
		s.now += min(wire.TickInterval, end-s.now)
		for _, id := range s.workers {
			h := hello(id, uint64(s.m.trainState.Step()))
			if s.extraction != nil {
				s.extraction = &api.Extraction{Done: s.extraction.Done + 1, Total: s.extraction.Total}
				h.GetHello().Extraction = s.extraction
			}
			actions = append(actions, s.step(h)...)
		}
		actions = append(actions, s.acks()...)
		actions = append(actions, s.step(Tick{})...)
	}
	return actions
}

// result is a worker's whole result of a node at the machine's step.
func (s *story) result(id string, n tree.Node, spoilt bool) MessageReceived {
	k := s.m.trainState
	data, sums := toyjob.Partial(s.m.job, k.Step(), n, k.State().Params)
	if spoilt {
		flipBit(data, &sums, 1)
	}
	chain := k.ChainHash()
	return MessageReceived{bus.Message{Envelope: &api.Envelope{From: id, Job: toyjob.ID, Term: 1, Body: &api.Envelope_Partial{Partial: &api.Partial{
		RecipeHash: s.m.job.RecipeHash[:], Step: uint64(k.Step()), Chain: chain[:], Low: uint32(n.Low), High: uint32(n.High), Chunks: 1,
		LossSum: sums.Loss, Correct: uint32(sums.Correct), Top5: uint32(sums.Top5), Examples: uint32(sums.Examples),
	}}}, Data: data}}
}

func (s *story) sends(id string, low, high int) []Action {
	return s.step(s.result(id, tree.Node{Low: low, High: high}, false))
}

func (s *story) sendsWrong(id string, low, high int) []Action {
	return s.step(s.result(id, tree.Node{Low: low, High: high}, true))
}

// wants are the nodes that a worker was asked for in the last step: "[0,2)", with a star
// for a copy.
func wants(actions []Action, worker string) (all []string) {
	step := uint64(0)
	for _, w := range bodies[*api.Envelope_Want](actions) {
		step = max(step, w.Want.Step)
	}
	for _, a := range actions {
		if s, ok := a.(Send); ok && s.Subject == bus.WorkerInboxSubject(simCluster, worker) && s.Message.GetWant() != nil && s.Message.GetWant().Step == step {
			w := s.Message.GetWant()
			text := fmt.Sprintf("[%d,%d)", w.Low, w.High)
			if w.Copy {
				text += "*"
			}
			all = append(all, text)
		}
	}
	return all
}

func (s *story) expect(what string, got, want []string) {
	s.t.Helper()
	if !slices.Equal(got, want) {
		s.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

// publishes returns the row that closes the step.
func (s *story) publishes(actions []Action) *api.StepRow {
	s.t.Helper()
	rows := closing(actions)
	if len(rows) != 1 {
		s.t.Fatalf("%d rows, want the step published; notes %q", len(rows), s.notes)
	}
	return rows[0]
}

func (s *story) publishesNothing(what string, actions []Action) {
	s.t.Helper()
	if rows := closing(actions); len(rows) != 0 {
		s.t.Fatalf("%s: the step is published", what)
	}
}

// idles has a worker say that it has nothing to compute, and returns what it is asked for
// then.
func (s *story) idles(id string) []string {
	h := hello(id, uint64(s.m.trainState.Step()))
	h.GetHello().Idle, h.GetHello().Plan = true, s.m.leader.scheduler.plan.version
	s.step(h)
	return wants(s.step(Tick{}), id)
}

// run has w2 take 4 ms for an example, and w1 each, for some steps.
func (s *story) run(steps int, each time.Duration) {
	for range steps {
		plan, begun := slices.Clone(s.m.leader.scheduler.plan.assignment), s.now
		took := func(a division.WorkerShare) time.Duration {
			examples := time.Duration(s.m.leader.scheduler.exampleCount(a.Blocks))
			if a.WorkerID == "w2" {
				return examples * 4 * time.Millisecond
			}
			return examples * each
		}
		slices.SortFunc(plan, func(a, b division.WorkerShare) int { return cmp.Compare(took(a), took(b)) })
		for _, a := range plan {
			if left := begun + took(a) - s.now; left > 0 {
				s.pass(left)
			}
			for _, n := range a.Blocks {
				r := s.result(a.WorkerID, n, false)
				r.GetPartial().ComputeNanos = uint64(took(a))
				s.step(r)
			}
		}
	}
}
