package ledger

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"time"

	"convoy/api"
	"convoy/job"
)

// Epoch has the results of one epoch: of its training steps, each with the parameters
// before its update, and of the evaluation after them.
type Epoch struct {
	Epoch         int     // from 1
	LearningRate  float32 // of its last training step
	TrainLoss     float64 // mean over the training examples
	TrainAccuracy float64 // 0 to 1
	TestLoss      float64 // mean over the test examples
	TestAccuracy  float64 // 0 to 1
	TestTop5      float64 // 0 to 1
	// Took is the time of the epoch's steps. It excludes the job's first step, whose start is
	// not recorded, and breaks in which the job was interrupted or waited.
	Took time.Duration
}

// History sums up a job's rows by epoch. The rows must start with step 0. It leaves out an
// epoch without an evaluation.
func History(r job.Recipe, rows iter.Seq2[*api.LedgerRow, error]) ([]Epoch, error) {
	var history []Epoch
	var train totals
	var before int64 // when the last step was done, in Unix nanoseconds
	var steps []step
	for row, err := range rows {
		if err != nil {
			return nil, err
		}
		if int64(row.GetStep()) >= int64(r.Sequence().Len()) {
			return nil, fmt.Errorf("the ledger has step %d of a job of %d steps: it is of another recipe", row.GetStep(), r.Sequence().Len())
		}
		at := row.DoneUnixNanos()
		if before == 0 {
			before = at
		}
		took := time.Duration(max(0, at-before)) // a clock may be set back
		steps = append(steps, step{took, max(1, int(row.GetExamples()))})
		before = at
		if !row.GetEvaluation() {
			train.add(row)
			continue
		}
		var test totals
		test.add(row)
		history = append(history, Epoch{
			Epoch: int(row.GetEpoch()), LearningRate: r.LearningRate(int(row.GetStep())),
			TrainLoss: train.loss(), TrainAccuracy: train.share(train.correct),
			TestLoss: test.loss(), TestAccuracy: test.share(test.correct), TestTop5: test.share(test.top5),
			Took: working(steps),
		})
		train, steps = totals{}, nil
	}
	return history, nil
}

// step is the time from one step's gradient to the next one's.
type step struct {
	took     time.Duration
	examples int
}

// each is the time of one example.
func (s step) each() time.Duration { return s.took / time.Duration(s.examples) }

// A break is a step that took longer than minBreak and, for each example, more than breakFactor
// times as long as the steps that are not breaks.
const (
	minBreak    = 3 * time.Second
	breakFactor = 10
)

// working adds up what steps took, without the breaks.
func working(steps []step) (sum time.Duration) {
	slices.SortFunc(steps, func(a, b step) int { return cmp.Compare(a.each(), b.each()) })
	for i, s := range steps {
		if i > 0 && steps[i-1].took > 0 && s.took > minBreak && s.each() > breakFactor*steps[i-1].each() {
			break
		}
		sum += s.took
	}
	return sum
}

// totals adds rows up.
type totals struct {
	lossSum                 float64
	correct, top5, examples uint64
}

func (t *totals) add(r *api.LedgerRow) {
	t.lossSum += r.GetLossSum()
	t.correct += uint64(r.GetCorrect())
	t.top5 += uint64(r.GetTop5())
	t.examples += uint64(r.GetExamples())
}

func (t *totals) loss() float64 { return t.lossSum / float64(max(1, t.examples)) }

func (t *totals) share(n uint64) float64 { return float64(n) / float64(max(1, t.examples)) }
