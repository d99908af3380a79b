package protocol

import (
	"go.uber.org/zap"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/system/logs"
)

// Figures are the newest figures of a run, from the steps applied last.
type Figures struct {
	Epoch        int // of the last step, from 1
	HasTrain     bool
	TrainLoss    float64 // mean over the examples of the last training step
	HasTest      bool
	TestLoss     float64
	TestAccuracy float64    // 0 to 1
	TestTop5     float64    // 0 to 1
	Digest       digest.Sum // of the last state whose digest was due
	DigestStep   int
}

func (m *Machine) noteFigures(r *api.StepRow) {
	f := &m.figures
	if d := m.keeper.Digest(); !d.IsZero() {
		f.Digest, f.DigestStep = d, m.keeper.Step()
	}
	if r == nil || r.Examples == 0 {
		return
	}
	mean := r.LossSum / float64(r.Examples)
	step := m.job.Sequence.At(int(r.Step))
	f.Epoch = step.Epoch + 1
	if step.Evaluation {
		f.HasTest, f.TestLoss = true, mean
		f.TestAccuracy, f.TestTop5 = float64(r.Correct)/float64(r.Examples), float64(r.Top5)/float64(r.Examples)
		if m.lead != nil {
			m.out.Note(logs.Event("epoch finished", zap.Int("step", m.keeper.Step()), zap.Int("epoch", f.Epoch), zap.Float64("test_accuracy", f.TestAccuracy), zap.Float64("test_loss", mean)),
				"epoch %d of %d: test accuracy %.2f %%, test loss %.4f", f.Epoch, m.job.Sequence.Epochs, 100*f.TestAccuracy, mean)
		}
	} else {
		f.HasTrain, f.TrainLoss = true, mean
	}
}
