package ledger

import (
	"convoy/api"
	"convoy/job"
)

// A Row holds the step number and the loss and accuracy sums of one step, which need not be committed yet.
type Row interface {
	api.Sums
	GetStep() uint64
}

// After returns a job's best-epoch and early-stopping status after one more step. It does not modify the
// previous status s, which is nil before the first evaluation. bestBy names the metric that selects the
// best checkpoint, or is empty if the job keeps none.
func After(s *api.Standing, row Row, recipe *job.Recipe, bestBy string) *api.Standing {
	step := recipe.Sequence().At(int(row.GetStep()))
	if !step.Evaluation || step.Final || s.GetStopStep() > 0 {
		return s
	}
	evaluation := &api.Evaluated{Step: row.GetStep() + 1, Epoch: uint32(step.Epoch) + 1}
	if scores := api.SummaryOf(row); step.Validation {
		evaluation.Validation = scores
	} else {
		evaluation.TestLoss, evaluation.TestAccuracy, evaluation.TestMeasured = scores.Loss, scores.Accuracy, scores.Measured
	}
	next := &api.Standing{Best: s.GetBest(), Improved: s.GetImproved()}
	if bestBy != "" && Beats(evaluation, next.Best, bestBy, 0) {
		next.Best = evaluation
	}
	epochsBeforeLastStage := recipe.LastStage().First / recipe.Sequence().TrainingPerEpoch() // these epochs do not count against the early-stopping patience
	switch stop := recipe.EarlyStop; {
	case stop.Patience == 0:
	case Beats(evaluation, next.Improved, stop.Metric, stop.MinDelta):
		next.Improved = evaluation
	case int(evaluation.Epoch)-max(epochsBeforeLastStage, int(next.Improved.Epoch)) >= stop.Patience && int(evaluation.Epoch) < recipe.Epochs:
		next.StopStep = evaluation.Step
	}
	return next
}

// Beats reports whether evaluation a improves on b by more than margin in the given metric. It is true if b
// is nil. The improvement is rounded to float32 like the margin, so that exactly 0.01 does not exceed 0.01.
// The result decides the best checkpoint and early stopping, so all replicas must compute the same.
func Beats(a, b *api.Evaluated, metric string, margin float32) bool {
	return b == nil || float32(a.Deciding().Gain(b.Deciding(), metric)) > margin
}
