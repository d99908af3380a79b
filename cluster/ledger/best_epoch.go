package ledger

import (
	"convoy/api"
	"convoy/job"
)

// A Row has the figures of a step, committed or not.
type Row interface {
	api.Sums
	GetStep() uint64
}

// After returns a job's standing after one more step. It does not change s, which is nil
// before the first evaluation. bestBy is JobSubmit.CheckpointBest.
func After(s *api.Standing, row Row, recipe *job.Recipe, bestBy string) *api.Standing {
	step := recipe.Sequence().At(int(row.GetStep()))
	if !step.Evaluation || step.Final || s.GetStopStep() > 0 {
		return s
	}
	now := &api.Evaluated{Step: row.GetStep() + 1, Epoch: uint32(step.Epoch) + 1}
	if scores := api.SummaryOf(row); step.Validation {
		now.Validation = scores
	} else {
		now.TestLoss, now.TestAccuracy, now.TestMeasured = scores.Loss, scores.Accuracy, scores.Measured
	}
	next := &api.Standing{Best: s.GetBest(), Improved: s.GetImproved()}
	if bestBy != "" && Beats(now, next.Best, bestBy, 0) {
		next.Best = now
	}
	earlier := recipe.LastStage().First / recipe.Sequence().TrainingPerEpoch() // epochs that use no patience
	switch stop := recipe.EarlyStop; {
	case stop.Patience == 0:
	case Beats(now, next.Improved, stop.Metric, stop.MinDelta):
		next.Improved = now
	case int(now.Epoch)-max(earlier, int(next.Improved.Epoch)) >= stop.Patience && int(now.Epoch) < recipe.Epochs:
		next.StopStep = now.Step
	}
	return next
}

// Beats reports whether a is better than b, which may be nil, by more than a margin. The gain
// is rounded like the margin, so that one of exactly 0.01 is not more than 0.01. It decides the
// best checkpoint and early stopping, so all replicas must agree on it.
func Beats(a, b *api.Evaluated, metric string, margin float32) bool {
	return b == nil || float32(a.Deciding().Gain(b.Deciding(), metric)) > margin
}
