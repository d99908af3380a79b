package protocol

import (
	"convoy/api"
	"convoy/cluster/ledger"
	"convoy/job"
	"convoy/ps/control"
)

// bestEpoch returns what the evaluations decide: those in the log, and those that only the
// keeper's rows have. So no step waits for a commit. whole is false while rows between the two
// are missing, because a fetched state is ahead of this replica's log.
func (m *Machine) bestEpoch() (s *api.Standing, whole bool) {
	s, next := m.record.Standing, m.record.Committed
	if m.cfg.rules.lateBestEpoch {
		return s, true
	}
	for _, row := range m.keeper.UncommittedRows() {
		if row.Step == next {
			s, next = ledger.After(s, row, &m.job.Recipe, m.record.Submit.CheckpointBest), next+1
		}
	}
	return s, next >= uint64(m.keeper.Step())
}

// sequence returns the job's steps, as far as the evaluations up to the keeper's state are known.
func (m *Machine) sequence() job.Sequence { return m.keeper.Job().Sequence }

// noteStop puts the test in the place of the next training step if the job stops early. Workers
// read no evaluations, so the leader's head tells them.
func (m *Machine) noteStop() {
	if m.job.Sequence.Val == 0 || m.job.Recipe.EarlyStop.Patience == 0 {
		return
	}
	s, _ := m.bestEpoch()
	if stop := int(s.GetStopStep()); m.keeper.StopAt(stop) {
		m.saves.dropAfter(stop)
	}
}

// awaitsModel reports whether the keeper's step is the final test, and the model's checkpoint is not
// recorded. Until it is, no replica may pass over that state, because the one after the test is not
// written. Workers compute the test meanwhile, and the job could not end sooner.
func (m *Machine) awaitsModel() bool {
	t := m.keeper.Step()
	return m.sequence().At(t).Final && m.record.Checkpoint.GetStep() < uint64(t) && !m.cfg.rules.hastyTest
}

// goesOn reports whether a step is known to follow the keeper's state.
func (m *Machine) goesOn() bool {
	t := m.keeper.Step()
	if hold := m.record.HoldStep; hold > 0 && uint64(t) >= hold && !m.cfg.rules.noHold {
		return false
	}
	if m.job.Recipe.EarlyStop.Patience > 0 && m.job.Sequence.EndsEpoch(t) {
		if s, whole := m.bestEpoch(); !whole || s.GetStopStep() == uint64(t) && m.job.Sequence.Val == 0 {
			return false
		}
	}
	return t < m.sequence().Len()
}

// bestOrLast reports whether evaluations may make the keeper's state the best or the last one.
func (m *Machine) bestOrLast() bool {
	t := m.keeper.Step()
	if !m.job.Sequence.EndsEpoch(t) {
		return false
	}
	s, whole := m.bestEpoch()
	return !whole || s.GetBest().GetStep() == uint64(t) || s.GetStopStep() == uint64(t)
}

// best returns a record of the best state's file if a later checkpoint was recorded first. One
// copy is enough: replicas that passed over the state never write it, and fetch the file.
func (p *proposals) best(r *api.JobRecord) *api.CheckpointRecord {
	step := control.UnrecordedBestStep(r)
	if step == 0 || step > r.Checkpoint.GetStep() || p.rules.newestOnly {
		return nil
	}
	for id := range sorted(p.receipts.newest()) {
		if file := p.receipts.newest()[id].Best; file.GetStep() == step && len(file.Sha256) == len(r.Checkpoint.Sha256) {
			return &api.CheckpointRecord{Job: p.job.ID, Step: step, Sha256: file.Sha256}
		}
	}
	return nil
}

// awaitsBest reports whether a receipt may yet name the best state's file. A new leader can find
// the last checkpoint recorded before it has heard from the replicas that wrote the best one.
func (p *proposals) awaitsBest(r *api.JobRecord) bool {
	written := 0
	for _, id := range p.members.voters {
		if p.receipts.newest()[id].GetCheckpointStep() >= r.Checkpoint.GetStep() {
			written++
		}
	}
	return control.UnrecordedBestStep(r) > 0 && written < p.members.majority() && !p.rules.hastyEnd
}
