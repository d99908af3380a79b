package compute

import (
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/internal/target"
)

// PredictionsLen returns the number of floats in the predictions for a block of
// micro-batches in evaluation step t. Each example takes one row, whose layout
// (measure.Form) depends on the job's kind of target. The length is 0 for a
// training step, and for a blank step, which is an evaluation without test
// examples.
func (c *Computer) PredictionsLen(t int, block tree.Node) int {
	if step := c.job.StepSequence.At(t); !step.Evaluation || step.Blank {
		return 0
	}
	return c.job.Recipe.Data.Answers().Row() * state.ExampleCount(c.job.StepSequence, t, block.Low, block.High)
}

// A predictionWriter converts the network's outputs for one evaluation batch into the per-example
// predictions from which the leader computes metrics.
type predictionWriter struct {
	targetTable target.Table
	decoder     target.Decoder
	// predictions is the output buffer for an evaluation's per-example results.
	// It starts at the row of the current batch's first example.
	predictions []float32
	// labels holds the true label of each example in the current evaluation
	// batch.
	labels []int32
}

// writePrediction converts the network's outputs for one example into that example's row of predictions.
// It serves as the nn.Batch.Scored callback.
func (w *predictionWriter) writePrediction(example int, scores []float32) {
	row := w.predictions[example*w.targetTable.Kind.Form(len(scores)).Row():]
	w.decoder.Put(row, w.targetTable.Value(int(w.labels[example])), scores)
}
