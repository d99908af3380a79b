package nn

import (
	"cmp"
	"slices"

	"convoy/kernels"
)

// joinInverted joins the folded convolutions of each inverted residual block into one link.
// kernels.InvertedResidual says which layers form such a block.
func joinInverted(links []link, depth int) (joined []link) {
	end := joinable(links, depth)
	blocks := findInverted(links[:end])
	for i := 0; i < end; {
		l, n := links[i], 1
		if op := blocks[i]; op != nil {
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

// findInverted returns the block that begins with each link, or nil. If two depthwise layers compete
// for the convolution between them, that with the larger input gets it: its maps gain most by staying
// in the cache.
func findInverted(links []link) []*inverted {
	var filters []int
	for i, l := range links {
		if f, ok := l.op.(foldedConv); ok && f.conv.s.Groups > 1 {
			filters = append(filters, i)
		}
	}
	slices.SortStableFunc(filters, func(i, j int) int { return cmp.Compare(links[j].in.Len(), links[i].in.Len()) })
	blocks, taken := make([]*inverted, len(links)), make([]bool, len(links))
	for _, i := range filters {
		for _, span := range [][2]int{{i - 1, i + 2}, {i - 1, i + 1}, {i, i + 2}} {
			first, end := span[0], span[1]
			if first < 0 || end > len(links) || slices.Contains(taken[first:end], true) {
				continue
			}
			if blocks[first] = newInverted(links[first:end]); blocks[first] != nil {
				copy(taken[first:end], []bool{true, true, true})
			}
		}
	}
	return blocks
}

// newInverted returns the block that the links form, or nil.
func newInverted(links []link) *inverted {
	var layers []foldedConv
	var stages []kernels.Stage
	for _, l := range links {
		f, ok := l.op.(foldedConv)
		if !ok || !f.conv.plan.Direct() { // another algorithm has other bits
			return nil
		}
		layers, stages = append(layers, f), append(stages, kernels.Stage{Conv: f.conv.s, Activation: f.activation})
	}
	last := layers[len(layers)-1]
	if plan := kernels.NewInvertedResidual(stages, last.sums); plan != nil {
		return &inverted{last, layers, plan}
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
