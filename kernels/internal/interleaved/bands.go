package interleaved

import (
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A VerticalBandConvolution computes the forward or backward-data pass of a
// convolution without groups whose output channels fill SIMD vectors badly,
// such as 4 or 20 channels. It cuts the image into vertical bands, and
// interleaves the bands in each vector as if they were groups with identical
// weights. It holds the state of the current call, so only one goroutine may
// call it at a time.
type VerticalBandConvolution struct {
	geometry passGeometry
	// groupRangePasses is nil until the weights are packed. It then has a single pass,
	// which computes all vertical bands of the image.
	groupRangePasses []*groupRangePass
	job              convolutionJob
}

// maxBandedConvBufferFloats is the most floats of packed weights, and of buffered image
// rows, for which a convolution is computed in interleaved vertical bands. The
// packed weights have a copy for each band, so they can become large.
const maxBandedConvBufferFloats = 1 << 20

// NewVerticalBandConvolution plans the forward or backward-data pass of s in interleaved vertical
// bands. It returns nil unless that is clearly faster than the direct
// convolution. The direct convolution skips some zero padding, so it computes
// only computedProductsPercent percent of the products.
func NewVerticalBandConvolution(s tensor.Conv, backward bool, computedProductsPercent int) *VerticalBandConvolution {
	if s.NumWeights() > maxBandedConvBufferFloats || bufferedFloatsPerOutputRow(s) > maxBandedConvBufferFloats {
		return nil
	}
	plain := newForwardGeometry(s)
	if backward {
		plain = plain.toBackwardData()
	}
	var best *VerticalBandConvolution
	minCost := plain.outputRowCost() * computedProductsPercent / 100 * maxBandedCostPercentOfDirect / 100
	for numBands := 2; numBands <= plain.microKernels.Lanes; numBands *= 2 {
		d := plain
		d.groupsInterleavedPerVector, d.horizontalAxis = numBands, plain.horizontalAxis.firstBandAxis(numBands)
		if cost := d.outputRowCost() + d.bandOverheadCost(); cost < minCost && d.packedWeightFloats(numBands) <= maxBandedConvBufferFloats {
			best, minCost = &VerticalBandConvolution{geometry: d}, cost
		}
	}
	return best
}

// maxBandedCostPercentOfDirect is the threshold for computing a convolution in
// interleaved vertical bands: their estimated time must be below this
// percentage of the direct convolution's estimated time.
const maxBandedCostPercentOfDirect = 80

// outputRowCost estimates the time of the multiply-adds for one output row, in
// eighths of a CPU cycle.
func (d *passGeometry) outputRowCost() int {
	return d.horizontalAxis.ceilDivOutStride(d.verticalAxis.ceilDivOutStride(d.horizontalAxis.outSize * d.weightsPerOutChannel() * d.costPerPixelPerKStep()))
}

// bandOverheadCost estimates the extra time for each output row, in eighths of
// a CPU cycle, if the image is interleaved in vertical bands. It counts the
// channel shuffles, the overhead of their calls, and the packing of the
// weights, which is amortised over a few examples.
func (d *passGeometry) bandOverheadCost() int {
	const callCost, examples = 400, 16
	in := d.verticalAxis.ceilDivOutStride(d.verticalAxis.inStride * d.horizontalAxis.paddedInSize * split.EvenPartition(d.groupsInterleavedPerVector*d.groupInChannels, d.microKernels.Lanes).NumParts)
	out := d.horizontalAxis.outSize * (d.outputVectorsPerGroupBundle() + 1)
	return d.groupsInterleavedPerVector*(shuffleStepCost*(in+out)+callCost) + 16*d.packedWeightFloats(d.groupsInterleavedPerVector)/(examples*d.verticalAxis.outSize)
}

// PackedWeightFloats returns the size of the packed weights, including the copy
// for each band of the image.
func (b *VerticalBandConvolution) PackedWeightFloats() int {
	return b.geometry.packedWeightFloats(b.geometry.groupsInterleavedPerVector)
}

func (b *VerticalBandConvolution) Pack(w []float32) {
	if d := &b.geometry; b.groupRangePasses == nil {
		shift := d.horizontalAxis.outSize * d.horizontalAxis.inStride / d.horizontalAxis.outStride
		in := newVerticalBandLayout(d.groupInChannels, d.groupsInterleavedPerVector, shift, d.horizontalAxis.paddedInSize, 1)
		out := newVerticalBandLayout(d.groupOutChannels, d.groupsInterleavedPerVector, d.horizontalAxis.outSize, d.horizontalAxis.outSize, d.microKernels.Lanes)
		b.groupRangePasses = []*groupRangePass{newGroupRangePass(d, 1, in, out)}
	}
	b.groupRangePasses[0].packWeights(w)
}

// ShareWeights makes b use the packed weights of from, a plan of the same
// shape, without copying them.
func (b *VerticalBandConvolution) ShareWeights(from *VerticalBandConvolution) {
	b.groupRangePasses = from.groupRangePasses
}

// Run convolves the input x of a batch with the packed weights, applies the
// epilogue e, and writes the result to y. e must not have a residual input.
func (b *VerticalBandConvolution) Run(p *threads.Pool, examples int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput) {
	b.job = convolutionJob{groupRangePasses: b.groupRangePasses, x: x, epilogue: e, y: y}
	b.job.run(p, examples)
}

// A verticalBandLayout describes how vertical bands of an image are interleaved in SIMD
// vectors. It extends an interleavedLayout for a convolution without groups.
type verticalBandLayout struct {
	// bandStridePixels is the horizontal distance between the starts of
	// neighbouring vertical bands of the image. bandWidthPixels is the width of
	// one band. Input bands overlap if the width exceeds the stride.
	bandStridePixels, bandWidthPixels int
	// deinterleaveByBand holds, for each vertical band of the image, the
	// shuffle that extracts the band's channels from the interleaved pixels.
	deinterleaveByBand []channelShuffle
}

// newVerticalBandLayout returns the channel layout that interleaves numBands vertical
// bands of an image, as if they were groups of a convolution. The bands are
// width pixels wide, and begin bandStride pixels apart.
func newVerticalBandLayout(channels, numBands, bandStride, width, align int) interleavedLayout {
	y := newInterleavedGroupLayout(0, numBands, channels, numBands, align)
	y.numChannels, y.bands = channels, &verticalBandLayout{bandStridePixels: bandStride, bandWidthPixels: width}
	inRow := slices.Clone(y.channelByPosition)
	for band := range numBands {
		places := make([]int, channels)
		for c := range places {
			places[c] = c*numBands + band
			y.channelByPosition[places[c]], inRow[places[c]] = c, band*bandStride*channels+c
		}
		y.bands.deinterleaveByBand = append(y.bands.deinterleaveByBand, newShuffle(places, y.floatsPerPixel))
	}
	y.interleave, y.maxStagedFloats = newShuffle(inRow, ((numBands-1)*bandStride+1)*channels), ((numBands-1)*bandStride+width)*channels
	return y
}

// loadRowInterleavingBands copies one image row of x to dst, and interleaves its vertical
// bands. The first band begins at firstColumn, which is negative if it begins
// in the zero padding.
func (cl *interleavedLayout) loadRowInterleavingBands(ts *threadState, dst []float32, x *strips.ConvInput, row strips.Strip, firstColumn int) {
	x.LoadPaddedRow(ts.thread, ts.stagingBuffer[:cl.maxStagedFloats], row, firstColumn)
	cl.interleave.run(&ts.shuffleArgs, tensor.Maps{V: dst, Pitch: cl.pixelStride}, tensor.Maps{V: ts.stagingBuffer, Pitch: cl.numChannels}, cl.bands.bandWidthPixels)
}

// storeRowDeinterleavingBands de-interleaves the vertical bands of one image row in src, and
// writes the row to the feature maps m in NHWC order.
func (cl *interleavedLayout) storeRowDeinterleavingBands(ts *threadState, m tensor.Maps, src []float32, row strips.Strip) {
	buffer := tensor.Maps{V: ts.stagingBuffer, Pitch: cl.numChannels}
	for band := range cl.bands.deinterleaveByBand {
		cl.bands.deinterleaveByBand[band].run(&ts.shuffleArgs, buffer.FromPixel(band*cl.bands.bandStridePixels), tensor.Maps{V: src, Pitch: cl.pixelStride}, cl.bands.bandWidthPixels)
	}
	elementwise.CopyMapsOnThread(ts.thread, row.NumPixels, cl.numChannels, buffer, m.FromPixel(row.FirstPixel))
}
