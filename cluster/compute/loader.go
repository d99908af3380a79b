package compute

import (
	"iter"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"convoy/data/core"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/panics"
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
	jobID                string // identifies the job to the fault injection of tests
	sequence             job.Sequence
	dataset              *core.Set
	preparation          *core.Preparation
	recipe               job.Recipe
	preparationByAugment map[job.Augment]*core.Preparation // the preprocessing pipeline for each augmentation of the job
	pool                 *kernels.Pool
	orderCache           epochOrderCache
	minForwardBatchSize  int  // the minimum number of examples in a forward-only batch
	examplesPerTask      int  // the number of examples that one preparation task decodes
	hasIdleCores         bool // the host has cores that the thread pool does not use

	cutsByStage  []stageCuts  // where the frozen first layers end in each training stage
	featureCache *recipeCache // this job's part of the feature cache; nil if features are not cached

	runTeacher func(indices []int, see func(index int, e cachedExample)) // computes the teacher's logits for distillation; nil without a teacher

	lazyDataset          *core.Lazy // nil if the complete dataset is in memory
	lastPrefetchedWindow [2]int     // epoch (at first −1) and shuffle window of the last shard prefetch

	fetchOnly     bool               // the host is simulated, so examples are fetched but not decoded
	labelsBySplit map[string][]int32 // the labels of all examples; nil unless fetchOnly is set

	prefetcher       Prefetcher           // nil unless examples are streamed over the network
	assignedBlocks   []tree.Node          // the micro-batches that the worker also computes in later steps; nil means all
	announcedBatches map[loaderBatch]bool // the batches whose examples the prefetcher has been told to fetch

	scheduledStep    int         // the step of the last Computer.Schedule call
	scheduledBlocks  []tree.Node // the blocks of micro-batches in the last Computer.Schedule call
	evalPassExamples int         // how many examples an evaluation pass computes at a time
	schedule         []loaderBatch
	nextBatchIndex   int // the index in schedule of the next batch to take

	// currentBatch is being computed, and nextBatch is prepared in advance. Without idle cores, both point
	// to the same buffers.
	currentBatch, nextBatch *preparedBatch

	taskPanic atomic.Pointer[panics.Error] // the first panic of a preparation task; the loader is then unusable
}

// A loaderBatch identifies the examples that the data loader prepares together: examples [low, high) of
// one block of micro-batches. In training it covers the complete block, or one local step of local SGD.
// An evaluation splits a block into several loader batches to limit memory.
type loaderBatch struct {
	step      int
	block     tree.Node
	low, high int
}

// A preparedBatch holds the network inputs and labels of one loader batch. Examples whose features are
// cached are left out. The buffers grow as needed and are reused for later batches.
type preparedBatch struct {
	batch          loaderBatch
	step           job.Step
	firstPosition  int // where the batch starts in the epoch's order, or in the evaluated split
	order          core.Order
	exampleIndices []int
	images         []float32
	labels         []int32
	cacheLookup
	secondLabels   []nn.SecondLabel // each example's second label under mixup or CutMix; otherwise empty
	teacherTargets *nn.Teaching     // the teacher's logits for the examples; nil without a teacher

	// The batch is prepared in tasks of a few examples each, as many as package nn requests at a time.
	// The pool's threads and the background goroutine claim tasks by compare-and-swap.
	taskStates   []atomic.Uint32 // taskPending, taskRunning or taskDone for each task
	backgroundWG sync.WaitGroup
	cancelled    atomic.Bool // tells the background goroutine to start no further task
}

func newDataLoader(r job.Recipe, set *core.Set, inputs *core.Preparation, pool *kernels.Pool) *dataLoader {
	dl := &dataLoader{
		lastPrefetchedWindow: [2]int{-1, 0}, recipe: r, preparationByAugment: map[job.Augment]*core.Preparation{r.Augment: inputs},
		sequence: r.Sequence(), dataset: set, preparation: inputs, pool: pool, orderCache: epochOrderCache{sampler: core.NewSampler(&set.Manifest, r, nil), epoch: -1},
		hasIdleCores: threads.Cores() > pool.Threads(), currentBatch: &preparedBatch{},
		examplesPerTask: threads.PerTask(inputs.Len(), nn.AtOnce),
	}
	if pool.Threads() > 1 {
		dl.minForwardBatchSize = minExamplesPerThread * pool.Threads()
	}
	dl.nextBatch = dl.currentBatch
	if dl.hasIdleCores {
		dl.nextBatch = &preparedBatch{}
	}
	return dl
}

// targetForwardBatchBytes is the preferred size of the inputs of a forward-only batch. Larger batches would
// leave the CPU cache between their preparation and the forward pass.
const targetForwardBatchBytes = 2 << 20

// maxForwardBatchBytes limits the inputs of a forward-only batch even if the network could evaluate more
// examples at a time. Each worker of a process would otherwise hold hundreds of MB of large images.
const maxForwardBatchBytes = 10_000_000

