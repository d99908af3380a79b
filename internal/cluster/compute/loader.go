package compute

import (
	"iter"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"convoy/internal/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/kernels"
	"convoy/nn"
)

// A dataLoader decodes, augments and normalises a job's examples, one batch at a time in the order of a
// schedule. If the host has more cores than the thread pool uses, a background goroutine prepares the next
// batch while the current one is computed. Otherwise the pool prepares the next batch after the worker's
// last block, while the worker waits for the leader. If examples are not ready in time, the thread that
// needs them prepares them, which also puts them in that core's CPU cache.
//
// The caller of the Computer owns the dataLoader. Other goroutines only run a batch's preparation tasks.
type dataLoader struct {
	// jobID identifies the data loader's job to the failpoints with which tests
	// inject faults.
	jobID         string
	stepSequence  job.Sequence
	dataset       *core.Set
	preprocessing *core.Preparation
	recipe        job.Recipe
	// preprocessingByAugmentation holds an image preprocessing pipeline for
	// each augmentation setting that the job's training stages use.
	preprocessingByAugmentation map[job.Augment]*core.Preparation
	pool                        *kernels.Pool
	orderCache                  epochOrderCache
	// minForwardOnlyBatchSize is the minimum number of examples in a batch for
	// evaluation or feature extraction. 0 means no minimum.
	minForwardOnlyBatchSize int
	// examplesPerDecodeTask is the number of examples that one task of the data
	// loader decodes and augments.
	examplesPerDecodeTask int
	// hasIdleCores is true if the host has cores that the thread pool does not
	// use. The data loader then prepares the next batch in the background.
	hasIdleCores bool

	// frozenPrefixCutsByStage says, for each training stage, where in the network the
	// frozen first layers end.
	frozenPrefixCutsByStage []frozenPrefixCuts
	// featureCache is this job's part of the process's feature cache. It is nil
	// if the job caches no features.
	featureCache *recipeFeatureCache

	// runTeacher computes the teacher network's logits for the given training
	// examples, for knowledge distillation. It is nil if the job has no
	// teacher.
	runTeacher func(indices []int, visit func(index int, e cachedFeaturesAndLabel))

	// lazyDataset loads the dataset's shards on demand. It is nil if the
	// complete dataset is in memory.
	lazyDataset *core.Lazy
	// prefetchedEpochAndShuffleWindow holds the epoch and the index of the shuffle window
	// whose shards the data loader prefetched last. The epoch is −1 before the
	// first prefetch.
	prefetchedEpochAndShuffleWindow [2]int

	// skipDecodingForSimulation is true on a simulated host, whose data loader fetches examples
	// but does not decode them.
	skipDecodingForSimulation bool
	// labelsBySplit holds the labels of all examples in each dataset split. It
	// is nil unless the host is simulated (skipDecodingForSimulation).
	labelsBySplit map[string][]int32

	// prefetcher downloads examples before the data loader reads them. It is
	// nil unless examples are streamed over the network.
	prefetcher Prefetcher
	// assignedBlocks lists the ranges of micro-batches that the worker also
	// computes in later steps. nil means that the worker keeps all scheduled
	// micro-batches.
	assignedBlocks []tree.Node
	// batchesSentToPrefetcher is the set of upcoming batches whose examples the
	// prefetcher has been told to fetch.
	batchesSentToPrefetcher map[loaderBatchRange]bool

	// scheduledStep is the step that the last call of Computer.Schedule has
	// announced to the data loader.
	scheduledStep int
	// scheduledBlocks lists the blocks of micro-batches that the last call of
	// Computer.Schedule has announced to the data loader.
	scheduledBlocks []tree.Node
	// examplesPerEvalPass is how many examples one forward pass of an
	// evaluation computes.
	examplesPerEvalPass int
	schedule            []loaderBatchRange
	// nextBatchIndex is the index, in the data loader's schedule, of the batch
	// that takeBatch returns next.
	nextBatchIndex int

	// currentBatch is being computed, and nextBatch is prepared in advance. Without idle cores, both point
	// to the same buffers.
	currentBatch, nextBatch *preparedBatch

	// decodeTaskPanic holds the first panic of a task that prepares examples. Once it
	// is set, the data loader is unusable.
	decodeTaskPanic atomic.Pointer[failure.PanicError]
}

