package nn

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// foldBatchNormIntoConv folds a batch normalisation's running averages into the weights of the convolution
// before it. That is possible if no backward pass needs the convolution's output, so in a plan for
// training the folded convolution is only a stand-in.
var foldBatchNormIntoConv = graphRewrite{
	name: "fold-norm", modes: forTrainingAndInference, changesRounding: true,
	description: "a batch normalisation becomes part of the convolution's weights; in training only for evaluations and frozen first layers",
	apply: func(s rewriteSite) {
		c, n, ok := matchOpPair[*convOp, *batchNormOp](s)
		if !ok {
			return
		}
		f := &convBatchNormOp{batchNormOp: n, conv: c, epiloguePlan: kernels.NewChannelwise(n.geometry.C, 1)}
		if s.mode == forInference {
			s.fuseNodes(2, f)
			return
		}
		next := epilogueWithoutActivation(s.nodeAt(2).op) // a residual's sum may need the backward pass for its shortcut
		f.appliesInTraining = !c.needsInputGrad && c.weights.frozen && n.shift.frozen && n.runningMean.frozen && (next == nil || !next.addsShortcut)
		s.nodes[s.nodeIndex].forwardOnlyOp = f
		s.recordRewrite(2)
	},
}

// convBatchNormOp is a convolution with a normalisation in its weights and bias, and with that
// normalisation's epilogue.
type convBatchNormOp struct {
	*batchNormOp
	conv              *convOp
	appliesInTraining bool                 // it also serves training, because both and all layers before them are frozen
	epiloguePlan      *kernels.Channelwise // computes the epilogue if the convolution cannot
	foldedBias        []float32
}

func (f *convBatchNormOp) appliesToPass(r *runContext) bool {
	return !r.training || f.appliesInTraining
}

func (f *convBatchNormOp) packWeights(r *runContext) {
	f.conv.plan.Pack(r.pool, f.foldWeightsAndBias(r), false)
}

func (f *convBatchNormOp) sharePackedWeights(from weightPacker) {
	f.foldedBias = from.(*convBatchNormOp).foldedBias
	f.conv.sharePackedWeights(from.(*convBatchNormOp).conv)
}

// foldWeightsAndBias computes the bias, and returns the convolution's weights times the factors in r.scratch.
func (f *convBatchNormOp) foldWeightsAndBias(r *runContext) []float32 {
	f.computeChannelScales(r)
	weights, bias := f.conv.denseWeights(r.params), f.conv.bias.slice(r.params)
	mean, shift := f.runningMean.slice(r.params), f.shift.slice(r.params)
	r.scratch, f.foldedBias = floats.Grown(r.scratch, len(weights)), floats.Grown(f.foldedBias, f.geometry.C)
	size := len(weights) / f.geometry.C
	for c, factor := range f.channelScales {
		scaled := r.scratch[c*size:][:size]
		for i, w := range weights[c*size:][:size] {
			scaled[i] = factor * w
		}
		offset := -mean[c]
		if bias != nil {
			offset += bias[c]
		}
		f.foldedBias[c] = float32(factor*offset) + shift[c]
	}
	return r.scratch
}

// forward always stores y. If the normalisation is a supplier, y is the convolution's buffer.
func (f *convBatchNormOp) forward(r *runContext, x, y kernels.Maps) {
	plan, in := f.conv.plan, deferredOrStoredMaps(f.conv.deferredInput, x)
	f.lazyOutput = kernels.Source{Maps: y}
	relu := f.activation.Kind == kernels.FusedReLU && !f.addsShortcut
	finishes := f.addsShortcut || !relu && f.activation.Kind != kernels.FusedIdentity
	if finishes && in.Stored() && plan.Fuses(f.activation) {
		plan.ForwardFused(r.pool, r.numExamples, in.Maps, f.foldedBias, f.activation, f.shortcut, y)
		return
	}
	plan.ForwardStrips(r.pool, r.numExamples, in, f.foldedBias, relu, kernels.Sink{Maps: y})
	if finishes {
		f.epiloguePlan.Forward(r.pool, r.numExamples*f.geometry.Pixels, f.activation, y, f.shortcut, y)
	}
}
