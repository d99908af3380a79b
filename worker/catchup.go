package worker

import (
	"bytes"
	"cmp"
	"errors"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/rpc"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

func (m *Machine) handleFetchedGradient(ev GradientFetched) {
	if ev.JobID != m.outbox.JobID {
		return
	}
	m.catchUpFetchInFlight = false
	if ev.Err != nil {
		// No replica could supply the missing gradient, so the worker catches
		// up with a snapshot instead.
		m.requestStateFetch()
	} else if m.trainState != nil {
		m.trainState.AddGradient(ev.Gradient)
		m.fetchedGradientStepPlusOne = ev.Gradient.Step() + 1
	}
}

// applyReadyGradients applies, in step order, every buffered gradient that is
// complete and matches the digest in its ledger row (the leader's record of the
// step). This is the only function in which a worker advances its state by a
// step. A gradient that arrives twice is applied only once: after step t is
// applied, the training state rejects all messages of step t.
func (m *Machine) applyReadyGradients() {
	for {
		g, err := m.trainState.NextGradient()
		// The gradient failed verification and was discarded. catchUpIfBehind
		// fetches it again from a replica.
		if err != nil {
			m.outbox.Add(bus.Rejection{MessageKind: "gradient", Err: err})
		}
		switch {
		case errors.Is(err, state.ErrStateDiffers):
			m.handleStateMismatch(err)
			return
		case g == nil:
			return
		}
		m.trainState.Apply(g)
		// A worker drops the ledger rows of applied steps immediately. Only
		// replicas must keep them until Raft commits them.
		m.trainState.DropLedgerRowsBefore(m.trainState.Step())
		if len(m.results.computed) > 0 && m.trainState.Step() > m.joinedAtStep+1 {
			m.consecutivePanics = 0
		}
	}
}

// handleStateMismatch handles a ledger row whose hashes show that the leader has another state than this
// worker. Any process can publish a row on the bus, so the worker first fetches the gradient from a
// replica, whose response is authoritative. If the mismatch remains, the worker fetches a snapshot. After a
// second mismatch in one job, the worker reports a problem and stops computing.
func (m *Machine) handleStateMismatch(err error) {
	t := m.trainState.Step()
	switch {
	case m.catchUpFetchInFlight:
		// Another fetch is running. catchUpIfBehind fetches the discarded
		// gradient after that fetch has ended.
		return
	case m.fetchedGradientStepPlusOne != t+1:
		m.catchUpFetchInFlight = true
		m.outbox.Add(FetchGradient{m.outbox.JobID, t})
		return
	}
	m.stateMismatchCount++
	m.outbox.Add(logs.Event("fetching the state", zap.String("job", m.outbox.JobID), zap.Int("step", t), zap.Error(err)))
	if m.stateMismatchCount > 1 {
		m.jobBlockedReason = "its state differed from the leader's twice: test this machine's memory, then start the worker again"
	}
	m.fetchedGradientStepPlusOne, m.stateDiverged = 0, true
	m.requestStateFetch()
}

func (m *Machine) handleGradientChunk(msg bus.Message, chunk *api.Gradient) error {
	if chunk.Row != nil {
		m.fetchedGradientStepPlusOne = 0
	}
	_, err := m.outbox.StoreChunkAndSendCredit(m.trainState, &m.messageLossDetector, msg, true)
	// A growing count of received bytes tells the leader that the worker's link
	// is still busy. So a gradient's last chunk, which carries the ledger row,
	// is not counted.
	if err == nil && chunk.Row == nil {
		m.busGradientBytesReceived += uint64(4 * len(msg.Data))
	}
	return err
}

// handleReplicaStatus handles a replica's response about the current leader. It also detects a cluster
// whose Raft terms have restarted. The worker would otherwise reject that cluster's leader as stale
// forever.
func (m *Machine) handleReplicaStatus(response *api.HeldResponse) {
	if response.Cluster == m.cfg.ClusterName && response.Uid != "" {
		if rpc.AreKnownAndDifferentClusterIDs(m.clusterUID, response.Uid) {
			m.resetForNewCluster()
		}
		m.clusterUID = response.Uid
	}
	// After a leader change, the worker ends its standby or its role as the only
	// worker, because the new leader makes its own plan.
	if response.Leader != "" && response.Term > m.outbox.Term {
		m.plan.isOnStandby, m.plan.isSoleWorker = false, false
	}
	if response.Leader != "" && response.Term < m.outbox.Term && m.outbox.Now-m.leaderHeardAt >= leaderSilenceTimeout {
		m.outbox.Add(logs.Event("following a leader of an earlier term", zap.String("leader", response.Leader), zap.Uint64("term", response.Term)))
		m.outbox.Term, m.plan = response.Term, workPlan{}
	}
}

// resetForNewCluster leaves the job, and clears the Raft term and the plan,
// because the cluster has a new unique ID. After a restore from backup, Raft
// terms and plan versions restart, and the new leader may even have the same
// term as the old leader.
func (m *Machine) resetForNewCluster() {
	m.outbox.Add(logs.Event("following a cluster with a new identity"))
	m.leaveJob()
	m.outbox.Term, m.plan = 0, workPlan{}
	m.allGatherRoutes = nil
	m.updateDirectPeers()
}

// handleLeaderHeartbeat records the leader's step, and compares it with the worker's step. If the two have
// different states at the same step, the worker fetches a snapshot. If the leader is behind, as it can be
// after an election, the worker offers it the last gradient.
func (m *Machine) handleLeaderHeartbeat(term uint64, heartbeat *api.Head) error {
	switch {
	case term < m.outbox.Term:
		return bus.WrongTermOrPlan
	case !bytes.Equal(heartbeat.RecipeHash, m.job.RecipeHash[:]):
		return bus.WrongRecipe
	case heartbeat.Step > uint64(m.job.StepSequence.Len()):
		return bus.WrongStep
	}
	m.leaderHeardAt, m.leaderStep, m.leaderGradientsSent = m.outbox.Now, int(heartbeat.Step), wire.GradientsSentCount(heartbeat)
	m.recordQuarantinedWorkers(heartbeat.Quarantined)
	m.earlyStopStep = cmp.Or(int(min(heartbeat.StopStep, heartbeat.Step)), m.earlyStopStep)
	if chain := m.trainState.ChainHash(); m.leaderStep == m.trainState.Step() && !bytes.Equal(heartbeat.Chain, chain[:]) && len(m.blocksInProgress) == 0 {
		m.outbox.Add(logs.Event("the leader has another state, fetching it", zap.String("job", m.outbox.JobID), zap.Int("step", m.leaderStep)))
		m.stateDiverged = true
		m.requestStateFetch()
		return nil
	}
	if m.leaderStep < m.trainState.Step() && m.outbox.Now-m.gradientSentToNewLeaderAt > minLastGradientSendInterval {
		m.gradientSentToNewLeaderAt = m.outbox.Now
		m.sendLastGradientToLeader(heartbeat.Leader)
	}
	return nil
}

// sendLastGradientToLeader sends the most recently applied gradient to a new leader that is one step
// behind, which can save computing that step again. This is safe, because the gradient of a step is
// deterministic. A worker that lacks the gradient of the leader's step fetches a snapshot instead. While a
// computation runs, the function does nothing, and a later leader heartbeat tries again.
func (m *Machine) sendLastGradientToLeader(leader string) {
	g := m.trainState.LastGradient()
	if m.cfg.Mutations.WithholdGradientFromNewLeader {
		g = nil
	}
	if g == nil || g.Step() != m.leaderStep || len(m.blocksInProgress) > 0 {
		if len(m.blocksInProgress) == 0 {
			// The worker is ahead of the leader, but does not have the gradient
			// that the leader needs next. So the worker rolls back to the leader's
			// state.
			m.stateDiverged = true
			m.requestStateFetch()
		}
		return
	}
	to := bus.ReplicaInboxSubject(m.cfg.ClusterName, leader)
	for i := int(g.LedgerRow.Chunks) - 1; i >= 0; i-- {
		m.outbox.SendChunk(to, g, i)
	}
	if g.LedgerRow.Chunks == 0 {
		m.outbox.SendLedgerRow(to, g.LedgerRow)
	}
}

// catchUpIfBehind catches up when the leader has published gradients that the bus has lost. It fetches the
// gradient if the worker is one step behind, and a snapshot otherwise.
func (m *Machine) catchUpIfBehind() {
	t := m.trainState.Step()
	switch {
	case m.catchUpFetchInFlight || m.leaderGradientsSent <= t:
		m.messageLossDetector.ResetWaitTimer()
	case !m.messageLossDetector.ShouldFetch(m.outbox.Now, m.trainState, m.leaderGradientsSent, m.lastTick.DirectBytesReceived):
	case m.leaderStep == t+1:
		m.catchUpFetchInFlight = true
		m.outbox.Add(FetchGradient{m.outbox.JobID, t})
	default:
		m.requestStateFetch()
	}
}

// requestStateFetch starts to fetch a snapshot that replaces the current state, unless a fetch is in flight.
// A worker without memory for two states leaves the job and joins it again instead.
func (m *Machine) requestStateFetch() {
	switch {
	case m.trainState == nil || m.catchUpFetchInFlight:
	case m.memoryLimits.OnlyOneStateFits && m.jobBlockedReason == "":
		// A worker that is blocked by a problem must not rejoin the job,
		// because rejoining would clear the report of that problem.
		m.rejoinJob()
	default:
		m.catchUpFetchInFlight = true
		m.outbox.Add(FetchState{m.outbox.JobID})
	}
}
