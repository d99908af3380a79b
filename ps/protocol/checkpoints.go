package protocol

import (
	"slices"

	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/ps/control"
	"convoy/ps/wire"
)

// maxQueuedCheckpoints is how many snapshots may wait behind the one that is
// being written. Each takes as much memory as the training state. Two leave
// room for the best epoch's state and the newest one.
const maxQueuedCheckpoints = 2

// checkpointQueue holds the snapshots of the training state that wait to be
// written as checkpoints, one at a time. It keeps the disk off the critical
// path of a step.
//
// The Machine owns it. Invariant: a snapshot is written only after Raft has
// committed all steps before it. A replica that restarts from a checkpoint has
// no ledger rows for those steps, and so could never commit them. A failed
// write stops the replica.
type checkpointQueue struct {
	// queued has the snapshots to write, oldest first.
	queued []WriteCheckpoint
	// deferredBestEpochSnapshot is the snapshot of the best epoch so far, kept in memory
	// while the job postpones its checkpoints.
	deferredBestEpochSnapshot WriteCheckpoint
	// writeInFlight is true while the driver is writing queued[0] to disk.
	writeInFlight bool
	// newestFile has the step and SHA-256 of this replica's newest checkpoint
	// file, in the form in which acknowledgements report them.
	newestFile api.Ack
	// bestEpochCandidateFiles are the written checkpoint files that may still be
	// recorded as the best epoch's model.
	bestEpochCandidateFiles []CheckpointWritten
}

// queueSnapshotIfNew queues a snapshot of the current training state, unless that step is
// already queued or written. If the disk is slower than training, the new
// snapshot replaces an older queued one, but never that of bestStep. So the
// job's last state and its best state are always written.
func (q *checkpointQueue) queueSnapshotIfNew(out *wire.Outbox, ts *state.TrainState, bestStep int) {
	if q.hasCheckpointAtOrAfter(ts.Step()) {
		return
	}
	if h := q.deferredBestEpochSnapshot; h.State != nil && bestStep <= h.Step && h.Step < ts.Step() {
		q.deferredBestEpochSnapshot, bestStep = WriteCheckpoint{}, h.Step
		q.enqueueEvictingIfFull(out, h, bestStep)
	}
	q.dropDeferredBestEpochSnapshot()
	q.enqueueEvictingIfFull(out, snapshotForCheckpoint(ts), bestStep)
}

// deferBestEpochSnapshot keeps a snapshot of the current training state as the best epoch's,
// without writing it until the next add. The snapshot is copy-on-write, so only
// the parameters that change are copied.
func (q *checkpointQueue) deferBestEpochSnapshot(ts *state.TrainState) {
	if !q.hasCheckpointAtOrAfter(ts.Step()) && q.deferredBestEpochSnapshot.Step != ts.Step() {
		q.dropDeferredBestEpochSnapshot()
		q.deferredBestEpochSnapshot = snapshotForCheckpoint(ts)
	}
}

func (q *checkpointQueue) dropDeferredBestEpochSnapshot() {
	if q.deferredBestEpochSnapshot.State != nil {
		q.deferredBestEpochSnapshot.State.Drop()
		q.deferredBestEpochSnapshot.State.Release()
	}
	q.deferredBestEpochSnapshot = WriteCheckpoint{}
}

// hasCheckpointAtOrAfter reports whether a checkpoint of step t or of a later step is
// already written or queued.
func (q *checkpointQueue) hasCheckpointAtOrAfter(t int) bool {
	n := len(q.queued)
	return uint64(t) <= q.newestFile.CheckpointStep || n > 0 && q.queued[n-1].Step >= t
}

func snapshotForCheckpoint(ts *state.TrainState) WriteCheckpoint {
	return WriteCheckpoint{State: ts.State().Snapshot(), Step: ts.Step(), ChainHash: ts.ChainHash()}
}

