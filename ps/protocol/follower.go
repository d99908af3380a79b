package protocol

import (
	"errors"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/system/logs"
	"convoy/ps/wire"
)

// applyReceivedGradients applies all complete gradients that this replica has
// buffered, in step order. It runs on a follower, and on a new leader until
// state recovery is done. It acknowledges each gradient before applying it,
// because the leader only needs to know that the gradient is in this replica's
// memory.
//
// The training state returns only the gradient of its own next step, so a
// gradient that arrives twice is applied once.
func (m *Machine) applyReceivedGradients() {
	for {
		g, err := m.trainState.NextGradient()
		if err != nil {
			m.out.Add(bus.Rejection{MessageKind: "gradient", Err: err})
			m.catchUp.lossDetector.ResetWaitTimer()
			if errors.Is(err, state.ErrStateDiffers) {
				m.out.Log(logs.Event("fetching the state", zap.Int("step", m.trainState.Step()), zap.Error(err)),
					"step %d: %v; fetching the state", m.trainState.Step(), err)
				m.catchUp.stateDiverged = true
			}
			return
		}
		if g == nil {
			return
		}
		m.sendAckWithReceivedCount(m.trainState.Step() + 1)
		m.applyGradient(g)
	}
}

// handleLeaderHeartbeat records the step that the leader has reached, and
// responds with an acknowledgement.
func (m *Machine) handleLeaderHeartbeat(term uint64, heartbeat *api.Head) error {
	switch {
	case heartbeat.Leader == m.cfg.Self:
		// The bus also delivers a leader's heartbeat to the leader itself.
		return nil
	case term < m.out.Term && !m.cfg.mutations.acceptStaleTerms:
		return bus.WrongTermOrPlan
	case !m.members.isMember(heartbeat.Leader):
		return bus.WrongSender
	case heartbeat.Step > uint64(m.job.StepSequence.Len()):
		return bus.WrongStep
	}
	m.leaderHeardAt, m.gradientsSentByLeader = m.out.Now, wire.GradientsSentCount(heartbeat)
	if heartbeat.Leader == m.leaderID {
		m.leaderPeakQueueDelay.Observe(m.out.Now, m.leaderQueueDelayMeter.Measure(&m.out, heartbeat.UpNanos))
	}
	m.cfg.Quarantined.mergeFromLeader(heartbeat.Quarantined)
	m.sendAck()
	return nil
}

// handleGradientChunk buffers one chunk of a published gradient, and returns
// the reason if the chunk is rejected.
func (m *Machine) handleGradientChunk(msg bus.Message, c *api.Gradient) error {
	count, err := m.out.StoreChunkAndSendCredit(m.trainState, &m.catchUp.lossDetector, msg, m.leader == nil)
	if count > 0 && msg.From == m.leaderID {
		// The leader's heartbeats can be queued behind gradient chunks, so a
		// chunk also proves that the leader is alive.
		m.leaderHeardAt = m.out.Now
	}
	if f := m.cfg.mutations.onGradientChunk; f != nil && m.leader == nil && count > 0 {
		f(m, c, msg.Data)
	}
	return err
}

// applyGradient runs the optimizer update for one step, and queues a checkpoint
// if one is due.
func (m *Machine) applyGradient(g *state.Gradient) {
	m.trainState.Apply(g)
	m.dropCommittedRows()
	m.applyEarlyStopping()
	m.updateTrainingMetrics(g.LedgerRow)
	m.checkpointIfDue()
}

// dropCommittedRows frees the ledger rows of committed steps. Followers keep
// the uncommitted rows too, because they must propose those rows if they become
// the leader.
func (m *Machine) dropCommittedRows() {
	if m.cfg.mutations.dropUncommittedRows && m.leader == nil {
		m.trainState.DropLedgerRowsBefore(m.trainState.Step())
	}
	m.trainState.DropLedgerRowsBefore(int(m.jobRecord.Committed))
}

func (m *Machine) sendAck() {
	if m.trainState != nil {
		m.sendAckWithReceivedCount(m.trainState.Step())
	}
}

// sendAckWithReceivedCount tells the leader how many gradients this replica has
// received and applied, and which checkpoint files it has. The ack travels over
// gRPC if the leader is silent on the message bus.
func (m *Machine) sendAckWithReceivedCount(receivedGradients int) {
	a := &api.Ack{
		Job: m.job.ID, Replica: m.cfg.Self, Term: m.out.Term,
		Received: uint64(receivedGradients), Applied: uint64(m.trainState.Step()),
		CheckpointStep: m.checkpoints.newestFile.CheckpointStep, CheckpointSha256: m.checkpoints.newestFile.CheckpointSha256,
		Best: m.checkpoints.unrecordedBestFile(m.jobRecord),
	}
	if m.trainState.Step() == 0 {
		d := m.trainState.StateDigest()
		a.Digest = d[:]
	}
	switch {
	case m.leader != nil:
		m.leader.handleAck(a)
	case m.leaderID == "":
	case m.isLeaderSilentOnBus():
		m.out.Add(SendAckOverGRPC{To: m.leaderID, Ack: a})
	default:
		m.out.Send(bus.ReplicaInboxSubject(m.cfg.Cluster, m.leaderID), &api.Envelope{Body: &api.Envelope_Ack{Ack: a}})
	}
}

// isLeaderSilentOnBus reports whether nothing has arrived from the leader over
// the message bus for longer than queueing can explain.
func (m *Machine) isLeaderSilentOnBus() bool {
	return m.out.Now-m.leaderHeardAt > leaderSilenceTimeout+m.leaderPeakQueueDelay.TimeoutMargin(m.out.Now)
}
