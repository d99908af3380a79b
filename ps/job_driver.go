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

// driverConfig is what the shells of jobs use of their replica.
type driverConfig struct {
	cfg           Config
	loop          *eventLoop
	clock         func() time.Duration
	members       *memberList
	messenger     *messenger
	handleMessage func(bus.Message) // takes the gradients that the bus brings
	propose       func(context.Context, *api.Entry) error
	registry      *workerRegistry
	ledgers       *ledgerStore
	checkpoints   *checkpointStore
	jobLog        *jobEventLog
	notifier      *changeNotifier
	failReplica   func(error) // called when a write to disk fails
	metrics       *metrics.Replica
	log           *zap.Logger
}

// jobDriver executes the actions of a job's protocol.Machine. Its methods run on the loop's
// goroutine. Slow work runs in background tasks, whose results return as events.
type jobDriver struct {
	driverConfig
	job                    *state.Job
	machine                *protocol.Machine
	dir                    string
	record                 *api.JobRecord
	committedChainHashes   map[int]digest.Sum // c(t+1) of steps that were committed before the state was lost
	onFailure              func(jobID string, err error)
	checkpointRequests     chan protocol.WriteCheckpoint
	throughput             throughputMeter
	timeLeftEstimator      *pace.Pace    // nil before the first state
	timeLeft               time.Duration // as pace has estimated it
	featureExtractionStart featureExtractionStart
	stepTiming             *api.Timing
	stepTimingUpdatedAt    time.Duration
	messageRejections      stepRejections

	ctx                   context.Context // ends when the shell is closed
	cancel                context.CancelFunc
	unsubscribe           func() // ends the subscription to the job's gradients
	releaseBufferPool     func() // ends the reuse of buffers
	closed                bool
	trainStateLoadStarted bool // the first state is being prepared, or there is one
}

// newJobDriver starts the shell of a job. It calls unable if the job cannot continue here.
func newJobDriver(cfg driverConfig, record *api.JobRecord, onFailure func(jobID string, err error)) (*jobDriver, error) {
	recipe, err := job.ParseRecipe(record.Submit.Recipe)
	if err == nil {
		err = optim.Check(recipe.Optimizer)
	}
	if err != nil {
		return nil, err
	}
	d := &jobDriver{
		driverConfig: cfg, job: state.NewJob(record.Submit.Job, recipe), record: record, onFailure: onFailure,
		dir: rundir.Job(cfg.cfg.Dir, record.Submit.Job), checkpointRequests: make(chan protocol.WriteCheckpoint, 1),
	}
	if err := os.MkdirAll(rundir.Checkpoints(d.dir), 0o755); err != nil {
		return nil, fmt.Errorf("folder of the job: %w; give a data folder that this user may write", err)
	}
	voters, joining := d.members.votersAndJoining()
	d.machine = protocol.NewMachine(protocol.MachineConfig{
		Cluster: d.cfg.Cluster, Self: d.cfg.ID, Voters: voters, Joining: joining,
		ChunkFloats: d.cfg.ChunkFloats,
		Quarantined: d.registry.quarantined, LastPlanVersion: &d.registry.lastPlanVersion, Profiles: &d.registry.speedProfiles, Addresses: d.registry.hostAddresses,
		CommittedChain: func(t int) (digest.Sum, bool) { c, ok := d.committedChainHashes[t]; return c, ok },
	}, d.job, record)
	d.unsubscribe, err = d.cfg.Transport.Subscribe(bus.GradientSubject(d.cfg.Cluster, d.job.ID), d.handleMessage)
	if err != nil {
		return nil, fmt.Errorf("subscribe to the job's gradients: %w", err)
	}
	d.ctx, d.cancel = context.WithCancel(d.loop.ctx)
	d.releaseBufferPool = floats.Keep()
	d.goTask(d.writeCheckpoints)
	return d, nil
}

func (d *jobDriver) jobID() string { return d.job.ID }

// close leaves the job. Its tasks end by themselves. Unsubscribing waits until the last
// message is delivered, which may wait for the loop. So that is a task too.
func (d *jobDriver) close() {
	d.closed = true
	d.cancel()
	d.releaseBufferPool()
	d.messenger.setDirectPeers(d.jobID(), nil)
	d.loop.goTask(func(context.Context) { d.unsubscribe() })
}

// goTask runs f in the background. If f panics, the job cannot continue here.
func (d *jobDriver) goTask(f func()) {
	d.loop.goTask(func(context.Context) {
		if err := panics.Catch(f); err != nil {
			d.postFailure(err)
		}
	})
}

// postFailure tells the loop from a task that the job cannot continue here.
func (d *jobDriver) postFailure(err error) {
	d.loop.post(func() {
		if !d.closed {
			d.onFailure(d.jobID(), err)
		}
	})
}

