package protocol

import (
	"fmt"

	"go.uber.org/zap"

	"convoy/api"
	"convoy/internal/system/logs"
)

// quarantineWorker removes a worker that has computed a wrong result from the
// job. It drops the worker's results for this step, and reassigns its
// micro-batches. The job's log warns that the worker's results in earlier steps
// were used unchecked.
func (l *leader) quarantineWorker(id, reason string) {
	l.machine.cfg.Quarantined.add(id, l.machine.workers[id], reason)
	l.results.dropResultsOf(id)
	l.machine.out.Log(logs.Event("worker quarantined", zap.Int("step", l.results.step), zap.String("worker", id)),
		"step %d: %s is quarantined: %s. Test its machine's memory and processor and start it again; earlier steps used its results unchecked", l.results.step, id, reason)
	l.replan()
}

// endJobAsSuspect ends the job because workers compute different results, and
// none of them can be shown to be wrong.
func (l *leader) endJobAsSuspect(evidence string) {
	l.proposer.endJobAsSuspect(l.results.step, fmt.Sprintf("suspect at step %d: %s. Test the memory and processors of these machines, leave out the faulty one and submit the job again; "+
		"`coordinator job model %s` has the last checkpoint before that step", l.results.step, evidence, l.machine.job.ID))
}

// handleNonFiniteResult handles a step whose gradient or loss is NaN or
// infinite. A faulty worker could be the cause, so other workers recompute the
// step first. If the result is still not finite, the job fails as diverged.
func (l *leader) handleNonFiniteResult() {
	t := l.results.step
	if l.redundancy.recomputeStep(false) {
		l.machine.out.Log(logs.Event("a step is not finite", zap.Int("step", t)),
			"step %d: the gradient or the loss is not finite: other workers compute it too", t)
		return
	}
	l.proposer.failJob(api.Cause_CAUSE_DIVERGED, "diverged at step %d: the gradient or the loss is not finite; lower the learning rate and submit again", t)
}

// matchesCommittedChain reports whether root, a sum of the whole step,
// reproduces the chain hash that the Raft log records for this step.
func (l *leader) matchesCommittedChain(root *blockResult) bool {
	want, known := l.committedChainHashAfter(l.results.step)
	if !known || l.results.usesAllReduce {
		return false
	}
	g, finite := meanGradient(l.machine.trainState, root)
	return finite && string(want[:]) == string(g.LedgerRow.ChainNext)
}
