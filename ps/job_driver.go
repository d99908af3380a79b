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
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/state"
	"convoy/internal/formats/rundir"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/optim"
	"convoy/ps/control"
	"convoy/ps/protocol"
	"convoy/ps/raftnode"
)

// jobDriverDeps has the replica's configuration and the shared components that
// every jobDriver uses.
type jobDriverDeps struct {
	cfg       Config
	loop      *eventLoop
	clock     func() time.Duration
	members   *memberList
	messenger *messenger
	// handleMessage is the replica's handler for bus messages. Each jobDriver
	// subscribes it to its job's gradient messages.
	handleMessage func(bus.Message)
	propose       func(context.Context, *api.Entry) error
	registry      *workerRegistry
	ledgers       *ledgerStore
	checkpoints   *checkpointStore
	jobLog        *jobEventLog
	notifier      *changeNotifier
	// failReplica stops the whole replica with an unrecoverable error, such as
	// a failed disk write.
	failReplica func(error)
	metrics     *metrics.Replica
	log         *zap.Logger
}

// jobDriver runs one active job on this replica. It passes events to the job's
// pure state machine (protocol.Machine), and executes the actions that the
// machine returns, such as sending messages and writing checkpoints. The event
// loop's goroutine owns the driver. Slow work runs in background tasks, which
// post their results back as events. A closed driver ignores all events.
type jobDriver struct {
	jobDriverDeps
	job          *state.Job
	stateMachine *protocol.Machine
	jobDir       string
	record       *api.JobRecord
	// committedChainHashes maps a step to the chain hash (the running hash of
	// all gradients) after that step, as the ledger records it. It covers the
	// steps that were committed after the loaded checkpoint, so that the state
	// machine can verify those steps when it recomputes them.
	committedChainHashes map[int]digest.Sum
	onFailure            func(jobID string, err error)
	checkpointRequests   chan protocol.WriteCheckpoint
	throughput           throughputMeter
	// timeLeftEstimator predicts the job's remaining time from the durations of
	// its committed steps. It is nil until the training state is loaded.
	timeLeftEstimator *ledger.TimeLeftEstimator
	// timeLeft is the latest estimate of the time until the job finishes.
	timeLeft                  time.Duration
	featureExtractionBaseline featureExtractionBaseline
	stepTiming                *api.Timing
	stepTimingUpdatedAt       time.Duration
	messageRejections         stepMessageRejections

	// ctx is the context of the job's background tasks. It is cancelled when
	// the driver is closed.
	ctx    context.Context
	cancel context.CancelFunc
	// unsubscribeFromGradients ends the driver's bus subscription to the job's gradient
	// messages.
	unsubscribeFromGradients func()
	// endBufferPoolUse ends this job's use of the process-wide pool of float
	// buffers. When no job uses the pool, its free buffers are left to the
	// garbage collector.
	endBufferPoolUse func()
	closed           bool
	// trainStateLoadStarted is true once the driver has started the background
	// task that loads the job's training state. It ensures that the task runs
	// only once.
	trainStateLoadStarted bool
}

