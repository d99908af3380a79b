package nn

import (
	"slices"

	"convoy/kernels"
)

// joinInverted joins the folded convolutions of each inverted residual block into one link.
// kernels.InvertedResidual says which layers form such a block. At depth 0 the last layer with
// weights stays apart, because its input is the features.
func joinInverted(links []link, depth int) (joined []link) {
	end := len(links)
	if depth == 0 {
		for i, l := range links {
			if l.weighs {
				end = i
			}
		}
	}
	for i := 0; i < end; {
		l, n := links[i], 1
		if op := longestInverted(links[i:end]); op != nil {
			n = len(op.layers)
			l.op, l.out, l.traits = op, op.out(), links[i+n-1].traits
			for _, next := range links[i+1 : i+n] {
				l.macs += next.macs
			}
		}
		joined, i = append(joined, l), i+n
	}
	return slices.Concat(joined, links[end:])
}

// longestInverted returns the block with which the links begin, or nil.
func longestInverted(links []link) *inverted {
	var layers []foldedConv
	var stages []kernels.Stage
	for _, l := range links[:min(len(links), 3)] {
		f, ok := l.op.(foldedConv)
		if !ok || !f.conv.plan.Direct() { // another algorithm has other bits
			break
		}
		layers, stages = append(layers, f), append(stages, kernels.Stage{Conv: f.conv.s, Activation: f.activation})
	}
	for n := len(layers); n >= 2; n-- {
		if plan := kernels.NewInvertedResidual(stages[:n], layers[n-1].sums); plan != nil {
			return &inverted{layers[n-1], layers[:n], plan}
		}
	}
	return nil
}

// inverted computes two or three folded convolutions in strips of rows.
type inverted struct {
	foldedConv // the last one, whose shortcut a residual sets
	layers     []foldedConv
	plan       *kernels.InvertedResidual
}

func (v *inverted) share(from packer) { v.plan = from.(*inverted).plan }

func (v *inverted) pack(r *run) {
	for i, l := range v.layers {
		l.computeFactors(r)
		weights := l.fold(r)
		v.plan.Pack(r.pool, i, weights, l.bias)
	}
}

func (v *inverted) forward(r *run, x, y kernels.Maps) {
	v.plan.Forward(r.pool, r.n, x, v.shortcut, y)
}
