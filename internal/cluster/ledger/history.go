package ledger

import (
	"cmp"
	"fmt"
	"iter"
	"time"

	"convoy/api"
	"convoy/job"
)

// EpochMetrics holds the metrics of one epoch. The training metrics are averages over its steps, each measured
// before that step's update. The other metrics come from the evaluation at the end of the epoch.
type EpochMetrics struct {
	// Number is the epoch's position in the job, counted from 1.
	Number int
	// StageIndex is the index of the training stage that contains the epoch's last
	// training step.
	StageIndex int
	// LearningRate is the learning rate of the epoch's last training step.
	LearningRate float32
	// TrainLoss is the mean loss over the epoch's training examples.
	TrainLoss float64
	// TrainAccuracy is the fraction of the epoch's training examples that were
	// classified correctly, from 0 to 1.
	TrainAccuracy float64
	// Validation and Test hold the metrics of the epoch's evaluation.
	// Validation is nil if the job has no validation examples. If the job has
	// some, Test is set only for the last epoch of a finished job. Both are nil
	// if the job has no test examples.
	Validation, Test *api.Scores
	// Duration is the duration of the epoch's training steps and evaluation, without interruptions of the job.
	Duration time.Duration
}

// ScoresForModelSelection returns the metrics by which epochs are compared: the validation metrics if there are any, and
// otherwise the test metrics.
func (e EpochMetrics) ScoresForModelSelection() *api.Scores { return cmp.Or(e.Validation, e.Test) }

// EpochHistory aggregates a job's ledger rows into the metrics of each epoch. The rows must start with step 0. An
// epoch that has not been evaluated yet is left out.
func EpochHistory(r job.Recipe, rows iter.Seq2[*api.LedgerRow, error]) ([]EpochMetrics, error) {
	return new(HistoryReader).Read(r, rows)
}

// A HistoryReader is EpochHistory for a ledger that grows. The zero value is ready for the row of step 0.
type HistoryReader struct {
	rates RateTracker
	tally EpochAggregator
}

// NextStep returns the step with which the rows of the next call of Read must start.
func (h *HistoryReader) NextStep() uint64 { return h.rates.nextStep }

// Read returns the epochs that end within the rows.
func (h *HistoryReader) Read(r job.Recipe, rows iter.Seq2[*api.LedgerRow, error]) ([]EpochMetrics, error) {
	var history []EpochMetrics
	h.tally.Recipe = &r
	for row, err := range rows {
		if err != nil {
			return nil, err
		}
		if int64(row.GetStep()) >= int64(r.Sequence().Len()) {
			return nil, fmt.Errorf("the ledger has step %d of a job of %d steps: it is of another recipe", row.GetStep(), r.Sequence().Len())
		}
		if n := len(history); row.GetFinal() && !row.GetBlank() && n > 0 {
			history[n-1].Test = api.ScoresOf(row)
		}
		h.rates.AddRow(&r, row)
		if e, ended := h.tally.AddRow(row); ended {
			e.LearningRate = h.rates.Rate(&r)
			history = append(history, e)
		}
	}
	return history, nil
}

// An EpochAggregator aggregates ledger rows into epoch metrics, one row at a time and in constant memory. The
// zero value is ready for the row of step 0.
type EpochAggregator struct {
	// Recipe is the configuration of the job whose ledger rows are aggregated.
	// It may be nil if the job has neither training stages nor local SGD. With
	// local SGD, it lets each round count as its number of local steps.
	Recipe *job.Recipe
	// NumTrainingBatches is the number of training steps in all ledger rows added so
	// far.
	NumTrainingBatches int
	// TotalStepTime is the total duration of the steps in all ledger rows added so far,
	// without interruptions of the job.
	TotalStepTime time.Duration

	stopwatch StepTimer
	// totalTimeAtEpochStart is the total duration of the steps before the
	// current epoch.
	totalTimeAtEpochStart time.Duration
	// epochTotals holds the loss and accuracy sums of the current epoch's
	// training steps.
	epochTotals trainingTotals
}

// AddRow accumulates the next ledger row. If the row is the evaluation that ends
// an epoch, the method returns that epoch's metrics, with LearningRate unset.
func (a *EpochAggregator) AddRow(row *api.LedgerRow) (e EpochMetrics, ended bool) {
	stage, batches := 0, 1
	if r, step := a.Recipe, int(row.GetStep()); r != nil {
		stage, batches = r.StageAt(step).Index, r.Sequence().Batches(step)
	}
	took, _ := a.stopwatch.MeasureStep(row, stage)
	a.TotalStepTime += took
	if row.GetFinal() {
		return e, false
	}
	if !row.GetEvaluation() {
		a.NumTrainingBatches += batches
		a.epochTotals.addRow(row)
		return e, false
	}
	e = a.epochTotals.epochResult(row, stage)
	e.Duration, a.totalTimeAtEpochStart, a.epochTotals = a.TotalStepTime-a.totalTimeAtEpochStart, a.TotalStepTime, trainingTotals{}
	return e, true
}

// MeanLoss returns the mean loss of a step's examples.
func MeanLoss(row *api.LedgerRow) float64 {
	return row.GetLossSum() / float64(max(1, row.GetExamples()))
}

// trainingTotals accumulates the loss, the correct predictions and the examples of several training steps.
type trainingTotals struct {
	lossSum                 float64
	numCorrect, numExamples uint64
}

func (t *trainingTotals) addRow(r *api.LedgerRow) {
	t.lossSum += r.GetLossSum()
	t.numCorrect += uint64(r.GetCorrect())
	t.numExamples += uint64(r.GetExamples())
}

// epochResult combines the accumulated training totals with the row of an epoch's evaluation.
func (t *trainingTotals) epochResult(evaluationRow *api.LedgerRow, stage int) EpochMetrics {
	n := float64(max(1, t.numExamples))
	e := EpochMetrics{Number: int(evaluationRow.GetEpoch()), StageIndex: stage, TrainLoss: t.lossSum / n, TrainAccuracy: float64(t.numCorrect) / n}
	if evaluationRow.GetValidation() {
		e.Validation = api.ScoresOf(evaluationRow)
	} else if !evaluationRow.GetBlank() {
		e.Test = api.ScoresOf(evaluationRow)
	}
	return e
}
