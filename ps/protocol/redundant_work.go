package protocol

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"convoy/internal/lists"
	"convoy/internal/numeric/rng"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/logs"
	"convoy/ps/division"
	"convoy/ps/wire"
)

// tieBreakTimeout is how long a step waits for a third worker to become
// available after two workers have computed different results. It leaves time
// for a worker to restart. After it, the job ends as suspect.
const tieBreakTimeout = 10 * time.Second

// redundantWork has more than one worker compute the same block of
// micro-batches, for three purposes: auditing a random sample of blocks,
// backing up a straggler, and recomputing a step whose result is in doubt.
// Workers are deterministic, so any difference between two results means that
// one worker is faulty. A third worker then breaks the tie, and the outvoted
// worker is quarantined.
//
// The leader owns redundantWork, and resets it at each step.
type redundantWork struct {
	out       *wire.Outbox
	scheduler blockRequester
	// auditFraction is the fraction of all blocks of micro-batches that a
	// second worker recomputes, from 0 to 1.
	auditFraction float32
	// seed is the job's random seed, which makes the choice of audited blocks
	// reproducible.
	seed uint64

	// results holds the workers' results for the current step.
	results *stepResults
	checks  []*redundancyCheck
	// recomputingStep is true if the step's gradient was not finite or differed
	// from the Raft log, so that other workers recompute all of it.
	recomputingStep bool
	// jobEndedAsSuspect is true once an unresolved disagreement between workers has
	// ended the job as suspect.
	jobEndedAsSuspect bool
}

// blockRequester is what redundantWork needs of the scheduler: to find a worker
// for a block of micro-batches, to request the block from it, and to know the
// worker's deadline.
type blockRequester interface {
	eligibleWorkers() []string
	plannedRequests(n tree.Node) []blockRequest
	pickBackupWorker(n tree.Node, onlyIdle bool, exclude func(id string) bool) string
	requestBlock(id string, n tree.Node) blockRequest
	mayRespondInTime(r blockRequest) bool
	anyWorkerInEarlierRound(since time.Duration) bool
}

// wrongResultHandler acts on the faults that redundantWork finds by comparing
// workers' results. The leader implements it, and passes itself as an argument.
type wrongResultHandler interface {
	// quarantineWorker removes a worker that has computed a wrong result from
	// the job.
	quarantineWorker(worker, reason string)
	// endJobAsSuspect ends the job because workers compute different results,
	// and none of them can be shown to be wrong.
	endJobAsSuspect(evidence string)
	// matchesCommittedChain reports whether a sum of the whole step reproduces
	// the gradient hash in the Raft log. It returns false for a step that is
	// not committed.
	matchesCommittedChain(root *blockResult) bool
}

// redundancyCheck tracks one block of micro-batches that more than one worker
// computes. If their results differ, the step waits for a decision, whatever
// the purpose of the redundant work was.
type redundancyCheck struct {
	block      tree.Node
	requests   []blockRequest
	waitPolicy checkWaitPolicy
	outcome    checkOutcome
	// waitingSince is when the check began, or when the workers' results were
	// found to differ.
	waitingSince time.Duration
	// resultLastExpectedAt is the last time at which some worker was still expected
	// to send a result for the block.
	resultLastExpectedAt time.Duration
}

// checkWaitPolicy says how long a step waits for a second worker's result for a
// block of micro-batches.
type checkWaitPolicy int

const (
	// checkNeverDelaysStep never delays the step. It applies to the backup of a
	// straggler, where the first result wins.
	checkNeverDelaysStep checkWaitPolicy = iota
	// checkWaitsUntilDeadline delays the step only while a second worker may still respond in time.
	checkWaitsUntilDeadline
	// checkRequired delays the step even if no second worker is available.
	checkRequired
)

// requiredOrDeadlinePolicy returns the urgency of a redundancy check that delays the
// step: checkRequired if required is set, and otherwise checkWaitsUntilDeadline.
func requiredOrDeadlinePolicy(required bool) checkWaitPolicy {
	if required {
		return checkRequired
	}
	return checkWaitsUntilDeadline
}

// checkOutcome says what the comparison of several workers' results for one
// block has shown so far.
type checkOutcome int

const (
	// outcomePending means that fewer than two workers have sent a result for
	// the block.
	outcomePending checkOutcome = iota
	// outcomeDisputed means that two workers' results differ, so the step must
	// wait for a third worker.
	outcomeDisputed
	// outcomeAgreed means that two workers have computed the same result for
	// the block.
	outcomeAgreed
	// outcomeAbandoned means that the leader has stopped waiting for a second
	// worker's result.
	outcomeAbandoned
)

