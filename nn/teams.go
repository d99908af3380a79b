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
var minMACsPerParamToSplit = [...]int{2048, 2048, 512, 512, 256} // by the team's threads; the last is for all above

// If weights and gradients fit into an L3 cache, two threads gain from halves with far fewer.
const maxL3ResidentParams, minMACsPerParamInL3 = 3 << 20, 64

// forwardMACsPerParam is the same for a piece of a forward pass.
const forwardMACsPerParam = 1024

// A small network's weights and gradients stay in the cache, so nodes cost next to nothing. The maps
// of smallNetSubBatchSize examples stay there too.
const (
	maxSmallNetParams    = 1 << 17
	smallNetSubBatchSize = 32
	maxSmallNetBlocks    = 32 // bounds their gradients' memory, unless there are more threads
)

func (n *Net) fitsInCache() bool { return n.numParams <= maxSmallNetParams }

// blockCountFor returns into how many nodes to divide a batch. Each is computed by one team.
func (p *Pass) blockCountFor(b Batch) int {
	if p.memoryLimited && !p.net.fitsInCache() {
		return 1
	}
	return p.net.chooseBlockCount(len(b.Labels), len(b.Cuts)-1, p.pool.Threads(), p.net.MACs()-p.frozenPrefix.startCut.MACs, b.Final != nil)
}

// chooseBlockCount returns into how many nodes to divide examples of macs products each. More nodes than threads
// pay because their maps are smaller. But only the last ones' backward passes finish parts of the
// gradient, so a gradient that is streamed has one node for each team.
func (n *Net) chooseBlockCount(examples, microBatches, threads, macs int, streamed bool) int {
	blocks := 1
	for ; blocks < microBatches; blocks *= 2 {
		half, team := examples/(2*blocks), threads/blocks
		minMACsPerParam := minMACsPerParamToSplit[min(team, len(minMACsPerParamToSplit)-1)]
		if team == 2 && n.numParams <= maxL3ResidentParams {
			minMACsPerParam = minMACsPerParamInL3
		}
		worthSplitting := half*macs >= minMACsPerParam*n.numParams && 2*blocks <= max(4*threads, 8)
		if n.fitsInCache() {
			worthSplitting = blocks < threads || half >= smallNetSubBatchSize && blocks < maxSmallNetBlocks
		}
		if !worthSplitting || streamed && team < 2 && !n.fitsInCache() {
			break
		}
	}
	return blocks
}

// maxForwardTeams bounds the maps that an evaluation holds, unless the network is small.
const maxForwardTeams = 8

// forwardTeamLimits returns how many teams compute a forward pass at most, and how many examples each takes
// at a time. A piece is what one Pass may hold.
func (n *Net) forwardTeamLimits(threads, piece int) (teams, examples int) {
	switch {
	case n.options.Int16 && !n.fitsInCache() && piece > 1:
		return min(threads, maxForwardTeams), min(n.int16SubBatchSize(), piece/2)
	case threads == 1 || piece == 1:
		return 1, piece
	case n.fitsInCache():
		return threads, min(smallNetSubBatchSize, piece/2)
	}
	return min(threads, maxForwardTeams), min(forwardMACsPerParam*n.numParams/max(n.MACs(), 1)+1, piece/2)
}

// SplitMemory returns the bytes that a Pass with some threads may use besides Memory, unless
// LimitEvaluation was called. Its threads form teams. Together these hold no more maps than Memory
// counts, but each node of the batch has a gradient. For small networks that is too little to count.
func (n *Net) SplitMemory(examples, microBatches, threads int) int {
	if n.fitsInCache() {
		return 0
	}
	blocks := n.chooseBlockCount(examples, microBatches, threads, n.MACs(), false)
	teams := max(min(blocks, threads), min(threads, maxForwardTeams))
	return (blocks-1)*bytesPerFloat*n.Form(examples).Sums + (teams-1)*teamBytesPerLayer*len(n.layerInfos)
}

// teamBytesPerLayer is about what a team needs for a layer, besides maps and weights: its plan and tables.
const teamBytesPerLayer = 32 << 10

// A teamWorkload is what the teams of a Pass do in one call.
type teamWorkload interface {
	// computeItem computes item i with a team's Pass, whose weights are ready.
	computeItem(team *Pass, i int)
}

// threadTeams are the passes of the teams of a Pass.
type threadTeams struct {
	passes           []*Pass // the first is the Pass itself
	hasPackedWeights []bool  // for each, whether it has the weights of the current call

	work               teamWorkload
	firstNode, endNode int // the links that it computes
}

// runInTeams lets teams compute items, which use links [first, end). p has packed those.
func (p *Pass) runInTeams(teams, items, first, end int, work teamWorkload) {
	t := &p.teams
	if t.passes == nil {
		t.passes, t.hasPackedWeights = []*Pass{p}, []bool{true}
	}
	for len(t.passes) < min(teams, items, p.pool.Threads()) {
		t.passes, t.hasPackedWeights = append(t.passes, p.newTeamPass()), append(t.hasPackedWeights, false)
	}
	p.packers = p.ops.appendPackers(p.packers[:0], first, end, &p.run)
	for _, q := range t.passes[1:] {
		q.run.params, q.run.training, q.run.cancelCh, q.ops.firstForwardNode = p.run.params, p.run.training, p.run.cancelCh, p.ops.firstForwardNode
	}
	t.work, t.firstNode, t.endNode = work, first, end
	defer func() {
		t.work, p.run.pool = nil, p.pool
		for k, q := range t.passes[1:] {
			q.run.params, t.hasPackedWeights[k+1] = nil, false
		}
	}()
	pool := (*threads.Pool)(p.pool)
	pool.Begin("teams", "")
	pool.Teams(teams, items, t)
}

// newTeamPass returns a Pass for another team.
func (p *Pass) newTeamPass() *Pass {
	return &Pass{net: p.net, ops: p.net.planOps(forTraining), frozenPrefix: p.frozenPrefix, run: runContext{sharedTargets: p.run.sharedTargets}}
}

// Item is threads.TeamJob.
func (t *threadTeams) Item(pool *threads.Pool, team, i int) {
	q := t.passes[team]
	q.run.pool = (*kernels.Pool)(pool)
	if !t.hasPackedWeights[team] {
		t.hasPackedWeights[team], q.packers = true, q.ops.appendPackers(q.packers[:0], t.firstNode, t.endNode, &q.run)
		for k, p := range q.packers {
			shareOrPackWeights(p.weightPacker, t.passes[0].packers[k].weightPacker, &q.run)
		}
	}
	t.work.computeItem(q, i)
}
