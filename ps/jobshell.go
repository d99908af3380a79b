package ps

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"time"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/cluster/bus"
	"convoy/cluster/metrics"
	"convoy/cluster/pace"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/panics"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// shellConfig is what the shells of jobs use of their replica.
type shellConfig struct {
	cfg         Config
	loop        *loop
	clock       func() time.Duration
	members     *members
	messenger   *messenger
	receive     func(bus.Message) // takes the gradients that the bus brings
	propose     func(context.Context, *api.Entry) error
	fleet       *fleet
	ledgers     *ledgers
	checkpoints *checkpoints
	journal     *journal
	notifier    *notifier
	failed      func(error) // called when a write to disk fails
	metrics     *metrics.Replica
	log         *zap.Logger
}

// jobShell executes the actions of a job's protocol.Machine. Its methods run on the loop's
// goroutine. Slow work runs in background tasks, whose results return as events.
type jobShell struct {
	shellConfig
	job        *state.Job
	machine    *protocol.Machine
	dir        string
	record     *api.JobRecord
	known      map[int]digest.Sum // c(t+1) of steps that were committed before the state was lost
	unable     func(job string, err error)
	saves      chan protocol.WriteCheckpoint
	speed      speed
	pace       *pace.Pace    // nil before the first state
	left       time.Duration // as pace has estimated it
	extracting extracting
	timing     *api.Timing
	timedAt    time.Duration
	stall      stall

	ctx       context.Context // ends when the shell is closed
	stop      context.CancelFunc
	leave     func() // ends the subscription to the job's gradients
	drop      func() // ends the reuse of buffers
	closed    bool
	preparing bool // the first state is being prepared, or there is one
}

// newJobShell starts the shell of a job. It calls unable if the job cannot continue here.
func newJobShell(cfg shellConfig, record *api.JobRecord, unable func(job string, err error)) (*jobShell, error) {
	recipe, err := job.ParseRecipe(record.Submit.Recipe)
	if err == nil {
		err = optim.Check(recipe.Optimizer)
	}
	if err != nil {
		return nil, err
	}
	s := &jobShell{
		shellConfig: cfg, job: state.NewJob(record.Submit.Job, recipe), record: record, unable: unable,
		dir: rundir.Job(cfg.cfg.Dir, record.Submit.Job), saves: make(chan protocol.WriteCheckpoint, 1),
	}
	if err := os.MkdirAll(rundir.Checkpoints(s.dir), 0o755); err != nil {
		return nil, fmt.Errorf("folder of the job: %w; give a data folder that this user may write", err)
	}
	voters, joining := s.members.byVote()
	s.machine = protocol.NewMachine(protocol.MachineConfig{
		Cluster: s.cfg.Cluster, Self: s.cfg.ID, Voters: voters, Joining: joining,
		ChunkFloats: s.cfg.ChunkFloats,
		Quarantined: s.fleet.quarantined, LastPlanVersion: &s.fleet.plans, Profiles: &s.fleet.profiles, Addresses: s.fleet.addresses,
		CommittedChain: func(t int) (digest.Sum, bool) { c, ok := s.known[t]; return c, ok },
	}, s.job, record)
	s.leave, err = s.cfg.Transport.Subscribe(bus.GradientSubject(s.cfg.Cluster, s.job.ID), s.receive)
	if err != nil {
		return nil, fmt.Errorf("subscribe to the job's gradients: %w", err)
	}
	s.ctx, s.stop = context.WithCancel(s.loop.ctx)
	s.drop = floats.Keep()
	s.task(s.writeCheckpoints)
	return s, nil
}

func (s *jobShell) id() string { return s.job.ID }

// close leaves the job. Its tasks end by themselves. Unsubscribing waits until the last
// message is delivered, which may wait for the loop. So that is a task too.
func (s *jobShell) close() {
	s.closed = true
	s.stop()
	s.drop()
	s.messenger.connect(s.id(), nil)
	s.loop.task(func(context.Context) { s.leave() })
}

// task runs f in the background. If f panics, the job cannot continue here.
func (s *jobShell) task(f func()) {
	s.loop.task(func(context.Context) {
		if err := panics.Catch(f); err != nil {
			s.giveUp(err)
		}
	})
}

// giveUp tells the loop from a task that the job cannot continue here.
func (s *jobShell) giveUp(err error) {
	s.loop.post(func() {
		if !s.closed {
			s.unable(s.id(), err)
		}
	})
}