// newJobDriver creates a job's driver and state machine, subscribes to the
// job's gradient messages, and starts the task that writes checkpoints. The
// driver calls onFailure on the event loop if the job cannot continue on this
// replica.
func newJobDriver(cfg jobDriverDeps, record *api.JobRecord, onFailure func(jobID string, err error)) (*jobDriver, error) {
	recipe, err := job.ParseRecipe(record.Submit.Recipe)
	if err == nil {
		err = optim.Check(recipe.Optimizer)
	}
	if err != nil {
		return nil, err
	}
	d := &jobDriver{
		jobDriverDeps: cfg, job: state.NewJob(record.Submit.Job, recipe), record: record, onFailure: onFailure,
		jobDir: rundir.Job(cfg.cfg.DataDir, record.Submit.Job), checkpointRequests: make(chan protocol.WriteCheckpoint, 1),
	}
	if err := os.MkdirAll(rundir.Checkpoints(d.jobDir), 0o755); err != nil {
		return nil, fmt.Errorf("folder of the job: %w; give a data folder that this user may write", err)
	}
	voters, joining := d.members.votersAndJoining()
	d.stateMachine = protocol.NewMachine(protocol.MachineConfig{
		Cluster: d.cfg.ClusterName, Self: d.cfg.ReplicaID, Voters: voters, Joining: joining,
		ChunkFloats: d.cfg.FloatsPerGradientChunk,
		Quarantined: d.registry.quarantined, LastPlanVersion: &d.registry.lastWorkPlanVersion, Profiles: &d.registry.speedProfiles, HostAddresses: d.registry.localHostAddresses,
		CommittedChainHashAfter: func(t int) (digest.Sum, bool) { c, ok := d.committedChainHashes[t]; return c, ok },
		HoldsEpochEnd:           d.cfg.HoldsEpochEnd,
	}, d.job, record)
	d.unsubscribeFromGradients, err = d.cfg.Transport.Subscribe(bus.JobBroadcastSubject(d.cfg.ClusterName, d.job.ID), d.handleMessage)
	if err != nil {
		return nil, fmt.Errorf("subscribe to the job's gradients: %w", err)
	}
	d.ctx, d.cancel = context.WithCancel(d.loop.tasksCtx)
	d.endBufferPoolUse = floats.Keep()
	d.goTask(d.writeCheckpoints)
	return d, nil
}

func (d *jobDriver) jobID() string { return d.job.ID }

// close stops the driver and cancels its background tasks, without waiting for
// them. It unsubscribes from the bus in a background task: unsubscribing waits
// for the message that is being delivered, and that delivery may be waiting for
// the event loop.
func (d *jobDriver) close() {
	d.closed = true
	d.cancel()
	d.endBufferPoolUse()
	d.messenger.setDirectPeers(d.jobID(), nil)
	d.loop.goTask(func(context.Context) { d.unsubscribeFromGradients() })
}

// goTask runs f in a background goroutine. If f panics, goTask recovers and
// reports that the job has failed on this replica.
func (d *jobDriver) goTask(f func()) {
	d.loop.goTask(func(context.Context) {
		if err := failure.CatchPanic(f); err != nil {
			d.postFailure(err)
		}
	})
}

// postFailure lets a background task report that the job cannot continue on
// this replica. It calls onFailure on the event loop, unless the driver has
// been closed.
func (d *jobDriver) postFailure(err error) {
	d.loop.post(func() {
		if !d.closed {
			d.onFailure(d.jobID(), err)
		}
	})
}

// postEvent lets a background task pass an event to the job's state machine,
// through the event loop. The event is dropped if the driver has been closed.
func (d *jobDriver) postEvent(ev protocol.Event) {
	d.loop.post(func() {
		if !d.closed {
			d.handleEvent(ev)
		}
	})
}

// handleRoleChange tells the job's state machine the current Raft leader and
// term. When a leader is first known, it also starts loading the job's training
// state. Loading waits for that because only a leader has applied the whole
// Raft log and knows which steps are committed.
func (d *jobDriver) handleRoleChange(role raftnode.LeadershipState) {
	if role.LeaderID != "" && !d.trainStateLoadStarted {
		d.trainStateLoadStarted = true
		record := d.record
		d.goTask(func() { d.loadTrainState(record) })
	}
	d.handleEvent(leadershipEventFor(role))
}

func leadershipEventFor(role raftnode.LeadershipState) protocol.Event {
	if role.IsLeader {
		return protocol.BecameLeader{Term: role.Term}
	}
	return protocol.BecameFollower{Term: role.Term, Leader: role.LeaderID}
}

