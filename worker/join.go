package worker

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// MemoryLimits restricts the buffering of a worker that is short of memory. The zero value sets no limits.
type MemoryLimits struct {
	// MaxBufferedGradients is how many gradients of future steps the worker may
	// buffer, in addition to the gradient that it needs next. 0 means the
	// default.
	MaxBufferedGradients int
	// MaxBufferedGradientsOnJoin is how many gradients, in addition to the
	// newest one, the worker may buffer while it downloads its first snapshot.
	// 0 means the default.
	MaxBufferedGradientsOnJoin int
	// OnlyOneStateFits is true if the worker has no memory for a second copy of
	// the training state. It must then free its state before it fetches a
	// snapshot.
	OnlyOneStateFits bool
}

// bufferUntilFirstSnapshot buffers gradient chunks and ledger rows that arrive while the worker fetches its
// first snapshot. It keeps only the most recent steps, which the worker needs to catch up from the snapshot.
func (m *Machine) bufferUntilFirstSnapshot(msg bus.Message) error {
	recipe, step, ok := gradientRecipeAndStep(msg)
	switch {
	case !ok:
		// Until the worker has a training state, it ignores all messages except
		// gradient chunks and ledger rows.
		return nil
	case m.job == nil:
	case !bytes.Equal(recipe, m.job.RecipeHash[:]):
		return bus.WrongRecipe
	case step >= uint64(m.job.StepSequence.Len()):
		return bus.WrongStep
	}
	if len(m.messagesAwaitingSnapshot) >= maxPostponedMessages {
		return nil
	}
	msg.Buffer.Retain()
	m.messagesAwaitingSnapshot = append(m.messagesAwaitingSnapshot, msg)
	m.messagesAwaitingSnapshot = slices.DeleteFunc(m.messagesAwaitingSnapshot, func(old bus.Message) bool {
		_, s, _ := gradientRecipeAndStep(old)
		return s < step && step-s > uint64(cmp.Or(m.memoryLimits.MaxBufferedGradientsOnJoin, state.MaxBufferedGradients))
	})
	return nil
}

// gradientRecipeAndStep returns the recipe hash (the hash of the job's settings) and the step of a gradient
// chunk or a ledger row. ok is false for all other messages.
func gradientRecipeAndStep(msg bus.Message) (recipeHash []byte, step uint64, ok bool) {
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

// handlePlan adopts a plan (an assignment of micro-batches) from the leader,
// unless its Raft term or version is older than the current plan's. It rejects
// both kinds of old plan with bus.WrongTermOrPlan. Adopting a plan is how a worker
// switches to a new leader after the old leader has died. If the plan names
// another job, the worker switches to that job. If it names no job, the worker
// leaves its job.
func (m *Machine) handlePlan(term uint64, jobID string, p *api.Plan) error {
	if term < m.outbox.Term || (term == m.outbox.Term && p.Version < m.plan.version) {
		return bus.WrongTermOrPlan
	}
	m.leaderHeardAt, m.isRegisteredWithoutJob = m.outbox.Now, false
	m.outbox.Term = term
	m.plan = planFromProto(p)
	m.plan.recipeHash = p.RecipeHash
	m.addRouteForPlan()
	if jobID == m.outbox.JobID {
		if m.isRecipeOutdated(m.job) {
			m.rejoinJob()
		}
		return nil
	}
	m.leaveJob()
	m.outbox.JobID = jobID
	if jobID != "" {
		// If loading the job kills this process, all replicas must know which job it was.
		m.sendHeartbeat(false)
		m.joinInFlight = true
		m.outbox.Add(PrepareJob{jobID})
	}
	return nil
}

// isRecipeOutdated reports whether the plan names another recipe than that of j, which may be nil. A paused job
// can get other learning rates, and resume before the worker has left it.
func (m *Machine) isRecipeOutdated(j *state.Job) bool {
	return j != nil && len(m.plan.recipeHash) > 0 && !bytes.Equal(m.plan.recipeHash, j.RecipeHash[:])
}

// leaveJob discards all that the state machine holds for its job. A background computation may still be
// running, so runReadyJobWork installs no new state before that computation has ended.
func (m *Machine) leaveJob() {
	if m.outbox.JobID != "" {
		m.outbox.Add(ReleaseJob{})
	}
	m.outbox.JobID, m.job, m.isOnStandby, m.unsubscribedFromGradients = "", nil, false, false
	m.joinInFlight, m.catchUpFetchInFlight, m.jobBlockedReason, m.stateMismatchCount, m.consecutivePanics, m.blockedByPanic = false, false, "", 0, 0, false
	m.featureSharing = featureSharingState{}
	m.dropState()
}

// dropState discards the training state, with the results, requests and buffered messages of its step.
func (m *Machine) dropState() {
	m.trainState, m.messagesAwaitingSnapshot, m.pendingSnapshot, m.stateDiverged = nil, nil, nil, false
	m.leaderStep, m.leaderGradientsSent, m.earlyStopStep, m.messageLossDetector = 0, 0, 0, wire.MissingGradientDetector{}
	m.results, m.postponedBlockRequests, m.allReduce, m.postponedChunks = stepResults{}, nil, allReduceState{}, nil
}

// rejoinJob leaves the job and joins it again, which frees the old state's memory before a snapshot is fetched.
func (m *Machine) rejoinJob() {
	job, mismatches := m.outbox.JobID, m.stateMismatchCount
	m.leaveJob()
	m.outbox.JobID, m.stateMismatchCount, m.retryJoinAt = job, mismatches, m.outbox.Now
}

func (m *Machine) handleJobPrepared(ev JobPrepared) {
	switch {
	// The leader has moved the worker off this job while the job was
	// loading, so the result is ignored.
	case ev.JobID != m.outbox.JobID:
	// The worker left the job and joined it again, and the other attempt to
	// load the job has already succeeded.
	case m.job != nil:
	case ev.Err != nil:
		m.handleJoinFailure(ev.Err)
	case m.isRecipeOutdated(ev.Job):
		m.rejoinJob()
	default:
		m.job, m.maxBlockMicroBatches = ev.Job, cmp.Or(ev.MaxBlockMicroBatches, ev.Job.Recipe.MicroBatches)
		m.jobBlockedReason, m.blockedByPanic = "", false
		m.featureSharing = featureSharingState{enabled: ev.HasSharedFeatureExtraction, quarantinedIncarnations: map[string]bool{}}
		m.allowEarlyOptimizerUpdate, m.memoryLimits = ev.AllowEarlyOptimizerUpdate, ev.MemoryLimits
		m.joinInFlight = !m.plan.isOnStandby
		if m.joinInFlight {
			m.outbox.Add(FetchState{m.outbox.JobID})
		}
	}
}

// truncateProblemText shortens the description of a problem to the length that a worker heartbeat may carry.
func truncateProblemText(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), wire.MaxErrorTextBytes)], "")
}

