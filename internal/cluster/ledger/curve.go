package ledger

import (
	"convoy/api"
	"convoy/job"
)

// NewTrainingCurve returns the empty training curve of a job that has not started.
func NewTrainingCurve() *api.Course { return &api.Course{Lowest: &api.EpochSummary{}} }

// AddRowToTrainingCurve updates a job's training curve with its next ledger row. It is deterministic, so all replicas get
// the same curve.
func AddRowToTrainingCurve(c *api.Course, row *api.LedgerRow, r *job.Recipe) {
	train := trainingTotals{c.LossSum, c.Correct, c.Examples}
	switch {
	case row.Final:
	case row.Evaluation:
		AddEpochToTrainingCurve(c, train.epochResult(row, r.StageAt(int(row.Step)).Index))
		train = trainingTotals{}
	default:
		train.addRow(row)
	}
	c.LossSum, c.Correct, c.Examples = train.lossSum, train.numCorrect, train.numExamples
}

// AddEpochToTrainingCurve updates a job's training curve with its next finished epoch. The curve tracks the latest epoch,
// the best epoch that ended an earlier training stage, and the worst epoch after that one.
func AddEpochToTrainingCurve(c *api.Course, e EpochMetrics) {
	if last := c.Last; last != nil && int(last.Stage) < e.StageIndex {
		if c.Staged == nil || last.Score >= c.Staged.Score {
			c.Staged = last
		}
	}
	score, _ := e.ScoresForModelSelection().Metric(e.ScoresForModelSelection().Kind().Score())
	c.Last = &api.EpochSummary{Epoch: uint32(e.Number), Stage: uint32(e.StageIndex), TrainLoss: e.TrainLoss, TrainAccuracy: e.TrainAccuracy, Score: score}
	if c.Lowest == nil || c.Staged == nil {
		return
	}
	if c.Lowest.Epoch <= c.Staged.Epoch || score < c.Lowest.Score {
		c.Lowest = c.Last
	}
}