func (q *checkpointQueue) enqueueEvictingIfFull(out *wire.Outbox, w WriteCheckpoint, bestStep int) {
	if len(q.queued) > maxQueuedCheckpoints {
		i := maxQueuedCheckpoints
		if q.queued[i].Step == bestStep {
			i--
		}
		q.queued[i].State.Drop()
		q.queued = slices.Delete(q.queued, i, i+1)
	}
	q.queued = append(q.queued, w)
	out.Add(CopySnapshotInBackground{w.State})
}

// dropAfter discards the queued snapshots of steps after t, when early stopping
// ends the job at t. None of them is being written, because Raft has not
// committed their steps.
func (q *checkpointQueue) dropAfter(t int) {
	for n := len(q.queued) - 1; n >= 0 && q.queued[n].Step > t; n-- {
		q.queued[n].State.Drop()
		q.queued = q.queued[:n]
	}
}

// startNextWrite asks the driver to write the oldest queued snapshot, if no
// write is in flight and Raft has committed all steps before the snapshot.
func (q *checkpointQueue) startNextWrite(out *wire.Outbox, committedSteps uint64) {
	if len(q.queued) > 0 && !q.writeInFlight && uint64(q.queued[0].Step) <= committedSteps {
		q.writeInFlight = true
		out.Add(q.queued[0])
	}
}

// handleWritten records that a checkpoint file is on disk, and removes its
// snapshot from the queue.
func (q *checkpointQueue) handleWritten(c CheckpointWritten) {
	q.bestEpochCandidateFiles = append(q.bestEpochCandidateFiles, c)
	if q.writeInFlight && q.queued[0].Step == c.Step {
		q.writeInFlight = false
		q.queued = q.queued[1:]
	}
	if uint64(c.Step) > q.newestFile.CheckpointStep || len(q.newestFile.CheckpointSha256) == 0 {
		q.newestFile.CheckpointStep, q.newestFile.CheckpointSha256 = uint64(c.Step), c.SHA256[:]
	}
}

// unrecordedBestFile returns the best epoch's checkpoint if this replica has
// written it and the Raft log has not recorded it, or else nil. It also forgets
// the files that can no longer become the best.
func (q *checkpointQueue) unrecordedBestFile(r *api.JobRecord) *api.CheckpointRecord {
	q.bestEpochCandidateFiles = slices.DeleteFunc(q.bestEpochCandidateFiles, func(c CheckpointWritten) bool { return !control.MayBecomeBestCheckpoint(r, c.Step) })
	for _, c := range q.bestEpochCandidateFiles {
		if uint64(c.Step) == control.PendingBestCheckpointStep(r) {
			return &api.CheckpointRecord{Step: uint64(c.Step), Sha256: c.SHA256[:]}
		}
	}
	return nil
}

// checkpointIfDue queues a checkpoint of the current training state if the
// job's interval calls for one, if the state is the best or the last one, or if
// the job pauses or is held here. So resuming a paused job recomputes nothing.
func (m *Machine) checkpointIfDue() {
	t := m.trainState.Step()
	pausesHere := m.isPausePending() && t > 0 && uint64(t) == m.jobRecord.RestStep
	restsHere := pausesHere || m.isHeld()
	every := int(m.jobRecord.Submit.CheckpointEvery)
	if !restsHere && !m.mayBeBestOrLastState() && !m.stepSequence().CheckpointDue(every, t) {
		return
	}
	s, complete := m.bestEpochAndEarlyStopStatus()
	mayPostpone := !restsHere && complete && s.GetStopStep() != uint64(t)
	if mayPostpone && m.job.Recipe.Postpones(every, t) {
		if s.GetBest().GetStep() == uint64(t) {
			m.checkpoints.deferBestEpochSnapshot(m.trainState)
		}
		return
	}
	if m.cfg.mutations.evictBestCheckpoint {
		s = nil
	}
	m.checkpoints.queueSnapshotIfNew(&m.out, m.trainState, int(s.GetBest().GetStep()))
}
