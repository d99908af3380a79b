package protocol

import (
	"fmt"
	"time"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/cluster/state"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/ps/division"
)

// collection gathers the results of one step in the tree over its micro-batches. The root is
// the same, whatever workers sent the nodes and in whatever order. The first result of a node
// counts. Others that were asked for are kept as copies, to be compared with it.
type collection struct {
	seq       job.Sequence
	step      int
	before    []int // before[m] counts the examples before micro-batch m; the last entry is the total
	form      *gradient.Form
	unit      int  // micro-batches of the smallest node that is accepted
	bf16      bool // sums are rounded to bfloat16
	answerRow int  // floats of an example's answer; 0 unless the step is an evaluation that is measured
	needed    bool // results without answers are rejected
	allReduce bool // the step uses all-reduce, so nodes hold only digests
	stalled   bool // the all-reduce has stalled at least once
	nodes     map[tree.Node]*node
	parts     map[part]*incoming // results that still lack chunks; complete ones move to nodes or copies
	wanted    map[part]bool      // results to keep even if another worker's arrived first
	copies    map[part]*node     // wanted results that arrived after the first one of their node
	speed     float64            // smoothed incoming bandwidth in bytes per second; 0 while unknown
	rules     rules
}

// part names one worker's result of a node.
type part struct {
	worker string
	node   tree.Node
}

// incoming is a result of which some chunks are here.
type incoming struct {
	*state.Reassembler
	sums    digest.Sums          // set by chunk 0
	at      [burst]time.Duration // ring buffer of the last chunks' arrival times
	fastest time.Duration        // the shortest time of a burst; 0 while unknown
	again   bool                 // something was lost, and asked for again
}

// burst is how many consecutive chunks measure the carrier's bandwidth. A whole node would
// not: workers send finished chunks while they compute the rest, with pauses between.
const burst = 4

// arrived notes the time of a new chunk.
func (in *incoming) arrived(now time.Duration) {
	before := &in.at[in.ReceivedChunks()%burst]
	if took := now - *before; in.ReceivedChunks() > burst && took > 0 && (in.fastest == 0 || took < in.fastest) {
		in.fastest = took
	}
	*before = now
}

func newCollection(seq job.Sequence, step int, form *gradient.Form) *collection {
	before := make([]int, seq.MicroBatches+1)
	for m := range seq.MicroBatches {
		before[m+1] = before[m] + state.ExampleCount(seq, step, m, m+1)
	}
	return &collection{
		seq: seq, step: step, form: form, before: before,
		nodes: map[tree.Node]*node{}, parts: map[part]*incoming{}, wanted: map[part]bool{}, copies: map[part]*node{},
	}
}

func (c *collection) root() tree.Node { return tree.Node{Low: 0, High: c.seq.MicroBatches} }

func (c *collection) examples(n tree.Node) int { return c.before[n.High] - c.before[n.Low] }

// floats is the length of a node's gradient, 0 in an evaluation or an all-reduce.
func (c *collection) floats(n tree.Node) int {
	if c.allReduce || c.seq.At(c.step).Evaluation {
		return 0
	}
	return c.form.Len(c.examples(n))
}

// length is the number of floats in all chunks of a partial.
func (c *collection) length(n tree.Node, p *api.Partial) int {
	if p.Answers {
		return c.answerRow * c.examples(n)
	}
	return c.floats(n)
}

