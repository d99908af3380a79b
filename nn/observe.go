package nn

import (
	"fmt"
	"strings"

	"convoy/kernels"
)

// Observe computes one image's forward pass, without dropout. It returns the shape and
// the values, [C][H][W], of a layer's output. name is the layer's name in Layers, or the
// part of it that names a block. image is [C][H][W], params NumParams long.
//
// Observe fuses no layers, so that each of them has an output. After layers that training
// computes in the lanes, the last bits can differ from those of training.
func (n *Net) Observe(pool *kernels.Pool, params, image []float32, name string) (Shape, []float32, error) {
	if len(params) != n.params || len(image) != n.in.Len() {
		panic(fmt.Sprintf("nn: observe %d parameters and an image of %d values, want %d and %v", len(params), len(image), n.params, n.in))
	}
	apart := *n
	apart.rewrites = []*rewrite{&multiplyWhole}
	p := apart.NewPass(pool)
	p.run.n = 1
	var shape Shape
	var values []float32
	p.run.observe = func(layer string, s Shape, y kernels.Maps) {
		if contains(name, layer) {
			shape, values = s, make([]float32, s.Len())
			kernels.MapsToNCHW(pool, 1, s.C, s.pixels(), y, values)
		}
	}
	p.begin(params, false)
	p.op.forward(&p.run, p.input(image), p.run.maps(&p.logits, n.out))
	if values == nil {
		return shape, nil, n.noLayer(name)
	}
	return shape, values, nil
}

// noLayer returns the error for an unknown layer, which lists all layers.
func (n *Net) noLayer(name string) error {
	var list []string
	for _, info := range n.Layers() {
		if !info.Auxiliary {
			list = append(list, fmt.Sprintf("%s (%s)", info.Name, info.Layer))
		}
	}
	return fmt.Errorf("the network has no layer %q: name one of %s", name, strings.Join(list, ", "))
}
