package protocol

import (
	"slices"

	"convoy/api"
	"convoy/cluster/state"
	"convoy/ps/control"
	"convoy/ps/wire"
)

// savesWaiting is how many states wait for the disk, each with memory of its own.
const savesWaiting = 2

// saves are the states that go to disk, one at a time. A state is written only once its step
// is committed: a replica that restarts from a checkpoint has no rows of the steps before
// it, and so could never commit them. A state that cannot be written stops the replica.
type saves struct {
	waiting []WriteCheckpoint   // oldest first
	held    WriteCheckpoint     // the best state, while checkpoints are postponed
	writing bool                // waiting[0] is being written
	newest  api.Ack             // the step and SHA-256 of the newest file, as acknowledged
	files   []CheckpointWritten // that may be recorded as the best
}

// add takes a snapshot of the keeper's state, unless there is one already. If the disk is
// slower than the steps, the newest state replaces the one before it. So the last state of a
// job is always written, and so is state best, which is not replaced.
func (s *saves) add(out *wire.Outbox, k *state.TrainState, best int) {
	if s.has(k.Step()) {
		return
	}
	if h := s.held; h.State != nil && best <= h.Step && h.Step < k.Step() {
		s.held, best = WriteCheckpoint{}, h.Step
		s.queue(out, h, best)
	}
	s.dropHeld()
	s.queue(out, snapshot(k), best)
}

// hold keeps the keeper's state as the best one until the next add. Nothing is written, and only
// the parameters that change are copied.
func (s *saves) hold(k *state.TrainState) {
	if !s.has(k.Step()) && s.held.Step != k.Step() {
		s.dropHeld()
		s.held = snapshot(k)
	}
}

func (s *saves) dropHeld() {
	if s.held.State != nil {
		s.held.State.Drop()
		s.held.State.Release()
	}
	s.held = WriteCheckpoint{}
}

// has reports whether state t, or a later one, is written or waits.
func (s *saves) has(t int) bool {
	n := len(s.waiting)
	return uint64(t) <= s.newest.CheckpointStep || n > 0 && s.waiting[n-1].Step >= t
}

func snapshot(k *state.TrainState) WriteCheckpoint {
	return WriteCheckpoint{State: k.State().Snapshot(), Step: k.Step(), Chain: k.Chain()}
}

func (s *saves) queue(out *wire.Outbox, w WriteCheckpoint, best int) {
	if len(s.waiting) > savesWaiting {
		i := savesWaiting
		if s.waiting[i].Step == best {
			i--
		}
		s.waiting[i].State.Drop()
		s.waiting = slices.Delete(s.waiting, i, i+1)
	}
	s.waiting = append(s.waiting, w)
	out.Add(CopyState{w.State})
}

// dropAfter forgets the states after t. None of them is being written: the log has not reached them.
func (s *saves) dropAfter(t int) {
	for n := len(s.waiting) - 1; n >= 0 && s.waiting[n].Step > t; n-- {
		s.waiting[n].State.Drop()
		s.waiting = s.waiting[:n]
	}
}

// write starts writing the next checkpoint if all steps before it are committed.
func (s *saves) write(out *wire.Outbox, committed uint64) {
	if len(s.waiting) > 0 && !s.writing && uint64(s.waiting[0].Step) <= committed {
		s.writing = true
		out.Add(s.waiting[0])
	}
}

// written notes that a file is on disk.
func (s *saves) written(c CheckpointWritten) {
	s.files = append(s.files, c)
	if s.writing && s.waiting[0].Step == c.Step {
		s.writing = false
		s.waiting = s.waiting[1:]
	}
	if uint64(c.Step) > s.newest.CheckpointStep || len(s.newest.CheckpointSha256) == 0 {
		s.newest.CheckpointStep, s.newest.CheckpointSha256 = uint64(c.Step), c.SHA256[:]
	}
}

// best returns the file of the best state if it is here and not recorded. It forgets the files
// that cannot become the best.
func (s *saves) best(r *api.JobRecord) *api.CheckpointRecord {
	s.files = slices.DeleteFunc(s.files, func(c CheckpointWritten) bool { return !control.MayBecomeBest(r, c.Step) })
	for _, c := range s.files {
		if uint64(c.Step) == control.UnrecordedBestStep(r) {
			return &api.CheckpointRecord{Step: uint64(c.Step), Sha256: c.SHA256[:]}
		}
	}
	return nil
}

// checkpoint saves the state if a checkpoint is due, if it is the best or the last one, or if a
// pausing job rests here, so that resuming the job computes nothing again.
func (m *Machine) checkpoint() {
	t := m.keeper.Step()
	rests := m.pausing() && t > 0 && uint64(t) == m.record.RestStep
	every := int(m.record.Submit.CheckpointEvery)
	if !rests && !m.bestOrLast() && !m.sequence().CheckpointDue(every, t) {
		return
	}
	s, whole := m.bestEpoch()
	if !rests && whole && s.GetStopStep() != uint64(t) && m.job.Recipe.Postpones(every, t) {
		if s.GetBest().GetStep() == uint64(t) {
			m.saves.hold(m.keeper)
		}
		return
	}
	if m.cfg.rules.dropBest {
		s = nil
	}
	m.saves.add(&m.out, m.keeper, int(s.GetBest().GetStep()))
}
