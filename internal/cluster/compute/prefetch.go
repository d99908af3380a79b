package compute

import (
	"iter"
	"slices"

	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/job"
)

// A Prefetcher streams single examples over the network. The data loader announces examples in advance, so
// that they have arrived when it reads them.
type Prefetcher interface {
	core.Records
	// PrefetchExamples starts fetching the given examples of a dataset split in the background, in this order.
	PrefetchExamples(split string, indices []int)
	// MaxPendingExamples returns how many examples the data loader may ask the Prefetcher
	// to download before it has read them.
	MaxPendingExamples() int
}

// SetPrefetcher makes the Computer announce to p the examples that it will read soon. Call it before the first
// Schedule.
func (c *Computer) SetPrefetcher(p Prefetcher) { c.loader.prefetcher = p }

// SetAssignedBlocks tells the data loader which ranges of micro-batches the worker also computes in later steps. Any
// other scheduled block is backup work for a single step, so its later examples are not prefetched.
// Without a call, the data loader assumes that the worker keeps all scheduled blocks.
func (c *Computer) SetAssignedBlocks(blocks []tree.Node) { c.loader.assignedBlocks = blocks }

func (dl *dataLoader) isAssignedBlock(block tree.Node) bool {
	return dl.assignedBlocks == nil || slices.ContainsFunc(dl.assignedBlocks, block.Overlaps)
}

const (
	// maxPrefetchSteps is how many steps in advance examples are announced, which hides a slow response.
	// Looking further ahead would waste more downloads whenever the leader reassigns the blocks.
	maxPrefetchSteps = 4
	// maxPrefetchExamples limits the announced examples, except that the first two batches may exceed it.
	// This many examples are enough to hide a slow response.
	maxPrefetchExamples = 512
)

// prefetchUpcomingExamples tells the prefetcher which examples the next batches need, assuming that the
// worker keeps its blocks. It skips batches that were announced before, and examples with cached features.
func (dl *dataLoader) prefetchUpcomingExamples() {
	if dl.prefetcher == nil {
		return
	}
	before, window, count := dl.batchesSentToPrefetcher, dl.prefetcher.MaxPendingExamples(), 0
	dl.batchesSentToPrefetcher = make(map[loaderBatchRange]bool, len(before))
	var p preparedBatch
	for b := range dl.upcomingBatches() {
		n := b.endExample - b.firstExample
		count += n
		exceedsWindow := len(dl.batchesSentToPrefetcher) > 0 && count > window
		exceedsLimit := len(dl.batchesSentToPrefetcher) > 1 && count > maxPrefetchExamples
		if exceedsWindow || exceedsLimit {
			return
		}
		dl.batchesSentToPrefetcher[b] = true
		if before[b] {
			continue
		}
		indices := make([]int, min(dl.resolveBatchAndCountMisses(&p, b, false), window))
		split, first := dl.storedExamplesOf(p.step)
		for k := range indices {
			indices[k] = first + p.exampleIndexAt(p.batchPositionOfMiss(k))
		}
		dl.prefetcher.PrefetchExamples(split, indices)
	}
}

// mayLoadAhead reports whether the examples of a later step t may be loaded for the worker's current blocks.
// Streamed examples are not loaded for the next training stage, because the leader then divides the blocks
// again. A worker that has trained a head alone would otherwise download the images of all workers.
func (dl *dataLoader) mayLoadAhead(t int) bool {
	if t >= dl.stepSequence.Len() {
		return false
	}
	return dl.prefetcher == nil || dl.recipe.StageAt(t).Index == dl.recipe.StageAt(dl.scheduledStep).Index
}

// upcomingBatches yields the remaining batches of the scheduled step, and then the batches of the worker's
// assigned blocks in the next maxPrefetchSteps steps of the same training stage.
func (dl *dataLoader) upcomingBatches() iter.Seq[loaderBatchRange] {
	return func(yield func(loaderBatchRange) bool) {
		for _, b := range dl.schedule[dl.nextBatchIndex:] {
			if b.step == dl.scheduledStep && !yield(b) {
				return
			}
		}
		blocks := slices.DeleteFunc(slices.Clone(dl.scheduledBlocks), func(block tree.Node) bool { return !dl.isAssignedBlock(block) })
		for t := dl.scheduledStep + 1; t <= dl.scheduledStep+maxPrefetchSteps && dl.mayLoadAhead(t); t++ {
			for b := range dl.batchesOf(t, blocks) {
				if !yield(b) {
					return
				}
			}
		}
	}
}

// storedExamplesOf returns where the examples that a step reads are stored: example i is example first+i of
// the split. Only the training steps of a dataset with stored draws read another split than splitNameOf names.
func (dl *dataLoader) storedExamplesOf(step job.Step) (split string, first int) {
	if step.Evaluation {
		return splitNameOf(step), 0
	}
	return core.TrainingPlace(&dl.dataset.Manifest, step.Epoch)
}

// splitNameOf returns the name of the dataset split (training, validation or test) that a step reads.
func splitNameOf(step job.Step) string {
	switch {
	case step.Validation:
		return core.Val
	case step.Evaluation && !step.Blank:
		return core.Test
	}
	return core.Train
}
