package protocol

import (
	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// catchUpState tracks a replica's attempts to catch up over gRPC after it has
// missed gradients on the message bus. At most one fetch is in flight.
type catchUpState struct {
	fetchInFlight bool
	lossDetector  wire.MissingGradientDetector
	// gradientFetchFailed is true if fetching the missing gradient has failed,
	// so that the replica must fetch the whole training state.
	gradientFetchFailed bool
	// stateDiverged is true if this replica's training state differs from the
	// leader's. Any fetched state then replaces it, even one of an earlier
	// step.
	stateDiverged bool
}

// pollLeaderIfSilent asks the leader for its step over gRPC if nothing arrives
// from it on the message bus. So a follower that is cut off from NATS still
// follows the job, though slowly.
func (m *Machine) pollLeaderIfSilent() {
	if m.isLeaderSilentOnBus() && m.out.Now-m.leaderPolledAt > queryAndProposalRetryInterval {
		m.leaderPolledAt = m.out.Now
		m.out.Add(QueryReplicaStatus{Replicas: []string{m.leaderID}})
	}
}

func (m *Machine) handleReplicaStatus(status *api.HeldResponse) {
	if m.leader != nil {
		m.leader.handleReplicaStatus(status)
		return
	}
	if status.Replica == m.leaderID && status.Ready && m.trainState != nil {
		m.gradientsSentByLeader = int(status.Step)
		m.sendAck()
	}
}

// catchUpIfBehind fetches what this follower has missed from the leader, once
// the loss detector is sure that it is lost and not merely delayed.
func (m *Machine) catchUpIfBehind() {
	r, t := &m.catchUp, m.trainState.Step()
	upToDate := m.gradientsSentByLeader <= t && !r.stateDiverged
	switch {
	case r.fetchInFlight || !m.jobPhaseAllowsSteps() || upToDate:
		r.lossDetector.ResetWaitTimer()
	case r.lossDetector.ShouldFetch(m.out.Now, m.trainState, m.gradientsSentByLeader, m.directBytesReceived):
		m.fetchMissingGradientOrState(m.leaderID, m.gradientsSentByLeader)
	}
}

// fetchMissingGradientOrState catches up to step target from another replica. It fetches the
// gradient if only one is missing, and otherwise the whole training state.
func (m *Machine) fetchMissingGradientOrState(fromReplica string, target int) {
	r := &m.catchUp
	r.fetchInFlight = true
	r.lossDetector.ResetWaitTimer()
	if r.gradientFetchFailed || r.stateDiverged || target != m.trainState.Step()+1 {
		m.out.Add(FetchState{From: fromReplica})
	} else {
		m.out.Add(FetchGradient{From: fromReplica, Step: m.trainState.Step()})
	}
}

func (m *Machine) handleFetchResult(ev Event) {
	m.catchUp.fetchInFlight = false
	switch ev := ev.(type) {
	case GradientFetched:
		m.catchUp.gradientFetchFailed = ev.Err != nil
		if ev.Err == nil {
			g := ev.Gradient
			if f := m.cfg.mutations.interceptFetchedGradient; f != nil {
				g = f(m, g)
			}
			m.trainState.AddGradient(g)
		}
	case StateFetched:
		if ev.Err != nil {
			m.out.Log(logs.Event("state not fetched, trying again", zap.Error(ev.Err)), "cannot fetch the state, trying again: %v", ev.Err)
			return
		}
		m.catchUp.gradientFetchFailed = false
		if ev.Step > m.trainState.Step() || m.catchUp.stateDiverged {
			m.restoreFetchedState(ev)
		}
	}
}

// restoreFetchedState replaces this replica's training state with a snapshot
// from another replica, and acknowledges the new step.
func (m *Machine) restoreFetchedState(ev StateFetched) {
	m.out.Log(logs.Event("state fetched", zap.Int("step", ev.Step)), "joined at step %d with a fetched state", ev.Step)
	m.trainState.Restore(ev.State, ev.Step, ev.ChainHash, ev.UncommittedLedgerRows)
	m.dropCommittedRows()
	m.applyEarlyStopping()
	m.catchUp.stateDiverged = false
	m.checkpointIfDue()
	m.updateTrainingMetrics(lastRow(ev.UncommittedLedgerRows))
	m.sendAck()
}

func lastRow(rows []*api.StepRow) *api.StepRow {
	if len(rows) == 0 {
		return nil
	}
	return rows[len(rows)-1]
}

// LastAppliedGradientIfStep returns the gradient of step t for a peer that has missed it, or nil
// unless it is the last one that this replica has applied. The caller must
// release the gradient's buffer.
func (m *Machine) LastAppliedGradientIfStep(t int) *state.Gradient {
	if m.trainState == nil || m.cfg.mutations.discardAppliedGradient {
		return nil
	}
	if g := m.trainState.LastGradient(); g != nil && g.Step() == t {
		g.Buffer.Retain()
		return g
	}
	return nil
}