// A loaderBatchRange identifies the examples that the data loader prepares together:
// examples [firstExample, endExample) of one block of micro-batches. In
// training it covers the complete block, or one local step of local SGD. An
// evaluation splits a block into several loader batches to limit memory.
type loaderBatchRange struct {
	step                     int
	block                    tree.Node
	firstExample, endExample int
}

// A preparedBatch holds the network inputs and labels of one loader batch. Examples whose features are
// cached are left out. The buffers grow as needed and are reused for later batches.
type preparedBatch struct {
	batchRange loaderBatchRange
	step       job.Step
	// firstPosition is the position of the batch's first example in the epoch's
	// shuffled order, or in the evaluated dataset split.
	firstPosition  int
	epochOrder     core.Order
	exampleIndices []int
	images         []float32
	labels         []int32
	cacheLookup
	// secondLabelsOfMixedImages holds each example's second label under mixup or CutMix. It
	// is empty if the batch is not mixed.
	secondLabelsOfMixedImages []nn.SecondLabel
	// teacherTargets holds the teacher network's logits for the batch's
	// examples. It is nil in an evaluation, and if the job has no teacher.
	teacherTargets *nn.Teaching

	// decodeTaskStates holds taskPending, taskRunning or taskDone for each task that
	// prepares a part of the batch. A task prepares as many examples as package
	// nn requests at a time. The pool's threads and the background goroutine
	// claim tasks by compare-and-swap.
	decodeTaskStates []atomic.Uint32
	backgroundWG     sync.WaitGroup
	// cancelled tells the data loader's background goroutine to start no
	// further task for this batch.
	cancelled atomic.Bool
}

func newDataLoader(r job.Recipe, set *core.Set, preprocessing *core.Preparation, pool *kernels.Pool) *dataLoader {
	dl := &dataLoader{
		prefetchedEpochAndShuffleWindow: [2]int{-1, 0}, recipe: r, preprocessingByAugmentation: map[job.Augment]*core.Preparation{r.Augment: preprocessing},
		stepSequence: r.Sequence(), dataset: set, preprocessing: preprocessing, pool: pool, orderCache: epochOrderCache{sampler: core.NewSampler(&set.Manifest, r, nil), epoch: -1},
		hasIdleCores: threads.Cores() > pool.Threads(), currentBatch: &preparedBatch{},
		examplesPerDecodeTask: threads.PerTask(preprocessing.Len(), nn.AtOnce),
	}
	if pool.Threads() > 1 {
		dl.minForwardOnlyBatchSize = minForwardOnlyExamplesPerThread * pool.Threads()
	}
	dl.nextBatch = dl.currentBatch
	if dl.hasIdleCores {
		dl.nextBatch = &preparedBatch{}
	}
	return dl
}

// targetForwardOnlyBatchBytes is the preferred size of the inputs of a forward-only batch. Larger batches
// would leave the CPU cache between their preparation and the forward pass.
const targetForwardOnlyBatchBytes = 2 << 20

// maxForwardOnlyBatchBytes limits the inputs of a forward-only batch even if the network could evaluate more
// examples at a time. Each worker of a process would otherwise hold hundreds of MB of large images.
const maxForwardOnlyBatchBytes = 10_000_000

// minForwardOnlyExamplesPerThread is the minimum number of examples per thread in a forward-only batch. With
// fewer, the threads would often wait for each other. It overrides the byte limits, unless memory is short.
const minForwardOnlyExamplesPerThread = 4

