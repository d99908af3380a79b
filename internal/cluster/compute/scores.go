package compute

import (
	"slices"
	"sync"
)

// maxCachedOutputFloatsPerSplit limits the network outputs that the score cache keeps for
// one dataset split (16 MiB), so that one large split cannot take all the
// memory. A larger split is not kept at all.
const maxCachedOutputFloatsPerSplit = 1 << 22

// EvaluationOutputCache caches the network's outputs for each example of the latest
// evaluations, for the Computers of one process. An evaluation step sends only
// the values that its metrics need, so without this cache the run's report
// would have to evaluate the model again. The cache never changes a result, and
// is safe for concurrent use.
type EvaluationOutputCache struct {
	mu sync.Mutex
	// remainingBudgetFloats is how many more floats the score cache may allocate within
	// its memory limit.
	remainingBudgetFloats int
	outputsBySplit        map[JobSplit]*splitNetworkOutputs
}

// JobSplit names the validation or the test split of a job.
type JobSplit struct{ JobID, Split string }

// splitNetworkOutputs holds the network's outputs for the latest evaluation of one split,
// as [examples][outputs].
type splitNetworkOutputs struct {
	step    int
	outputs []float32
	// isExampleScored says for each example of the split whether its stored
	// outputs come from the latest evaluation.
	isExampleScored []bool
}

// NewEvaluationOutputCache returns an empty cache for the network's outputs that takes at most
// maxBytes. The cache skips the dataset splits that do not fit.
func NewEvaluationOutputCache(maxBytes int64) *EvaluationOutputCache {
	return &EvaluationOutputCache{remainingBudgetFloats: int(maxBytes / 4), outputsBySplit: map[JobSplit]*splitNetworkOutputs{}}
}

// putExample stores the network's outputs for one example of a split. It ignores them if a later step has
// already evaluated the split, or if the split does not fit into memory.
func (s *EvaluationOutputCache) putExample(split JobSplit, step, example, splitExampleCount int, outputs []float32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := s.outputsBySplit[split]
	if entry == nil {
		size := splitExampleCount * len(outputs)
		if size > min(maxCachedOutputFloatsPerSplit, s.remainingBudgetFloats) {
			return
		}
		entry = &splitNetworkOutputs{outputs: make([]float32, size), isExampleScored: make([]bool, splitExampleCount)}
		s.outputsBySplit[split], s.remainingBudgetFloats = entry, s.remainingBudgetFloats-size
	}
	if step > entry.step {
		entry.step = step
		clear(entry.isExampleScored)
	}
	if step == entry.step {
		copy(entry.outputs[example*len(outputs):], outputs)
		entry.isExampleScored[example] = true
	}
}

// OutputsOfCompleteSplits returns the network's outputs, as [examples][outputs], for each split whose latest
// evaluation was computed entirely in this process.
func (s *EvaluationOutputCache) OutputsOfCompleteSplits() map[JobSplit][]float32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[JobSplit][]float32{}
	for split, entry := range s.outputsBySplit {
		if !slices.Contains(entry.isExampleScored, false) {
			all[split] = slices.Clone(entry.outputs)
		}
	}
	return all
}

// SetEvaluationOutputCache makes the Computer store the network's outputs for each evaluated example in s. s
// may be nil.
func (c *Computer) SetEvaluationOutputCache(s *EvaluationOutputCache) { c.evalOutputCache = s }

// evalOutputCallback returns the nn.Batch.Scored callback for a batch of evaluation
// step t. The callback writes each example's prediction, and stores its outputs
// in the score cache if there is one. firstExample is the index of the batch's
// first example in its dataset split.
func (c *Computer) evalOutputCallback(t, firstExample int) func(example int, scores []float32) {
	if c.evalOutputCache == nil {
		return c.writePrediction
	}
	step := c.job.StepSequence.At(t)
	return func(example int, scores []float32) {
		select {
		case <-c.cancelCh: // the computation was cancelled, so the scores may be invalid
		default:
			c.evalOutputCache.putExample(JobSplit{c.job.ID, splitNameOf(step)}, t, firstExample+example, step.Examples, scores)
		}
		c.writePrediction(example, scores)
	}
}