// isClosed reports whether the check needs no further result, because two
// workers agree or the leader has abandoned it.
func (c *redundancyCheck) isClosed() bool {
	return c.outcome == outcomeAgreed || c.outcome == outcomeAbandoned
}

// delaysStep reports whether the leader must wait for this redundancy check
// before it publishes the step's gradient.
func (c *redundancyCheck) delaysStep() bool {
	return c.waitPolicy != checkNeverDelaysStep && !c.isClosed()
}

// wasRequestedFrom reports whether the worker with this ID has been asked to
// compute the checked block.
func (c *redundancyCheck) wasRequestedFrom(workerID string) bool {
	return slices.ContainsFunc(c.requests, func(r blockRequest) bool { return r.worker == workerID })
}

// beginStep resets the checks for the step whose results c collects. It
// requests the audits of the planned blocks immediately, so that the auditing
// workers need not wait for the first results.
func (rw *redundantWork) beginStep(c *stepResults, assigned division.Plan) {
	rw.results, rw.checks, rw.recomputingStep = c, nil, false
	for _, a := range assigned {
		for _, n := range a.Blocks {
			if c.exampleCount(n) > 0 && rw.isSelectedForAudit(n) {
				rw.startAudit(n)
			}
		}
	}
}

// hasChecks reports whether any block of the current step is computed by more
// than one worker.
func (rw *redundantWork) hasChecks() bool { return len(rw.checks) > 0 }

// countAgreedBlocks returns the number of blocks in this step for which two workers
// have computed identical results.
func (rw *redundantWork) countAgreedBlocks() (n uint32) {
	for _, c := range rw.checks {
		if c.outcome == outcomeAgreed {
			n++
		}
	}
	return n
}

func (rw *redundantWork) findCheck(block tree.Node) *redundancyCheck {
	return lists.Find(rw.checks, func(c *redundancyCheck) bool { return c.block == block })
}

// findOrAddCheck returns the redundancy check for block n. A new check starts
// with the workers that the plan assigns to the block.
func (rw *redundantWork) findOrAddCheck(n tree.Node) *redundancyCheck {
	if c := rw.findCheck(n); c != nil {
		return c
	}
	c := &redundancyCheck{block: n, waitingSince: rw.out.Now, requests: rw.scheduler.plannedRequests(n)}
	for _, r := range c.requests {
		rw.results.markRedundantCopyWanted(r.worker, n)
	}
	rw.checks = append(rw.checks, c)
	return c
}

// requestFrom asks a worker to compute the checked block, or to send its result
// again.
func (rw *redundantWork) requestFrom(c *redundancyCheck, workerID string) {
	rw.results.markRedundantCopyWanted(workerID, c.block)
	asked := rw.scheduler.requestBlock(workerID, c.block)
	c.requests = append(slices.DeleteFunc(c.requests, func(r blockRequest) bool { return r.worker == workerID }), asked)
}

// pickBackupWorker returns the best worker that has not yet been asked for the
// checked block, or "" if there is none.
func (rw *redundantWork) pickBackupWorker(c *redundancyCheck, onlyIdle bool) string {
	return rw.scheduler.pickBackupWorker(c.block, onlyIdle, func(id string) bool { return c.wasRequestedFrom(id) || rw.results.resultOf(id, c.block) != nil })
}

// isResultExpected reports whether some worker that was asked for the checked
// block may still send its result in time.
func (rw *redundantWork) isResultExpected(c *redundancyCheck) bool {
	eligible := rw.scheduler.eligibleWorkers()
	return slices.ContainsFunc(c.requests, func(r blockRequest) bool {
		return rw.scheduler.mayRespondInTime(r) && rw.results.resultOf(r.worker, c.block) == nil && slices.Contains(eligible, r.worker)
	})
}

// requestBackupForStraggler requests a straggler's block from an idle worker too, and returns
// that worker's ID. It returns "" if no worker is idle, or if a worker that was
// asked earlier may still respond in time.
func (rw *redundantWork) requestBackupForStraggler(block tree.Node) (backupWorker string) {
	c := rw.findOrAddCheck(block)
	if rw.isResultExpected(c) {
		return ""
	}
	if backupWorker = rw.pickBackupWorker(c, true); backupWorker != "" {
		rw.requestFrom(c, backupWorker)
	}
	return backupWorker
}

