package compute

import (
	"convoy/cluster/state"
	"convoy/internal/numeric/tree"
	"convoy/internal/target"
)

// PredictionsLen returns the number of floats in the answers of node n of step t: a row of the recipe's
// measure.Form for each example. It is 0 for a training step, and for a blank one.
func (c *Computer) PredictionsLen(t int, n tree.Node) int {
	if step := c.job.Sequence.At(t); !step.Evaluation || step.Blank {
		return 0
	}
	return c.job.Recipe.Data.Answers().Row() * state.ExampleCount(c.job.Sequence, t, n.Low, n.High)
}

// answers receives the scores of an evaluation's block.
type answers struct {
	table   target.Table
	decoder target.Decoder
	rows    []float32 // from the block's first example on
	labels  []int32   // of the block
}

// put is nn.Batch.Scored.
func (a *answers) put(example int, scores []float32) {
	row := a.rows[example*a.table.Kind.Form(len(scores)).Row():]
	a.decoder.Put(row, a.table.Value(int(a.labels[example])), scores)
}
