package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// foldBatchNormIntoConv is the graph rewrite that folds a batch normalisation's
// running statistics into the weights of the preceding convolution. That is
// valid only if no backward pass needs the convolution's output. So a training
// network keeps both operators, and uses the folded operator only in
// evaluations and in frozen first layers.
var foldBatchNormIntoConv = graphRewrite{
	name: "fold-norm", modes: forTrainingAndInference, changesRounding: true,
	description: "a batch normalisation becomes part of the convolution's weights; in training only for evaluations and frozen first layers",
	apply: func(s rewriteSite) {
		c, n, ok := matchOpPair[*convOp, *batchNormOp](s)
		if !ok {
			return
		}
		f := &convBatchNormOp{batchNormOp: n, conv: c, separateEpiloguePlan: kernels.NewChannelwise(n.geometry.C, 1)}
		if s.mode == forInference {
			s.fuseNodes(2, f)
			return
		}
		// If a residual addition follows, its shortcut may still need this
		// operator's backward pass. Training must then not use the folded
		// operator.
		next := epilogueIfNoActivationYet(s.nodeAt(2).op)
		f.alsoUsedInTraining = !c.needsInputGrad && c.weights.frozen && n.shift.frozen && n.runningMean.frozen && (next == nil || !next.addsShortcut)
		s.nodes[s.nodeIndex].forwardOnlyOp = f
		s.recordRewrite(2)
	},
}

// convBatchNormOp is a convolution with a batch normalisation folded into its
// weights and bias. It also applies the normalisation's epilogue: the residual
// addition and the activation.
type convBatchNormOp struct {
	*batchNormOp
	conv *convOp
	// alsoUsedInTraining is true if training uses the folded convolution too,
	// because the convolution, the batch normalisation and all earlier layers
	// are frozen.
	alsoUsedInTraining bool
	// separateEpiloguePlan applies the residual addition and the activation in a
	// separate pass, if the convolution's kernel cannot fuse them.
	separateEpiloguePlan *kernels.Channelwise
	foldedBias           []float32
}

func (op *convBatchNormOp) isActiveInPass(r *runContext) bool {
	return !r.training || op.alsoUsedInTraining
}

func (op *convBatchNormOp) prepareWeights(r *runContext) {
	op.conv.kernelPlan.Pack(r.pool, op.foldWeightsAndBias(r), false)
}

func (op *convBatchNormOp) sharePackedWeights(from weightPacker) {
	op.foldedBias = from.(*convBatchNormOp).foldedBias
	op.conv.sharePackedWeights(from.(*convBatchNormOp).conv)
}

// foldScaleAndBias computes each output channel's scale in op.gammaOverRunningStdDev, and the
// convolution's resulting bias in op.foldedBias.
func (op *convBatchNormOp) foldScaleAndBias(r *runContext) {
	op.foldGammaWithRunningVar(r)
	bias, mean, shift := op.conv.bias.slice(r.params), op.runningMean.slice(r.params), op.shift.slice(r.params)
	op.foldedBias = floats.Grown(op.foldedBias, op.geometry.C)
	for c, factor := range op.gammaOverRunningStdDev {
		offset := -mean[c]
		if bias != nil {
			offset += bias[c]
		}
		op.foldedBias[c] = float32(factor*offset) + shift[c]
	}
}

// foldWeightsAndBias folds the batch normalisation into the convolution. It
// stores the resulting bias in op.foldedBias, and returns the weights
// multiplied by each output channel's scale. The returned slice is r.scratch.
func (op *convBatchNormOp) foldWeightsAndBias(r *runContext) []float32 {
	op.foldScaleAndBias(r)
	weights := op.conv.denseWeights(r.params)
	r.scratch = floats.Grown(r.scratch, len(weights))
	size := len(weights) / op.geometry.C
	for c, factor := range op.gammaOverRunningStdDev {
		scaled := r.scratch[c*size:][:size]
		for i, w := range weights[c*size:][:size] {
			scaled[i] = factor * w
		}
	}
	return r.scratch
}

// splitEpilogue reports whether the convolution's own ReLU computes the epilogue, and whether the
// epilogue is more than the convolution can compute in that way.
func (op *convBatchNormOp) splitEpilogue() (relu, finishes bool) {
	relu = op.activation.Kind == kernels.FusedReLU && !op.addsShortcut
	return relu, op.addsShortcut || !relu && op.activation.Kind != kernels.FusedIdentity
}

// forward runs the folded convolution and its epilogue. It always stores the
// output in y, even if the unfolded normalisation defers its output to the next
// convolution. In that case y is the buffer of the convolution's node.
func (op *convBatchNormOp) forward(r *runContext, x, y kernels.Maps) {
	plan, in := op.conv.kernelPlan, deferredOrStoredMaps(op.conv.deferredInput, x)
	op.deferredOutput = kernels.Source{Maps: y}
	relu, finishes := op.splitEpilogue()
	if finishes && in.Stored() && plan.Fuses(op.activation) {
		plan.ForwardFused(r.pool, r.numExamples, in.Maps, op.foldedBias, op.activation, op.shortcut, y)
		return
	}
	plan.ForwardStrips(r.pool, r.numExamples, in, op.foldedBias, relu, kernels.Sink{Maps: y})
	if finishes {
		op.separateEpiloguePlan.Forward(r.pool, r.numExamples*op.geometry.Pixels, op.activation, y, op.shortcut, y)
	}
}
