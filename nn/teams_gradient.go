package nn

import (
	"cmp"
	"sync"
	"sync/atomic"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A splitGradient is the gradient of a batch whose nodes are computed by teams. The bits are those of
// the undivided batch, because a node of the tree is the sum of its halves.
type splitGradient struct {
	pass      *Pass
	batch     Batch
	totalGrad gradBuffer
	blocks    []batchBlock
	additions []blockAddition // of the tree above the nodes, in order; the last leaves the sum in whole

	mu                 sync.Mutex // of the team that adds and reports what is final
	summedFromOffset   int        // whole has the sum from this element on
	reportedFromOffset int        // see Batch.Final
	sumStartOffset     int        // the current run adds elements [low, added)
	elementsPerTask    int        // elements of its tasks
}

// A batchBlock is some micro-batches of a batch, and their gradient.
type batchBlock struct {
	batch             Batch
	grad              gradBuffer
	gradStorage       []float32 // for its sums, unless it is the first with examples
	metrics           Sums
	completeFromParam atomic.Int64 // the gradients of the parameters from this one on are final
}

type blockAddition struct{ to, from *batchBlock }

// computeGradient is Pass.Gradient after begin.
func (g *splitGradient) computeGradient(p *Pass, blocks int, b Batch, grad gradBuffer) Sums {
	g.pass, g.batch, g.totalGrad = p, b, grad
	g.summedFromOffset, g.reportedFromOffset = len(grad.summedGrads), len(grad.summedGrads)+len(grad.factorRows)
	g.splitIntoBlocks(blocks)
	defer g.releaseCallerBuffers()
	p.runInTeams(blocks, blocks, p.ops.firstForwardNode, len(p.ops.nodes), g)
	g.sumBlockGrads(p.pool, 0)
	for _, a := range g.additions {
		a.to.metrics.add(a.from.metrics)
	}
	return g.accumulatorBlock(0, blocks, false).metrics
}

// splitIntoBlocks gives each node its examples and its gradient, and lists the additions.
func (g *splitGradient) splitIntoBlocks(blocks int) {
	if cap(g.blocks) < blocks {
		g.blocks = make([]batchBlock, blocks)
	}
	g.blocks, g.additions = g.blocks[:blocks], g.additions[:0]
	width := (len(g.batch.Cuts) - 1) / blocks
	for i := range g.blocks {
		block, cuts := &g.blocks[i], g.batch.Cuts[i*width:][:width+1]
		low, high, blockCuts := cuts[0], cuts[width], block.batch.Cuts[:0]
		for _, c := range cuts {
			blockCuts = append(blockCuts, c-low)
		}
		block.batch, block.grad = g.batch.Slice(low, high), g.totalGrad.sliceExamples(low, high)
		block.batch.Cuts = blockCuts
		block.completeFromParam.Store(0)
		if low < high {
			block.completeFromParam.Store(int64(g.pass.net.numParams))
		}
		if 0 < low && low < high {
			block.gradStorage = floats.GrownAligned(block.gradStorage, len(g.totalGrad.summedGrads))
			block.grad.summedGrads = block.gradStorage
		}
	}
	g.accumulatorBlock(0, blocks, true)
}

// accumulatorBlock returns the node that gets the sum of nodes [low, high), or nil if they have no examples.
func (g *splitGradient) accumulatorBlock(low, high int, recordAdditions bool) *batchBlock {
	if high-low == 1 {
		if block := &g.blocks[low]; len(block.batch.Labels) > 0 {
			return block
		}
		return nil
	}
	left, right := g.accumulatorBlock(low, (low+high)/2, recordAdditions), g.accumulatorBlock((low+high)/2, high, recordAdditions)
	if recordAdditions && left != nil && right != nil {
		g.additions = append(g.additions, blockAddition{left, right})
	}
	return cmp.Or(left, right)
}

// releaseCallerBuffers drops the caller's memory.
func (g *splitGradient) releaseCallerBuffers() {
	g.batch, g.totalGrad = Batch{}, gradBuffer{}
	for i := range g.blocks {
		block := &g.blocks[i]
		block.batch, block.grad = Batch{Cuts: block.batch.Cuts}, gradBuffer{}
	}
}

func (g *splitGradient) computeItem(team *Pass, i int) {
	block := &g.blocks[i]
	if len(block.batch.Labels) == 0 {
		return
	}
	team.run.progressReporter = backwardProgress{}
	if g.batch.Final != nil {
		team.run.progressReporter = backwardProgress{g, block}
	}
	block.metrics = team.gradientOnOneTeam(block.batch, block.grad)
}

// backwardProgress is where a team reports its backward pass, if the gradient is streamed.
type backwardProgress struct {
	splitGradient *splitGradient
	block         *batchBlock
}

// onBlockProgress notes that a node's gradient is final from a parameter on. The last team to get there adds
// that part, and reports it.
func (g *splitGradient) onBlockProgress(block *batchBlock, first int, team *kernels.Pool) {
	block.completeFromParam.Store(int64(first))
	if !g.mu.TryLock() {
		return // a later layer reports this one too
	}
	defer g.mu.Unlock()
	for i := range g.blocks {
		first = max(first, int(g.blocks[i].completeFromParam.Load()))
	}
	from := g.totalGrad.completeGradOffset(first)
	if from >= g.reportedFromOffset {
		return
	}
	g.sumBlockGrads(team, min(from, g.summedFromOffset))
	g.reportedFromOffset = from
	whole := (*threads.Pool)(g.pass.pool)
	whole.Delegate((*threads.Pool)(team)) // Final may use the pool
	defer whole.Delegate(nil)
	g.batch.Final(from)
}

// Tasks add between minSumTaskElements and maxSumTaskElements elements of all nodes, which stay in the cache.
const minSumTaskElements, maxSumTaskElements = 1 << 10, 8 << 10

// sumBlockGrads adds the nodes' gradients from an element on, as far as that has not been done.
func (g *splitGradient) sumBlockGrads(pool *kernels.Pool, low int) {
	p, n := (*threads.Pool)(pool), g.summedFromOffset-low
	p.Begin("sum of the teams' gradients", "")
	g.sumStartOffset, g.elementsPerTask = low, min(max(n/(2*p.Threads())&^15, minSumTaskElements), maxSumTaskElements)
	p.Run((n+g.elementsPerTask-1)/g.elementsPerTask, g)
	g.summedFromOffset = low
}

// Do is a task of add.
func (g *splitGradient) Do(th *threads.Thread, task int) {
	low := g.sumStartOffset + task*g.elementsPerTask
	n := min(g.elementsPerTask, g.summedFromOffset-low)
	part := func(of *batchBlock) kernels.Maps { return kernels.Maps{V: of.grad.summedGrads[low:][:n], Pitch: n} }
	for _, a := range g.additions {
		kernels.AddMaps((*kernels.Pool)(th.Alone()), 1, n, part(a.from), part(a.to))
	}
}
