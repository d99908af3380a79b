package ledger

import (
	"convoy/api"
	"convoy/job"
)

// A StepMetricSums holds the step number and the loss and accuracy sums of one step, which need not be
// committed yet.
type StepMetricSums interface {
	api.Sums
	GetStep() uint64
}

// BestEpochStatusAfter returns a job's best-epoch and early-stopping status after one more
// step. It does not modify the previous status, which is nil before the first
// evaluation. bestMetric names the metric that selects the best checkpoint, or
// is empty if the job keeps none.
func BestEpochStatusAfter(previous *api.Standing, row StepMetricSums, recipe *job.Recipe, bestMetric string) *api.Standing {
	step := recipe.Sequence().At(int(row.GetStep()))
	if !step.Evaluation || step.Final || previous.GetStopStep() > 0 {
		return previous
	}
	evaluation := &api.Evaluated{Step: row.GetStep() + 1, Epoch: uint32(step.Epoch) + 1}
	if scores := api.SummaryOf(row); step.Validation {
		evaluation.Validation = scores
	} else {
		evaluation.TestLoss, evaluation.TestAccuracy, evaluation.TestMeasured = scores.Loss, scores.Accuracy, scores.Measured
	}
	next := &api.Standing{Best: previous.GetBest(), Improved: previous.GetImproved()}
	if bestMetric != "" && EvaluationImprovesOn(evaluation, next.Best, bestMetric, 0) {
		next.Best = evaluation
	}
	// epochs before the last training stage do not count against the
	// early-stopping patience
	epochsBeforeLastStage := recipe.LastStage().First / recipe.Sequence().TrainingPerEpoch()
	switch stop := recipe.EarlyStop; {
	case stop.Patience == 0:
	case EvaluationImprovesOn(evaluation, next.Improved, stop.Metric, stop.MinDelta):
		next.Improved = evaluation
	case int(evaluation.Epoch)-max(epochsBeforeLastStage, int(next.Improved.Epoch)) >= stop.Patience && int(evaluation.Epoch) < recipe.Epochs:
		next.StopStep = evaluation.Step
	}
	if int(evaluation.Epoch) == recipe.StopAfter && recipe.StopAfter < recipe.Epochs {
		next.StopStep = evaluation.Step
	}
	return next
}

// EvaluationImprovesOn reports whether the candidate evaluation improves on the best one by
// more than margin in the given metric. It is true if best is nil. The
// improvement is rounded to float32 like the margin, so that exactly 0.01 does
// not exceed 0.01. The result decides the best checkpoint and early stopping,
// so all replicas must compute the same.
func EvaluationImprovesOn(candidate, best *api.Evaluated, metric string, margin float32) bool {
	return best == nil || float32(candidate.Deciding().Gain(best.Deciding(), metric)) > margin
}