// minExamplesPerThread is the minimum number of examples per thread in a forward-only batch. With fewer,
// the threads would often wait for each other. It overrides the byte limits, unless memory is short.
const minExamplesPerThread = 4

// setSchedule makes the loader batches of the given blocks of step t the new schedule. It appends the first
// batch of step t+1 for prefetching, if the worker keeps that block. The size of an evaluation batch is a
// multiple of evalPassExamples, unless that would violate the size limits.
func (dl *dataLoader) setSchedule(t int, blocks []tree.Node, evalPassExamples int) {
	dl.scheduledStep, dl.scheduledBlocks, dl.evalPassExamples, dl.nextBatchIndex = t, append(dl.scheduledBlocks[:0], blocks...), evalPassExamples, 0
	dl.schedule = slices.AppendSeq(dl.schedule[:0], dl.batchesOf(t, blocks))
	if t+1 < dl.sequence.Len() && dl.isAssigned(blocks[0]) {
		for b := range dl.batchesOf(t+1, blocks[:1]) {
			dl.schedule = append(dl.schedule, b)
			break
		}
	}
}

// batchesOf splits the given blocks of step t into loader batches, and yields them in order.
func (dl *dataLoader) batchesOf(t int, blocks []tree.Node) iter.Seq[loaderBatch] {
	return func(yield func(loaderBatch) bool) {
		evaluation := dl.sequence.At(t).Evaluation
		for _, n := range blocks {
			if dl.recipe.Local() && !evaluation {
				if !dl.yieldLocalStepBatches(t, n, yield) {
					return
				}
				continue
			}
			first, end := dl.blockPositions(t, n)
			count := end - first
			size := count
			if evaluation {
				size = dl.forwardBatchSize()
			}
			for low := 0; low < count; low += size {
				if !yield(loaderBatch{t, n, low, min(low+size, count)}) {
					return
				}
			}
		}
	}
}

// forwardBatchSize returns the number of examples in a forward-only batch, as used by evaluations and by
// feature extraction.
func (dl *dataLoader) forwardBatchSize() int {
	size := max(1, targetForwardBatchBytes/4/dl.preparation.Len()/dl.evalPassExamples) * dl.evalPassExamples
	return max(1, dl.minForwardBatchSize, min(size, maxForwardBatchBytes/4/dl.preparation.Len()))
}

// blockPositions returns the range [low, high) that the examples of block n occupy in the epoch's order,
// or in the evaluated split.
func (dl *dataLoader) blockPositions(t int, n tree.Node) (low, high int) {
	low, _ = dl.sequence.Positions(t, n.Low)
	_, high = dl.sequence.Positions(t, n.High-1)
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
		p.backgroundWG.Go(func() { dl.runTasks(p, 0, len(p.taskStates), p.cancelled.Load) })
	}
	return dl.currentBatch
}

// prefetchNextBatch prepares the next scheduled batch on the thread pool, until shouldStop returns true.
func (dl *dataLoader) prefetchNextBatch(shouldStop func() bool) {
	if dl.initNextBatch() {
		p := dl.nextBatch
		dl.pool.Run(len(p.taskStates), func(i int) { dl.runTasks(p, i, i+1, shouldStop) })
	}
}

// initNextBatch sets up the buffers and tasks of nextBatch for the next scheduled batch, unless that has
// been done already. It returns false if the schedule is exhausted.
func (dl *dataLoader) initNextBatch() bool {
	if dl.nextBatchIndex == len(dl.schedule) {
		return false
	}
	b, p := dl.schedule[dl.nextBatchIndex], dl.nextBatch
	if p.batch == b {
		return true
	}
	dl.discardNextBatch()
	dl.announceUpcomingExamples()
	n := dl.locateBatch(p, b, true)
	if n > 0 && !p.step.Evaluation {
		dl.prefetchShards(p)
	}
	p.exampleIndices, p.images, p.labels = floats.Grown(p.exampleIndices, n), floats.Grown(p.images, n*dl.preparation.Len()), floats.Grown(p.labels, n)
	p.secondLabels = p.secondLabels[:0]
	if !p.step.Evaluation && dl.preparationAt(b.step).Mixes() {
		p.secondLabels = floats.Grown(p.secondLabels, n)
	}
	p.taskStates = floats.Grown(p.taskStates, (n+dl.examplesPerTask-1)/dl.examplesPerTask)
	for i := range p.taskStates {
		p.taskStates[i].Store(taskPending)
	}
	p.cancelled.Store(false)
	return true
}

