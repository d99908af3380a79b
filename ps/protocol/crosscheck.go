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

// thirdTimeout is how long a step waits for a third worker that tells which of two results is
// right.
const thirdTimeout = 10 * time.Second

// crosscheck assigns a node to additional workers if it is audited, held up by a straggler, or in
// doubt. It compares the results and finds out which worker computes wrongly.
type crosscheck struct {
	out        *wire.Outbox
	schedule   blockRequester
	auditShare float32 // the fraction of blocks to audit, 0 to 1
	seed       uint64  // seeds the choice of audited blocks

	collect *collection // the current step's results
	checks  []*check
	doubted bool // the step's outcome is in doubt, so other workers recompute all of it
	ended   bool // a check has ended the job as suspect
}

// blockRequester is what redundant work needs of the scheduler: it finds workers for a block, asks them to
// compute it, and knows their deadlines.
type blockRequester interface {
	eligible() []string
	planned(n tree.Node) []request
	helper(n tree.Node, idle bool, except func(id string) bool) string
	request(id string, n tree.Node) request
	inTime(r request) bool
	finishesRound(since time.Duration) bool
}

// verdicts is what a cross-check leads to. The leader implements it.
type verdicts interface {
	// quarantined takes a worker that computes wrongly out of the job.
	quarantined(worker, reason string)
	// suspect ends the job: workers compute differently, and none can be shown to be wrong.
	suspect(evidence string)
	// recorded reports whether a sum of the whole step gives what the log has recorded. It is
	// false for a step that the log does not have.
	recorded(root *node) bool
}

// check is a node that more than one worker computes. Results that differ hold up the step,
// whatever the check was made for.
type check struct {
	node    tree.Node
	asked   []request
	urgency checkUrgency
	outcome checkOutcome
	since   time.Duration // when it began, or the results were found to differ
	awaited time.Duration // the last time at which an answer was still expected
}

// checkUrgency says how long a step waits for the second result of a block.
type checkUrgency int

const (
	// checkOptional does not delay the step. It is for a straggler's block, where the first result wins.
	checkOptional checkUrgency = iota
	// checkBestEffort delays the step only while a second worker may still respond in time.
	checkBestEffort
	// checkRequired delays the step even if no second worker is available.
	checkRequired
)

// waitingUrgency returns the urgency of a check for which the step waits.
func waitingUrgency(required bool) checkUrgency {
	if required {
		return checkRequired
	}
	return checkBestEffort
}

// checkOutcome says what the comparison of a block's results has shown so far.
type checkOutcome int

const (
	outcomePending   checkOutcome = iota // fewer than two results of the block have arrived
	outcomeDisputed                      // the results differ, and a third worker must decide; the urgency is then checkRequired
	outcomeAgreed                        // two workers have computed the same result
	outcomeAbandoned                     // the leader has stopped waiting for a second result
)

// isClosed reports whether the check needs no further result.
func (c *check) isClosed() bool { return c.outcome == outcomeAgreed || c.outcome == outcomeAbandoned }

// delaysStep reports whether the step's gradient must wait for the check.
func (c *check) delaysStep() bool { return c.urgency != checkOptional && !c.isClosed() }

// asks reports whether a worker was asked for the node.
func (c *check) asks(id string) bool {
	return slices.ContainsFunc(c.asked, func(r request) bool { return r.worker == id })
}

// begin goes on to the step that c collects, and begins to audit the blocks that the plan
// gives out, so that workers can compute them from the start.
func (x *crosscheck) begin(c *collection, assigned division.Plan) {
	x.collect, x.checks, x.doubted = c, nil, false
	for _, a := range assigned {
		for _, n := range a.Blocks {
			if c.examples(n) > 0 && x.audited(n) {
				x.audit(n)
			}
		}
	}
}

// any reports whether anything of the step is checked.
func (x *crosscheck) any() bool { return len(x.checks) > 0 }

// agreed is the number of nodes that two workers have computed alike.
func (x *crosscheck) agreed() (n uint32) {
	for _, c := range x.checks {
		if c.outcome == outcomeAgreed {
			n++
		}
	}
	return n
}

func (x *crosscheck) find(n tree.Node) *check {
	return lists.Find(x.checks, func(c *check) bool { return c.node == n })
}

