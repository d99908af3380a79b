package nn

import (
	"cmp"
	"sync"
	"sync/atomic"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels"
)

// A splitBatchGradientJob computes the gradient of a batch that is split into blocks
// (aligned ranges of micro-batches), which thread teams compute in parallel. It
// adds the blocks' gradients in the order of the fixed reduction tree, so the
// result is bit-identical to that of the unsplit batch.
//
// It belongs to one Pass, which reuses it for every batch. While the teams run,
// each team writes only its own block, and mu guards the summation.
type splitBatchGradientJob struct {
	pass      *Pass
	batch     Batch
	totalGrad gradBuffer
	blocks    []batchBlock
	// treeAdditions lists the additions of block gradients in the order of the
	// reduction tree. The last addition leaves the sum of all blocks in
	// totalGrad.
	treeAdditions []blockGradAddition

	// mu is held by the thread team that sums the completed part of the blocks'
	// gradients and reports it to Batch.Final. While the teams run, mu guards
	// the offsets of the summation and elementsPerSumTask.
	mu sync.Mutex
	// summedFromOffset is the offset from which totalGrad holds the sum of all
	// blocks' gradients. It decreases as the backward pass proceeds.
	summedFromOffset int
	// reportedFromOffset is the lowest offset from which the gradient vector
	// has been reported as complete to Batch.Final.
	reportedFromOffset int
	// currentSumStartOffset is the first gradient element of the summation in
	// progress, which adds the elements [currentSumStartOffset, summedFromOffset) of
	// all blocks.
	currentSumStartOffset int
	// elementsPerSumTask is the number of gradient elements that each parallel
	// task of the summation in progress adds.
	elementsPerSumTask int
}

// A batchBlock is an aligned range of a batch's micro-batches that one thread
// team computes, together with that range's gradient, loss and prediction
// counts.
type batchBlock struct {
	batch Batch
	grad  gradBuffer
	// gradStorage is the block's private buffer for its gradient. The first
	// non-empty block does not use it, and writes directly into the caller's
	// gradient vector.
	gradStorage []float32
	metrics     Sums
	// gradCompleteFromParam is the progress of the block's backward pass: the
	// gradients of all parameters from this index on are complete. Other thread
	// teams read it.
	gradCompleteFromParam atomic.Int64
}

// A blockGradAddition is one step of the reduction tree over a batch's blocks:
// it adds the gradient of block src to the gradient of block dst.
type blockGradAddition struct{ dst, src *batchBlock }

// computeGradient splits batch b into numBlocks blocks, computes them on
// parallel thread teams, and sums their gradients into grad. It returns the
// summed loss and prediction counts. p must already have packed the weights.
func (g *splitBatchGradientJob) computeGradient(p *Pass, numBlocks int, b Batch, grad gradBuffer) Sums {
	g.pass, g.batch, g.totalGrad = p, b, grad
	g.summedFromOffset, g.reportedFromOffset = len(grad.summedGrads), len(grad.summedGrads)+len(grad.perExampleGradFactors)
	g.splitIntoBlocks(numBlocks)
	defer g.dropCallerBufferReferences()
	p.runOnThreadTeams(numBlocks, numBlocks, p.ops.forwardStartNodeIndex, len(p.ops.nodes), g)
	g.sumBlockGrads(p.pool, 0)
	for _, a := range g.treeAdditions {
		a.dst.metrics.add(a.src.metrics)
	}
	return g.accumulatorBlock(0, numBlocks, false).metrics
}

// splitIntoBlocks divides the batch's micro-batches evenly among numBlocks
// blocks, and assigns each block a gradient buffer. It also lists the additions
// that sum the blocks' gradients.
func (g *splitBatchGradientJob) splitIntoBlocks(numBlocks int) {
	if cap(g.blocks) < numBlocks {
		g.blocks = make([]batchBlock, numBlocks)
	}
	g.blocks, g.treeAdditions = g.blocks[:numBlocks], g.treeAdditions[:0]
	width := (len(g.batch.Cuts) - 1) / numBlocks
	for i := range g.blocks {
		block, cuts := &g.blocks[i], g.batch.Cuts[i*width:][:width+1]
		low, high := cuts[0], cuts[width]
		block.batch, block.grad = g.batch.subtree(cuts, block.batch.Cuts), g.totalGrad.sliceExamples(low, high)
		block.gradCompleteFromParam.Store(0)
		if low < high {
			block.gradCompleteFromParam.Store(int64(g.pass.net.numParams))
		}
		if 0 < low && low < high {
			block.gradStorage = floats.GrownAligned(block.gradStorage, len(g.totalGrad.summedGrads))
			block.grad.summedGrads = block.gradStorage
		}
	}
	g.accumulatorBlock(0, numBlocks, true)
}

