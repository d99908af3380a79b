package nn

import (
	"cmp"
	"slices"

	"convoy/kernels"
)

// fuseInvertedResidual is the graph rewrite that fuses the convolutions of each
// MobileNet-style inverted residual block, after their batch normalisations
// have been folded. kernels.InvertedResidual defines which layers form such a
// block.
//
// Two depthwise convolutions may compete for the convolution between them. The
// one with the larger input wins, because its feature maps gain most from
// staying in the CPU cache. So the rewrite handles a whole chain when it visits
// the chain's first node.
var fuseInvertedResidual = graphRewrite{
	name: "inverted", modes: forInference,
	description: "a depthwise convolution and those around it run together, strip by strip",
	apply: func(s rewriteSite) {
		if s.nodeIndex > 0 {
			return
		}
		filters := slices.DeleteFunc(slices.Clone(s.nodes), func(l *opNode) bool {
			f, ok := l.op.(*convBatchNormOp)
			return !ok || f.conv.geometry.Groups <= 1
		})
		slices.SortStableFunc(filters, func(a, b *opNode) int { return cmp.Compare(b.inShape.Len(), a.inShape.Len()) })
		for _, filter := range filters {
			fuseConvsAroundDepthwise(s, slices.Index(s.nodes, filter))
		}
	},
}

// fuseConvsAroundDepthwise fuses the depthwise convolution at index depthwiseNode
// with as many adjacent convolutions as form an inverted residual block.
// depthwiseNode is −1 if the convolution already belongs to another fused
// block.
func fuseConvsAroundDepthwise(s rewriteSite, depthwiseNode int) {
	for _, span := range [][2]int{{depthwiseNode - 1, 3}, {depthwiseNode - 1, 2}, {depthwiseNode, 2}} {
		first, n := span[0], span[1]
		s.nodeIndex = first
		if first < 0 || first+n > len(s.nodes) || s.wouldFuseHeadLayer(n) {
			continue
		}
		if block := newInvertedResidualOp(s.nodes[first:][:n], s.net.options.Mixed); block != nil {
			s.fuseNodes(n, block)
			return
		}
	}
}

// newInvertedResidualOp returns one operator that computes the given
// convolution nodes as an inverted residual block. It returns nil if the nodes
// do not form such a block.
func newInvertedResidualOp(nodes []*opNode, mixedPrecision bool) *invertedResidualOp {
	var layers []*convBatchNormOp
	var stages []kernels.Stage
	for _, node := range nodes {
		f, ok := node.op.(*convBatchNormOp)
		// The fused kernel matches direct convolution bit for bit. Replacing
		// another algorithm, such as Winograd's, would change the rounding.
		if !ok || !f.conv.kernelPlan.Direct() {
			return nil
		}
		layers, stages = append(layers, f), append(stages, kernels.Stage{Conv: f.conv.geometry, Activation: f.activation})
	}
	last, newPlan := layers[len(layers)-1], kernels.NewInvertedResidual
	if mixedPrecision {
		newPlan = kernels.NewMixedInvertedResidual
	}
	if plan := newPlan(stages, last.addsShortcut); plan != nil {
		return &invertedResidualOp{last, layers, plan}
	}
	return nil
}

// invertedResidualOp computes the two or three convolutions of an inverted
// residual block, each with its batch normalisation folded in. It works on a
// few rows at a time, so that the intermediate feature maps stay in the CPU
// cache.
type invertedResidualOp struct {
	// The embedded operator is the block's last convolution. An enclosing
	// residual block sets the shortcut in that operator's epilogue.
	*convBatchNormOp
	convs      []*convBatchNormOp
	kernelPlan *kernels.InvertedResidual
}

func (op *invertedResidualOp) sharePackedWeights(from weightPacker) {
	op.kernelPlan = from.(*invertedResidualOp).kernelPlan
}

func (op *invertedResidualOp) prepareWeights(r *runContext) {
	for i, l := range op.convs {
		weights := l.foldWeightsAndBias(r)
		op.kernelPlan.Pack(r.pool, i, weights, l.foldedBias)
	}
}

func (op *invertedResidualOp) forward(r *runContext, x, y kernels.Maps) {
	op.kernelPlan.Forward(r.pool, r.numExamples, x, op.shortcut, y)
}
