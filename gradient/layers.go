package gradient

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/numeric/fmath"
)

// Backbone is the name for all layers before the last one with weights.
const Backbone = "backbone"

// Layer returns the name of the tensor's layer.
func (t Tensor) Layer() string { return t.Name[:max(0, strings.LastIndexByte(t.Name, '.'))] }

// weights reports whether the tensor is the kernels of a convolution or the matrix of a fully
// connected layer.
func (t Tensor) weights() bool { return len(t.Dims) > 1 }

// backbone returns the tensors before the last layer with weights.
func backbone(layout []Tensor) []Tensor {
	for i, t := range slices.Backward(layout) {
		if t.weights() {
			return layout[:i]
		}
	}
	return nil
}

// Freeze returns a copy of a layout in which more layers are frozen. A name is that of a layer,
// of a block that contains layers, or Backbone. It may also be a pattern, in which * stands for
// any characters and ? for one. A pattern may begin behind any dot, so bn* matches layer1.0.bn1.
// Two dots before a name add all earlier layers, as in ..layer3.
func Freeze(layout []Tensor, names ...string) ([]Tensor, error) {
	layout = slices.Clone(layout)
	head := len(backbone(layout))
	for _, name := range names {
		last, upTo := strings.CutPrefix(name, "..")
		found := false
		for i, t := range slices.Backward(layout) {
			named := matches(last, t.Layer())
			if last == Backbone { // a block of that name may contain the head
				named = i < head
			}
			if named || upTo && found {
				layout[i].Frozen, layout[i].Factors, found = true, false, true
			}
		}
		if !found {
			return nil, unknownLayer(layout, name)
		}
	}
	if !slices.ContainsFunc(layout, func(t Tensor) bool { return !t.Frozen }) {
		return nil, errors.New("all layers are frozen: leave at least one to train")
	}
	return layout, nil
}

func isPattern(name string) bool { return strings.ContainsAny(name, "*?") }

// matches reports whether a name or a pattern means a layer, or a block around it.
func matches(name, layer string) bool {
	if !isPattern(name) {
		return layer == name || strings.HasPrefix(layer, name+".")
	}
	for _, pattern := range []string{name, name + ".*", "*." + name, "*." + name + ".*"} {
		if found, err := path.Match(pattern, layer); found && err == nil {
			return true
		}
	}
	return false
}

func unknownLayer(layout []Tensor, name string) error {
	var outer []string
	for _, t := range layout {
		first, _, _ := strings.Cut(t.Name, ".")
		outer = append(outer, first)
	}
	cause := "has this name"
	if isPattern(name) {
		cause = "matches this pattern"
	}
	return fmt.Errorf("cannot freeze %q: no layer with parameters %s; name one of %s, or %s for all before the last",
		name, cause, strings.Join(slices.Compact(outer), ", "), Backbone)
}

// SpareBackbone exempts the backbone's tensors from weight decay.
func SpareBackbone(layout []Tensor) {
	for i := range backbone(layout) {
		layout[i].NoDecay = true
	}
}

// ByDepth implements layer-wise learning rate decay. It sets the LRFactor of the backbone's
// tensors. Each layer with weights is one step deeper than the one before, and the normalisations
// after it share its depth. The factors rise geometrically from first to last, which must be
// above 0. A single layer has last.
func ByDepth(layout []Tensor, first, last float32) {
	layout, layers := backbone(layout), 0
	for _, t := range layout {
		if t.weights() {
			layers++
		}
	}
	depth, factor, growth := 0, first, fmath.Log(float64(last)/float64(first))
	for i, t := range layout {
		if t.weights() {
			factor = last
			if depth < layers-1 {
				factor = float32(float64(first) * fmath.Exp(float64(growth*float64(depth))/float64(layers-1)))
			}
			depth++
		}
		layout[i].LRFactor = factor
	}
}
