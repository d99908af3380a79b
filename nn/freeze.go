package nn

import (
	"strings"

	"convoy/gradient"
)

// Backbone is a name that Net.Freeze accepts. It selects all layers before the
// network's last layer with weights.
const Backbone = gradient.Backbone

// Freeze returns a copy of the network in which the named layers are not
// trained. gradient.Freeze describes the valid names. The gradient of a frozen
// tensor is 0, and a gradient.Form omits it. A frozen BatchNorm normalises with
// its running statistics. The backward pass stops at the first layer that is
// trained.
func (n *Net) Freeze(names ...string) (*Net, error) {
	layout, err := gradient.Freeze(n.Layout(), names...)
	if err != nil {
		return nil, err
	}
	return n.WithLayout(layout)
}

// WithLayout returns a copy of the network that freezes the tensors marked
// Frozen in layout, which is a modified result of Layout. The frozen tensors
// must be whole layers, or the running statistics of a BatchNorm.
//
// If only its running statistics are frozen, a BatchNorm normalises with them,
// as in PyTorch's eval mode, and trains its scale and shift. If only its scale
// and shift are frozen, a BatchNorm uses the statistics of each micro-batch, as
// in PyTorch without requires_grad.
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
	net, err := buildNet(n.layers, n.inShape, n.options, frozen)
	if err != nil {
		return nil, err
	}
	net.placement = n.placement
	return net, nil
}

// isLayerOrAncestorName reports whether name equals the dotted layer name layer, or
// names a block that contains that layer. For example, "3" covers "3.1".
func isLayerOrAncestorName(name, layer string) bool {
	return layer == name || strings.HasPrefix(layer, name+".")
}

// zeroFrozenGrads sets the gradients of frozen tensors to 0 in g. It does
// nothing if g's layout omits the frozen tensors.
func (n *Net) zeroFrozenGrads(g gradBuffer) {
	if len(n.frozenLayerNames) == 0 || g.layout != nil && g.layout.Sums < g.layout.Params {
		return
	}
	for _, t := range n.tensors {
		if t.Frozen {
			clear(g.summedGrads[t.Offset:][:t.Len])
		}
	}
}
