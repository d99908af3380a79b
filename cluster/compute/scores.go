package compute

import (
	"slices"
	"sync"
)

// maxScoresPerSplit limits the network outputs that the score cache keeps for
// one dataset split (16 MiB), so that one large split cannot take all the
// memory. A larger split is not kept at all.
const maxScoresPerSplit = 1 << 22

// EvaluationScoreCache caches the network's outputs for each example of the latest
// evaluations, for the Computers of one process. An evaluation step sends only
// the values that its metrics need, so without this cache the run's report
// would have to evaluate the model again. The cache never changes a result, and
// is safe for concurrent use.
type EvaluationScoreCache struct {
	mu sync.Mutex
	// freeFloats is how many more floats the score cache may allocate within
	// its memory limit.
	freeFloats    int
	scoresBySplit map[JobSplit]*splitScores
}

// JobSplit names the validation or the test split of a job.
type JobSplit struct{ JobID, Split string }

// splitScores holds the network's outputs for the latest evaluation of one split, as [examples][outputs].
type splitScores struct {
	step   int
	scores []float32
	// isExampleScored says for each example of the split whether its stored
	// outputs come from the latest evaluation.
	isExampleScored []bool
}

// NewEvaluationScoreCache returns an empty cache for the network's outputs that takes at most
// maxBytes. The cache skips the dataset splits that do not fit.
func NewEvaluationScoreCache(maxBytes int64) *EvaluationScoreCache {
	return &EvaluationScoreCache{freeFloats: int(maxBytes / 4), scoresBySplit: map[JobSplit]*splitScores{}}
}

// putExample stores the network's outputs for one example of a split. It ignores them if a later step has
// already evaluated the split, or if the split does not fit into memory.
func (s *EvaluationScoreCache) putExample(split JobSplit, step, example, examples int, scores []float32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := s.scoresBySplit[split]
	if entry == nil {
		size := examples * len(scores)
		if size > min(maxScoresPerSplit, s.freeFloats) {
			return
		}
		entry = &splitScores{scores: make([]float32, size), isExampleScored: make([]bool, examples)}
		s.scoresBySplit[split], s.freeFloats = entry, s.freeFloats-size
	}
	if step > entry.step {
		entry.step = step
		clear(entry.isExampleScored)
	}
	if step == entry.step {
		copy(entry.scores[example*len(scores):], scores)
		entry.isExampleScored[example] = true
	}
}

// FullyEvaluatedSplits returns the network's outputs, as [examples][outputs], for each split whose latest evaluation was
// computed entirely in this process.
func (s *EvaluationScoreCache) FullyEvaluatedSplits() map[JobSplit][]float32 {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := map[JobSplit][]float32{}
	for split, entry := range s.scoresBySplit {
		if !slices.Contains(entry.isExampleScored, false) {
			all[split] = slices.Clone(entry.scores)
		}
	}
	return all
}

// SetScoreCache makes the Computer store the network's outputs for each evaluated example in s. s may be nil.
func (c *Computer) SetScoreCache(s *EvaluationScoreCache) { c.scoreCache = s }

// scoreCallback returns the nn.Batch.Scored callback for a batch of evaluation
// step t. The callback writes each example's prediction, and stores its outputs
// in the score cache if there is one. firstExample is the index of the batch's
// first example in its dataset split.
func (c *Computer) scoreCallback(t, firstExample int) func(example int, scores []float32) {
	if c.scoreCache == nil {
		return c.writePrediction
	}
	step := c.job.StepSequence.At(t)
	return func(example int, scores []float32) {
		select {
		case <-c.cancelCh: // the computation was cancelled, so the scores may be invalid
		default:
			c.scoreCache.putExample(JobSplit{c.job.ID, splitNameOf(step)}, t, firstExample+example, step.Examples, scores)
		}
		c.writePrediction(example, scores)
	}
}
