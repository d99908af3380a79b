package compute

import (
	"convoy/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/internal/target"
)

// PredictionsLen returns the number of floats in the predictions for block n of evaluation step t. Each
// example takes one row, whose layout (measure.Form) depends on the job's kind of target. The length is 0
// for a training step, and for a blank step, which is an evaluation without test examples.
func (c *Computer) PredictionsLen(t int, n tree.Node) int {
	if step := c.job.StepSequence.At(t); !step.Evaluation || step.Blank {
		return 0
	}
	return c.job.Recipe.Data.Answers().Row() * state.ExampleCount(c.job.StepSequence, t, n.Low, n.High)
}

// A predictionWriter converts the network's outputs for one evaluation batch into the per-example
// predictions from which the leader computes metrics.
type predictionWriter struct {
	targetTable target.Table
	decoder     target.Decoder
	predictions []float32 // the output buffer, starting at the row of the batch's first example
	labels      []int32   // the true label of each example in the batch
}

// writePrediction converts the network's outputs for one example into that example's row of predictions.
// It serves as the nn.Batch.Scored callback.
func (w *predictionWriter) writePrediction(example int, scores []float32) {
	row := w.predictions[example*w.targetTable.Kind.Form(len(scores)).Row():]
	w.decoder.Put(row, w.targetTable.Value(int(w.labels[example])), scores)
}
