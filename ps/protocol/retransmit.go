package protocol

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/numeric/tree"
)

// initialRetransmitTimeout is how long an idle worker's result may be missing
// before the leader first asks for it again. The wait doubles with each further
// request. A shorter timeout repairs a loss sooner, but asks more often for
// chunks that are only queued.
const initialRetransmitTimeout = 100 * time.Millisecond

// maxRetransmitInterval caps the exponential backoff between two requests for a
// worker's lost results, so that even a very lossy network delays a step only
// briefly.
const maxRetransmitInterval = 400 * time.Millisecond

// retransmitTimer records when a worker was last asked to resend lost results,
// and how long the leader waits before it asks again.
type retransmitTimer struct {
	requestedAt time.Duration
	timeout     time.Duration
}

// requestLostResults asks workers to resend results that the message bus has
// lost. A worker whose heartbeat says that it is idle has sent everything that
// it was asked for. If one of its results is still missing and no more chunks
// arrive, the result or the request for it may be lost.
//
// The timeout does not depend on the workers' speeds, and a loss does not make
// a worker count as slow. Timeouts derived from measured times would grow with
// each loss (Karn and Partridge, "Improving round-trip time estimates in
// reliable transport protocols", 1987).
//
// A request is cheap if the chunks are only queued, because the worker first
// sends a small probe behind them, and resends only what the probe proves lost.
//
// copies returns the blocks that a worker still owes for redundancy checks.
func (s *scheduler) requestLostResults(copies func(worker string) []tree.Node) {
	for id := range sortedKeys(s.workers) {
		w, before := s.workers[id], s.progress.retransmitByWorker[id]
		followsCurrentPlan := w.Term == s.out.Term && w.Heartbeat.Plan == s.plan.version
		idleAtCurrentStep := w.Heartbeat.Idle && int(w.Heartbeat.Step) == s.results.step
		if !followsCurrentPlan || !idleAtCurrentStep {
			continue
		}
		since, wait := max(s.earliestWorkStartTime(), s.progress.lastChunkAtByWorker[id], s.progress.redundantRequestAtByWorker[id]), initialRetransmitTimeout
		if before != nil && before.requestedAt >= since {
			since, wait = before.requestedAt, before.timeout
		}
		if w.HeartbeatAt-since > wait && s.requestMissingBlocks(id, copies(id)) {
			s.progress.retransmitByWorker[id] = &retransmitTimer{s.out.Now, min(2*wait, maxRetransmitInterval)}
		}
	}
}

// requestMissingBlocks asks a worker for all results that it still owes: the
// given redundant copies, and the missing parts of its planned share. It
// reports whether it has requested anything.
func (s *scheduler) requestMissingBlocks(workerID string, copies []tree.Node) bool {
	for _, n := range copies {
		s.sendBlockRequest(workerID, n, true)
	}
	owes := len(copies) > 0
	for _, n := range s.missingBlocks(s.plan.assignment.BlocksOf(workerID)) {
		if !slices.Contains(copies, n) {
			s.sendBlockRequest(workerID, n, false)
			owes = true
		}
	}
	return owes
}

// sendBlockRequest asks a worker for its result for block n. If redundant is
// set, the leader wants the result even if it already has another worker's.
func (s *scheduler) sendBlockRequest(workerID string, n tree.Node, redundant bool) {
	s.out.Send(bus.WorkerInboxSubject(s.out.ClusterID, workerID), &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{
		Step: uint64(s.results.step), Low: uint32(n.Low), High: uint32(n.High), Copy: redundant,
	}}})
}

// handleChunkLossProbe responds to a probe that a worker has sent behind the chunks
// of a result. Messages on one route stay in order, so any of those chunks that
// has not arrived is lost. The response tells the worker whether to resend.
func (l *leader) handleChunkLossProbe(worker string, p *api.Probe) error {
	if !l.isCollecting() || p.Step != uint64(l.results.step) {
		return bus.WrongStep
	}
	c := &api.Credit{Step: p.Step, Low: p.Low, High: p.High}
	c.Chunks = uint32(l.results.chunksNeedingNoResend(resultKey{worker, tree.Node{Low: int(p.Low), High: int(p.High)}}, int(p.Sent)))
	if c.Chunks < p.Sent {
		c.Lost = p.Attempt
		if r := l.scheduler.progress.retransmitByWorker[worker]; r != nil {
			// The probe came through, so the chunks were lost rather than queued.
			// Reset the backoff.
			r.timeout = initialRetransmitTimeout
		}
	}
	l.sendCredit(worker, c)
	return nil
}