// blocksOwedBy returns the blocks of the open redundancy checks that a worker
// was asked for and has not sent yet.
func (rw *redundantWork) blocksOwedBy(workerID string) (nodes []tree.Node) {
	for _, c := range rw.checks {
		if !c.isClosed() && c.wasRequestedFrom(workerID) && rw.results.resultOf(workerID, c.block) == nil {
			nodes = append(nodes, c.block)
		}
	}
	return nodes
}

// isSelectedForAudit reports whether a second worker must recompute block n in
// this step. The choice is a pseudo-random function of seed, step and block.
func (rw *redundantWork) isSelectedForAudit(n tree.Node) bool {
	if rw.auditFraction <= 0 {
		return false
	}
	stream := rng.At(rw.seed, rng.Audit, uint64(rw.results.step), uint64(n.Low)<<16|uint64(n.High))
	return stream.Float32() < rw.auditFraction
}

func (rw *redundantWork) startAudit(block tree.Node) {
	c := rw.findOrAddCheck(block)
	if c.waitPolicy != checkNeverDelaysStep || c.isClosed() {
		return
	}
	c.waitPolicy = requiredOrDeadlinePolicy(rw.auditFraction >= 1)
	if id := rw.pickBackupWorker(c, false); id != "" {
		rw.requestFrom(c, id)
	}
}

// allChecksSettled reports whether no redundancy check delays the step. It is
// called once all results have arrived. It first starts the audits of accepted
// blocks whose boundaries differ from the plan's.
func (rw *redundantWork) allChecksSettled() bool {
	for _, n := range rw.results.appendAcceptedBlocks(rw.results.rootBlock(), nil) {
		if rw.isSelectedForAudit(n) {
			rw.startAudit(n)
		}
	}
	return !slices.ContainsFunc(rw.checks, (*redundancyCheck).delaysStep)
}

// advance compares the redundant results that have arrived, and requests more
// where a check needs them.
func (rw *redundantWork) advance(handler wrongResultHandler) {
	for _, c := range rw.checks {
		if c.isClosed() || rw.jobEndedAsSuspect {
			continue
		}
		groups := rw.results.groupWorkersByResult(c.block)
		switch {
		case len(groups) > 1:
			rw.handleDisagreement(handler, c, groups)
		case len(groups) == 1 && len(groups[0]) > 1:
			c.outcome = outcomeAgreed
		case c.waitPolicy != checkNeverDelaysStep:
			rw.requestAnotherResultOrGiveUp(handler, c)
		}
	}
}

// requestAnotherResultOrGiveUp asks one more worker for a checked block if no earlier request
// may still be met in time. If no worker is left, it abandons a best-effort
// check, and for a required check ends the job after tieBreakTimeout.
func (rw *redundantWork) requestAnotherResultOrGiveUp(handler wrongResultHandler, c *redundancyCheck) {
	if rw.isResultExpected(c) {
		c.resultLastExpectedAt = rw.out.Now
		return
	}
	if id := rw.pickBackupWorker(c, false); id != "" {
		rw.requestFrom(c, id)
		return
	}
	eligible := rw.scheduler.eligibleWorkers()
	slow := slices.ContainsFunc(c.requests, func(r blockRequest) bool {
		return slices.Contains(eligible, r.worker) && rw.results.resultOf(r.worker, c.block) == nil
	})
	switch {
	case c.waitPolicy != checkRequired:
		// A sampled audit must not delay the step for longer than one more
		// result takes.
		c.outcome = outcomeAbandoned
	case slow:
		// A live worker still owes its result. If the result was lost,
		// requestLostResults asks for it again.
		c.resultLastExpectedAt = rw.out.Now
	case rw.out.Now-max(c.waitingSince, c.resultLastExpectedAt) <= tieBreakTimeout:
	case rw.scheduler.anyWorkerInEarlierRound(c.waitingSince):
	case c.outcome == outcomeDisputed:
		rw.endJobAsSuspect(handler, fmt.Sprintf("%s, and there was no third worker to decide", describeDisagreement(c.block, rw.results.groupWorkersByResult(c.block))))
	case rw.recomputingStep:
		rw.endJobAsSuspect(handler, "computed again, the step differs from the log, and there was no second worker to check it")
	}
}

func (rw *redundantWork) endJobAsSuspect(handler wrongResultHandler, evidence string) {
	rw.jobEndedAsSuspect = true
	handler.endJobAsSuspect(evidence)
}

