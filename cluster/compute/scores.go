package compute

import (
	"slices"
	"sync"
)

// maxScores is the number of floats that Scores keeps of one split.
const maxScores = 1 << 22

// Scores keeps the network's outputs for each example of the newest evaluations, for the Computers of one
// process. A step sends only what its metrics need, so without them a report would have to evaluate again.
// It never changes a result.
type Scores struct {
	lock   sync.Mutex
	left   int // floats that it may still take
	splits map[JobSplit]*splitScores
}

// JobSplit names the validation or the test split of a job.
type JobSplit struct{ Job, Split string }

type splitScores struct {
	step   int
	values []float32
	has    []bool // for each example, whether its values are of that step
}

// NewScores returns a Scores that takes at most limit bytes. It skips the splits that do not fit.
func NewScores(limit int64) *Scores {
	return &Scores{left: int(limit / 4), splits: map[JobSplit]*splitScores{}}
}

// put keeps the scores of one of a split's examples, unless a later step has evaluated the split.
func (s *Scores) put(of JobSplit, step, example, examples int, scores []float32) {
	s.lock.Lock()
	defer s.lock.Unlock()
	kept := s.splits[of]
	if kept == nil {
		size := examples * len(scores)
		if size > min(maxScores, s.left) {
			return
		}
		kept = &splitScores{values: make([]float32, size), has: make([]bool, examples)}
		s.splits[of], s.left = kept, s.left-size
	}
	if step > kept.step {
		kept.step = step
		clear(kept.has)
	}
	if step == kept.step {
		copy(kept.values[example*len(scores):], scores)
		kept.has[example] = true
	}
}

// Complete returns the scores, as [examples][outputs], of the splits whose newest evaluation was computed
// wholly in this process.
func (s *Scores) Complete() map[JobSplit][]float32 {
	s.lock.Lock()
	defer s.lock.Unlock()
	all := map[JobSplit][]float32{}
	for of, kept := range s.splits {
		if !slices.Contains(kept.has, false) {
			all[of] = slices.Clone(kept.values)
		}
	}
	return all
}

// Record makes the Computer put the scores of its evaluations into s, which may be nil.
func (c *Computer) Record(s *Scores) { c.scores = s }

// recording returns the nn.Batch.Scored of a block of step t, which begins at an example of the split.
func (c *Computer) recording(t, first int) func(example int, scores []float32) {
	if c.scores == nil {
		return c.scored
	}
	step := c.job.Sequence.At(t)
	return func(example int, scores []float32) {
		select {
		case <-c.done: // the scores may be invalid
		default:
			c.scores.put(JobSplit{c.job.ID, splitOf(step)}, t, first+example, step.Examples, scores)
		}
		c.scored(example, scores)
	}
}
