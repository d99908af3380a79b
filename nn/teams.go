package nn

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// If all threads share each operator, they meet hundreds of times a step, and small operators have
// too few tasks. So the threads form teams, which take different examples through the whole network,
// and divide operators only among themselves. Each team has a Pass with its own maps. All read the
// weights that the first one has packed. Teams change no bits.
//
// This file has the rules for how many teams pay. teams_gradient.go computes a gradient with them,
// and teams_forward.go the passes that no backward pass follows.

// Each node of a gradient reads all weights, and writes a gradient that must be added. So a node is halved
// only if each half has enough multiply-adds for each weight, in its forward pass. The larger its team,
// the more the halves gain. A single thread gains only that their maps are smaller.
var halfProducts = [...]int{2048, 2048, 512, 512, 256} // by the team's threads; the last is for all above

// If weights and gradients fit into an L3 cache, two threads gain from halves with far fewer.
const mediumParams, mediumProducts = 3 << 20, 64

// pieceProducts is the same for a piece of a forward pass.
const pieceProducts = 1024

// A small network's weights and gradients stay in the cache, so nodes cost next to nothing. The maps
// of smallExamples examples stay there too.
const (
	smallParams   = 1 << 17
	smallExamples = 32
	smallNodes    = 32 // bounds their gradients' memory, unless there are more threads
)

func (n *Net) small() bool { return n.params <= smallParams }

// nodesOf returns into how many nodes to divide a batch. Each is computed by one team.
func (p *Pass) nodesOf(b Batch) int {
	if p.limited && !p.net.small() {
		return 1
	}
	return p.net.nodes(len(b.Labels), len(b.Cuts)-1, p.pool.Threads(), p.net.MACs()-p.front.start.MACs, b.Final != nil)
}

// nodes returns into how many nodes to divide examples of macs products each. More nodes than threads
// pay because their maps are smaller. But only the last ones' backward passes finish parts of the
// gradient, so a gradient that is streamed has one node for each team.
func (n *Net) nodes(examples, microBatches, threads, macs int, streamed bool) int {
	nodes := 1
	for ; nodes < microBatches; nodes *= 2 {
		half, team := examples/(2*nodes), threads/nodes
		products := halfProducts[min(team, len(halfProducts)-1)]
		if team == 2 && n.params <= mediumParams {
			products = mediumProducts
		}
		pays := half*macs >= products*n.params && 2*nodes <= max(4*threads, 8)
		if n.small() {
			pays = nodes < threads || half >= smallExamples && nodes < smallNodes
		}
		if !pays || streamed && team < 2 && !n.small() {
			break
		}
	}
	return nodes
}

// mostForwardTeams bounds the maps that an evaluation holds, unless the network is small.
const mostForwardTeams = 8

// forwardTeams returns how many teams compute a forward pass at most, and how many examples each takes
// at a time. A piece is what one Pass may hold.
func (n *Net) forwardTeams(threads, piece int) (teams, examples int) {
	switch {
	case n.options.Int16 && !n.small() && piece > 1:
		return min(threads, mostForwardTeams), min(n.integerPiece(), piece/2)
	case threads == 1 || piece == 1:
		return 1, piece
	case n.small():
		return threads, min(smallExamples, piece/2)
	}
	return min(threads, mostForwardTeams), min(pieceProducts*n.params/max(n.MACs(), 1)+1, piece/2)
}

// SplitMemory returns the bytes that a Pass with some threads may use besides Memory, unless
// LimitEvaluation was called. Its threads form teams. Together these hold no more maps than Memory
// counts, but each node of the batch has a gradient. For small networks that is too little to count.
func (n *Net) SplitMemory(examples, microBatches, threads int) int {
	if n.small() {
		return 0
	}
	nodes := n.nodes(examples, microBatches, threads, n.MACs(), false)
	teams := max(min(nodes, threads), min(threads, mostForwardTeams))
	return (nodes-1)*floatBytes*n.Form(examples).Sums + (teams-1)*teamBytes*len(n.infos)
}

// teamBytes is about what a team needs for a layer, besides maps and weights: its plan and tables.
const teamBytes = 32 << 10

// A teamwork is what the teams of a Pass do in one call.
type teamwork interface {
	// item computes item i with a team's Pass, whose weights are ready.
	item(team *Pass, i int)
}

// teams are the passes of the teams of a Pass.
type teams struct {
	passes []*Pass // the first is the Pass itself
	ready  []bool  // for each, whether it has the weights of the current call

	work       teamwork
	first, end int // the links that it computes
}

// inTeams lets teams compute items, which use links [first, end). p has packed those.
func (p *Pass) inTeams(teams, items, first, end int, work teamwork) {
	t := &p.teams
	if t.passes == nil {
		t.passes, t.ready = []*Pass{p}, []bool{true}
	}
	for len(t.passes) < min(teams, items, p.pool.Threads()) {
		t.passes, t.ready = append(t.passes, p.teammate()), append(t.ready, false)
	}
	p.packers = p.op.packers(p.packers[:0], first, end, &p.run)
	for _, q := range t.passes[1:] {
		q.run.params, q.run.training, q.run.done, q.op.start = p.run.params, p.run.training, p.run.done, p.op.start
	}
	t.work, t.first, t.end = work, first, end
	defer func() {
		t.work, p.run.pool = nil, p.pool
		for k, q := range t.passes[1:] {
			q.run.params, t.ready[k+1] = nil, false
		}
	}()
	pool := (*threads.Pool)(p.pool)
	pool.Begin("teams", "")
	pool.Teams(teams, items, t)
}

// teammate returns a Pass for another team.
func (p *Pass) teammate() *Pass {
	return &Pass{net: p.net, op: p.net.plan(forTraining), front: p.front, run: run{given: p.run.given}}
}

// Item is threads.TeamJob.
func (t *teams) Item(pool *threads.Pool, team, i int) {
	q := t.passes[team]
	q.run.pool = (*kernels.Pool)(pool)
	if !t.ready[team] {
		t.ready[team], q.packers = true, q.op.packers(q.packers[:0], t.first, t.end, &q.run)
		for k, own := range q.packers {
			borrow(own.packer, t.passes[0].packers[k].packer, &q.run)
		}
	}
	t.work.item(q, i)
}
