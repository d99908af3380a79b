package protocol

import (
	"slices"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/internal/numeric/tree"
)

// retryAtMost bounds the time between two requests for lost results.
const retryAtMost = 400 * time.Millisecond

// retry is when a worker was asked again, and how long its answer may take.
type retry struct {
	at, wait time.Duration
}

// retransmit asks workers again for results that the bus has lost. A worker with nothing to
// compute has sent all that it knows of. If something of that is missing and nothing
// arrives any more, the result or the request for it may be lost. The time to find out does
// not depend on how fast workers compute, and a loss does not make a worker count as slow:
// timeouts that follow from measured times would grow with each loss (Karn and Partridge,
// "Improving round-trip time estimates in reliable transport protocols", 1987).
//
// The request is cheap if the chunks only wait in a queue: the worker first sends a probe
// behind them.
//
// copies returns the nodes that a worker still has to send for the cross-check.
func (s *scheduler) retransmit(copies func(worker string) []tree.Node) {
	for id := range sorted(s.workers) {
		w, before := s.workers[id], s.step.again[id]
		if !w.Heartbeat.Idle || int(w.Heartbeat.Step) != s.collect.step || w.Term != s.out.Term || w.Heartbeat.Plan != s.plan.version {
			continue
		}
		since, wait := max(s.began(), s.step.heard[id], s.step.asked[id]), lateFloor
		if before != nil && before.at >= since {
			since, wait = before.at, before.wait
		}
		if w.HeartbeatAt-since > wait && s.requestAgain(id, copies(id)) {
			s.step.again[id] = &retry{s.out.Now, min(2*wait, retryAtMost)}
		}
	}
}

// requestAgain asks a worker for all that it still has to send: copies, and what is missing
// of its block. It reports whether that is anything.
func (s *scheduler) requestAgain(id string, copies []tree.Node) bool {
	for _, n := range copies {
		s.want(id, n, true)
	}
	owes := len(copies) > 0
	for _, n := range s.missing(s.plan.assigned.BlocksOf(id)) {
		if !slices.Contains(copies, n) {
			s.want(id, n, false)
			owes = true
		}
	}
	return owes
}

// want asks a worker for a node: for what was lost or, with copied, for a result of its own
// beside that of another worker.
func (s *scheduler) want(id string, n tree.Node, copied bool) {
	s.out.Send(bus.WorkerInbox(s.out.Cluster, id), &api.Envelope{Body: &api.Envelope_Want{Want: &api.Want{
		Step: uint64(s.collect.step), Low: uint32(n.Low), High: uint32(n.High), Copy: copied,
	}}})
}

// probed tells a worker whether the chunks before its probe have arrived.
func (l *leader) probed(worker string, p *api.Probe) error {
	if !l.collecting() || p.Step != uint64(l.collect.step) {
		return bus.WrongStep
	}
	c := &api.Credit{Step: p.Step, Low: p.Low, High: p.High}
	c.Chunks = uint32(l.collect.probe(part{worker, tree.Node{Low: int(p.Low), High: int(p.High)}}, int(p.Sent)))
	if c.Chunks < p.Sent {
		c.Lost = p.Attempt
		if r := l.schedule.step.again[worker]; r != nil {
			r.wait = lateFloor // no queue is in the way
		}
	}
	l.sendCredit(worker, c)
	return nil
}
