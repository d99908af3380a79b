package protocol

import (
	"convoy/api"
	"convoy/internal/cluster/ledger"
	"convoy/job"
	"convoy/ps/control"
)

// bestEpochAndEarlyStopStatus returns the best epoch so far and the early-stopping
// decision. It considers the committed evaluations and also the uncommitted
// ones in memory, so that no step waits for a Raft commit. complete is false
// while some evaluations are unknown, which happens if a fetched training state
// is ahead of this replica's Raft log.
func (m *Machine) bestEpochAndEarlyStopStatus() (s *api.Standing, complete bool) {
	s, next := m.jobRecord.Standing, m.jobRecord.Committed
	if m.cfg.mutations.ignoreUncommittedEvaluations {
		return s, true
	}
	for _, row := range m.trainState.UncommittedLedgerRows() {
		if row.Step == next {
			s, next = ledger.BestEpochStatusAfter(s, row, &m.job.Recipe, m.jobRecord.Submit.CheckpointBest), next+1
		}
	}
	return s, next >= uint64(m.trainState.Step())
}

// stepSequence returns the job's schedule of training and evaluation steps,
// shortened if early stopping has been decided.
func (m *Machine) stepSequence() job.Sequence { return m.trainState.Job().StepSequence }

// applyEarlyStopping replaces the next training step with the final test if the
// validation results call for an early stop. Workers do not read evaluation
// results, so they learn of the stop from the leader's heartbeat.
func (m *Machine) applyEarlyStopping() {
	if m.job.StepSequence.Val == 0 || !m.job.Recipe.MayStopEarly() {
		return
	}
	s, _ := m.bestEpochAndEarlyStopStatus()
	if stop := int(s.GetStopStep()); m.trainState.ApplyEarlyStop(stop) {
		m.checkpoints.dropAfter(stop)
	}
}

// finalTestAwaitsCheckpoint reports whether the current step is the final test,
// and Raft has not yet recorded the checkpoint of the final model. Until it
// has, no replica may move past that state, because the state after the test is
// never written to disk. The wait costs nothing: workers compute the test
// meanwhile, and the job could not finish sooner.
func (m *Machine) finalTestAwaitsCheckpoint() bool {
	t := m.trainState.Step()
	return m.stepSequence().At(t).Final && m.jobRecord.Checkpoint.GetStep() < uint64(t) && !m.cfg.mutations.publishTestBeforeCheckpoint
}

// hasNextStep reports whether the job is known to continue after the current
// training state. It is false at the end of the job, at an early stop, and
// while a sweep holds the trial for comparison.
func (m *Machine) hasNextStep() bool {
	t := m.trainState.Step()
	if hold := m.jobRecord.HoldStep; hold > 0 && uint64(t) >= hold && !m.cfg.mutations.trainPastSweepRung {
		return false
	}
	if m.job.Recipe.MayStopEarly() && m.job.StepSequence.EndsEpoch(t) {
		if s, complete := m.bestEpochAndEarlyStopStatus(); !complete || s.GetStopStep() == uint64(t) && m.job.StepSequence.Val == 0 {
			return false
		}
	}
	return t < m.stepSequence().Len()
}

// isHeld reports whether the job waits at the end of an epoch, because
// MachineConfig.HoldsEpochEnd says so. The leader still collects the next step's
// results, so that no worker owes it any work, but does not publish the step.
// Recomputed steps and the final test never wait.
func (m *Machine) isHeld() bool {
	if m.cfg.HoldsEpochEnd == nil {
		return false
	}
	t, seq := m.trainState.Step(), m.stepSequence()
	isBetweenEpochs := seq.EndsEpoch(t) && t < seq.ModelStep()
	return isBetweenEpochs && uint64(t) >= m.jobRecord.Committed && m.cfg.HoldsEpochEnd(t)
}

// mayBeBestOrLastState reports whether the current training state ends an epoch
// that is, or may turn out to be, the best one or the one at which the job
// stops early.
func (m *Machine) mayBeBestOrLastState() bool {
	t := m.trainState.Step()
	if !m.job.StepSequence.EndsEpoch(t) {
		return false
	}
	s, complete := m.bestEpochAndEarlyStopStatus()
	return !complete || s.GetBest().GetStep() == uint64(t) || s.GetStopStep() == uint64(t)
}

// belatedBestCheckpointEntry returns a Raft entry that records the best epoch's
// checkpoint file if a later checkpoint was recorded first, or else nil. One
// replica with the file is enough: replicas that skipped that state never write
// it, and download the file instead.
func (p *logProposer) belatedBestCheckpointEntry(r *api.JobRecord) *api.CheckpointRecord {
	step := control.PendingBestCheckpointStep(r)
	if step == 0 || step > r.Checkpoint.GetStep() || p.mutations.recordOnlyNewestCheckpoint {
		return nil
	}
	for id := range sortedKeys(p.acks.latestAcks()) {
		if file := p.acks.latestAcks()[id].Best; file.GetStep() == step && len(file.Sha256) == len(r.Checkpoint.Sha256) {
			return &api.CheckpointRecord{Job: p.job.ID, Step: step, Sha256: file.Sha256}
		}
	}
	return nil
}

// awaitsBestCheckpoint reports whether some replica's acknowledgement may still
// report the best epoch's checkpoint file. A new leader can find the final
// checkpoint recorded before it has heard from the replicas that wrote the best
// one, and must not finish the job yet.
func (p *logProposer) awaitsBestCheckpoint(r *api.JobRecord) bool {
	written := 0
	for _, id := range p.members.voters {
		if p.acks.latestAcks()[id].GetCheckpointStep() >= r.Checkpoint.GetStep() {
			written++
		}
	}
	return control.PendingBestCheckpointStep(r) > 0 && written < p.members.quorumSize() && !p.mutations.finishWithoutBestCheckpoint
}
