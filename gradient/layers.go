package gradient

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/numeric/fmath"
)

// Backbone is the special layer name that selects everything but the network's
// head: all layers before the last convolution or fully connected layer.
const Backbone = "backbone"

// Layer returns the name of the layer that owns the tensor: the tensor's name
// without its last component, such as "fc" for "fc.weight".
func (t Tensor) Layer() string { return t.Name[:max(0, strings.LastIndexByte(t.Name, '.'))] }

func (t Tensor) isConvOrLinearWeight() bool { return len(t.Dims) > 1 }

// backboneTensors returns the tensors that precede the network's head, which is
// its last convolution or fully connected layer.
func backboneTensors(layout []Tensor) []Tensor {
	for i, t := range slices.Backward(layout) {
		if t.isConvOrLinearWeight() {
			return layout[:i]
		}
	}
	return nil
}

// Freeze returns a copy of layout in which the named layers are frozen too. It
// returns an error if a name matches no layer, or if nothing is left to train.
// Each name is one of:
//
//   - the name of a layer, or of a module that contains layers;
//   - Backbone, for all layers before the head;
//   - a glob pattern, in which * matches any characters and ? matches one. A
//     pattern may start after any dot, so bn* matches layer1.0.bn1.
//
// The prefix ".." also freezes all earlier layers, as in ..layer3.
func Freeze(layout []Tensor, layerNames ...string) ([]Tensor, error) {
	layout = slices.Clone(layout)
	head := len(backboneTensors(layout))
	for _, name := range layerNames {
		last, upTo := strings.CutPrefix(name, "..")
		found := false
		for i, t := range slices.Backward(layout) {
			named := patternSelectsLayer(last, t.Layer())
			// The name "backbone" selects layers by position, because a module that
			// is itself named "backbone" may contain the head.
			if last == Backbone {
				named = i < head
			}
			if named || upTo && found {
				layout[i].Frozen, layout[i].Factors, found = true, false, true
			}
		}
		if !found {
			return nil, unknownLayerError(layout, name)
		}
	}
	if !slices.ContainsFunc(layout, func(t Tensor) bool { return !t.Frozen }) {
		return nil, errors.New("all layers are frozen: leave at least one to train")
	}
	return layout, nil
}

func isGlobPattern(name string) bool { return strings.ContainsAny(name, "*?") }

// patternSelectsLayer reports whether name, which may be a glob pattern, selects
// the layer or a module that contains the layer.
func patternSelectsLayer(name, layer string) bool {
	if !isGlobPattern(name) {
		return layer == name || strings.HasPrefix(layer, name+".")
	}
	for _, pattern := range []string{name, name + ".*", "*." + name, "*." + name + ".*"} {
		if found, err := path.Match(pattern, layer); found && err == nil {
			return true
		}
	}
	return false
}

func unknownLayerError(layout []Tensor, name string) error {
	var outer []string
	for _, t := range layout {
		first, _, _ := strings.Cut(t.Name, ".")
		outer = append(outer, first)
	}
	cause := "has this name"
	if isGlobPattern(name) {
		cause = "matches this pattern"
	}
	return fmt.Errorf("cannot freeze %q: no layer with parameters %s; name one of %s, or %s for all before the last",
		name, cause, strings.Join(slices.Compact(outer), ", "), Backbone)
}

// SpareBackbone exempts all tensors before the network's head from weight
// decay. It modifies layout in place.
func SpareBackbone(layout []Tensor) {
	for i := range backboneTensors(layout) {
		layout[i].NoDecay = true
	}
}

// ByDepth implements layer-wise learning rate decay: it sets the LRFactor of
// all tensors before the network's head, in place. Each convolution or fully
// connected layer is one level deeper than the previous one, and the
// normalisation layers that follow it share its depth. The factors grow
// geometrically from firstLRFactor to lastLRFactor, which must both be
// positive. If there is only one layer, it gets lastLRFactor.
func ByDepth(layout []Tensor, firstLRFactor, lastLRFactor float32) {
	layout, layers := backboneTensors(layout), 0
	for _, t := range layout {
		if t.isConvOrLinearWeight() {
			layers++
		}
	}
	depth, factor, growth := 0, firstLRFactor, fmath.Log(float64(lastLRFactor)/float64(firstLRFactor))
	for i, t := range layout {
		if t.isConvOrLinearWeight() {
			factor = lastLRFactor
			if depth < layers-1 {
				factor = float32(float64(firstLRFactor) * fmath.Exp(float64(growth*float64(depth))/float64(layers-1)))
			}
			depth++
		}
		layout[i].LRFactor = factor
	}
}