// handleDisagreement resolves different results for one block. If two workers
// agree, the others are wrong. If the step is already committed, the Raft log
// may show which worker is wrong. Otherwise a third worker is asked.
func (rw *redundantWork) handleDisagreement(handler wrongResultHandler, c *redundancyCheck, workersByResult [][]string) {
	if c.outcome != outcomeDisputed {
		c.outcome, c.waitPolicy, c.waitingSince = outcomeDisputed, checkRequired, rw.out.Now
		rw.out.Log(logs.Event("workers disagree", zap.Int("step", rw.results.step)),
			"step %d: %s: a third worker decides", rw.results.step, describeDisagreement(c.block, workersByResult))
	}
	majority := slices.MaxFunc(workersByResult, func(a, b []string) int { return len(a) - len(b) })
	switch {
	case len(majority) > 1:
		rw.acceptMajorityResult(handler, c, workersByResult, majority)
	case len(workersByResult) > 2:
		rw.endJobAsSuspect(handler, describeDisagreement(c.block, workersByResult)+": no two agree")
	default:
		wrong := rw.faultyWorkerByCommittedHash(handler, c.block, workersByResult)
		if wrong == "" {
			rw.requestAnotherResultOrGiveUp(handler, c)
			return
		}
		handler.quarantineWorker(wrong, fmt.Sprintf("its sum of micro-batches %v of step %d does not match the log, and that of another worker does", c.block, rw.results.step))
		// The sum without the faulty worker matches the Raft log, which
		// confirms all other results too.
		for _, c := range rw.checks {
			if !c.isClosed() {
				c.outcome = outcomeAbandoned
			}
		}
	}
}

// acceptMajorityResult accepts the result on which most workers agree, and
// quarantines the workers that computed another one.
func (rw *redundantWork) acceptMajorityResult(handler wrongResultHandler, c *redundancyCheck, workersByResult [][]string, majority []string) {
	rw.results.acceptResultOf(majority[0], c.block)
	c.outcome = outcomeAgreed
	for _, group := range workersByResult {
		if group[0] == majority[0] {
			continue
		}
		for _, id := range group {
			handler.quarantineWorker(id, fmt.Sprintf("its sum of micro-batches %v of step %d differs from that of %s", c.block, rw.results.step, strings.Join(majority, " and ")))
		}
	}
}

// faultyWorkerByCommittedHash finds out which of two disagreeing workers is wrong when
// the leader recomputes a committed step: without the faulty worker's result,
// the step's gradient matches the hash in the Raft log. It returns "" if the
// log cannot tell, for example because the hash does not cover per-example
// predictions.
func (rw *redundantWork) faultyWorkerByCommittedHash(handler wrongResultHandler, block tree.Node, workersByResult [][]string) (wrong string) {
	agreed := func(block tree.Node) bool { c := rw.findCheck(block); return c != nil && c.outcome == outcomeAgreed }
	for _, group := range workersByResult {
		if root := rw.results.sumReplacingWorkerResults(group[0], block, agreed); root == nil || !handler.matchesCommittedChain(root) {
			continue
		}
		if wrong != "" {
			return ""
		}
		wrong = group[0]
	}
	return wrong
}

// recomputeStep has other workers recompute all blocks of a step whose result
// is in doubt. It returns false if this step has already been recomputed. If
// required is set, the step cannot finish until a second worker has confirmed
// every block.
func (rw *redundantWork) recomputeStep(required bool) bool {
	if rw.recomputingStep {
		return false
	}
	rw.recomputingStep = true
	for _, n := range rw.results.appendAcceptedBlocks(rw.results.rootBlock(), nil) {
		if c := rw.findOrAddCheck(n); c.outcome != outcomeAgreed {
			c.outcome, c.waitPolicy, c.waitingSince = outcomePending, requiredOrDeadlinePolicy(required), rw.out.Now
		}
	}
	return true
}

// waitReason describes, for the job's status, a redundancy check that has
// delayed the step for a second or more. It returns "" if there is none.
func (rw *redundantWork) waitReason(inRound bool) string {
	for _, c := range rw.checks {
		switch {
		case !c.delaysStep() || rw.out.Now-c.waitingSince < time.Second:
		case c.outcome == outcomeDisputed:
			return describeDisagreement(c.block, rw.results.groupWorkersByResult(c.block)) + ": waiting for a third worker to decide"
		case c.waitPolicy == checkRequired && !(inRound && rw.out.Now-c.resultLastExpectedAt < time.Second):
			return fmt.Sprintf("waiting for a second worker to compute micro-batches %v of step %d too", c.block, rw.results.step)
		}
	}
	return ""
}

func describeDisagreement(block tree.Node, workersByResult [][]string) string {
	var ids []string
	for _, group := range workersByResult {
		ids = append(ids, group...)
	}
	return fmt.Sprintf("%s computed different sums of micro-batches %v", strings.Join(ids, " and "), block)
}
