package split

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// A ParallelSplitKSum computes a sum over pixels on several threads, like a deterministic split-K GEMM.
// Threads compute different K blocks. Each K block is a separate FMA chain from +0, so its partial sum can be
// stored, and added later in the fixed order. The K blocks are processed in passes, whose partial sums stay
// in the caches.
type ParallelSplitKSum struct {
	job                                KBlockJob
	currentKBlocks                     []TreeSumKBlock // the K blocks of the current pass
	kBlockPartition                    Partition       // divides currentKBlocks among the tasks that compute partial sums
	numOutputBlocks, outputBlockFloats int             // the result vector consists of equal blocks, which are computed separately
	kBlockSums                         []float32       // the partial sums of the current pass, [K block][output block]
	treeStack                          []float32       // the stack of the summation tree, [depth][output block]
	outputVectorsByReduceTask          Partition       // divides the result, in vectors of 16 floats, among the adding tasks
}

// A KBlockJob computes the partial sums of consecutive K blocks, for one block of the outputs. It writes
// the partial sums of K block i to row (pixel) i of sums.
type KBlockJob interface {
	SumKBlocks(th *threads.Thread, outputBlock int, kBlocks []TreeSumKBlock, sums tensor.Maps)
}

// partialSumFloatsPerThread is about how many floats of partial sums each thread produces before they are
// added. Many more would leave the cache, and far fewer would make the threads synchronise often.
const partialSumFloatsPerThread = 128 << 10

// Compute computes the partial sums of all K blocks with job, and adds them in the
// fixed order for the micro-batch boundaries cuts. The result lies in the
// thread pool's shared memory. It consists of numOutputBlocks blocks of
// outputBlockFloats floats each. outputBlockFloats must be a multiple of
// tensor.MaxVectorFloats.
func (s *ParallelSplitKSum) Compute(p *threads.Pool, kBlocks []TreeSumKBlock, cuts []int, numOutputBlocks, outputBlockFloats int, job KBlockJob) []float32 {
	size := numOutputBlocks * outputBlockFloats
	passes := EvenPartition(EvenPartition(len(kBlocks), p.Threads()).NumParts, max(partialSumFloatsPerThread/size, 1))
	stack, groups := MaxTreeStackDepth(cuts)*size, size/tensor.MaxVectorFloats
	memory := p.Shared(stack + min(passes.MaxPartLength()*p.Threads(), len(kBlocks))*size)
	*s = ParallelSplitKSum{job: job, numOutputBlocks: numOutputBlocks, outputBlockFloats: outputBlockFloats, treeStack: memory[:stack], kBlockSums: memory[stack:]}
	s.outputVectorsByReduceTask = Partition{NumItems: groups, NumParts: min(max(2*p.Threads(), groups/256), (groups+3)/4)}
	for i := range passes.NumParts {
		s.currentKBlocks = kBlocks[passes.PartStart(i)*p.Threads() : min(passes.PartStart(i+1)*p.Threads(), len(kBlocks))]
		s.kBlockPartition = Partition{NumItems: len(s.currentKBlocks), NumParts: min(len(s.currentKBlocks), 4*p.Threads())}
		p.Run(s.kBlockPartition.NumParts*numOutputBlocks, (*computeKBlocksJob)(s))
		p.Run(s.outputVectorsByReduceTask.NumParts, (*reduceKBlocksJob)(s))
	}
	*s = ParallelSplitKSum{}
	return memory[:size]
}

// A computeKBlocksJob is the first thread pool job of a pass. Each task computes the partial sums of a
// range of K blocks, for one block of the outputs.
type computeKBlocksJob ParallelSplitKSum

func (j *computeKBlocksJob) Do(th *threads.Thread, task int) {
	first, n := j.kBlockPartition.Part(task / j.numOutputBlocks)
	block, sums := task%j.numOutputBlocks, tensor.Maps{V: j.kBlockSums, Pitch: j.numOutputBlocks * j.outputBlockFloats}
	j.job.SumKBlocks(th, block, j.currentKBlocks[first:][:n], sums.FromPixel(first).ChannelWindow(block*j.outputBlockFloats))
}

// A reduceKBlocksJob is the second thread pool job of a pass. Each task adds the partial sums of all the
// pass's K blocks in order, for a slice of the outputs.
type reduceKBlocksJob ParallelSplitKSum

func (j *reduceKBlocksJob) Do(th *threads.Thread, task int) {
	first, n := j.outputVectorsByReduceTask.Part(task)
	slice := func(v []float32, i int) []float32 {
		return v[i*j.numOutputBlocks*j.outputBlockFloats+first*tensor.MaxVectorFloats:][:n*tensor.MaxVectorFloats]
	}
	for i := range j.currentKBlocks {
		j.currentKBlocks[i].AddToTreeStack(th, slice(j.kBlockSums, i), func(depth int) []float32 { return slice(j.treeStack, depth) })
	}
}
