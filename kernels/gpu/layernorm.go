package gpu

import (
	"convoy/kernels/internal/norm"
	"convoy/kernels/internal/tensor"
)

// layerNormLanes is the number of partial sums over the channels of a pixel.
const layerNormLanes = len(tensor.LaneSums{})

func layerNormConstants() map[string]any { return map[string]any{"LANES": layerNormLanes} }

// A LayerNormalisation normalises each pixel over its channels. It keeps no statistics.
type LayerNormalisation struct {
	channels int
	epsilon  float32
}

// NewLayerNormalisation plans the normalisation of pixels with c channels.
func NewLayerNormalisation(c int, epsilon float32) *LayerNormalisation {
	return &LayerNormalisation{c, epsilon}
}

// layernorm.cl documents these elements of its tables.
type (
	pixelMeans [4]float32
	pixelBlock struct{ first, end int32 }
)

// Forward normalises the given number of pixels of x, and writes them to y.
func (n *LayerNormalisation) Forward(s *Stream, pixels int, scale, shift []float32, x, y Maps) {
	n.forEachLane(s, "layernorm.layerNormForward", pixels, scale, shift, x, y)
}

// Backward computes the input gradient gx, and the gradients of scale and shift. pixels is the number of
// pixels of one example. gx may be gy.
func (n *LayerNormalisation) Backward(s *Stream, pixels int, cuts []int, scale []float32, x, gy, gx Maps, gscale, gshift []float32) {
	pixelsPerBlock := norm.LayerNormPixelsPerBlock(n.channels)
	var blocks []pixelBlock
	for m, end := range cuts[1:] {
		for first := cuts[m] * pixels; first < end*pixels; first += pixelsPerBlock {
			blocks = append(blocks, pixelBlock{int32(first), int32(min(first+pixelsPerBlock, end*pixels))})
		}
	}
	means, blockSums := scratch[pixelMeans](s, 0, cuts[len(cuts)-1]*pixels), scratch[float32](s, 1, 2*len(blocks)*n.channels)
	microBatches := microBatchTable(s, cuts)
	n.forEachLane(s, "layernorm.layerNormMeans", len(means), scale, x, gy, means)
	s.forEach("layernorm.layerNormBackward", len(blocks)*n.channels, newDivisor(n.channels), table(s, blocks), scale, means, x, gy, gx, blockSums)
	s.forEach("layernorm.layerNormGradients", 2*n.channels, n.channels, pixels, pixelsPerBlock, len(microBatches), microBatches, blockSums, gscale, gshift)
}

// forEachLane calls a function that has a work-item for each partial sum of each pixel.
func (n *LayerNormalisation) forEachLane(s *Stream, function string, pixels int, tensors ...any) {
	args := append([]any{pixels, n.channels, n.epsilon}, tensors...)
	s.forEachGroup(function, ceilDiv(pixels*layerNormLanes, defaultGroupSize), defaultGroupSize, append(args, localFloats(defaultGroupSize))...)
}
