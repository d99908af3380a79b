package modelfile

import (
	"slices"
	"strings"

	"convoy/nn"
)

// Unfolded ends the name under which a safetensors file has the tensors of an nn.StandardizedLinear.
// Other programs have no such layer, so its own name has a plain fully connected one.
const Unfolded = ".unfolded"

// standardized returns the names of Net's nn.StandardizedLinear layers.
func (m *Export) standardized() (names []string) {
	for _, l := range m.Net.Layers() {
		if l.Type == "standardized_linear" {
			names = append(names, l.Name)
		}
	}
	return names
}

// A Tensor is one that only other programs read.
type Tensor struct {
	Name   string
	Dims   []int
	Values []float32
}

// Folded returns the tensors that a safetensors file has in addition to those of TensorNames.
func (m *Export) Folded() (folded []Tensor) {
	all := m.Net.Tensors()
	values := func(t nn.Tensor) []float32 { return m.Params[t.Offset:][:t.Len] }
	for _, layer := range m.standardized() {
		own := all[slices.IndexFunc(all, func(t nn.Tensor) bool { return strings.HasPrefix(t.Name, layer+".") }):]
		weights, bias := nn.StandardizedLinear{}.Fold(values(own[0]), values(own[1]), values(own[2]), values(own[3]))
		folded = append(folded, Tensor{own[0].Name, own[0].Dims, weights}, Tensor{own[1].Name, own[1].Dims, bias})
	}
	return folded
}