// post hands an event from a task to the loop. A closed shell drops it.
func (s *jobShell) post(ev protocol.Event) {
	s.loop.post(func() {
		if !s.closed {
			s.step(ev)
		}
	})
}

// lead tells the machine who leads. Once a leader is known, the first state is prepared:
// only a leader has applied the whole log, and knows what is committed.
func (s *jobShell) lead(role raftnode.Role) {
	if role.Leader != "" && !s.preparing {
		s.preparing = true
		record := s.record
		s.task(func() { s.prepare(record) })
	}
	s.step(roleEvent(role))
}

func roleEvent(role raftnode.Role) protocol.Event {
	if role.Leading {
		return protocol.BecameLeader{Term: role.Term}
	}
	return protocol.BecameFollower{Term: role.Term, Leader: role.Leader}
}

// step gives the machine an event and carries out its actions.
func (s *jobShell) step(ev protocol.Event) {
	switch ev := ev.(type) {
	case protocol.JobRecordChanged:
		s.takeRecord(ev.Job)
	case protocol.FetchedGradient:
		if ev.Err == nil {
			s.metrics.Repaired(metrics.Gradient, 1)
		}
	case protocol.FetchedState:
		if ev.Err == nil {
			s.metrics.Repaired(metrics.State, 1)
		}
	}
	for ev != nil && !s.closed {
		passBeforeStep(ev)
		held := s.held()
		now := time.Now()
		var actions []protocol.Action
		err := panics.Catch(func() {
			actions = s.machine.Step(s.clock(), ev)
			passAfterStep(s.id(), ev, s.held() > held)
		})
		if err != nil {
			s.unable(s.id(), err)
			return
		}
		ev = nil
		for worker, q := range s.fleet.quarantined {
			if s.cfg.Quarantined != nil {
				s.cfg.Quarantined(worker, q.Incarnation)
			}
		}
		for _, a := range actions {
			if _, again := a.(protocol.Continue); again {
				ev = a
			} else {
				s.carryOut(a, now)
			}
		}
		if s.held() > held && !s.machine.IsLeader() {
			failpoint.Pass(failpoint.AfterReceipt)
		}
		if ev != nil {
			runtime.Gosched() // the gradient leaves before it is applied here
		}
	}
	s.notifier.note()
}

// keeper is the state of the job that this replica holds. It is nil without a shell, and
// until the first state is there.
func (s *jobShell) keeper() *state.TrainState {
	if s == nil {
		return nil
	}
	return s.machine.TrainState()
}

// held is the step of the state that this replica holds, 0 without one.
func (s *jobShell) held() int {
	if k := s.keeper(); k != nil {
		return k.Step()
	}
	return 0
}

func (s *jobShell) carryOut(a protocol.Action, decided time.Time) {
	switch a := a.(type) {
	case protocol.Send:
		s.send(a)
	case protocol.SendDirect:
		s.messenger.sendDirect(a.Step, a.To, a.Message)
	case protocol.Connect:
		s.messenger.connect(s.id(), a.Peers)
	case protocol.JobLogLine:
		s.journal.write(s.id(), a.Line, a.Text)
	case bus.Rejection:
		s.refused(a)
	case protocol.Propose:
		a.Entry.UnixNanos = decided.UnixNano() // the ages of its rows count back from then
		s.loop.task(func(ctx context.Context) {
			if err := s.propose(ctx, a.Entry); err != nil {
				s.post(protocol.ProposalFailed{Err: err})
				return
			}
			s.post(protocol.ProposalApplied{})
		})
	case protocol.SendAckOverGRPC:
		s.ask(a.To, askLimit, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			_, _ = c.Acknowledge(ctx, a.Ack) // the next receipt comes soon
			return nil
		}, nil)
	case protocol.QueryReplicaStatus:
		for _, id := range a.Replicas {
			s.ask(id, askLimit, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
				answer, err := c.Held(ctx, &api.HeldRequest{Job: s.id()})
				if err != nil {
					return nil // the machine asks again
				}
				return protocol.ReplicaStatusReceived{Response: answer}
			}, nil)
		}
	case protocol.FetchGradient:
		s.ask(a.From, 0, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			g, err := state.FetchGradient(ctx, c, s.id(), a.Step)
			return protocol.FetchedGradient{Gradient: g, Err: err}
		}, func(err error) protocol.Event { return protocol.FetchedGradient{Err: err} })
	case protocol.FetchState:
		blank := s.machine.TrainState().NewEmptyState()
		s.ask(a.From, 0, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			got, err := state.FetchState(ctx, c, &api.FetchStateRequest{Job: s.id()}, func() *optim.State { return blank })
			return protocol.FetchedState{Snapshot: got, Err: err}
		}, func(err error) protocol.Event { return protocol.FetchedState{Err: err} })
	case protocol.ComputeMetrics:
		s.task(func() { s.post(a.Run()) })
	case protocol.CopyState:
		s.task(func() { a.State.State() })
	case protocol.WriteCheckpoint:
		s.saves <- a // never waits: the machine asks for one at a time
	default:
		panic(fmt.Sprintf("ps: unknown action %T", a))
	}
}