// add takes one chunk of a result; the caller has checked its recipe, step and chain. It
// returns how many chunks of that result are here, and whether this one is new. A second
// result of a node is dropped, unless it is wanted as a copy.
func (c *collection) add(now time.Duration, worker string, p *api.Partial, data []float32) (count int, fresh bool, err error) {
	n := tree.Node{Low: int(p.Low), High: int(p.High)}
	key := part{worker, n}
	have := c.nodes[n]
	switch {
	case c.allReduce != (len(p.Digest) == len(digest.Gradient{})):
		return 0, false, bus.StaleTerm
	case !n.Valid(c.seq.MicroBatches):
		return 0, false, fmt.Errorf("%v is not a node of the tree over %d micro-batches", n, c.seq.MicroBatches)
	case n.High-n.Low < c.unit:
		return 0, false, fmt.Errorf("%v is less than the %d micro-batches of a unit", n, c.unit)
	case c.examples(n) == 0 || p.Chunk == 0 && (int(p.Examples) != c.examples(n) || p.Correct > p.Top5 || p.Top5 > p.Examples):
		return 0, false, fmt.Errorf("node %v has %d examples, not %d with %d correct and %d within the top 5", n, c.examples(n), p.Examples, p.Correct, p.Top5)
	case p.Answers && c.answerRow == 0:
		return 0, false, fmt.Errorf("node %v has answers, which step %d does not need", n, c.step)
	case !p.Answers && c.needed:
		return 0, false, fmt.Errorf("node %v has no answers", n)
	case p.Chunks < 1 || int64(p.Chunks) > int64(max(c.length(n, p), 1)):
		return 0, false, fmt.Errorf("node %v comes in %d chunks", n, p.Chunks)
	case !c.needs(key) && !c.rules.countTwice:
		return int(p.Chunks), false, nil
	}
	in := c.parts[key]
	if in == nil || in.Chunks() != int(p.Chunks) {
		in = &incoming{Reassembler: state.NewReassembler(int(p.Chunks))}
	}
	if fresh, err = in.Add(c.length(n, p), int(p.Chunks), int(p.Chunk), data); err != nil {
		return 0, false, fmt.Errorf("node %v: %w", n, err)
	}
	c.parts[key] = in
	if fresh {
		in.arrived(now)
	}
	if fresh && p.Chunk == 0 {
		in.sums = digest.Sums{Loss: p.LossSum, Correct: int(p.Correct), Top5: int(p.Top5), Examples: c.examples(n)}
	}
	if in.Complete() {
		delete(c.parts, key)
		c.measure(in)
		whole := &node{data: in.Data(), buffer: in.Buffer(), worker: worker, sums: in.sums, hashed: c.allReduce}
		copy(whole.sum[:], p.Digest)
		switch {
		case have == nil:
			c.nodes[n] = whole
		case c.rules.countTwice && c.floats(n) > 0:
			twice := c.plus(have, whole)
			twice.data = make([]float32, c.form.Len(twice.sums.Examples))
			twice.write(twice.data, 0)
			twice.halves = [2]*node{}
			c.nodes[n] = twice
		default:
			c.copies[key] = whole
		}
	}
	return in.ReceivedChunks(), fresh, nil
}

// hold keeps the memory of a message that has a whole result.
func (c *collection) hold(worker string, n tree.Node, b *floats.Buffer) {
	if own := c.of(worker, n); own != nil && own.buffer == nil {
		b.Retain()
		own.buffer = b
	}
}

// release frees the memory of all results once the step is over.
func (c *collection) release() {
	for _, n := range c.nodes {
		n.buffer.Release()
	}
	for _, n := range c.copies {
		n.buffer.Release()
	}
	for _, in := range c.parts {
		in.Buffer().Release()
	}
	clear(c.nodes)
	clear(c.copies)
	clear(c.parts)
}

// restart drops all results. Requests for copies stay in force.
func (c *collection) restart(allReduce bool) {
	c.release()
	c.allReduce = allReduce
}

// probe returns how many of the chunks that a worker has sent are here or not needed. A
// result that has lost some says nothing of the carrier's bandwidth.
func (c *collection) probe(key part, sent int) (count int) {
	in := c.parts[key]
	switch {
	case !c.needs(key):
		return sent
	case in == nil:
		return 0
	}
	in.again = in.again || in.ReceivedChunks() < sent
	return in.ReceivedChunks()
}

// needs reports whether a worker's result of a node would be kept.
func (c *collection) needs(key part) bool {
	have := c.nodes[key.node]
	return have == nil || have.worker != key.worker && c.wanted[key] && c.copies[key] == nil
}

// measure updates the bandwidth estimate from a complete result.
func (c *collection) measure(in *incoming) {
	if in.fastest == 0 || in.again {
		return // the result is too short, or its time includes a retransmission
	}
	c.addSpeed(float64(4*len(in.Data())) * burst / float64(in.Chunks()) / in.fastest.Seconds())
}

func (c *collection) addSpeed(speed float64) {
	if c.speed == 0 {
		c.speed = speed
	}
	c.speed += float64((speed - c.speed) / 8)
}

// complete reports whether all results below n are here. A node without examples needs none.
func (c *collection) complete(n tree.Node) bool {
	return c.madeOf(n, func(n tree.Node) bool { return c.nodes[n] != nil })
}

// has reports whether a worker's own results of everything below n are here.
func (c *collection) has(worker string, n tree.Node) bool {
	return c.madeOf(n, func(n tree.Node) bool { return c.of(worker, n) != nil })
}

