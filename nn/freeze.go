package nn

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Backbone is the name for all layers before the last one with weights.
const Backbone = "backbone"

// Freeze returns the network with some layers kept as they are. A name is that of a layer, of a
// block that contains layers, or Backbone. The gradient of a frozen tensor is 0, and a Form
// leaves it out. A frozen BatchNorm normalises by its running averages. The backward pass ends at
// the first layer that is trained.
func (n *Net) Freeze(names ...string) (*Net, error) {
	frozen := maps.Clone(n.frozen)
	var all, outer []string // layers with parameters, and the first parts of their names
	head := 0
	for _, t := range n.tensors {
		if len(t.Dims) > 1 {
			head = len(all)
		}
		first, _, _ := strings.Cut(t.Name, ".")
		all, outer = append(all, t.Name[:strings.LastIndexByte(t.Name, '.')]), append(outer, first)
	}
	for _, name := range names {
		found := false
		for i, layer := range all {
			if contains(name, layer) || name == Backbone && i < head {
				frozen[layer], found = true, true
			}
		}
		if !found {
			return nil, fmt.Errorf("cannot freeze %q: no layer with parameters has this name; name one of %s, or %s for all before the last",
				name, strings.Join(slices.Compact(outer), ", "), Backbone)
		}
	}
	if !slices.ContainsFunc(all, func(layer string) bool { return !frozen[layer] }) {
		return nil, errors.New("all layers are frozen: leave at least one to train")
	}
	return bindNet(n.model, n.in, n.options, frozen)
}

// contains reports whether name is a layer's name, or that of a block around it.
func contains(name, layer string) bool { return layer == name || strings.HasPrefix(layer, name+".") }

// clearFrozen writes the zeros of frozen tensors into a gradient that has a place for them.
func (n *Net) clearFrozen(g target) {
	if len(n.frozen) == 0 || g.form != nil && g.form.Sums < g.form.Params {
		return
	}
	for _, t := range n.tensors {
		if t.Frozen {
			clear(g.v[t.Offset:][:t.Len])
		}
	}
}