// of returns the check of a node, a new one if there is none.
func (x *crosscheck) of(n tree.Node) *check {
	if c := x.find(n); c != nil {
		return c
	}
	c := &check{node: n, since: x.out.Now, asked: x.schedule.planned(n)}
	for _, r := range c.asked {
		x.collect.want(r.worker, n)
	}
	x.checks = append(x.checks, c)
	return c
}

// ask tells a worker to compute the node, or to send it again.
func (x *crosscheck) ask(c *check, id string) {
	x.collect.want(id, c.node)
	asked := x.schedule.request(id, c.node)
	c.asked = append(slices.DeleteFunc(c.asked, func(r request) bool { return r.worker == id }), asked)
}

// helper is the worker to ask next, "" without one.
func (x *crosscheck) helper(c *check, idle bool) string {
	return x.schedule.helper(c.node, idle, func(id string) bool { return c.asks(id) || x.collect.of(id, c.node) != nil })
}

// answering reports whether a worker that was asked may still answer in time.
func (x *crosscheck) answering(c *check) bool {
	eligible := x.schedule.eligible()
	return slices.ContainsFunc(c.asked, func(r request) bool {
		return x.schedule.inTime(r) && x.collect.of(r.worker, c.node) == nil && slices.Contains(eligible, r.worker)
	})
}

// speculate gives a straggler's node to an idle worker too, and returns that worker. It
// returns "" if there is none, or if one has been asked that may still answer in time.
func (x *crosscheck) speculate(n tree.Node) (helper string) {
	c := x.of(n)
	if x.answering(c) {
		return ""
	}
	if helper = x.helper(c, true); helper != "" {
		x.ask(c, helper)
	}
	return helper
}

// due are the nodes that a worker was asked for and has not sent.
func (x *crosscheck) due(id string) (nodes []tree.Node) {
	for _, c := range x.checks {
		if !c.isClosed() && c.asks(id) && x.collect.of(id, c.node) == nil {
			nodes = append(nodes, c.node)
		}
	}
	return nodes
}

// audited reports whether a block is one of those that a second worker computes.
func (x *crosscheck) audited(n tree.Node) bool {
	if x.auditShare <= 0 {
		return false
	}
	stream := rng.At(x.seed, rng.Audit, uint64(x.collect.step), uint64(n.Low)<<16|uint64(n.High))
	return stream.Float32() < x.auditShare
}

func (x *crosscheck) audit(n tree.Node) {
	c := x.of(n)
	if c.urgency != checkOptional || c.isClosed() {
		return
	}
	c.urgency = waitingUrgency(x.auditShare >= 1)
	if id := x.helper(c, false); id != "" {
		x.ask(c, id)
	}
}

// settled reports whether no check holds up the step, whose tree is complete. It first
// audits the blocks that the plan did not give out in this form.
func (x *crosscheck) settled() bool {
	for _, n := range x.collect.parted(x.collect.root(), nil) {
		if x.audited(n) {
			x.audit(n)
		}
	}
	return !slices.ContainsFunc(x.checks, (*check).delaysStep)
}

// advance compares what has arrived, and asks workers that can help.
func (x *crosscheck) advance(v verdicts) {
	for _, c := range x.checks {
		if c.isClosed() || x.ended {
			continue
		}
		groups := x.collect.votes(c.node)
		switch {
		case len(groups) > 1:
			x.differ(v, c, groups)
		case len(groups) == 1 && len(groups[0]) > 1:
			c.outcome = outcomeAgreed
		case c.urgency != checkOptional:
			x.await(v, c)
		}
	}
}

// await asks one more worker if none that was asked may still answer in time.
func (x *crosscheck) await(v verdicts, c *check) {
	if x.answering(c) {
		c.awaited = x.out.Now
		return
	}
	if id := x.helper(c, false); id != "" {
		x.ask(c, id)
		return
	}
	eligible := x.schedule.eligible()
	slow := slices.ContainsFunc(c.asked, func(r request) bool {
		return slices.Contains(eligible, r.worker) && x.collect.of(r.worker, c.node) == nil
	})
	switch {
	case c.urgency != checkRequired:
		c.outcome = outcomeAbandoned // an audit holds up the step no longer than a second result takes
	case slow: // retransmit asks for what was lost
		c.awaited = x.out.Now
	case x.out.Now-max(c.since, c.awaited) <= thirdTimeout:
	case x.schedule.finishesRound(c.since):
	case c.outcome == outcomeDisputed:
		x.suspect(v, fmt.Sprintf("%s, and there was no third worker to decide", differing(c.node, x.collect.votes(c.node))))
	case x.doubted:
		x.suspect(v, "computed again, the step differs from the log, and there was no second worker to check it")
	}
}

