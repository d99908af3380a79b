package models

import (
	"convoy/job"
	"convoy/nn"
)

// A Budget says how a worker divides its memory for one job. The budget affects
// only speed: the trained model is bit-for-bit the same with any budget.
type Budget struct {
	// Threads is the number of compute threads for which the worker has scratch
	// memory.
	Threads int
	// Widest is the maximum number of micro-batches that the worker computes at
	// a time.
	Widest int
	// Evaluated is the maximum number of examples that the worker holds in
	// memory at a time during an evaluation. 0 means no limit, and that the
	// worker also has the memory to split a batch among teams of threads (see
	// nn.Net.SplitMemory).
	Evaluated int
	// Ahead is the number of gradients of later steps that the worker can
	// buffer, in addition to the next gradient that it will apply.
	Ahead int
	// Early is the number of gradients of later steps that the worker can
	// buffer while it downloads its first training state. The worker computes
	// nothing at that time, so Early can exceed Ahead.
	Early int
	// Copy is true if the worker has memory for a second copy of the training
	// state.
	Copy bool
	// Features is the size limit, in bytes, of the worker's cache of
	// frozen-layer outputs and teacher logits.
	Features int64
	// Data is the number of bytes of the data set that the worker may cache in
	// memory.
	Data int64
	// Bytes is the estimated total memory of the worker under this budget,
	// including the process baseline ProcessBytes.
	Bytes int64
}

const (
	// minBufferedFutureGradients is the number of gradients of later steps that every worker can buffer. A
	// worker's minimum memory includes them.
	minBufferedFutureGradients = 1
	// maxBufferedFutureGradients limits how many gradients of later steps a worker buffers, however much memory
	// it has. It bounds Budget.Ahead and Budget.Early.
	maxBufferedFutureGradients = 8
)

// BudgetOf divides a worker's memory for the job with recipe r, using at most
// the given number of threads. Memory beyond the job's minimum (Need.Worker)
// goes to the fields of Budget in their declared order. With less memory than
// the minimum, BudgetOf returns the budget for the minimum.
func BudgetOf(net *nn.Net, r job.Recipe, threads int, memoryBytes int64) Budget {
	e := newMemoryEstimator(net, r)
	need := e.estimateMinMemory()
	spare := max(0, memoryBytes-need.Worker)
	b := Budget{Widest: e.recipe.MicroBatches, Bytes: need.Worker}
	// take reserves the worker's spare memory for up to maxItems items of
	// itemBytes each, and returns the number of items that fit.
	take := func(maxItems int, itemBytes int64) int {
		n := max(0, min(int64(maxItems), spare/max(1, itemBytes)))
		spare, b.Bytes = spare-n*itemBytes, b.Bytes+n*itemBytes
		return int(n)
	}
	b.Threads = min(threads, 2) + take(threads-2, e.scratchBytesPerThread())
	for b.Widest > e.blockSizeForMinMemory && take(1, e.gradientComputationBytes(b.Widest)-e.minGradientComputationBytes) == 0 {
		b.Widest /= 2
	}
	included, wanted := max(1, e.examplesPerPass(b.Widest)/4), min(net.EvaluatedAtOnce(b.Threads), max(r.Data.Val, r.Data.Test))
	split := int64(e.net.SplitMemory(e.examplesPerPass(b.Widest), e.microBatchesPerPass(b.Widest), b.Threads))
	if n := included + take(wanted-included, e.evalBytesPerExample()); n < wanted || split > 0 && take(1, split) == 0 {
		b.Evaluated = n
	}
	b.Ahead = minBufferedFutureGradients + take(maxBufferedFutureGradients-minBufferedFutureGradients, e.gradientBytes)
	b.Early = int(min(maxBufferedFutureGradients, int64(b.Ahead)+max(0, e.gradientComputationBytes(b.Widest)-e.trainingStateBytes-2*e.gradientBytes)/max(1, e.gradientBytes)))
	b.Copy = take(1, e.trainingStateBytes) == 1
	// The feature cache gets at most half of the spare memory, because the
	// rest of the machine needs memory too.
	b.Features = min(e.featureCacheBytes(), spare/2)
	spare, b.Bytes = spare-b.Features, b.Bytes+b.Features
	b.Data = dataSetCacheLimitBytes(need.Data, need.Set, spare)
	b.Bytes += min(spare, need.Set-need.Data)
	return b
}

// dataSetCacheLimitBytes returns how many bytes of a data set a worker may cache.
// minBytes and fullyCachedBytes are Need.Data and Need.Set, and spareBytes is
// the free memory beyond minBytes. If the whole set does not fit, half of the
// spare memory stays free for the operating system's page cache, which then
// holds the data files.
func dataSetCacheLimitBytes(minBytes, fullyCachedBytes, spareBytes int64) int64 {
	if minBytes+spareBytes >= fullyCachedBytes {
		return fullyCachedBytes
	}
	return minBytes - min(minBytes/2, 2*nominalDataShardBytes) + spareBytes/2
}