// accumulatorBlock returns the block whose buffer receives the summed gradient
// of the blocks [low, high). That is the first non-empty block, or nil if all
// are empty. If recordAdditions is true, it also appends the reduction tree's
// additions to g.treeAdditions.
func (g *splitBatchGradientJob) accumulatorBlock(low, high int, recordAdditions bool) *batchBlock {
	if high-low == 1 {
		if block := &g.blocks[low]; len(block.batch.Labels) > 0 {
			return block
		}
		return nil
	}
	left, right := g.accumulatorBlock(low, (low+high)/2, recordAdditions), g.accumulatorBlock((low+high)/2, high, recordAdditions)
	if recordAdditions && left != nil && right != nil {
		g.treeAdditions = append(g.treeAdditions, blockGradAddition{left, right})
	}
	return cmp.Or(left, right)
}

// dropCallerBufferReferences drops all references to the caller's batch and gradient
// vector, so that the Pass does not keep them alive after the call.
func (g *splitBatchGradientJob) dropCallerBufferReferences() {
	g.batch, g.totalGrad = Batch{}, gradBuffer{}
	for i := range g.blocks {
		block := &g.blocks[i]
		block.batch, block.grad = Batch{Cuts: block.batch.Cuts}, gradBuffer{}
	}
}

func (g *splitBatchGradientJob) computeWorkItem(team *Pass, i int) {
	block := &g.blocks[i]
	if len(block.batch.Labels) == 0 {
		return
	}
	team.run.backwardProgress = backwardProgressReporter{}
	if g.batch.Final != nil {
		team.run.backwardProgress = backwardProgressReporter{g, block}
	}
	block.metrics = team.gradientOnOneThreadTeam(block.batch, block.grad)
}

// A backwardProgressReporter says where a thread team reports the progress of
// its block's backward pass. It is the zero value unless several teams compute
// a gradient that is streamed through Batch.Final.
type backwardProgressReporter struct {
	gradientJob *splitBatchGradientJob
	block       *batchBlock
}

// onBlockBackwardProgress records that a block's backward pass has finished all
// parameters from firstCompleteParam on. Once all blocks have finished a part
// of the gradient, the last thread team to finish sums that part and reports it
// to Batch.Final.
func (g *splitBatchGradientJob) onBlockBackwardProgress(block *batchBlock, firstCompleteParam int, team *kernels.Pool) {
	block.gradCompleteFromParam.Store(int64(firstCompleteParam))
	if !g.mu.TryLock() {
		// Another thread team is summing gradients. A later call covers this
		// layer's gradient too, so do not wait.
		return
	}
	defer g.mu.Unlock()
	for i := range g.blocks {
		firstCompleteParam = max(firstCompleteParam, int(g.blocks[i].gradCompleteFromParam.Load()))
	}
	from := g.totalGrad.gradOffsetCompleteFrom(firstCompleteParam)
	if from >= g.reportedFromOffset {
		return
	}
	g.sumBlockGrads(team, min(from, g.summedFromOffset))
	g.reportedFromOffset = from
	whole := (*threads.Pool)(g.pass.pool)
	// The callback Batch.Final may submit work to the whole thread pool, so
	// let this team's threads run that work.
	whole.Delegate((*threads.Pool)(team))
	defer whole.Delegate(nil)
	g.batch.Final(from)
}

const (
	// minElementsPerGradSumTask is the minimum number of gradient elements that one
	// parallel task sums across the blocks of a batch. It keeps a short
	// gradient from being divided into tiny tasks.
	minElementsPerGradSumTask = 1 << 10
	// maxElementsPerGradSumTask is the maximum number of gradient elements that one
	// parallel task sums across the blocks of a batch, so that the task's
	// elements of all blocks stay in the CPU cache.
	maxElementsPerGradSumTask = 8 << 10
)

// sumBlockGrads adds the blocks' gradients into totalGrad, in parallel on pool.
// It sums the elements from startOffset up to the part that earlier calls have
// already summed.
func (g *splitBatchGradientJob) sumBlockGrads(pool *kernels.Pool, startOffset int) {
	p, n := (*threads.Pool)(pool), g.summedFromOffset-startOffset
	p.Begin("sum of the teams' gradients", "")
	g.currentSumStartOffset, g.elementsPerSumTask = startOffset, min(max(n/(2*p.Threads())&^15, minElementsPerGradSumTask), maxElementsPerGradSumTask)
	p.Run((n+g.elementsPerSumTask-1)/g.elementsPerSumTask, g)
	g.summedFromOffset = startOffset
}

// Do sums one range of gradient elements across all blocks of the batch, in the
// order of the reduction tree. The thread pool calls it for each task of
// sumBlockGrads.
func (g *splitBatchGradientJob) Do(th *threads.Thread, task int) {
	low := g.currentSumStartOffset + task*g.elementsPerSumTask
	n := min(g.elementsPerSumTask, g.summedFromOffset-low)
	part := func(of *batchBlock) kernels.Maps { return kernels.Maps{V: of.grad.summedGrads[low:][:n], Pitch: n} }
	for _, a := range g.treeAdditions {
		kernels.AddMaps((*kernels.Pool)(th.Alone()), 1, n, part(a.src), part(a.dst))
	}
}