// askLimit is how long another replica may take to answer.
const askLimit = time.Second

// ask calls another replica in a task and posts the event that call returns. If the replica
// cannot be dialled, it posts what failed returns. Calls without a limit have limits of
// their own.
func (s *jobShell) ask(replica string, limit time.Duration, call func(context.Context, api.ReplicasClient) protocol.Event, failed func(error) protocol.Event) {
	s.task(func() {
		ctx, cancel := s.ctx, context.CancelFunc(func() {})
		if limit > 0 {
			ctx, cancel = context.WithTimeout(ctx, limit)
		}
		defer cancel()
		var ev protocol.Event
		if c, err := s.members.client(s.members.address(replica)); err == nil {
			ev = call(ctx, c)
		} else if failed != nil {
			ev = failed(err)
		}
		if ev != nil {
			s.post(ev)
		}
	})
}

// send publishes a message. A row completes a gradient.
func (s *jobShell) send(a protocol.Send) {
	row := a.Message.ClosingRow() != nil
	if row {
		failpoint.Pass(failpoint.BeforePublish)
	}
	if err := s.messenger.publish(a.Subject, a.Message); a.Message.GetGradient() == nil { // receivers fetch those
		s.stall.Note(s.clock(), err)
	}
	if row {
		failpoint.Pass(failpoint.AfterPublish)
	}
}

// takeRecord takes what the log has of the job, and removes the checkpoints that newer
// recorded ones replace, except the best.
func (s *jobShell) takeRecord(record *api.JobRecord) {
	before := s.record
	s.record = record
	recorded := record.Checkpoint.GetStep()
	if recorded == before.Checkpoint.GetStep() && record.Best.GetStep() == before.Best.GetStep() {
		return
	}
	keep := max(int(record.Submit.CheckpointKeep), 1)
	files := rundir.ListCheckpoints(s.dir)
	for i := len(files) - 1; i >= 0; i-- {
		if uint64(files[i].Step) > recorded {
			continue
		}
		if keep--; keep >= 0 || control.KeptAsBest(record, files[i].Step) {
			continue
		}
		if err := os.Remove(files[i].Path); err != nil {
			s.log.Warn("old checkpoint not removed", zap.String("job", s.id()), zap.Error(err))
		}
	}
}

// writeCheckpoints writes the checkpoints that the machine asks for, one at a time.
func (s *jobShell) writeCheckpoints() {
	cards := s.newCards()
	for {
		select {
		case <-s.ctx.Done():
			return
		case w := <-s.saves:
			card, err := cards.of(s.ctx, s.checkpoints.control.Job(s.id()), w.Step)
			if err != nil {
				if s.ctx.Err() == nil && !errors.Is(err, errDeleted) {
					s.giveUp(fmt.Errorf("checkpoint at step %d: %w", w.Step, err))
				}
				return
			}
			now := w.State.State()
			meta := checkpoint.Meta{Recipe: s.job.Recipe, Step: w.Step, Chain: w.Chain, Digest: now.Digest(), Card: card}
			begun := time.Now()
			sha, err := s.checkpoints.write(s.ctx, s.id(), now, meta)
			if errors.Is(err, errDeleted) || errors.Is(err, context.Canceled) {
				return
			}
			if err != nil {
				s.failed(fmt.Errorf("job %s: %w; free or repair the disk, and start this coordinator again", s.id(), err))
				return
			}
			w.State.Release()
			s.metrics.CheckpointSeconds.Observe(time.Since(begun).Seconds())
			s.post(protocol.CheckpointWritten{Step: w.Step, SHA256: sha})
		}
	}
}
