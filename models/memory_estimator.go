package models

import (
	"math/bits"

	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

const bytesPerFloat32 = 4

// A memoryEstimator holds the sizes of a job's main data structures, from which
// all memory estimates for coordinators and workers are derived. It does not
// change after construction.
//
// In these estimates, a block is an aligned range of micro-batches that a
// worker computes together. Each block yields one partial gradient, and is a
// node of the fixed reduction tree that sums the step's gradient.
type memoryEstimator struct {
	net    *nn.Net
	recipe job.Recipe

	trainingStateBytes int64
	// gradientBytes is the size of the gradient vector for a whole batch.
	gradientBytes int64
	// partialGradientBytes is the size of the dense part of one partial
	// gradient. It excludes the per-example data of factored layers, which
	// gradientBytes already counts once for the whole batch.
	partialGradientBytes int64
	// expandedGradientCacheBytes is the size of the optimizer's cache for the
	// weight gradients that it computes from per-example inputs and output
	// gradients. It is 0 if such a cache would not pay.
	expandedGradientCacheBytes int64
	// matrixUpdateScratchBytes is the scratch memory that each thread needs for the
	// matrix updates of Muon and of low-rank gradients. It is 0 without them.
	matrixUpdateScratchBytes int64
	// maxPartialGradientsPerStep is the largest number of blocks (ranges of
	// micro-batches, each with its own partial gradient) into which a step can
	// be divided.
	maxPartialGradientsPerStep int
	// reductionTreeDepth is the number of levels of additions in the binary
	// tree that sums a step's partial gradients.
	reductionTreeDepth int

	// blockSizeForMinMemory is the number of micro-batches that a
	// worker must compute at a time to need the least memory.
	blockSizeForMinMemory int
	// minGradientComputationBytes is the least memory with which one worker can compute a
	// whole batch: the result of gradientComputationBytes for
	// blockSizeForMinMemory.
	minGradientComputationBytes int64
}

func newMemoryEstimator(net *nn.Net, r job.Recipe) memoryEstimator {
	net = withTensorsFrozenInAllStages(net, r.Stages)
	form := r.Form(net.Layout())
	r.MicroBatches = max(1, r.MicroBatches)
	e := memoryEstimator{
		net: net, recipe: r, maxPartialGradientsPerStep: max(1, r.MicroBatches/r.Unit()),
		trainingStateBytes: bytesPerFloat32 * maxTrainingStateFloats(form, r),
		gradientBytes:      bytesPerFloat32 * int64(form.Len(r.Batch)), partialGradientBytes: bytesPerFloat32 * int64(form.Sums),
		expandedGradientCacheBytes: bytesPerFloat32 * int64(optim.KeptFloats(optim.RuleFor(r), form, r.Batch)),
	}
	_, scratch := optim.MatrixCost(optim.RuleOf(r.Optimizer), net.Layout())
	_, sketchScratch := optim.SketchCost(form)
	e.matrixUpdateScratchBytes = bytesPerFloat32 * int64(scratch+sketchScratch)
	e.reductionTreeDepth = bits.Len(uint(e.maxPartialGradientsPerStep)) - 1
	// Computing fewer micro-batches at a time needs less memory for
	// activations, but yields more partial gradients, which are all kept until
	// the step ends. Try each size to find the minimum.
	for width := r.MicroBatches; width >= min(r.Unit(), r.MicroBatches); width /= 2 {
		if bytes := e.gradientComputationBytes(width); e.blockSizeForMinMemory == 0 || bytes < e.minGradientComputationBytes {
			e.blockSizeForMinMemory, e.minGradientComputationBytes = width, bytes
		}
	}
	return e
}

func (e memoryEstimator) estimateMinMemory() Need {
	nodes, fetched := e.recipe.MicroBatches/e.blockSizeForMinMemory, 2*e.maxDataShardBytes()
	n := Need{
		// A coordinator's minimum memory covers:
		//   - the training state, a copy that is being written or sent, and
		//     part of the next copy;
		//   - three gradients: one being received, one being applied, and one
		//     kept for other processes;
		//   - the cached weight gradients of factored layers;
		//   - the scratch memory of matrix updates, for two threads;
		//   - the copies of a data shard that is being uploaded;
		//   - an evaluation's outputs three times: as partial results, joined,
		//     and recomputed by a second worker.
		Coordinator: ProcessBytes + e.trainingStateBytes*9/4 + 3*e.gradientBytes + e.expandedGradientCacheBytes + 2*e.matrixUpdateScratchBytes + 5*e.maxDataShardBytes() + 3*e.evalPredictionBytes(),
		FirstWorker: int64(nodes-1) * e.partialGradientBytes,
		// Each additional worker adds a boundary between two workers' ranges of
		// micro-batches, which causes up to one more partial gradient on each
		// level of the reduction tree. A worker may also recompute another
		// worker's partial gradient, and download a data shard.
		EachWorker: int64(max(1, e.reductionTreeDepth))*e.partialGradientBytes + fetched,
		AllWorkers: int64(2*e.maxPartialGradientsPerStep-nodes)*e.partialGradientBytes + int64(e.maxPartialGradientsPerStep)*fetched,
		Company:    e.multiWorkerOverheadBytes(),
	}
	n.Data, n.Set = e.workerDataSetBytes()
	n.Worker = ProcessBytes + e.minGradientComputationBytes + n.Company + n.Data + 2*e.evalPredictionBytes() + e.classBalancingBytes() + e.teacherModelBytes()
	return n
}

// evalPredictionBytes returns the size of the per-example predictions for the
// larger of the validation and test sets. A worker holds these predictions a
// second time as encoded messages.
func (e memoryEstimator) evalPredictionBytes() int64 {
	d := e.recipe.Data
	return bytesPerFloat32 * int64(d.Answers().Row()) * int64(max(d.Val, d.Test))
}

// classBalancingBytes estimates a worker's memory for class-balanced sampling
// and class weights: the labels of all training examples, and a list of each
// class's examples. It returns 0 if the job uses neither.
func (e memoryEstimator) classBalancingBytes() int64 {
	if !e.recipe.SamplesClasses() && e.recipe.ClassWeights.IsZero() && e.recipe.Criterion.Reduction != job.ReductionWeighted {
		return 0
	}
	return 16 * int64(e.recipe.Data.Train)
}

// checkpointBacklogBytes returns the memory for training states that queue up
// while an earlier checkpoint is being written. Training never waits for the
// disk, so up to two states can queue. The result is 0 if the computation
// between two checkpoints takes longer than writing one, assuming 200·10⁹
// multiply-adds and 100 MB of disk writes per second. An intervalSteps of 0
// means one checkpoint per epoch.
func (e memoryEstimator) checkpointBacklogBytes(intervalSteps int) int64 {
	r := e.recipe
	epoch := int64(r.Sequence().Train)
	between := epoch // number of training examples between two checkpoints
	if intervalSteps > 0 {
		between = max(1, int64(intervalSteps)*int64(r.Batch))
	}
	if 3*float64(between)*float64(e.net.MACs()) > 2000*float64(e.trainingStateBytes) {
		return 0
	}
	later := (int64(r.Epochs)*epoch - 1) / max(1, between)
	return min(2, max(0, later)) * e.trainingStateBytes
}

// gradientComputationBytes returns the memory that a single worker needs to compute the
// gradient of a whole batch, microBatchesPerBlock micro-batches at a time.
func (e memoryEstimator) gradientComputationBytes(microBatchesPerBlock int) int64 {
	results := e.gradientBytes + int64(e.recipe.MicroBatches/microBatchesPerBlock-1)*e.partialGradientBytes
	if e.recipe.Simulated() > 0 {
		return e.trainingStateBytes + e.gradientBytes + results
	}
	examples := e.examplesPerPass(microBatchesPerBlock)
	m := e.net.Memory(examples, e.microBatchesPerPass(microBatchesPerBlock))
	// The data loader prepares the next input images while the current ones
	// are being computed.
	next := int64(examples) * e.inputBytesPerExample()
	// The 20% margin covers the scratch memory of two threads, an evaluation
	// with a quarter as many examples at a time, and uncollected garbage.
	return (e.trainingStateBytes+e.localSGDOverheadBytes(microBatchesPerBlock)+e.gradientBytes+int64(m.Packed+m.Activations+m.Gradients))/5*6 + results + next
}

// microBatchesPerPass returns how many micro-batches go through one forward and
// backward pass together. In local SGD that is 1, because each micro-batch has
// its own model replica, and the replicas run one after another.
func (e memoryEstimator) microBatchesPerPass(microBatchesPerBlock int) int {
	if e.recipe.Local() {
		return 1
	}
	return microBatchesPerBlock
}

// localSGDOverheadBytes returns a worker's extra memory for local SGD: a copy of the
// parameters, the local optimizer's state, and one pseudo-gradient for each
// level of the reduction tree over microBatchesPerBlock micro-batches. It
// returns 0 for synchronous SGD.
func (e memoryEstimator) localSGDOverheadBytes(microBatchesPerBlock int) int64 {
	if !e.recipe.Local() {
		return 0
	}
	vectors := len(optim.ReplicaRule(e.recipe).Slots()) + bits.Len(uint(microBatchesPerBlock)) - 1
	return bytesPerFloat32*int64(e.net.NumParams()) + int64(vectors)*e.partialGradientBytes
}

// multiWorkerOverheadBytes returns the memory that a worker needs only if the
// job has other workers. It covers the extra partial gradients of an unaligned
// range of micro-batches, the other workers' contributions to the chunks that
// this worker sums in an all-reduce, and buffered gradients of later steps.
func (e memoryEstimator) multiWorkerOverheadBytes() int64 {
	nodes := e.recipe.MicroBatches / e.blockSizeForMinMemory
	uneven, addends := max(0, e.reductionTreeDepth-nodes), min(e.maxPartialGradientsPerStep, nodes+e.reductionTreeDepth)/2
	return int64(uneven+addends)*e.partialGradientBytes + minBufferedFutureGradients*e.gradientBytes
}

// examplesPerPass returns the number of examples in one forward and backward
// pass, if a worker computes microBatchesPerBlock micro-batches at a time.
func (e memoryEstimator) examplesPerPass(microBatchesPerBlock int) int {
	return max(1, (e.recipe.Batch*e.microBatchesPerPass(microBatchesPerBlock)+e.recipe.MicroBatches-1)/e.recipe.MicroBatches)
}

func (e memoryEstimator) inputBytesPerExample() int64 {
	return bytesPerFloat32 * int64(e.net.Input().Len())
}

// scratchBytesPerThread estimates the scratch memory of one compute thread.
// Most of it holds partial sums of a convolution's weight gradient. The
// measured sizes are 39 MiB for vgg11, 28 MiB for resnet18, 11 MiB for alexnet
// and 0.7 MiB for resnet20.
func (e memoryEstimator) scratchBytesPerThread() int64 {
	largest := 0
	for _, t := range e.net.Layout() {
		if len(t.Dims) == 4 {
			largest = max(largest, t.Len())
		}
	}
	for _, l := range e.net.Layers() {
		// A 1×1 convolution may store its weights as a two-dimensional matrix,
		// which the search for four-dimensional tensors above misses.
		if l.Conv != nil && l.Conv.KH == 1 {
			largest = max(largest, l.Conv.Weights())
		}
	}
	return 2<<20 + 4*bytesPerFloat32*int64(largest) + e.matrixUpdateScratchBytes
}

// evalBytesPerExample returns the memory that an evaluation needs for each
// example that it processes at a time: the activations, two more input buffers,
// and the mean of the outputs over the test-time augmentation views.
func (e memoryEstimator) evalBytesPerExample() int64 {
	one, two := e.net.Memory(1, 1), e.net.Memory(2, 1)
	return int64(two.Activations-one.Activations) + 2*e.inputBytesPerExample() + bytesPerFloat32*int64(e.net.Classes())
}

// These constants mirror how package data stores a data set, for estimating its
// memory.
const (
	// nominalDataShardBytes is the size of a data set's shards. A shard is larger
	// only if a single image exceeds this size.
	nominalDataShardBytes = 4_000_000
	bytesPerStoredLabel   = 2
	// dataSetIndexBytesPerExample is the size of each example's entry in the in-memory
	// index of a data set that is not cached completely.
	dataSetIndexBytesPerExample = 8
	// offsetIndexBytesPerPhoto is the additional index memory for each example in a
	// data set of photos, which stores each photo's offset.
	offsetIndexBytesPerPhoto = 4
)

func (e memoryEstimator) storedExampleBytes() int64 {
	d := e.recipe.Data
	return int64(d.Channels)*int64(d.Height)*int64(d.Width) + bytesPerStoredLabel
}

func (e memoryEstimator) dataSetBytes() int64 { return e.numDataSetExamples() * e.storedExampleBytes() }

func (e memoryEstimator) numDataSetExamples() int64 {
	d := e.recipe.Data
	return int64(d.Train)*int64(max(d.Draws, 1)) + int64(d.Val) + int64(d.Test)
}

// maxDataShardBytes returns the size of the largest data shard that is sent over
// the network. It returns 0 for the built-in data set, which each worker
// generates itself.
func (e memoryEstimator) maxDataShardBytes() int64 {
	if e.recipe.Data.Name == job.BuiltinDataSet {
		return 0
	}
	return min(e.dataSetBytes(), max(nominalDataShardBytes, e.storedExampleBytes()))
}

// workerDataSetBytes returns a worker's memory for the data set: the minimum, and
// the amount needed to cache the whole set. Both figures include two shards in
// transit.
func (e memoryEstimator) workerDataSetBytes() (minBytes, fullyCachedBytes int64) {
	switch isBuiltin := e.recipe.Data.Name == job.BuiltinDataSet; {
	case isBuiltin && e.recipe.Simulated() > 0:
		return 0, 0
		// A worker generates the built-in data set once, and keeps all of it in
		// memory.
	case isBuiltin:
		return e.dataSetBytes(), e.dataSetBytes()
	}
	// The extra eighth allows for Go's garbage collector, which lets about
	// 10% of garbage accumulate.
	fullyCachedBytes = e.dataSetBytes()/8*9 + 2*e.maxDataShardBytes()
	index := int64(dataSetIndexBytesPerExample)
	if e.recipe.Data.Photos != (job.Reduction{}) {
		index += offsetIndexBytesPerPhoto
	}
	return min(fullyCachedBytes, e.numDataSetExamples()*index+4*e.maxDataShardBytes()), fullyCachedBytes
}
