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
	if len(params) != n.numParams || len(image) != n.inShape.Len() {
		panic(fmt.Sprintf("nn: observe %d parameters and an image of %d values, want %d and %v", len(params), len(image), n.numParams, n.inShape))
	}
	unfused := *n
	unfused.rewrites = []*graphRewrite{&fullInputConvToLinear}
	p := unfused.NewPass(pool)
	p.run.numExamples = 1
	var shape Shape
	var values []float32
	p.run.forwardHook = func(layer string, s Shape, y kernels.Maps) {
		if nameCoversLayer(name, layer) {
			shape, values = s, make([]float32, s.Len())
			kernels.MapsToNCHW(pool, 1, s.C, s.numPixels(), y, values)
		}
	}
	p.beginPass(params, false)
	p.ops.forward(&p.run, p.inputMaps(image), p.run.mapsInBuffer(&p.logits, n.outShape))
	if values == nil {
		return shape, nil, n.unknownLayerError(name)
	}
	return shape, values, nil
}

// unknownLayerError returns the error for an unknown layer, which lists all layers.
func (n *Net) unknownLayerError(name string) error {
	var list []string
	for _, info := range n.Layers() {
		if !info.Auxiliary {
			list = append(list, fmt.Sprintf("%s (%s)", info.Name, info.Layer))
		}
	}
	return fmt.Errorf("the network has no layer %q: name one of %s", name, strings.Join(list, ", "))
}