// handleEvent passes an event to the job's state machine and executes the
// actions that the machine returns. If the machine panics, the job fails on
// this replica. handleEvent runs on the event loop.
func (d *jobDriver) handleEvent(ev protocol.Event) {
	switch ev := ev.(type) {
	case protocol.JobRecordChanged:
		d.updateRecordAndPruneCheckpoints(ev.Job)
	case protocol.GradientFetched:
		if ev.Err == nil {
			d.metrics.CountRefetchedObjects(metrics.LabelGradient, 1)
		}
	case protocol.StateFetched:
		if ev.Err == nil {
			d.metrics.CountRefetchedObjects(metrics.LabelTrainState, 1)
		}
	}
	for ev != nil && !d.closed {
		triggerFailpointsBeforeEvent(ev)
		stepBefore := d.currentStep()
		now := time.Now()
		var actions []protocol.Action
		err := failure.CatchPanic(func() {
			actions = d.stateMachine.Step(d.clock(), ev)
			triggerFailpointsAfterEvent(d.jobID(), ev, d.currentStep() > stepBefore)
		})
		if err != nil {
			d.onFailure(d.jobID(), err)
			return
		}
		ev = nil
		for worker, q := range d.registry.quarantined {
			if d.cfg.OnWorkerQuarantined != nil {
				d.cfg.OnWorkerQuarantined(worker, q.Incarnation)
			}
		}
		for _, a := range actions {
			if _, again := a.(protocol.Continue); again {
				ev = a
			} else {
				d.executeAction(a, now)
			}
		}
		if d.currentStep() > stepBefore && !d.stateMachine.IsLeader() {
			failpoint.Pass(failpoint.AfterReceipt)
		}
		if ev != nil {
			// Yield the processor, so that the transport sends the gradient before
			// this replica spends time on applying it.
			runtime.Gosched()
		}
	}
	d.notifier.markChanged()
}

// trainState returns the job's in-memory training state on this replica. It
// returns nil if d is nil, or if the state has not been loaded yet.
func (d *jobDriver) trainState() *state.TrainState {
	if d == nil {
		return nil
	}
	return d.stateMachine.TrainState()
}

// currentStep returns the number of steps that this replica has applied to the
// job's training state, or 0 if the state has not been loaded.
func (d *jobDriver) currentStep() int {
	if ts := d.trainState(); ts != nil {
		return ts.Step()
	}
	return 0
}

func (d *jobDriver) executeAction(a protocol.Action, decidedAt time.Time) {
	switch a := a.(type) {
	case protocol.Send:
		d.publishMessage(a)
	case protocol.SendDirect:
		d.messenger.sendDirectToWorkers(a.Step, a.To, a.Message)
	case protocol.SetDirectPeers:
		d.messenger.setDirectPeers(d.jobID(), a.Peers)
	case protocol.JobLogLine:
		d.jobLog.write(d.jobID(), a.Line, a.Text)
	case bus.Rejection:
		d.handleRejectedMessage(a)
	case protocol.Propose:
		// A commit entry gives each step's publication time relative to the
		// entry's timestamp. So the timestamp must be the time at which the
		// state machine created the entry.
		a.Entry.UnixNanos = decidedAt.UnixNano()
		d.loop.goTask(func(ctx context.Context) {
			if err := d.propose(ctx, a.Entry); err != nil {
				d.postEvent(protocol.ProposalFailed{Err: err})
				return
			}
			d.postEvent(protocol.ProposalApplied{})
		})
	case protocol.SendAckOverGRPC:
		d.callReplicaAsync(a.To, replicaCallTimeout, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			// An error is ignored, because the follower soon sends the leader
			// another ack.
			_, _ = c.Acknowledge(ctx, a.Ack)
			return nil
		}, nil)
	case protocol.QueryReplicaStatus:
		for _, id := range a.Replicas {
			d.callReplicaAsync(id, replicaCallTimeout, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
				resp, err := c.Held(ctx, &api.HeldRequest{Job: d.jobID()})
				if err != nil {
					return nil // the state machine repeats an unanswered status query
				}
				return protocol.ReplicaStatusReceived{Response: resp}
			}, nil)
		}
	case protocol.FetchGradient:
		d.callReplicaAsync(a.From, 0, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			g, err := state.FetchGradient(ctx, c, d.jobID(), a.Step)
			return protocol.GradientFetched{Gradient: g, Err: err}
		}, func(err error) protocol.Event { return protocol.GradientFetched{Err: err} })
	case protocol.FetchState:
		blank := d.stateMachine.TrainState().NewEmptyState()
		d.callReplicaAsync(a.From, 0, func(ctx context.Context, c api.ReplicasClient) protocol.Event {
			got, err := state.FetchState(ctx, c, &api.FetchStateRequest{Job: d.jobID()}, func() *optim.State { return blank })
			return protocol.StateFetched{Snapshot: got, Err: err}
		}, func(err error) protocol.Event { return protocol.StateFetched{Err: err} })
	case protocol.ComputeMetrics:
		d.goTask(func() { d.postEvent(a.Run()) })
	case protocol.CopySnapshotInBackground:
		d.goTask(func() { a.State.State() })
	case protocol.WriteCheckpoint:
		// This send never blocks: the channel has one slot, and the state
		// machine requests one checkpoint at a time.
		d.checkpointRequests <- a
	default:
		panic(fmt.Sprintf("ps: unknown action %T", a))
	}
}

