package protocol

import (
	"slices"

	"convoy/internal/cluster/bus"
)

// This file saves the gradient broadcast when one worker computes a whole step,
// and so already has the gradient. The worker unsubscribes from the job's
// gradients, and the leader sends ledger rows and heartbeats to the worker's
// inbox instead. The worker applies its own gradient only if it matches the
// digest in the row. Otherwise the worker fetches the leader's gradient, as it
// would after a lost message.

// computesWholeStep reports whether the plan gives a worker all micro-batches
// as one block, and the worker is able to apply its own gradient.
func (s *scheduler) computesWholeStep(workerID string) bool {
	w, p := s.workers[workerID], s.plan.assignment
	if w == nil || !w.Heartbeat.OwnSum {
		return false
	}
	hasOnlyBlock := p.BlockCount() == 1 && p[0].WorkerID == workerID && w.hasMemoryFor(p[0].Blocks[0])
	return hasOnlyBlock && s.plan.allReduceLayout.GetOwners() == 0
}

// receivesOnlyLedgerRows reports whether a worker may have unsubscribed from the
// job's gradients because it computes whole steps by itself. The leader must
// then send ledger rows to the worker's inbox.
func (s *scheduler) receivesOnlyLedgerRows(workerID string) bool {
	w := s.workers[workerID]
	reportsUnsubscribed := w.Job == s.job.ID && w.Heartbeat.Alone
	planHasTakenEffect := s.results != nil && s.results.step > s.plan.firstStep
	return reportsUnsubscribed || s.computesWholeStep(workerID) && planHasTakenEffect
}

// ledgerRowOnlyInboxes returns the sorted inbox subjects of the workers that compute
// whole steps by themselves, and so receive ledger rows but no gradients.
func (s *scheduler) ledgerRowOnlyInboxes() (subjects []string) {
	for id := range s.workers {
		if s.receivesOnlyLedgerRows(id) {
			subjects = append(subjects, bus.WorkerInboxSubject(s.out.ClusterID, id))
		}
	}
	slices.Sort(subjects)
	return subjects
}
