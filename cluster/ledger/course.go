package ledger

import (
	"convoy/api"
	"convoy/job"
)

// NewCourse returns the course of a job that has not begun.
func NewCourse() *api.Course { return &api.Course{Lowest: &api.EpochSummary{}} }

// Follow adds the next row to a job's course. All replicas get the same result.
func Follow(c *api.Course, row *api.LedgerRow, r *job.Recipe) {
	train := totals{c.LossSum, c.Correct, c.Examples}
	switch {
	case row.Final:
	case row.Evaluation:
		EndEpoch(c, train.epoch(row, r.StageAt(int(row.Step)).Index))
		train = totals{}
	default:
		train.add(row)
	}
	c.LossSum, c.Correct, c.Examples = train.lossSum, train.correct, train.examples
}

// EndEpoch adds the next finished epoch to a job's course.
func EndEpoch(c *api.Course, e Epoch) {
	if last := c.Last; last != nil && int(last.Stage) < e.Stage && (c.Staged == nil || last.Score >= c.Staged.Score) {
		c.Staged = last
	}
	score, _ := e.Deciding().Metric(e.Deciding().Kind().Score())
	c.Last = &api.EpochSummary{Epoch: uint32(e.Epoch), Stage: uint32(e.Stage), TrainLoss: e.TrainLoss, TrainAccuracy: e.TrainAccuracy, Score: score}
	if low := c.Lowest; low != nil && c.Staged != nil && (low.Epoch <= c.Staged.Epoch || score < low.Score) {
		c.Lowest = c.Last
	}
}
