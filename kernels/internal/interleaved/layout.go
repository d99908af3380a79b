package interleaved

import (
	"slices"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A channelLayout is the interleaved order of a pixel's channels in a thread's
// scratch memory: [bundle][channel within a group][group within the bundle]. A
// bundle is the convolution groups that share SIMD vectors. The layout covers
// one slab, which is a cache-sized range of the groups. It is read-only once
// built.
type channelLayout struct {
	// firstChannel and numChannels are the range of the feature maps' channels
	// that this layout interleaves.
	firstChannel, numChannels int
	bundleFloats              int
	// floatsPerPixel is the size of one interleaved pixel. pitch is the stride
	// between such pixels, in floats. It is an odd number of cache lines, which
	// spreads the pixels over all cache sets.
	floatsPerPixel, pitch int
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
	bands *bandLayout
}

// newGroupLayout returns the interleaved channel order for numGroups
// convolution groups of groupChannels channels each, beginning with firstGroup.
// It interleaves the groups in bundles of groupsPerBundle. Each bundle begins
// at a multiple of align floats.
func newGroupLayout(firstGroup, numGroups, groupChannels, groupsPerBundle, align int) channelLayout {
	y := channelLayout{firstChannel: firstGroup * groupChannels, numChannels: numGroups * groupChannels, bundleFloats: split.EvenPartition(groupsPerBundle*groupChannels, align).NumParts * align}
	used := split.EvenPartition(numGroups, groupsPerBundle).NumParts * y.bundleFloats
	y.floatsPerPixel = tensor.RoundUp16(used)
	y.pitch = y.floatsPerPixel | tensor.MaxVectorFloats
	y.channelByPosition = slices.Repeat([]int{-1}, y.floatsPerPixel)
	places := make([]int, y.numChannels)
	for c := range places {
		group := c / groupChannels
		places[c] = group/groupsPerBundle*y.bundleFloats + c%groupChannels*groupsPerBundle + group%groupsPerBundle
		y.channelByPosition[places[c]] = c
	}
	y.isIdentity = used == y.numChannels && slices.IsSorted(places)
	y.interleave, y.deinterleave = newShuffle(y.channelByPosition, y.numChannels), newShuffle(places, y.floatsPerPixel)
	y.maxStagedFloats = max(targetStagingFloats, 4*y.numChannels)
	return y
}

// strip returns the region of the feature maps that consists of the given range
// of pixels and the layout's range of channels.
func (cl *channelLayout) strip(firstPixel, pixels int) strips.Strip {
	return strips.Strip{FirstPixel: firstPixel, NumPixels: pixels, FirstChannel: cl.firstChannel, NumChannels: cl.numChannels}
}

// targetStagingFloats is about how many floats pass through a thread's staging
// buffer at a time while channels are shuffled. So few floats stay in the L1
// cache.
const targetStagingFloats = 2 << 10

// pixelsPerStagingChunk returns how many pixels pass through the thread's
// staging buffer at a time. The result is a multiple of 4, because the shuffle
// kernel processes four pixels at a time.
func (cl *channelLayout) pixelsPerStagingChunk() int {
	return max(targetStagingFloats/cl.numChannels&^3, 4)
}

// stagingBufferFloats returns the size of a thread's staging buffer for channel
// shuffles, with one SIMD vector to spare. widestPass is the plan's pass with
// the most channels.
func stagingBufferFloats(widestPass *slabPass) int {
	return tensor.RoundUp16(max(widestPass.inLayout.maxStagedFloats, widestPass.outLayout.maxStagedFloats)) + tensor.MaxVectorFloats
}

// loadInterleaved copies a range of pixels from the input x to dst, and
// reorders their channels from NHWC order to the interleaved order.
func (cl *channelLayout) loadInterleaved(ts *threadState, dst []float32, x *strips.Input, firstPixel, pixels int) {
	to := tensor.Maps{V: dst, Pitch: cl.pitch}
	switch wide := cl.numChannels >= tensor.MaxVectorFloats; {
	case wide && x.IsMaterialised():
		cl.interleave.run(&ts.shuffleArgs, to, x.FromPixel(firstPixel).ChannelWindow(cl.firstChannel), pixels)
	case wide && cl.isIdentity:
		x.LoadStrip(ts.thread, to, cl.strip(firstPixel, pixels))
	default:
		buffer, chunk := tensor.Maps{V: ts.stagingBuffer, Pitch: cl.numChannels}, cl.pixelsPerStagingChunk()
		for i := 0; i < pixels; i += chunk {
			n := min(chunk, pixels-i)
			x.LoadStrip(ts.thread, buffer, cl.strip(firstPixel+i, n))
			cl.interleave.run(&ts.shuffleArgs, to.FromPixel(i), buffer, n)
		}
	}
}

// storeDeinterleaved copies a range of pixels from src to the feature maps m,
// and reorders their channels from the interleaved order to NHWC order.
func (cl *channelLayout) storeDeinterleaved(ts *threadState, m tensor.Maps, src []float32, firstPixel, pixels int) {
	from, to := tensor.Maps{V: src, Pitch: cl.pitch}, m.FromPixel(firstPixel).ChannelWindow(cl.firstChannel)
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
