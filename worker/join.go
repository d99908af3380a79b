package worker

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// Limits say what a worker lacks the memory for. The zero value limits nothing.
type Limits struct {
	Ahead, Early int  // gradients beyond the next one: with a state, and before the first
	OneState     bool // it cannot fetch a state beside its own
}

// keepEarly keeps gradients that arrive before the first state, as far back as that state
// can need them.
func (m *Machine) keepEarly(msg bus.Message) error {
	recipe, step, ok := streamed(msg)
	switch {
	case !ok:
		return nil // of what only a state answers
	case m.job == nil:
	case !bytes.Equal(recipe, m.job.Hash[:]):
		return bus.WrongRecipe
	case step >= uint64(m.job.Sequence.Len()):
		return bus.WrongStep
	}
	if len(m.early) >= maxEarly {
		return nil
	}
	msg.Buffer.Retain()
	m.early = append(m.early, msg)
	m.early = slices.DeleteFunc(m.early, func(old bus.Message) bool {
		_, s, _ := streamed(old)
		return s < step && step-s > uint64(cmp.Or(m.limits.Early, state.MaxBufferedGradients))
	})
	return nil
}

// streamed returns the recipe and the step of a gradient's chunk or row.
func streamed(msg bus.Message) (recipe []byte, step uint64, ok bool) {
	switch body := msg.Body.(type) {
	case *api.Envelope_Gradient:
		return body.Gradient.GetRecipeHash(), body.Gradient.GetStep(), true
	case *api.Envelope_Part:
		return body.Part.GetRecipeHash(), body.Part.GetStep(), true
	case *api.Envelope_Row:
		return body.Row.GetRecipeHash(), body.Row.GetStep(), true
	}
	return nil, 0, false
}

// planned handles a plan of any job that is not older than the current one. A plan without
// a job ends the work.
func (m *Machine) planned(term uint64, jobID string, p *api.Plan) error {
	if term < m.out.Term || (term == m.out.Term && p.Version < m.plan.version) {
		return bus.StaleTerm
	}
	m.heardAt, m.idle = m.out.Now, false
	m.out.Term = term
	m.plan = planOf(p)
	m.reroute()
	if jobID == m.out.Job {
		return nil
	}
	m.drop()
	m.out.Job = jobID
	if jobID != "" {
		m.joining = true
		m.out.Add(Join{jobID})
	}
	return nil
}

// drop leaves the job. A computation may still be ending: no state is taken before it is Idle.
func (m *Machine) drop() {
	if m.out.Job != "" {
		m.out.Add(Drop{})
	}
	m.out.Job, m.job, m.reserved, m.deaf = "", nil, false, false
	m.joining, m.fetching, m.problem, m.differs, m.panics, m.ofPanic = false, false, "", 0, 0, false
	m.sharing = sharing{}
	m.dropState()
}

// dropState forgets the state, and all that belongs to its step.
func (m *Machine) dropState() {
	m.keeper, m.early, m.fetched, m.refetch = nil, nil, nil, false
	m.headStep, m.headSent, m.headStop, m.missing = 0, 0, 0, wire.LossDetector{}
	m.results, m.requests, m.exchange, m.addends = results{}, nil, exchange{}, nil
}

// startOver leaves the job and joins it again, which frees its memory before a state is fetched.
func (m *Machine) startOver() {
	job, differs := m.out.Job, m.differs
	m.drop()
	m.out.Job, m.differs, m.retryAt = job, differs, m.out.Now
}

func (m *Machine) joined(ev Joined) {
	switch {
	case ev.ID != m.out.Job: // another plan has come meanwhile
	case m.job != nil: // the job was left and joined again, and this answers the first time
	case ev.Err != nil:
		m.failed(ev.Err)
	default:
		m.job, m.widest = ev.Job, cmp.Or(ev.Widest, ev.Job.Recipe.MicroBatches)
		m.problem, m.ofPanic = "", false
		m.sharing = sharing{on: ev.Shares, distrusted: map[string]bool{}}
		m.mayUpdateAhead, m.limits = ev.UpdateAhead, ev.Limits
		if m.joining = !m.plan.reserve; m.joining {
			m.out.Add(FetchState{m.out.Job})
		}
	}
}

// cut shortens a problem to what a hello may hold.
func cut(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), wire.MaxProblemBytes)], "")
}

// failed notes why the job cannot be joined, and tries again later.
func (m *Machine) failed(err error) {
	m.joining, m.retryAt = false, m.out.Now+rejoinAfter
	if text := cut(err.Error()); text != m.problem {
		m.problem, m.ofPanic = text, false
		m.out.Add(logs.Event("cannot work on the job", zap.String("job", m.out.Job), zap.Error(err)))
	}
}

func (m *Machine) fetchedState(ev FetchedState) {
	if ev.Job != m.out.Job {
		return
	}
	m.fetching = false
	switch {
	case m.job == nil:
	case ev.Err != nil && m.keeper == nil:
		m.failed(ev.Err)
	case ev.Err != nil:
		m.out.Add(logs.Event("state not fetched, trying again", zap.String("job", m.out.Job), zap.Error(ev.Err)))
	default:
		m.fetched = ev.Snapshot
	}
}

func (m *Machine) takeState() {
	c := m.fetched
	m.fetched, m.joining, m.reserved = nil, false, false
	if m.keeper == nil {
		m.keeper, m.joinedAt = state.NewTrainState(m.job, c.State, c.Step, c.Chain), c.Step
		m.keeper.UseThreads(m.cfg.Runner)
		if !m.limits.OneState { // a job that clips does not use the second state for updates
			m.keeper.CacheFactorProducts()
		}
		m.keeper.LimitBufferedGradients(cmp.Or(m.limits.Ahead, state.MaxBufferedGradients))
		m.out.SetVectorFormat(m.keeper)
		m.problem = "" // a fetch that failed before
		m.out.Add(logs.Event("job joined", zap.String("job", m.out.Job), zap.Int("step", c.Step)))
		early := m.early
		m.early = nil
		for i := 0; i < len(early) && m.keeper != nil; i++ {
			m.received(early[i])
			early[i] = bus.Message{}
			m.apply() // so that the keeper has room for the next
		}
		m.hello(false)
		return
	}
	if c.Step <= m.keeper.Step() && !m.refetch {
		return // the replica asked was no further
	}
	m.refetch = false
	m.results = results{} // they may come from another state of the same step
	m.out.Add(logs.Event("state fetched", zap.String("job", m.out.Job), zap.Int("step", c.Step)))
	m.keeper.Restore(c.State, c.Step, c.Chain, nil)
}
