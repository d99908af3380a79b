package nn

import (
	"cmp"
	"slices"

	"convoy/kernels"
)

// fuseInverted joins the folded convolutions of each inverted residual block.
// kernels.InvertedResidual says which layers form such a block. If two depthwise layers compete for
// the convolution between them, that with the larger input gets it: its maps gain most by staying in
// the cache. So the first site of a chain decides for all.
var fuseInverted = rewrite{
	name: "inverted", when: forInference,
	about: "a depthwise convolution and those around it run together, strip by strip",
	apply: func(s site) {
		if s.i > 0 {
			return
		}
		filters := slices.DeleteFunc(slices.Clone(s.links), func(l *link) bool {
			f, ok := l.op.(*foldedConv)
			return !ok || f.conv.s.Groups <= 1
		})
		slices.SortStableFunc(filters, func(a, b *link) int { return cmp.Compare(b.in.Len(), a.in.Len()) })
		for _, filter := range filters {
			fuseAround(s, slices.Index(s.links, filter))
		}
	},
}

// fuseAround makes the largest block around link i, which is −1 if another block has taken it.
func fuseAround(s site, i int) {
	for _, span := range [][2]int{{i - 1, 3}, {i - 1, 2}, {i, 2}} {
		first, n := span[0], span[1]
		s.i = first
		if first < 0 || first+n > len(s.links) || s.hidesFeatures(n) {
			continue
		}
		if block := newInverted(s.links[first:][:n], s.net.options.Mixed); block != nil {
			s.fuse(n, block)
			return
		}
	}
}

// newInverted returns the block that the links form, or nil.
func newInverted(links []*link, mixed bool) *inverted {
	var layers []*foldedConv
	var stages []kernels.Stage
	for _, l := range links {
		f, ok := l.op.(*foldedConv)
		if !ok || !f.conv.plan.Direct() { // another algorithm has other bits
			return nil
		}
		layers, stages = append(layers, f), append(stages, kernels.Stage{Conv: f.conv.s, Activation: f.activation})
	}
	last, newPlan := layers[len(layers)-1], kernels.NewInvertedResidual
	if mixed {
		newPlan = kernels.NewMixedInvertedResidual
	}
	if plan := newPlan(stages, last.sums); plan != nil {
		return &inverted{last, layers, plan}
	}
	return nil
}

// inverted computes two or three folded convolutions in strips of rows.
type inverted struct {
	*foldedConv // the last one, whose shortcut a residual sets
	layers      []*foldedConv
	plan        *kernels.InvertedResidual
}

func (v *inverted) share(from packer) { v.plan = from.(*inverted).plan }

func (v *inverted) pack(r *run) {
	for i, l := range v.layers {
		weights := l.fold(r)
		v.plan.Pack(r.pool, i, weights, l.bias)
	}
}

func (v *inverted) forward(r *run, x, y kernels.Maps) {
	v.plan.Forward(r.pool, r.n, x, v.shortcut, y)
}
