package nn

import (
	"fmt"

	"convoy/kernels"
)

// Examine computes the loss and the scores of each example: images are [N][C][H][W],
// losses N long, scores [N][Classes]. Evaluate adds up exactly these losses. A score is
// the class's output, or minus the output if outputs are penalties. The greatest score
// is the answer, the first one if several are equal. The softmax of the scores gives
// the classes' probabilities (for penalties, those of equation 9 in LeCun et al., 1998,
// without the class of rubbish). With BinaryCrossEntropy, each score's sigmoid does. For
// scores only, labels and losses are nil.
func (p *Pass) Examine(params, images []float32, labels []int32, losses []float64, scores []float32) {
	p.Viewer(Views{}).Examine(params, images, labels, losses, scores)
}

// Examine is Pass.Examine for the mean outputs.
func (v *Viewer) Examine(params, images []float32, labels []int32, losses []float64, scores []float32) {
	p := v.pass
	size, classes := p.net.inShape.Len(), p.net.Classes()
	n := len(scores) / classes
	if len(params) != p.net.numParams || len(images) != n*size || len(scores) != n*classes || len(labels) != len(losses) || labels != nil && len(labels) != n {
		panic(fmt.Sprintf("nn: examine %d parameters, images of %d values, %d labels, %d losses and %d scores of %d classes, want %d and %v each",
			len(params), len(images), len(labels), len(losses), len(scores), classes, p.net.numParams, p.net.inShape))
	}
	if labels == nil {
		labels, losses = make([]int32, n), make([]float64, n)
	}
	p.beginPass(params, false)
	p.forEachSubBatch(n, p.ops.firstForwardNode, len(p.ops.nodes), func(team *Pass, low, high int) {
		outputs, _ := team.forwardViews(v.views, images[low*size:high*size], labels[low:high], losses[low:high])
		copy(scores[low*classes:], outputs)
	})
	p.run.params = nil
	p.ops.outputsToScores(scores)
}

// outputsToScores turns outputs into scores.
func (c *opChain) outputsToScores(outputs []float32) {
	if c.lastOp().traits().lowestOutputIsBest {
		for i := range outputs {
			outputs[i] = -outputs[i]
		}
	}
}

// SumLosses adds the losses of a whole step as the ledger does: first in each
// micro-batch in the order of the examples, then in the tree. cuts are those of Batch.
func SumLosses(losses []float64, cuts []int) float64 {
	p := &Pass{exampleLosses: losses}
	return p.sumMetrics(kernels.Hits{}, cuts).Loss
}
