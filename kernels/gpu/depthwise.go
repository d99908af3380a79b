package gpu

import "convoy/kernels"

// A depthwise convolution computes each channel like a direct convolution with one input and one output.
type depthwise struct {
	correlations
	weightSum batchSum
}

func newDepthwise(s kernels.Conv) *depthwise {
	d := &depthwise{correlations: newCorrelations(s)}
	d.correlate = correlateChannels
	return d
}

func correlateChannels(s *Stream, c *correlation, n int, x Maps, e epilogue, y Maps) {
	s.forEach("depthwise.correlate", n*c.patches.pixelsPerExample()*c.outputs, newDivisor(c.outputs), c.patches,
		c.blocks.starts, len(c.blocks.starts)-1, x, c.packedWeights, e.bias, e.accumulates, e.appliesReLU, y)
}

func (d *depthwise) backwardWeights(s *Stream, x, gy Maps, cuts []int, gw []float32) {
	sum, taps := &d.weightSum, d.shape.KH*d.shape.KW
	sum.updateForPixels(s, cuts, d.shape)
	blocks := sum.byKBlock()
	partial := scratch[float32](s, partialSumsSlot, blocks.numSums*len(gw))
	s.forEach("depthwise.sumWeightGradient", len(partial), newDivisor(taps), newDivisor(d.shape.C), d.forwardPass.patches, blocks.starts, x, gy, partial)
	sum.addMicroBatches(s, taps, 1, d.shape.C, sum.addKBlocks(s, len(gw), partial), gw)
}
