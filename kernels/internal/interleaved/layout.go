package interleaved

import (
	"slices"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// An interleavedLayout is the interleaved order of a pixel's channels in a thread's
// scratch memory: [bundle][channel within a group][group within the bundle]. A
// bundle is the convolution groups that share SIMD vectors. The layout covers
// one group range, which is a cache-sized range of the groups. It is read-only once
// built.
type interleavedLayout struct {
	// firstChannel and numChannels are the range of the feature maps' channels
	// that this layout interleaves.
	firstChannel, numChannels int
	floatsPerGroupBundle      int
	// floatsPerPixel is the size of one interleaved pixel. pitch is the stride
	// between such pixels, in floats. It is an odd number of cache lines, which
	// spreads the pixels over all cache sets.
	floatsPerPixel, pixelStride int
	// channelByPosition maps each float of an interleaved pixel to its channel,
	// counted from firstChannel. −1 marks a float of zero padding.
	channelByPosition []int
	// isIdentity is true if the interleaved channel order equals the order in
	// the feature maps.
	isIdentity               bool
	interleave, deinterleave channelShuffle
	// maxStagedFloats is the most floats that a load or store in this layout
	// puts into the thread's staging buffer at a time.
	maxStagedFloats int
	// bands is set if the layout interleaves vertical bands of the image, and
	// is nil if it interleaves convolution groups.
	bands *verticalBandLayout
}

// newInterleavedGroupLayout returns the interleaved channel order for numGroups
// convolution groups of groupChannels channels each, beginning with firstGroup.
// It interleaves the groups in bundles of groupsInterleavedPerVector. Each bundle begins
// at a multiple of align floats.
func newInterleavedGroupLayout(firstGroup, numGroups, groupChannels, groupsInterleavedPerVector, align int) interleavedLayout {
	y := interleavedLayout{firstChannel: firstGroup * groupChannels, numChannels: numGroups * groupChannels, floatsPerGroupBundle: split.EvenPartition(groupsInterleavedPerVector*groupChannels, align).NumParts * align}
	used := split.EvenPartition(numGroups, groupsInterleavedPerVector).NumParts * y.floatsPerGroupBundle
	y.floatsPerPixel = tensor.RoundUp16(used)
	y.pixelStride = y.floatsPerPixel | tensor.MaxVectorFloats
	y.channelByPosition = slices.Repeat([]int{-1}, y.floatsPerPixel)
	places := make([]int, y.numChannels)
	for c := range places {
		group := c / groupChannels
		places[c] = group/groupsInterleavedPerVector*y.floatsPerGroupBundle + c%groupChannels*groupsInterleavedPerVector + group%groupsInterleavedPerVector
		y.channelByPosition[places[c]] = c
	}
	y.isIdentity = used == y.numChannels && slices.IsSorted(places)
	y.interleave, y.deinterleave = newShuffle(y.channelByPosition, y.numChannels), newShuffle(places, y.floatsPerPixel)
	y.maxStagedFloats = max(targetStagingFloats, 4*y.numChannels)
	return y
}

// featureMapStrip returns the region of the feature maps that consists of the given range
// of pixels and the layout's range of channels.
func (cl *interleavedLayout) featureMapStrip(firstPixel, pixels int) strips.Strip {
	return strips.Strip{FirstPixel: firstPixel, NumPixels: pixels, FirstChannel: cl.firstChannel, NumChannels: cl.numChannels}
}

// targetStagingFloats is about how many floats pass through a thread's staging
// buffer at a time while channels are shuffled. So few floats stay in the L1
// cache.
const targetStagingFloats = 2 << 10

// pixelsPerStagingChunk returns how many pixels pass through the thread's
// staging buffer at a time. The result is a multiple of 4, because the shuffle
// kernel processes four pixels at a time.
func (cl *interleavedLayout) pixelsPerStagingChunk() int {
	return max(targetStagingFloats/cl.numChannels&^3, 4)
}

// stagingBufferFloats returns the size of a thread's staging buffer for channel
// shuffles, with one SIMD vector to spare. widestPass is the plan's pass with
// the most channels.
func stagingBufferFloats(widestPass *groupRangePass) int {
	return tensor.RoundUp16(max(widestPass.inLayout.maxStagedFloats, widestPass.outLayout.maxStagedFloats)) + tensor.MaxVectorFloats
}

// loadInterleaved copies a range of pixels from the input x to dst, and
// reorders their channels from NHWC order to the interleaved order.
func (cl *interleavedLayout) loadInterleaved(ts *threadState, dst []float32, x *strips.ConvInput, firstPixel, pixels int) {
	to := tensor.Maps{V: dst, Pitch: cl.pixelStride}
	switch wide := cl.numChannels >= tensor.MaxVectorFloats; {
	case wide && x.IsMaterialised():
		cl.interleave.run(&ts.shuffleArgs, to, x.FromPixel(firstPixel).ChannelWindow(cl.firstChannel), pixels)
	case wide && cl.isIdentity:
		x.LoadStrip(ts.thread, to, cl.featureMapStrip(firstPixel, pixels))
	default:
		buffer, chunk := tensor.Maps{V: ts.stagingBuffer, Pitch: cl.numChannels}, cl.pixelsPerStagingChunk()
		for i := 0; i < pixels; i += chunk {
			n := min(chunk, pixels-i)
			x.LoadStrip(ts.thread, buffer, cl.featureMapStrip(firstPixel+i, n))
			cl.interleave.run(&ts.shuffleArgs, to.FromPixel(i), buffer, n)
		}
	}
}

// storeDeinterleaved copies a range of pixels from src to the feature maps m,
// and reorders their channels from the interleaved order to NHWC order.
func (cl *interleavedLayout) storeDeinterleaved(ts *threadState, m tensor.Maps, src []float32, firstPixel, pixels int) {
	from, to := tensor.Maps{V: src, Pitch: cl.pixelStride}, m.FromPixel(firstPixel).ChannelWindow(cl.firstChannel)
	if cl.numChannels >= tensor.MaxVectorFloats {
		cl.deinterleave.run(&ts.shuffleArgs, to, from, pixels)
		return
	}
	buffer, chunk := tensor.Maps{V: ts.stagingBuffer, Pitch: cl.numChannels}, cl.pixelsPerStagingChunk()
	for i := 0; i < pixels; i += chunk {
		n := min(chunk, pixels-i)
		cl.deinterleave.run(&ts.shuffleArgs, buffer, from.FromPixel(i), n)
		elementwise.CopyMapsOnThread(ts.thread, n, cl.numChannels, buffer, to.FromPixel(i))
	}
}
