package protocol

import (
	"fmt"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"convoy/api"
	"convoy/api/apitext"
	"convoy/digest"
	"convoy/internal/numeric/measure"
	"convoy/internal/system/logs"
)

// TrainingMetrics are the newest figures of a run, from the steps applied last.
type TrainingMetrics struct {
	Epoch            int // of the last step, from 1
	HasTrain         bool
	TrainLoss        float64     // mean over the examples of the last training step
	Validation, Test *api.Scores // nil before their first evaluation
	Digest           digest.Sum  // of the last state whose digest was due
	DigestStep       int
}

// loggedMetrics is an object in the log, with a field for each metric.
type loggedMetrics []*api.Metric

func (all loggedMetrics) MarshalLogObject(to zapcore.ObjectEncoder) error {
	for _, m := range all {
		to.AddFloat64(m.Name, m.Value)
	}
	return nil
}

func (m *Machine) noteFigures(r *api.StepRow) {
	f := &m.figures
	if d := m.keeper.Digest(); !d.IsZero() {
		f.Digest, f.DigestStep = d, m.keeper.Step()
	}
	if r == nil || r.Examples == 0 {
		return
	}
	step, scores := m.sequence().At(int(r.Step)), api.SummaryOf(r)
	f.Epoch = step.Epoch + 1
	measured := loggedMetrics(scores.Measured.GetMetrics())
	split, metrics := "test", zap.Object("test_metrics", measured)
	accuracy, loss := zap.Float64("test_accuracy", scores.Accuracy), zap.Float64("test_loss", scores.Loss)
	switch {
	case !step.Evaluation:
		f.HasTrain, f.TrainLoss = true, scores.Loss
		return
	case step.Blank:
		return
	case step.Validation:
		f.Validation = scores
		split, metrics = "validation", zap.Object("validation_metrics", measured)
		accuracy, loss = zap.Float64("validation_accuracy", scores.Accuracy), zap.Float64("validation_loss", scores.Loss)
	default:
		f.Test = scores
	}
	if m.lead == nil {
		return
	}
	figure, words := metrics, apitext.Listed(apitext.Figures(scores), ", ")
	if value := apitext.Metric(scores, measure.Accuracy); value != "" {
		figure, words = accuracy, "accuracy "+value
	}
	fields := []zap.Field{zap.Int("step", m.keeper.Step()), zap.Int("epoch", f.Epoch), figure, loss}
	results := fmt.Sprintf("%s %s, %s loss %.4f", split, words, split, scores.Loss)
	if step.Final {
		m.out.Log(logs.Event("model tested", fields...), "the model after epoch %d: %s", f.Epoch, results)
	} else {
		m.out.Log(logs.Event("epoch finished", fields...), "epoch %d of %d: %s", f.Epoch, m.job.Sequence.Epochs, results)
	}
}
