package nn

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// If all threads cooperate on every operator, they synchronise hundreds of
// times per step, and small operators have too few tasks for all threads. So
// the threads form teams. Each team takes different examples through the whole
// network, and divides each operator only among its own threads. Each team has
// a Pass with its own feature maps. All teams read the weights that the first
// team has packed. The number of teams does not affect the results.
//
// This file has the heuristics that choose the number of teams.
// teams_gradient.go computes gradients with teams, and teams_forward.go
// computes forward-only passes.

// batchSplitMACsPerParamByThreads is the number of forward multiply-adds per parameter
// that each half must have before a block of a batch is split in two. Splitting
// has a cost, because each block reads all weights and writes a gradient that
// must be summed.
//
// The index is the number of threads that would compute the unsplit block, and
// the last element covers all larger teams. Larger teams gain more from a
// split. A single thread gains only from the smaller feature maps.
var batchSplitMACsPerParamByThreads = [...]int{2048, 2048, 512, 512, 256}

const (
	// maxL3ResidentParams is the largest number of parameters for which a
	// network's weights and gradients are assumed to fit into the L3 cache.
	maxL3ResidentParams = 3 << 20
	// minMACsPerParamToSplitBatchInL3 is the number of multiply-adds per parameter
	// that each half of a batch needs before two threads compute one half each,
	// if the weights and gradients fit into the L3 cache. Reading the weights
	// twice is then cheap, so it is far below batchSplitMACsPerParamByThreads.
	minMACsPerParamToSplitBatchInL3 = 64
)

// targetForwardMACsPerParam sets the sub-batch size of forward-only passes.
// Each thread team takes enough examples to reach this many multiply-adds per
// parameter, which amortises reading the weights.
const targetForwardMACsPerParam = 1024

const (
	// maxSmallNetParams is the largest number of parameters of a small network.
	// Such a network's weights and gradients stay in the CPU cache, so
	// splitting its batches among thread teams costs almost nothing.
	maxSmallNetParams = 1 << 17
	// smallNetSubBatchSize is the number of examples that a thread team should
	// compute at a time in a small network. The feature maps of that many
	// examples stay in the CPU cache.
	smallNetSubBatchSize = 32
	// maxSmallNetBatchBlocks limits the number of blocks into which a small
	// network's batch is split, unless there are more threads than that. It
	// bounds memory, because each block has its own gradient buffer.
	maxSmallNetBatchBlocks = 32
)

func (n *Net) paramsFitInCPUCache() bool { return n.numParams <= maxSmallNetParams }

// numBatchBlocks returns the number of blocks (aligned ranges of micro-batches)
// into which Gradient splits batch b. One thread team computes each block.
func (p *Pass) numBatchBlocks(b Batch) int {
	if p.memoryLimited && !p.net.paramsFitInCPUCache() {
		return 1
	}
	return p.net.chooseNumBatchBlocks(len(b.Labels), len(b.Cuts)-1, p.pool.Threads(), p.net.MACs()-p.frozenPrefix.cachedFeatureCut.MACs, b.Final != nil)
}

// chooseNumBatchBlocks returns the number of blocks (aligned ranges of
// micro-batches) into which to split a batch among thread teams. The result is
// a power of two. More blocks than threads can be faster, because each block
// has smaller feature maps. But then no part of the gradient is complete until
// the last blocks run backward. So a gradient that is streamed during the
// backward pass gets one block per team.
func (n *Net) chooseNumBatchBlocks(examples, microBatches, threads, macsPerExample int, streamsGradient bool) int {
	blocks := 1
	for ; blocks < microBatches; blocks *= 2 {
		half, team := examples/(2*blocks), threads/blocks
		minMACsPerParam := batchSplitMACsPerParamByThreads[min(team, len(batchSplitMACsPerParamByThreads)-1)]
		if team == 2 && n.numParams <= maxL3ResidentParams {
			minMACsPerParam = minMACsPerParamToSplitBatchInL3
		}
		worthSplitting := half*macsPerExample >= minMACsPerParam*n.numParams && 2*blocks <= max(4*threads, 8)
		if n.paramsFitInCPUCache() {
			worthSplitting = blocks < threads || half >= smallNetSubBatchSize && blocks < maxSmallNetBatchBlocks
		}
		if !worthSplitting || streamsGradient && team < 2 && !n.paramsFitInCPUCache() {
			break
		}
	}
	return blocks
}

// maxForwardThreadTeams limits the number of thread teams in an evaluation,
// because each team holds its own feature maps in memory. The limit does not
// apply to small networks.
const maxForwardThreadTeams = 8

// forwardThreadTeamLimits returns the maximum number of thread teams for a
// forward-only pass, and the number of examples that each team computes at a
// time. maxSubBatchSize is the number of examples that one Pass may hold in
// memory.
func (n *Net) forwardThreadTeamLimits(threads, maxSubBatchSize int) (maxTeams, examplesPerTeam int) {
	switch {
	case n.options.Int16 && !n.paramsFitInCPUCache() && maxSubBatchSize > 1:
		return min(threads, maxForwardThreadTeams), min(n.int16SubBatchSize(), maxSubBatchSize/2)
	case threads == 1 || maxSubBatchSize == 1:
		return 1, maxSubBatchSize
	case n.paramsFitInCPUCache():
		return threads, min(smallNetSubBatchSize, maxSubBatchSize/2)
	}
	return min(threads, maxForwardThreadTeams), min(targetForwardMACsPerParam*n.numParams/max(n.MACs(), 1)+1, maxSubBatchSize/2)
}