// postEvent hands an event from a task to the loop. A closed shell drops it.
func (d *jobDriver) postEvent(ev protocol.Event) {
	d.loop.post(func() {
		if !d.closed {
			d.handleEvent(ev)
		}
	})
}

// handleRoleChange tells the machine who leads. Once a leader is known, the first state is prepared:
// only a leader has applied the whole log, and knows what is committed.
func (d *jobDriver) handleRoleChange(role raftnode.Role) {
	if role.Leader != "" && !d.trainStateLoadStarted {
		d.trainStateLoadStarted = true
		record := d.record
		d.goTask(func() { d.loadTrainState(record) })
	}
	d.handleEvent(roleEvent(role))
}

func roleEvent(role raftnode.Role) protocol.Event {
	if role.Leading {
		return protocol.BecameLeader{Term: role.Term}
	}
	return protocol.BecameFollower{Term: role.Term, Leader: role.Leader}
}

// handleEvent gives the machine an event and carries out its actions.
func (d *jobDriver) handleEvent(ev protocol.Event) {
	switch ev := ev.(type) {
	case protocol.JobRecordChanged:
		d.updateRecordAndPruneCheckpoints(ev.Job)
	case protocol.FetchedGradient:
		if ev.Err == nil {
			d.metrics.Repaired(metrics.Gradient, 1)
		}
	case protocol.FetchedState:
		if ev.Err == nil {
			d.metrics.Repaired(metrics.State, 1)
		}
	}
	for ev != nil && !d.closed {
		triggerFailpointsBeforeEvent(ev)
		stepBefore := d.currentStep()
		now := time.Now()
		var actions []protocol.Action
		err := panics.Catch(func() {
			actions = d.machine.Step(d.clock(), ev)
			triggerFailpointsAfterEvent(d.jobID(), ev, d.currentStep() > stepBefore)
		})
		if err != nil {
			d.onFailure(d.jobID(), err)
			return
		}
		ev = nil
		for worker, q := range d.registry.quarantined {
			if d.cfg.Quarantined != nil {
				d.cfg.Quarantined(worker, q.Incarnation)
			}
		}
		for _, a := range actions {
			if _, again := a.(protocol.Continue); again {
				ev = a
			} else {
				d.executeAction(a, now)
			}
		}
		if d.currentStep() > stepBefore && !d.machine.IsLeader() {
			failpoint.Pass(failpoint.AfterReceipt)
		}
		if ev != nil {
			runtime.Gosched() // the gradient leaves before it is applied here
		}
	}
	d.notifier.markChanged()
}

// trainState is the state of the job that this replica holds. It is nil without a shell, and
// until the first state is there.
func (d *jobDriver) trainState() *state.TrainState {
	if d == nil {
		return nil
	}
	return d.machine.TrainState()
}

// currentStep is the step of the state that this replica holds, 0 without one.
func (d *jobDriver) currentStep() int {
	if ts := d.trainState(); ts != nil {
		return ts.Step()
	}
	return 0
}

func (d *jobDriver) executeAction(a protocol.Action, decidedAt time.Time) {
	switch a := a.(type) {
	case protocol.Send:
		d.send(a)
	case protocol.SendDirect:
		d.messenger.sendDirect(a.Step, a.To, a.Message)
	case protocol.Connect:
		d.messenger.setDirectPeers(d.jobID(), a.Peers)
	case protocol.JobLogLine:
		d.jobLog.write(d.jobID(), a.Line, a.Text)
	case bus.Rejection:
		d.handleRejection(a)
	case protocol.Propose:
		a.Entry.UnixNanos = decidedAt.UnixNano() // the ages of its rows count back from then
		d.loop.goTask(func(ctx context.Context) {
			if err := d.propose(ctx, a.Entry); err != nil {
				d.postEvent(protocol.ProposalFailed{Err: err})
				return
			}
			d.postEvent(protocol.ProposalApplied{})
		})
	case protocol.SendAckOverGRPC:
		d.callReplica(a.To, replicaCallTimeout, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			_, _ = c.Acknowledge(ctx, a.Ack) // the next receipt comes soon
			return nil
		}, nil)
	case protocol.QueryReplicaStatus:
		for _, id := range a.Replicas {
			d.callReplica(id, replicaCallTimeout, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
				resp, err := c.Held(ctx, &api.HeldRequest{Job: d.jobID()})
				if err != nil {
					return nil // the machine asks again
				}
				return protocol.ReplicaStatusReceived{Response: resp}
			}, nil)
		}
	case protocol.FetchGradient:
		d.callReplica(a.From, 0, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			g, err := state.FetchGradient(ctx, c, d.jobID(), a.Step)
			return protocol.FetchedGradient{Gradient: g, Err: err}
		}, func(err error) protocol.Event { return protocol.FetchedGradient{Err: err} })
	case protocol.FetchState:
		blank := d.machine.TrainState().NewEmptyState()
		d.callReplica(a.From, 0, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			got, err := state.FetchState(ctx, c, &api.FetchStateRequest{Job: d.jobID()}, func() *optim.State { return blank })
			return protocol.FetchedState{Snapshot: got, Err: err}
		}, func(err error) protocol.Event { return protocol.FetchedState{Err: err} })
	case protocol.ComputeMetrics:
		d.goTask(func() { d.postEvent(a.Run()) })
	case protocol.CopyState:
		d.goTask(func() { a.State.State() })
	case protocol.WriteCheckpoint:
		d.checkpointRequests <- a // never waits: the machine asks for one at a time
	default:
		panic(fmt.Sprintf("ps: unknown action %T", a))
	}
}