// handleJoinFailure records why the job cannot be joined, and schedules another attempt.
func (m *Machine) handleJoinFailure(cause error) {
	m.joinInFlight, m.retryJoinAt = false, m.outbox.Now+joinRetryDelay
	if text := truncateProblemText(cause.Error()); text != m.jobBlockedReason {
		m.jobBlockedReason, m.blockedByPanic = text, false
		m.outbox.Add(logs.Event("cannot work on the job", zap.String("job", m.outbox.JobID), zap.Error(cause)))
	}
}

func (m *Machine) handleFetchedState(ev StateFetched) {
	if ev.JobID != m.outbox.JobID {
		return
	}
	m.catchUpFetchInFlight = false
	switch {
	case m.job == nil:
	case ev.Err != nil && m.trainState == nil:
		m.handleJoinFailure(ev.Err)
	case ev.Err != nil:
		m.outbox.Add(logs.Event("state not fetched, trying again", zap.String("job", m.outbox.JobID), zap.Error(ev.Err)))
	default:
		m.pendingSnapshot = ev.Snapshot
	}
}

// installSnapshot makes the fetched snapshot the worker's training state. For a job's first snapshot it also
// replays the gradients that arrived during the download. No computation may be running.
func (m *Machine) installSnapshot() {
	snapshot := m.pendingSnapshot
	m.pendingSnapshot, m.joinInFlight, m.isOnStandby = nil, false, false
	if m.trainState == nil {
		m.trainState, m.joinedAtStep = state.NewTrainState(m.job, snapshot.State, snapshot.Step, snapshot.ChainHash), snapshot.Step
		m.trainState.UseThreads(m.cfg.OptimizerThreadPool)
		// Only jobs with gradient clipping cache the products of gradient
		// factors. Those jobs make no early optimizer updates, so the cache can
		// use the memory that is reserved for a second training state.
		if !m.memoryLimits.OnlyOneStateFits {
			m.trainState.EnableFactorProductCache()
		}
		m.trainState.LimitBufferedGradients(cmp.Or(m.memoryLimits.MaxBufferedGradients, state.MaxBufferedGradients))
		m.outbox.SetGradientPrecision(m.trainState)
		// The worker has a state, so it stops reporting the error of an earlier
		// failed download of a snapshot.
		m.jobBlockedReason = ""
		m.outbox.Add(logs.Event("job joined", zap.String("job", m.outbox.JobID), zap.Int("step", snapshot.Step)))
		buffered := m.messagesAwaitingSnapshot
		m.messagesAwaitingSnapshot = nil
		for i := 0; i < len(buffered) && m.trainState != nil; i++ {
			m.handleMessage(buffered[i])
			buffered[i] = bus.Message{}
			// Apply each buffered gradient as soon as it is complete, because the
			// training state accepts gradients only a few steps ahead.
			m.applyReadyGradients()
		}
		m.sendHeartbeat(false)
		return
	}
	if snapshot.Step <= m.trainState.Step() && !m.stateDiverged {
		// Ignore the snapshot, because the worker's own training state is valid
		// and at least as recent.
		return
	}
	m.stateDiverged = false
	// Discard the stored partial gradients, which may have been computed
	// from a diverged state of the same step.
	m.results = stepResults{}
	m.outbox.Add(logs.Event("state fetched", zap.String("job", m.outbox.JobID), zap.Int("step", snapshot.Step)))
	m.trainState.Restore(snapshot.State, snapshot.Step, snapshot.ChainHash, nil)
}