// setSchedule splits the given blocks of micro-batches in step t into loader
// batches, and makes these the data loader's schedule. It appends the first
// batch of step t+1 for prefetching, if the worker keeps that block. The size
// of an evaluation batch is a multiple of examplesPerEvalPass, unless that
// would violate the size limits.
func (dl *dataLoader) setSchedule(t int, blocks []tree.Node, examplesPerEvalPass int) {
	dl.scheduledStep, dl.scheduledBlocks, dl.examplesPerEvalPass, dl.nextBatchIndex = t, append(dl.scheduledBlocks[:0], blocks...), examplesPerEvalPass, 0
	dl.schedule = slices.AppendSeq(dl.schedule[:0], dl.batchesOf(t, blocks))
	if dl.mayLoadAhead(t+1) && dl.isAssignedBlock(blocks[0]) {
		for b := range dl.batchesOf(t+1, blocks[:1]) {
			dl.schedule = append(dl.schedule, b)
			break
		}
	}
}

// batchesOf splits the given blocks of micro-batches in step t into the batches
// that the data loader prepares, and yields these in order.
func (dl *dataLoader) batchesOf(t int, blocks []tree.Node) iter.Seq[loaderBatchRange] {
	return func(yield func(loaderBatchRange) bool) {
		evaluation := dl.stepSequence.At(t).Evaluation
		for _, block := range blocks {
			if dl.recipe.Local() && !evaluation {
				if !dl.yieldLocalStepBatches(t, block, yield) {
					return
				}
				continue
			}
			first, end := dl.exampleRangeOfBlock(t, block)
			count := end - first
			size := count
			if evaluation {
				size = dl.forwardOnlyBatchSize()
			}
			for low := 0; low < count; low += size {
				if !yield(loaderBatchRange{t, block, low, min(low+size, count)}) {
					return
				}
			}
		}
	}
}

// forwardOnlyBatchSize returns the number of examples in a forward-only batch, as used by evaluations and by
// feature extraction.
func (dl *dataLoader) forwardOnlyBatchSize() int {
	size := max(1, targetForwardOnlyBatchBytes/4/dl.preprocessing.Len()/dl.examplesPerEvalPass) * dl.examplesPerEvalPass
	return max(1, dl.minForwardOnlyBatchSize, min(size, maxForwardOnlyBatchBytes/4/dl.preprocessing.Len()))
}

// exampleRangeOfBlock returns the range [low, high) that the examples of a block of
// micro-batches occupy in the epoch's shuffled order, or in the evaluated
// dataset split.
func (dl *dataLoader) exampleRangeOfBlock(t int, block tree.Node) (low, high int) {
	low, _ = dl.stepSequence.Positions(t, block.Low)
	_, high = dl.stepSequence.Positions(t, block.High-1)
	return low, high
}

// takeBatch returns the next scheduled batch. If a core is idle, it starts preparing the following batch in
// the background. Call ensurePrepared before reading any example. The buffers are valid until the next
// call of takeBatch.
func (dl *dataLoader) takeBatch() *preparedBatch {
	dl.initNextBatch()
	dl.currentBatch, dl.nextBatch = dl.nextBatch, dl.currentBatch
	dl.nextBatchIndex++
	if dl.hasIdleCores && dl.initNextBatch() {
		p := dl.nextBatch
		p.backgroundWG.Go(func() { dl.runDecodeTasks(p, 0, len(p.decodeTaskStates), p.cancelled.Load) })
	}
	return dl.currentBatch
}

// prepareNextBatchOnPool prepares the next scheduled batch on the thread pool, until shouldStop returns true.
func (dl *dataLoader) prepareNextBatchOnPool(shouldStop func() bool) {
	if dl.initNextBatch() {
		p := dl.nextBatch
		dl.pool.Run(len(p.decodeTaskStates), func(i int) { dl.runDecodeTasks(p, i, i+1, shouldStop) })
	}
}