func (x *crosscheck) suspect(v verdicts, evidence string) {
	x.ended = true
	v.suspect(evidence)
}

// differ decides between results that differ: of three, the odd one is wrong.
func (x *crosscheck) differ(v verdicts, c *check, groups [][]string) {
	if c.outcome != outcomeDisputed {
		c.outcome, c.urgency, c.since = outcomeDisputed, checkRequired, x.out.Now
		x.out.Log(logs.Event("workers disagree", zap.Int("step", x.collect.step)),
			"step %d: %s: a third worker decides", x.collect.step, differing(c.node, groups))
	}
	most := slices.MaxFunc(groups, func(a, b []string) int { return len(a) - len(b) })
	switch {
	case len(most) > 1:
		x.decide(v, c, groups, most)
	case len(groups) > 2:
		x.suspect(v, differing(c.node, groups)+": no two agree")
	default:
		wrong := x.wrongByRecord(v, c.node, groups)
		if wrong == "" {
			x.await(v, c)
			return
		}
		v.quarantined(wrong, fmt.Sprintf("its sum of micro-batches %v of step %d does not match the log, and that of another worker does", c.node, x.collect.step))
		for _, c := range x.checks { // the log has confirmed all other results
			if !c.isClosed() {
				c.outcome = outcomeAbandoned
			}
		}
	}
}

// decide takes the result that most workers agree on, and quarantines the other workers.
func (x *crosscheck) decide(v verdicts, c *check, groups [][]string, most []string) {
	x.collect.choose(most[0], c.node)
	c.outcome = outcomeAgreed
	for _, group := range groups {
		if group[0] == most[0] {
			continue
		}
		for _, id := range group {
			v.quarantined(id, fmt.Sprintf("its sum of micro-batches %v of step %d differs from that of %s", c.node, x.collect.step, strings.Join(most, " and ")))
		}
	}
}

// wrongByRecord finds which of two workers is wrong if the step was committed before its
// state was lost: without that one's result, the step gives what the log has. It returns ""
// if the log does not tell: its chain does not cover answers.
func (x *crosscheck) wrongByRecord(v verdicts, n tree.Node, groups [][]string) (wrong string) {
	agreed := func(n tree.Node) bool { c := x.find(n); return c != nil && c.outcome == outcomeAgreed }
	for _, group := range groups {
		if root := x.collect.without(group[0], n, agreed); root == nil || !v.recorded(root) {
			continue
		}
		if wrong != "" {
			return ""
		}
		wrong = group[0]
	}
	return wrong
}

// doubt asks other workers to recompute a step whose outcome is suspect. It returns false if the
// step has been doubted before. If must is set, the step cannot finish without a second worker.
func (x *crosscheck) doubt(must bool) bool {
	if x.doubted {
		return false
	}
	x.doubted = true
	for _, n := range x.collect.parted(x.collect.root(), nil) {
		if c := x.of(n); c.outcome != outcomeAgreed {
			c.outcome, c.urgency, c.since = outcomePending, waitingUrgency(must), x.out.Now
		}
	}
	return true
}

// waiting says which check holds up the step for long, "" for none.
func (x *crosscheck) waiting(inRound bool) string {
	for _, c := range x.checks {
		switch {
		case !c.delaysStep() || x.out.Now-c.since < time.Second:
		case c.outcome == outcomeDisputed:
			return differing(c.node, x.collect.votes(c.node)) + ": waiting for a third worker to decide"
		case c.urgency == checkRequired && !(inRound && x.out.Now-c.awaited < time.Second):
			return fmt.Sprintf("waiting for a second worker to compute micro-batches %v of step %d too", c.node, x.collect.step)
		}
	}
	return ""
}

func differing(n tree.Node, groups [][]string) string {
	var ids []string
	for _, group := range groups {
		ids = append(ids, group...)
	}
	return fmt.Sprintf("%s computed different sums of micro-batches %v", strings.Join(ids, " and "), n)
}
