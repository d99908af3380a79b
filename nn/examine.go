package nn

import (
	"fmt"

	"convoy/kernels"
)

// Examine computes the loss and the class scores of each example. images is
// [N][C][H][W], losses is [N], and scores is [N][Classes]. Evaluate sums
// exactly these losses. To get only the scores, pass nil for labels and losses.
//
// A score is the network's output for a class, negated if the outputs are the
// distances of an RBF layer. The predicted class has the highest score, and
// ties go to the first class. The softmax of the scores gives the class
// probabilities. For an RBF layer, these are the probabilities of equation 9 in
// LeCun et al., 1998, without the "rubbish" class. With BinaryCrossEntropy,
// each score's sigmoid is that class's probability.
func (p *Pass) Examine(params, images []float32, labels []int32, losses []float64, scores []float32) {
	p.Viewer(Views{}).Examine(params, images, labels, losses, scores)
}

// Examine is like Pass.Examine: it computes each example's loss and class
// scores. But it first averages the network's outputs over the test-time
// augmentations.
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
	p.forEachSubBatch(n, p.ops.forwardStartNodeIndex, len(p.ops.nodes), func(team *Pass, low, high int) {
		outputs, _ := team.forwardAveragingViews(v.testTimeAugmentations, images[low*size:high*size], labels[low:high], losses[low:high])
		copy(scores[low*classes:], outputs)
	})
	p.run.params = nil
	p.ops.negateOutputsIfDistances(scores)
}

// negateOutputsIfDistances converts the network's outputs in place to scores, for which
// higher is better. It negates the distances of a final RBF layer, and leaves
// logits unchanged.
func (c *opChain) negateOutputsIfDistances(outputs []float32) {
	if c.lastOp().traits().lowestOutputIsBest {
		for i := range outputs {
			outputs[i] = -outputs[i]
		}
	}
}

// SumLosses sums the per-example losses of a training step in the same order as
// the cluster does, so the result matches the recorded loss bit for bit. It
// sums each micro-batch in example order, and then adds the micro-batches in
// the fixed reduction tree. microBatchOffsets has the format of Batch.Cuts.
func SumLosses(losses []float64, microBatchOffsets []int) float64 {
	p := &Pass{exampleLosses: losses}
	return p.sumMetrics(kernels.Hits{}, microBatchOffsets).Loss
}