// SplitMemory returns the bytes that a Pass may need in addition to Net.Memory,
// because it splits a batch among teams of its numThreads threads. Together the
// teams hold no more feature maps than Memory counts, but each block of the
// batch has its own gradient buffer. The result is 0 for small networks, where
// the amount is negligible. After LimitEvaluation, a Pass does not use this
// memory.
func (n *Net) SplitMemory(examples, microBatches, numThreads int) int {
	if n.paramsFitInCPUCache() {
		return 0
	}
	blocks := n.chooseNumBatchBlocks(examples, microBatches, numThreads, n.MACs(), false)
	teams := max(min(blocks, numThreads), min(numThreads, maxForwardThreadTeams))
	return (blocks-1)*bytesPerFloat*n.Form(examples).Sums + (teams-1)*threadTeamOverheadBytesPerLayer*len(n.layerSummaries)
}

// threadTeamOverheadBytesPerLayer estimates the memory that each additional thread
// team needs per layer for kernel plans and lookup tables, apart from feature
// maps and weights.
const threadTeamOverheadBytesPerLayer = 32 << 10

// A threadTeamWorkload is the work of one call of a Pass, divided into independent
// items that thread teams compute in parallel.
type threadTeamWorkload interface {
	// computeWorkItem computes work item i with the Pass of one thread team. That
	// Pass's weights are already packed.
	computeWorkItem(team *Pass, i int)
}

// threadTeams holds one Pass for each team of threads, so that the teams can
// compute different examples in parallel. It belongs to the first team's Pass.
// While the teams run, each team changes only its own elements of the slices.
type threadTeams struct {
	// passByTeam holds the Pass of each thread team. The first element is the Pass
	// that owns this struct.
	passByTeam []*Pass
	// hasPackedWeightsByTeam says for each thread team whether its operators already
	// have the packed weights of the current call.
	hasPackedWeightsByTeam []bool

	workload threadTeamWorkload
	// firstNode and endNode delimit the range [firstNode, endNode) of the
	// network's operators that the current workload runs.
	firstNode, endNode int
}

// runOnThreadTeams divides the pool's threads into numTeams teams, which compute the
// workload's numItems items in parallel. The items run the nodes [firstNode,
// endNode), whose weights p must already have packed.
func (p *Pass) runOnThreadTeams(numTeams, numItems, firstNode, endNode int, work threadTeamWorkload) {
	t := &p.teams
	if t.passByTeam == nil {
		t.passByTeam, t.hasPackedWeightsByTeam = []*Pass{p}, []bool{true}
	}
	for len(t.passByTeam) < min(numTeams, numItems, p.pool.Threads()) {
		t.passByTeam, t.hasPackedWeightsByTeam = append(t.passByTeam, p.newThreadTeamPass()), append(t.hasPackedWeightsByTeam, false)
	}
	p.activeWeightPackers = p.ops.appendWeightPackers(p.activeWeightPackers[:0], firstNode, endNode, &p.run)
	for _, q := range t.passByTeam[1:] {
		q.run.params, q.run.training, q.run.cancelCh, q.ops.forwardStartNodeIndex = p.run.params, p.run.training, p.run.cancelCh, p.ops.forwardStartNodeIndex
	}
	t.workload, t.firstNode, t.endNode = work, firstNode, endNode
	defer func() {
		t.workload, p.run.pool = nil, p.pool
		for k, q := range t.passByTeam[1:] {
			q.run.params, t.hasPackedWeightsByTeam[k+1] = nil, false
		}
	}()
	pool := (*threads.Pool)(p.pool)
	pool.Begin("teams", "")
	pool.Teams(numTeams, numItems, t)
}

// newThreadTeamPass returns a Pass for an additional thread team. It has its own
// operators and buffers, and shares p's targets and frozen-layer state.
func (p *Pass) newThreadTeamPass() *Pass {
	return &Pass{net: p.net, ops: p.net.buildOptimisedOps(forTraining), frozenPrefix: p.frozenPrefix, run: runContext{sharedTargets: p.run.sharedTargets}}
}

// Item implements threads.TeamJob: it computes work item i on the given thread
// team. Before a team's first item, it gives that team's operators the packed
// weights of the first team.
func (t *threadTeams) Item(pool *threads.Pool, team, i int) {
	q := t.passByTeam[team]
	q.run.pool = (*kernels.Pool)(pool)
	if !t.hasPackedWeightsByTeam[team] {
		t.hasPackedWeightsByTeam[team], q.activeWeightPackers = true, q.ops.appendWeightPackers(q.activeWeightPackers[:0], t.firstNode, t.endNode, &q.run)
		for k, p := range q.activeWeightPackers {
			shareOrPackWeights(p.weightPacker, t.passByTeam[0].activeWeightPackers[k].weightPacker, &q.run)
		}
	}
	t.workload.computeWorkItem(q, i)
}
