package nn

import (
	"fmt"
	"strings"

	"convoy/kernels"
)

// Observe runs the forward pass on one image, without dropout, and returns the
// shape and the values [C][H][W] of one layer's output. layerName is a name
// from Layers, or a prefix that names a block. image is [C][H][W], and params
// has NumParams elements.
//
// Observe fuses no layers, so that every layer has an output. Training may
// vectorise the first layers across images, which rounds differently, so the
// observed values can differ from training's in the last bits.
func (n *Net) Observe(pool *kernels.Pool, params, image []float32, layerName string) (Shape, []float32, error) {
	if len(params) != n.numParams || len(image) != n.inShape.Len() {
		panic(fmt.Sprintf("nn: observe %d parameters and an image of %d values, want %d and %v", len(params), len(image), n.numParams, n.inShape))
	}
	unfused := n.On(nil, nil)
	unfused.enabledGraphRewrites = []*graphRewrite{&fullInputConvToLinear}
	p := unfused.NewPass(pool)
	p.run.numExamples = 1
	var shape Shape
	var values []float32
	p.run.forwardHook = func(layer string, s Shape, y kernels.Maps) {
		if isLayerOrAncestorName(layerName, layer) {
			shape, values = s, make([]float32, s.Len())
			kernels.MapsToNCHW(pool, 1, s.C, s.numPixels(), y, values)
		}
	}
	p.beginPass(params, false)
	p.ops.forward(&p.run, p.inputMaps(image), p.run.mapsInBuffer(&p.outputBuffer, n.outShape))
	if values == nil {
		return shape, nil, n.unknownLayerError(layerName)
	}
	return shape, values, nil
}

// unknownLayerError returns the error for a layer name that the network does
// not have. The message lists the valid layer names.
func (n *Net) unknownLayerError(name string) error {
	var list []string
	for _, info := range n.Layers() {
		if !info.Auxiliary {
			list = append(list, fmt.Sprintf("%s (%s)", info.Name, info.Layer))
		}
	}
	return fmt.Errorf("the network has no layer %q: name one of %s", name, strings.Join(list, ", "))
}