// replicaCallTimeout limits the small gRPC calls that a job makes to another
// replica: acks and status queries. It can be short, because the job's state
// machine repeats those calls.
const replicaCallTimeout = time.Second

// callReplicaAsync runs call against another replica's gRPC API in a background
// task, and posts the resulting event, if not nil, to the job's state machine.
// If the replica cannot be dialled, callReplicaAsync posts the event from
// onDialError, which may be nil. A timeout of 0 sets no deadline, and is for
// calls that enforce their own.
func (d *jobDriver) callReplicaAsync(replicaID string, timeout time.Duration, call func(context.Context, api.ReplicasClient) protocol.Event, onDialError func(error) protocol.Event) {
	d.goTask(func() {
		ctx, cancel := d.ctx, context.CancelFunc(func() {})
		if timeout > 0 {
			ctx, cancel = context.WithTimeout(ctx, timeout)
		}
		defer cancel()
		var ev protocol.Event
		if c, err := d.members.client(d.members.address(replicaID)); err == nil {
			ev = call(ctx, c)
		} else if onDialError != nil {
			ev = onDialError(err)
		}
		if ev != nil {
			d.postEvent(ev)
		}
	})
}

// publishMessage publishes one of the job's messages on the bus, and records a rejection
// by the bus. It triggers failpoints before and after the message with a step's
// row (its summary and digests), because that message completes the publication
// of the step's gradient.
func (d *jobDriver) publishMessage(a protocol.Send) {
	row := a.Message.ClosingRow() != nil
	if row {
		failpoint.Pass(failpoint.BeforePublish)
	}
	// A rejected gradient message cannot stall the job, because its
	// receivers fetch the gradient over gRPC. So record only the errors of
	// other messages.
	if err := d.messenger.publish(a.Subject, a.Message); a.Message.GetGradient() == nil {
		d.messageRejections.Record(d.clock(), err)
	}
	if row {
		failpoint.Pass(failpoint.AfterPublish)
	}
}

// updateRecordAndPruneCheckpoints stores the job's new record from the FSM. If
// the record names a new checkpoint, the method deletes the old checkpoint
// files beyond the number that the job keeps. It never deletes the best epoch's
// checkpoint, or a file newer than the recorded checkpoint.
func (d *jobDriver) updateRecordAndPruneCheckpoints(record *api.JobRecord) {
	before := d.record
	d.record = record
	recorded := record.Checkpoint.GetStep()
	if recorded == before.Checkpoint.GetStep() && record.Best.GetStep() == before.Best.GetStep() {
		return
	}
	keep := max(int(record.Submit.CheckpointKeep), 1)
	files := rundir.ListCheckpoints(d.jobDir)
	for i := len(files) - 1; i >= 0; i-- {
		if uint64(files[i].Step) > recorded {
			continue
		}
		keep--
		if keep >= 0 || control.RetainsCheckpointAsBest(record, files[i].Step) {
			continue
		}
		if err := os.Remove(files[i].Path); err != nil {
			d.log.Warn("old checkpoint not removed", zap.String("job", d.jobID()), zap.Error(err))
		}
	}
}

// writeCheckpoints is the background task that writes the checkpoints that the
// job's state machine requests, one at a time, and reports each result as an
// event. A disk error stops the whole replica.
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
			meta := checkpoint.Meta{Recipe: d.job.Recipe, Step: w.Step, Chain: w.ChainHash, Digest: saved.Digest(), Card: card}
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
