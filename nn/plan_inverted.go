package nn

import (
	"cmp"
	"slices"

	"convoy/kernels"
)

// fuseInvertedResidual joins the folded convolutions of each inverted residual block.
// kernels.InvertedResidual says which layers form such a block. If two depthwise layers compete for
// the convolution between them, that with the larger input gets it: its maps gain most by staying in
// the cache. So the first site of a chain decides for all.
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
			fuseAroundDepthwise(s, slices.Index(s.nodes, filter))
		}
	},
}

// fuseAroundDepthwise makes the largest block around link i, which is −1 if another block has taken it.
func fuseAroundDepthwise(s rewriteSite, i int) {
	for _, span := range [][2]int{{i - 1, 3}, {i - 1, 2}, {i, 2}} {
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

// newInvertedResidualOp returns the block that the links form, or nil.
func newInvertedResidualOp(links []*opNode, mixed bool) *invertedResidualOp {
	var layers []*convBatchNormOp
	var stages []kernels.Stage
	for _, node := range links {
		f, ok := node.op.(*convBatchNormOp)
		if !ok || !f.conv.plan.Direct() { // another algorithm has other bits
			return nil
		}
		layers, stages = append(layers, f), append(stages, kernels.Stage{Conv: f.conv.geometry, Activation: f.activation})
	}
	last, newPlan := layers[len(layers)-1], kernels.NewInvertedResidual
	if mixed {
		newPlan = kernels.NewMixedInvertedResidual
	}
	if plan := newPlan(stages, last.addsShortcut); plan != nil {
		return &invertedResidualOp{last, layers, plan}
	}
	return nil
}

// invertedResidualOp computes two or three folded convolutions in strips of rows.
type invertedResidualOp struct {
	*convBatchNormOp // the last one, whose shortcut a residual sets
	convs            []*convBatchNormOp
	plan             *kernels.InvertedResidual
}

func (v *invertedResidualOp) sharePackedWeights(from weightPacker) {
	v.plan = from.(*invertedResidualOp).plan
}

func (v *invertedResidualOp) packWeights(r *runContext) {
	for i, l := range v.convs {
		weights := l.foldWeightsAndBias(r)
		v.plan.Pack(r.pool, i, weights, l.foldedBias)
	}
}

func (v *invertedResidualOp) forward(r *runContext, x, y kernels.Maps) {
	v.plan.Forward(r.pool, r.numExamples, x, v.shortcut, y)
}