// initNextBatch sets up the buffers and tasks of nextBatch for the next scheduled batch, unless that has
// been done already. It returns false if the schedule is exhausted.
func (dl *dataLoader) initNextBatch() bool {
	if dl.nextBatchIndex == len(dl.schedule) {
		return false
	}
	b, p := dl.schedule[dl.nextBatchIndex], dl.nextBatch
	if p.batchRange == b {
		return true
	}
	dl.discardNextBatch()
	dl.prefetchUpcomingExamples()
	n := dl.resolveBatchAndCountMisses(p, b, true)
	if n > 0 && !p.step.Evaluation {
		dl.prefetchShards(p)
	}
	p.exampleIndices, p.images, p.labels = floats.Grown(p.exampleIndices, n), floats.Grown(p.images, n*dl.preprocessing.Len()), floats.Grown(p.labels, n)
	p.secondLabelsOfMixedImages = p.secondLabelsOfMixedImages[:0]
	if !p.step.Evaluation && dl.preprocessingForStep(b.step).Mixes() {
		p.secondLabelsOfMixedImages = floats.Grown(p.secondLabelsOfMixedImages, n)
	}
	p.decodeTaskStates = floats.Grown(p.decodeTaskStates, (n+dl.examplesPerDecodeTask-1)/dl.examplesPerDecodeTask)
	for i := range p.decodeTaskStates {
		p.decodeTaskStates[i].Store(taskPending)
	}
	p.cancelled.Store(false)
	return true
}

// resolveBatchAndCountMisses sets p's step, position and example order to those of batch b. It returns how
// many examples must be decoded because their features are not cached. willCompute is false if the batch is
// only announced to the prefetcher; the teacher is then not run.
func (dl *dataLoader) resolveBatchAndCountMisses(p *preparedBatch, b loaderBatchRange, willCompute bool) int {
	low, _ := dl.exampleRangeOfBlock(b.step, b.block)
	p.batchRange, p.step, p.firstPosition, p.teacherTargets = b, dl.stepSequence.At(b.step), low+b.firstExample, nil
	if !p.step.Evaluation {
		p.epochOrder = dl.orderCache.forEpoch(p.step.Epoch)
		if dl.runTeacher != nil {
			dl.attachTeacherTargets(p, willCompute)
		}
	}
	return dl.lookUpCachedFeatures(p)
}

// discardNextBatch cancels the background preparation of the next batch, waits for it, and discards it.
func (dl *dataLoader) discardNextBatch() {
	dl.nextBatch.cancelled.Store(true)
	dl.nextBatch.backgroundWG.Wait()
	dl.nextBatch.batchRange = loaderBatchRange{}
}

// These are the states of a task that prepares a few examples of a batch.
const (
	taskPending = iota
	taskRunning
	taskDone
)

// ensurePrepared returns once examples [low, high) of p are prepared. It runs the tasks that no other
// goroutine has started, and waits for the rest. If any task has panicked, ensurePrepared panics too.
func (dl *dataLoader) ensurePrepared(p *preparedBatch, low, high int) {
	first, end := low/dl.examplesPerDecodeTask, (high+dl.examplesPerDecodeTask-1)/dl.examplesPerDecodeTask
	dl.runDecodeTasks(p, first, end, neverStop)
	for i := range p.decodeTaskStates[first:end] {
		for p.decodeTaskStates[first+i].Load() != taskDone {
			runtime.Gosched()
		}
	}
	if err := dl.decodeTaskPanic.Load(); err != nil {
		panic(err)
	}
}

func neverStop() bool { return false }

// runDecodeTasks claims and runs the pending tasks among [first, end) of batch p, until shouldStop returns
// true. A task that panics is marked as done, because other goroutines may be waiting for it.
func (dl *dataLoader) runDecodeTasks(p *preparedBatch, first, end int, shouldStop func() bool) {
	for i := first; i < end && !shouldStop(); i++ {
		if p.decodeTaskStates[i].CompareAndSwap(taskPending, taskRunning) {
			if err := failure.CatchPanic(func() {
				dl.prepareExamples(p, i*dl.examplesPerDecodeTask, min((i+1)*dl.examplesPerDecodeTask, len(p.labels)))
			}); err != nil {
				dl.decodeTaskPanic.CompareAndSwap(nil, err)
			}
			p.decodeTaskStates[i].Store(taskDone)
		}
	}
}