// locateBatch sets p's step, position and example order to those of batch b. It returns how many examples
// must be decoded because their features are not cached. willCompute is false if the batch is only
// announced to the prefetcher; the teacher is then not run.
func (dl *dataLoader) locateBatch(p *preparedBatch, b loaderBatch, willCompute bool) int {
	low, _ := dl.blockPositions(b.step, b.block)
	p.batch, p.step, p.firstPosition, p.teacherTargets = b, dl.sequence.At(b.step), low+b.low, nil
	if !p.step.Evaluation {
		p.order = dl.orderCache.forEpoch(p.step.Epoch)
		if dl.runTeacher != nil {
			dl.attachTeacherTargets(p, willCompute)
		}
	}
	return dl.lookUpFeatures(p)
}

// discardNextBatch cancels the background preparation of the next batch, waits for it, and discards it.
func (dl *dataLoader) discardNextBatch() {
	dl.nextBatch.cancelled.Store(true)
	dl.nextBatch.backgroundWG.Wait()
	dl.nextBatch.batch = loaderBatch{}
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
	first, end := low/dl.examplesPerTask, (high+dl.examplesPerTask-1)/dl.examplesPerTask
	dl.runTasks(p, first, end, neverStop)
	for i := range p.taskStates[first:end] {
		for p.taskStates[first+i].Load() != taskDone {
			runtime.Gosched()
		}
	}
	if err := dl.taskPanic.Load(); err != nil {
		panic(err)
	}
}

func neverStop() bool { return false }

// runTasks claims and runs the pending tasks among [first, end) of batch p, until shouldStop returns true.
// A task that panics is marked as done, because other goroutines may be waiting for it.
func (dl *dataLoader) runTasks(p *preparedBatch, first, end int, shouldStop func() bool) {
	for i := first; i < end && !shouldStop(); i++ {
		if p.taskStates[i].CompareAndSwap(taskPending, taskRunning) {
			if err := panics.Catch(func() { dl.prepareExamples(p, i*dl.examplesPerTask, min((i+1)*dl.examplesPerTask, len(p.labels))) }); err != nil {
				dl.taskPanic.CompareAndSwap(nil, err)
			}
			p.taskStates[i].Store(taskDone)
		}
	}
}

// prepareExamples decodes, augments and normalises examples [low, high) of p into p's buffers.
func (dl *dataLoader) prepareExamples(p *preparedBatch, low, high int) {
	failpoint.PassIn(dl.jobID, failpoint.Examples)
	for k := low; k < high; k++ {
		p.exampleIndices[k] = p.exampleIndexAt(p.positionInBatch(k))
	}
	size := dl.preparation.Len()
	indices, images, labels := p.exampleIndices[low:high], p.images[low*size:high*size], p.labels[low:high]
	switch {
	case dl.fetchOnly:
		dl.fetchWithoutDecoding(p.step, indices, labels)
		return
	case p.step.Evaluation:
		dl.preparation.Evaluate(dl.evaluationSplit(p.step), indices, images, labels)
	case dl.recipe.Sampling != "" || dl.recipe.EpochExamples > 0: // an example may recur in an epoch, so each occurrence gets its own augmentation seed
		for k := range indices {
			dl.preparationAt(p.batch.step).Train(dl.dataset.Train, p.augmentationEpochAt(p.positionInBatch(low+k)), indices[k:k+1], images[k*size:][:size], labels[k:k+1])
		}
	default:
		dl.preparationAt(p.batch.step).Train(dl.dataset.Train, p.step.Epoch, indices, images, labels)
	}
	if len(p.secondLabels) > 0 {
		dl.preparationAt(p.batch.step).Mix(dl.dataset.Train, &p.order, p.step.Epoch, p.firstPosition+low, images, labels, p.secondLabels[low:high])
	}
}

// preparationAt returns the preprocessing pipeline of training step t. Each training stage may have a
// different augmentation.
func (dl *dataLoader) preparationAt(t int) *core.Preparation {
	if len(dl.recipe.Stages) == 0 {
		return dl.preparation
	}
	return dl.preparationByAugment[dl.recipe.AugmentAt(t)]
}

// exampleIndexAt converts a position in the batch to the example's index in its dataset split.
func (p *preparedBatch) exampleIndexAt(position int) int {
	if p.step.Evaluation {
		return p.firstPosition + position
	}
	return p.order.At(p.firstPosition + position)
}

// augmentationEpochAt returns the epoch number that seeds the random augmentation of the training example
// at a position in the batch.
func (p *preparedBatch) augmentationEpochAt(position int) int {
	return p.order.EpochAt(p.step.Epoch, p.firstPosition+position)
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
	w := p.order.Window(p.firstPosition)
	window := [2]int{p.step.Epoch, w}
	if dl.lastPrefetchedWindow == window {
		return
	}
	shards := slices.Clone(p.order.Shards(w))
	if w+1 < p.order.Windows() {
		shards = append(shards, p.order.Shards(w+1)...)
	} else if next := p.step.Epoch + 1; next < dl.sequence.Epochs {
		order := dl.orderCache.sampler.Order(next)
		shards = append(shards, order.Shards(0)...)
	}
	if dl.lazyDataset.Prefetch(shards) {
		dl.lastPrefetchedWindow = window
	}
}