// madeOf reports whether n can be summed from nodes for which have is true.
func (c *collection) madeOf(n tree.Node, have func(tree.Node) bool) bool {
	if have(n) || c.examples(n) == 0 {
		return true
	}
	if n.Leaf() {
		return false
	}
	left, right := n.Children()
	return c.madeOf(left, have) && c.madeOf(right, have)
}

// of returns a worker's own result of n, or nil.
func (c *collection) of(worker string, n tree.Node) *node {
	if have := c.nodes[n]; have != nil && have.worker == worker {
		return have
	}
	return c.copies[part{worker, n}]
}

// missing appends the largest nodes below n of which nothing is here.
func (c *collection) missing(n tree.Node, to []tree.Node) []tree.Node {
	switch {
	case c.complete(n):
		return to
	case n.Leaf() || c.empty(n):
		return append(to, n)
	}
	left, right := n.Children()
	return c.missing(right, c.missing(left, to))
}

// empty reports whether nothing of n is here. Micro-batches without examples do not count:
// their sibling alone may be less than a unit, which no worker computes.
func (c *collection) empty(n tree.Node) bool {
	switch {
	case c.examples(n) == 0:
		return true
	case c.nodes[n] != nil:
		return false
	case n.Leaf():
		return true
	}
	left, right := n.Children()
	return c.empty(left) && c.empty(right)
}

// sum adds up the nodes below n that pick returns, and appends the shares of their workers.
// A node without examples is left out, and its sibling passes up unchanged.
func (c *collection) sum(n tree.Node, pick func(tree.Node) *node, shares *[]share) *node {
	if c.examples(n) == 0 {
		if c.rules.zeros {
			return &node{data: make([]float32, c.form.Sums)}
		}
		return nil
	}
	if have := pick(n); have != nil {
		*shares = append(*shares, share{have.worker, n})
		return have
	}
	low, high := n.Children()
	left, right := c.sum(low, pick, shares), c.sum(high, pick, shares)
	switch {
	case left == nil:
		return right
	case right == nil:
		return left
	}
	return c.plus(left, right)
}

// plus is the sum of two nodes.
func (c *collection) plus(left, right *node) *node {
	return &node{halves: [2]*node{left, right}, form: c.form, bf16: c.bf16 && !c.rules.noRounding, worker: left.worker, sums: digest.Sums{
		Loss:     left.sums.Loss + right.sums.Loss,
		Correct:  left.sums.Correct + right.sums.Correct,
		Top5:     left.sums.Top5 + right.sums.Top5,
		Examples: left.sums.Examples + right.sums.Examples,
	}}
}

// total returns the root of a complete tree, and who computed its parts.
func (c *collection) total() (root *node, shares []share) {
	return c.sum(c.root(), func(n tree.Node) *node { return c.nodes[n] }, &shares), shares
}

// partly returns the total while the workers of a plan still compute. It is known from
// element from on; root is nil if no part of it is.
func (c *collection) partly(plan division.Plan) (root *node, from int) {
	under := map[tree.Node]*node{}
	for _, a := range plan {
		for _, n := range a.Blocks {
			in := c.parts[part{a.Worker, n}]
			if in != nil && in.ContiguousFrom() <= c.form.Sums { // the rows of one node are elsewhere in the total
				under[n] = &node{data: in.Data(), sums: digest.Sums{Examples: c.examples(n)}}
				from = max(from, in.ContiguousFrom())
			}
		}
	}
	pick := func(n tree.Node) *node {
		if have := c.nodes[n]; have != nil {
			return have
		}
		return under[n]
	}
	if !c.madeOf(c.root(), func(n tree.Node) bool { return pick(n) != nil }) {
		return nil, 0
	}
	var shares []share
	return c.sum(c.root(), pick, &shares), from
}

// parted appends the nodes below n whose results make up the sum.
func (c *collection) parted(n tree.Node, to []tree.Node) []tree.Node {
	switch {
	case c.examples(n) == 0:
		return to
	case c.nodes[n] != nil:
		return append(to, n)
	case n.Leaf():
		return to
	}
	left, right := n.Children()
	return c.parted(right, c.parted(left, to))
}

// share is one accepted result.
type share struct {
	worker string
	node   tree.Node
}

// setShares writes who computed what into a row.
func setShares(r *api.StepRow, shares []share) {
	index := map[string]uint32{}
	for _, s := range shares {
		i, ok := index[s.worker]
		if !ok {
			i = uint32(len(r.Workers))
			index[s.worker] = i
			r.Workers = append(r.Workers, s.worker)
		}
		r.Shares = append(r.Shares, &api.Share{Worker: i, Low: uint32(s.node.Low), High: uint32(s.node.High)})
	}
}