// prepareExamples decodes, augments and normalises examples [low, high) of p into p's buffers.
func (dl *dataLoader) prepareExamples(p *preparedBatch, low, high int) {
	failpoint.PassIn(dl.jobID, failpoint.Examples)
	for k := low; k < high; k++ {
		p.exampleIndices[k] = p.exampleIndexAt(p.batchPositionOfMiss(k))
	}
	size := dl.preprocessing.Len()
	indices, images, labels := p.exampleIndices[low:high], p.images[low*size:high*size], p.labels[low:high]
	training := core.TrainingIn(dl.dataset, p.step.Epoch)
	switch {
	case dl.skipDecodingForSimulation:
		dl.fetchWithoutDecoding(p.step, indices, labels)
		return
	case p.step.Evaluation:
		dl.preprocessing.Evaluate(dl.evaluationSplit(p.step), indices, images, labels)
	case dl.recipe.Sampling != "" || dl.recipe.EpochExamples > 0: // an example may recur in an epoch, so each occurrence gets its own augmentation seed
		for k := range indices {
			dl.preprocessingForStep(p.batchRange.step).Train(training, p.augmentationEpochAt(p.batchPositionOfMiss(low+k)), indices[k:k+1], images[k*size:][:size], labels[k:k+1])
		}
	default:
		dl.preprocessingForStep(p.batchRange.step).Train(training, p.step.Epoch, indices, images, labels)
	}
	if len(p.secondLabelsOfMixedImages) > 0 {
		dl.preprocessingForStep(p.batchRange.step).Mix(training, &p.epochOrder, p.step.Epoch, p.firstPosition+low, images, labels, p.secondLabelsOfMixedImages[low:high])
	}
}

// preprocessingForStep returns the preprocessing pipeline of training step t. Each training stage may have a
// different augmentation.
func (dl *dataLoader) preprocessingForStep(t int) *core.Preparation {
	if len(dl.recipe.Stages) == 0 {
		return dl.preprocessing
	}
	return dl.preprocessingByAugmentation[dl.recipe.AugmentAt(t)]
}

// exampleIndexAt converts a position in the batch to the example's index in its dataset split.
func (p *preparedBatch) exampleIndexAt(position int) int {
	if p.step.Evaluation {
		return p.firstPosition + position
	}
	return p.epochOrder.At(p.firstPosition + position)
}

// augmentationEpochAt returns the epoch number that seeds the random augmentation of the training example
// at a position in the batch.
func (p *preparedBatch) augmentationEpochAt(position int) int {
	return p.epochOrder.EpochAt(p.step.Epoch, p.firstPosition+position)
}

// An epochOrderCache caches the shuffled order of the training examples for the most recently used epoch.
type epochOrderCache struct {
	sampler *core.Sampler
	epoch   int
	order   core.Order
}

func (o *epochOrderCache) forEpoch(epoch int) core.Order {
	if o.epoch != epoch {
		o.epoch, o.order = epoch, o.sampler.Order(epoch)
	}
	return o.order
}

// prefetchShards makes a lazily loaded dataset fetch, in the background, the shards of two shuffle windows:
// the window in which batch p begins, and the following one.
func (dl *dataLoader) prefetchShards(p *preparedBatch) {
	if dl.lazyDataset == nil {
		return
	}
	w := p.epochOrder.Window(p.firstPosition)
	window := [2]int{p.step.Epoch, w}
	if dl.prefetchedEpochAndShuffleWindow == window {
		return
	}
	shards := slices.Clone(p.epochOrder.Shards(w))
	if w+1 < p.epochOrder.Windows() {
		shards = append(shards, p.epochOrder.Shards(w+1)...)
	} else if next := p.step.Epoch + 1; next < dl.stepSequence.Epochs {
		order := dl.orderCache.sampler.Order(next)
		shards = append(shards, order.Shards(0)...)
	}
	if dl.lazyDataset.Prefetch(shards) {
		dl.prefetchedEpochAndShuffleWindow = window
	}
}
