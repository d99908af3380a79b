package ps

import (
	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/system/logs"
	"convoy/ps/control"
)

// This file routes applied log entries and bus messages to the replica's
// components.

// handleAppliedEntry reacts to a log entry that the FSM has applied: it queues
// the newly committed ledger rows for writing, and updates the job drivers on
// the event loop. It runs on Raft's FSM goroutine, and blocks only while the
// event loop's inbox or the ledger queue is full.
func (r *Replica) handleAppliedEntry(c control.Change) {
	if len(c.CommittedLedgerRows) > 0 {
		r.ledgers.appendRows(c.UpdatedJobs[0], c.CommittedLedgerRows)
	}
	r.scheduleFileMaintenance(c)
	r.loop.post(func() {
		r.changeNotifier.markChanged()
		r.jobs.appliedRaftIndex = max(r.jobs.appliedRaftIndex, c.RaftIndex)
		if len(c.CommittedLedgerRows) > 0 {
			r.jobs.updateTimeLeft(c.UpdatedJobs[0].Submit.Job, c.CommittedLedgerRows)
		}
		for _, record := range c.UpdatedJobs {
			if text := jobPhaseChangeLogText(record); text != "" && r.leadership.role.IsLeader {
				r.jobLog.writeLine(record.Submit.Job, logs.Event("job changed phase", zap.String("phase", record.Phase.Name()), zap.Uint64("step", record.Committed)),
					&api.LogLine{Text: text, Ending: control.TerminalStatusOf(record)})
			}
		}
		r.jobs.reconcileDrivers()
	})
}

// handleMessage receives a message from the bus or from a worker's direct
// connection. On the event loop, it checks that the message belongs to this
// cluster, and routes the message to its job.
func (r *Replica) handleMessage(m bus.Message) {
	// An in-process transport echoes this replica's own gradient messages
	// back to it. Drop those.
	if m.From == r.cfg.ReplicaID && m.GetGradient() != nil {
		m.Buffer.Release()
		r.messenger.countRejectedMessage(m.NewRejection(bus.DuplicateOrUnneeded))
		return
	}
	r.loop.post(func() {
		defer m.Buffer.Release()
		if err := m.CheckClusterID(r.control.ClusterUID()); err != nil {
			r.messenger.countRejectedMessage(m.NewRejection(err))
			r.handleClusterUIDMismatch(m)
			return
		}
		if err := r.jobs.routeMessage(m); err != nil {
			r.messenger.countRejectedMessage(m.NewRejection(err))
		}
	})
}
