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
	// Validation is nil without validation examples. With them, Test is nil but for the last
	// epoch of a job that ran to its end.
	Validation, Test *api.Scores
	// Took is the time of the epoch's steps. It excludes the job's first step, whose start is
	// not recorded, and breaks in which the job was interrupted or waited.
	Took time.Duration
}

// Deciding returns the figures by which epochs are compared.
func (e Epoch) Deciding() *api.Scores { return cmp.Or(e.Validation, e.Test) }

// History sums up a job's rows by epoch. The rows must start with step 0. It leaves out an
// epoch without an evaluation.
func History(r job.Recipe, rows iter.Seq2[*api.LedgerRow, error]) ([]Epoch, error) {
	var history []Epoch
	var tally Tally
	var before int64 // when the last step was done, in Unix nanoseconds
	var steps []step
	for row, err := range rows {
		if err != nil {
			return nil, err
		}
		if int64(row.GetStep()) >= int64(r.Sequence().Len()) {
			return nil, fmt.Errorf("the ledger has step %d of a job of %d steps: it is of another recipe", row.GetStep(), r.Sequence().Len())
		}
		if n := len(history); row.GetFinal() && n > 0 {
			history[n-1].Test = api.ScoresOf(row)
		}
		at := row.DoneUnixNanos()
		took := time.Duration(max(0, at-cmp.Or(before, at))) // a clock may be set back
		steps, before = append(steps, step{took, max(1, int(row.GetExamples()))}), at
		if e, ended := tally.Add(row); ended {
			e.LearningRate, e.Took = r.LearningRate(int(row.GetStep())), working(steps)
			history, steps = append(history, e), nil
		}
	}
	return history, nil
}

// A Tally sums up rows by epoch in fixed memory. The zero value is ready for step 0.
type Tally struct {
	// Sequence is needed only if the rows may be rounds, which count as their local steps.
	Sequence      job.Sequence
	TrainingSteps int    // of all epochs
	train         totals // of the current epoch
}

// Add takes the next row. If that is an epoch's evaluation, it returns the epoch that has ended,
// without its learning rate and time.
func (t *Tally) Add(row *api.LedgerRow) (e Epoch, ended bool) {
	if row.GetFinal() {
		return e, false
	}
	if !row.GetEvaluation() {
		t.TrainingSteps += t.stepsIn(row)
		t.train.add(row)
		return e, false
	}
	e = Epoch{Epoch: int(row.GetEpoch()), TrainLoss: t.train.loss(), TrainAccuracy: t.train.accuracy()}
	if row.GetValidation() {
		e.Validation = api.ScoresOf(row)
	} else {
		e.Test = api.ScoresOf(row)
	}
	t.train = totals{}
	return e, true
}

func (t *Tally) stepsIn(row *api.LedgerRow) int {
	if t.Sequence.LocalSteps == 0 {
		return 1
	}
	return t.Sequence.Batches(int(row.GetStep()))
}

// MeanLoss returns the mean loss of a step's examples.
func MeanLoss(row *api.LedgerRow) float64 {
	return row.GetLossSum() / float64(max(1, row.GetExamples()))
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
	lossSum           float64
	correct, examples uint64
}

func (t *totals) add(r *api.LedgerRow) {
	t.lossSum += r.GetLossSum()
	t.correct += uint64(r.GetCorrect())
	t.examples += uint64(r.GetExamples())
}

func (t *totals) loss() float64 { return t.lossSum / float64(max(1, t.examples)) }

func (t *totals) accuracy() float64 { return float64(t.correct) / float64(max(1, t.examples)) }
