package nn

import (
	"strings"

	"convoy/gradient"
)

// Backbone is the name for all layers before the last one with weights.
const Backbone = gradient.Backbone

// Freeze returns the network with some layers frozen. gradient.Freeze describes the names. The
// gradient of a frozen tensor is 0, and a Form leaves it out. A frozen BatchNorm normalises by
// its running averages. The backward pass ends at the first layer that is trained.
func (n *Net) Freeze(names ...string) (*Net, error) {
	layout, err := gradient.Freeze(n.Layout(), names...)
	if err != nil {
		return nil, err
	}
	return n.WithLayout(layout)
}

// WithLayout returns the network in which the frozen tensors of a changed Layout are frozen. They
// must be whole layers, or the statistics of a BatchNorm. Such a layer normalises by its running
// averages, as in PyTorch's eval mode, and trains its scale and shift. A BatchNorm of which only those
// two are frozen measures its micro-batches, as in PyTorch without requires_grad.
func (n *Net) WithLayout(layout []gradient.Tensor) (*Net, error) {
	frozen := map[string]bool{}
	for _, t := range layout {
		switch {
		case !t.Frozen:
		case t.Role == gradient.Statistic:
			frozen[t.Name] = true
		default:
			frozen[t.Layer()] = true
		}
	}
	return buildNet(n.model, n.inShape, n.options, frozen)
}

// nameCoversLayer reports whether name is a layer's name, or that of a block around it.
func nameCoversLayer(name, layer string) bool {
	return layer == name || strings.HasPrefix(layer, name+".")
}

// zeroFrozenGrads writes the zeros of frozen tensors into a gradient that has a place for them.
func (n *Net) zeroFrozenGrads(g gradBuffer) {
	if len(n.frozenNames) == 0 || g.form != nil && g.form.Sums < g.form.Params {
		return
	}
	for _, t := range n.tensors {
		if t.Frozen {
			clear(g.summedGrads[t.Offset:][:t.Len])
		}
	}
}
