package protocol

import (
	"fmt"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/numeric/measure"
	"convoy/internal/system/logs"
)

// TrainingMetrics has a job's latest loss and evaluation scores, from the steps
// that this replica has applied.
type TrainingMetrics struct {
	// Epoch is the epoch of the last applied step, counted from 1.
	Epoch        int
	HasTrainLoss bool
	// TrainLoss is the mean loss over the examples of the last training step.
	TrainLoss float64
	// Validation has the scores of the latest evaluation on the validation
	// split, or nil before the first one.
	Validation *api.Scores
	// Test has the scores of the latest evaluation on the test split, or nil
	// before the first one.
	Test *api.Scores
	// StateDigest is the hash of the last training state that was hashed. Only the
	// states at certain steps are.
	StateDigest     digest.Sum
	StateDigestStep int
}

// loggedMetrics makes zap log a list of evaluation metrics as one object, with
// a field for each metric.
type loggedMetrics []*api.Metric

func (all loggedMetrics) MarshalLogObject(to zapcore.ObjectEncoder) error {
	for _, m := range all {
		to.AddFloat64(m.Name, m.Value)
	}
	return nil
}

// updateTrainingMetrics updates the job's metrics from the ledger row of the
// step just applied, which may be nil. After an evaluation, the leader also
// writes the scores to the job's log.
func (m *Machine) updateTrainingMetrics(r *api.StepRow) {
	latest := &m.metrics
	if d := m.trainState.StateDigest(); !d.IsZero() {
		latest.StateDigest, latest.StateDigestStep = d, m.trainState.Step()
	}
	if r == nil || r.Examples == 0 {
		return
	}
	step, scores := m.stepSequence().At(int(r.Step)), api.SummaryOf(r)
	latest.Epoch = step.Epoch + 1
	measured := loggedMetrics(scores.Measured.GetMetrics())
	split, metrics := "test", zap.Object("test_metrics", measured)
	accuracy, loss := zap.Float64("test_accuracy", scores.Accuracy), zap.Float64("test_loss", scores.Loss)
	switch {
	case !step.Evaluation:
		latest.HasTrainLoss, latest.TrainLoss = true, scores.Loss
		return
	case step.Blank:
		return
	case step.Validation:
		latest.Validation = scores
		split, metrics = "validation", zap.Object("validation_metrics", measured)
		accuracy, loss = zap.Float64("validation_accuracy", scores.Accuracy), zap.Float64("validation_loss", scores.Loss)
	default:
		latest.Test = scores
	}
	if m.leader == nil {
		return
	}
	mainMetric, words := metrics, apitext.Listed(apitext.Figures(scores), ", ")
	if value := apitext.Metric(scores, measure.Accuracy); value != "" {
		mainMetric, words = accuracy, "accuracy "+value
	}
	fields := []zap.Field{zap.Int("step", m.trainState.Step()), zap.Int("epoch", latest.Epoch), mainMetric, loss}
	results := fmt.Sprintf("%s %s, %s loss %.4f", split, words, split, scores.Loss)
	if step.Final {
		m.out.Log(logs.Event("model tested", fields...), "the model after epoch %d: %s", latest.Epoch, results)
	} else {
		m.out.Log(logs.Event("epoch finished", fields...), "epoch %d of %d: %s", latest.Epoch, m.job.StepSequence.Epochs, results)
	}
}