// replicaCallTimeout is how long another replica may take to answer.
const replicaCallTimeout = time.Second

// callReplica calls another replica in a task and posts the event that call returns. If the replica
// cannot be dialled, it posts what failed returns. Calls without a limit have limits of
// their own.
func (d *jobDriver) callReplica(replica string, timeout time.Duration, call func(context.Context, api.ReplicasClient) protocol.Event, onDialError func(error) protocol.Event) {
	d.goTask(func() {
		ctx, cancel := d.ctx, context.CancelFunc(func() {})
		if timeout > 0 {
			ctx, cancel = context.WithTimeout(ctx, timeout)
		}
		defer cancel()
		var ev protocol.Event
		if c, err := d.members.client(d.members.address(replica)); err == nil {
			ev = call(ctx, c)
		} else if onDialError != nil {
			ev = onDialError(err)
		}
		if ev != nil {
			d.postEvent(ev)
		}
	})
}

// send publishes a message. A row completes a gradient.
func (d *jobDriver) send(a protocol.Send) {
	row := a.Message.ClosingRow() != nil
	if row {
		failpoint.Pass(failpoint.BeforePublish)
	}
	if err := d.messenger.publish(a.Subject, a.Message); a.Message.GetGradient() == nil { // receivers fetch those
		d.messageRejections.Note(d.clock(), err)
	}
	if row {
		failpoint.Pass(failpoint.AfterPublish)
	}
}

// updateRecordAndPruneCheckpoints takes what the log has of the job, and removes the checkpoints that newer
// recorded ones replace, except the best.
func (d *jobDriver) updateRecordAndPruneCheckpoints(record *api.JobRecord) {
	before := d.record
	d.record = record
	recorded := record.Checkpoint.GetStep()
	if recorded == before.Checkpoint.GetStep() && record.Best.GetStep() == before.Best.GetStep() {
		return
	}
	keep := max(int(record.Submit.CheckpointKeep), 1)
	files := rundir.ListCheckpoints(d.dir)
	for i := len(files) - 1; i >= 0; i-- {
		if uint64(files[i].Step) > recorded {
			continue
		}
		keep--
		if keep >= 0 || control.KeptAsBest(record, files[i].Step) {
			continue
		}
		if err := os.Remove(files[i].Path); err != nil {
			d.log.Warn("old checkpoint not removed", zap.String("job", d.jobID()), zap.Error(err))
		}
	}
}

// writeCheckpoints writes the checkpoints that the machine asks for, one at a time.
func (d *jobDriver) writeCheckpoints() {
	cards := d.newModelCardBuilder()
	for {
		select {
		case <-d.ctx.Done():
			return
		case w := <-d.checkpointRequests:
			card, err := cards.build(d.ctx, d.checkpoints.control.Job(d.jobID()), w.Step)
			if err != nil {
				if d.ctx.Err() == nil && !errors.Is(err, errJobDeleted) {
					d.postFailure(fmt.Errorf("checkpoint at step %d: %w", w.Step, err))
				}
				return
			}
			saved := w.State.State()
			meta := checkpoint.Meta{Recipe: d.job.Recipe, Step: w.Step, Chain: w.Chain, Digest: saved.Digest(), Card: card}
			begun := time.Now()
			sha, err := d.checkpoints.write(d.ctx, d.jobID(), saved, meta)
			if errors.Is(err, errJobDeleted) || errors.Is(err, context.Canceled) {
				return
			}
			if err != nil {
				d.failReplica(fmt.Errorf("job %s: %w; free or repair the disk, and start this coordinator again", d.jobID(), err))
				return
			}
			w.State.Release()
			d.metrics.CheckpointSeconds.Observe(time.Since(begun).Seconds())
			d.postEvent(protocol.CheckpointWritten{Step: w.Step, SHA256: sha})
		}
	}
}
