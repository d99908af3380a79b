package interleaved

import (
	"slices"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A passGeometry is the shape of the forward or the backward-data pass of one
// convolution group. It also says how many groups are interleaved in each SIMD
// vector.
type passGeometry struct {
	microKernels                 *gemm.IndirectKernels
	verticalAxis, horizontalAxis spatialAxis
	// groupInChannels and groupOutChannels are the numbers of channels that the
	// pass reads and writes in one convolution group.
	groupInChannels, groupOutChannels int
	// inChannelWeightStride and outChannelWeightStride are the distances, in
	// floats, between the unpacked weights of successive input channels and
	// output channels.
	inChannelWeightStride, outChannelWeightStride int
	// groupsInterleavedPerVector is how many convolution groups are interleaved in each
	// SIMD vector. It is a power of two.
	groupsInterleavedPerVector int
}

// newForwardGeometry returns the geometry of the forward pass of s, which is
// the shape of a single group. The result does not interleave any groups yet.
func newForwardGeometry(s tensor.Conv) passGeometry {
	return passGeometry{
		microKernels: gemm.ActiveIndirectKernels(), groupsInterleavedPerVector: 1,
		verticalAxis: forwardAxis(s.H, s.OutH(), s.KH, s.StrideH, s.PadH), horizontalAxis: forwardAxis(s.W, s.OutW(), s.KW, s.StrideW, s.PadW),
		groupInChannels: s.C, groupOutChannels: s.O, inChannelWeightStride: s.KH * s.KW, outChannelWeightStride: s.C * s.KH * s.KW,
	}
}

// toBackwardData derives the geometry of the backward-data pass from d, the
// geometry of the forward pass. It exchanges the inputs and the outputs.
func (d passGeometry) toBackwardData() passGeometry {
	d.verticalAxis, d.horizontalAxis = d.verticalAxis.toBackwardData(), d.horizontalAxis.toBackwardData()
	d.groupInChannels, d.groupOutChannels = d.groupOutChannels, d.groupInChannels
	d.inChannelWeightStride, d.outChannelWeightStride = d.outChannelWeightStride, d.inChannelWeightStride
	return d
}

// withCheapestInterleaveFactor returns a copy of d with the number of interleaved
// groups per SIMD vector that minimises the estimated time of one output pixel,
// for a layer with the given number of groups.
func (d passGeometry) withCheapestInterleaveFactor(groups int) (best passGeometry) {
	lanes, minCost := d.microKernels.Lanes, 0
	for q := 1; q <= lanes; q *= 2 {
		d.groupsInterleavedPerVector = q
		steps := func(channels int) int { return q * channels * min(q, split.EvenPartition(q*channels, lanes).NumParts) }
		products := d.verticalAxis.ceilDivOutStride(d.horizontalAxis.ceilDivOutStride(d.weightsPerOutChannel())) * d.costPerPixelPerKStep()
		shuffles := shuffleStepCost*(steps(d.groupInChannels)+steps(d.groupOutChannels))/lanes + shuffleStepCost*d.outputVectorsPerGroupBundle()
		if cost := split.EvenPartition(groups, q).NumParts * (products + shuffles); q == 1 || cost < minCost {
			best, minCost = d, cost
		}
	}
	return best
}

// costPerPixelPerKStep estimates the time of one step of k for one pixel of a bundle
// of interleaved groups, in eighths of a CPU cycle. It counts an FMA for each
// output vector, and a load of the input for each weight panel.
func (d *passGeometry) costPerPixelPerKStep() int {
	return 4*d.outputVectorsPerGroupBundle() + 3*split.EvenPartition(d.outputVectorsPerGroupBundle(), d.microKernels.MaxTileVectors).NumParts
}

// shuffleStepCost is the estimated time of one vector permutation in a channel
// shuffle, in eighths of a CPU cycle.
const shuffleStepCost = 12

// outputVectorsPerGroupBundle returns how many SIMD vectors hold the output channels
// of one bundle of interleaved groups, at one pixel.
func (d *passGeometry) outputVectorsPerGroupBundle() int {
	return split.EvenPartition(d.groupsInterleavedPerVector*d.groupOutChannels, d.microKernels.Lanes).NumParts
}

// weightsPerOutChannel returns the number of weights of one output channel: the
// kernel's taps times the group's input channels.
func (d *passGeometry) weightsPerOutChannel() int {
	return d.verticalAxis.kernelSize * d.horizontalAxis.kernelSize * d.groupInChannels
}

// packedWeightFloats returns the size of the packed weights of the given number
// of convolution groups, including the padding to whole SIMD vectors.
func (d *passGeometry) packedWeightFloats(groups int) int {
	return split.EvenPartition(groups, d.groupsInterleavedPerVector).NumParts * d.weightsPerOutChannel() * d.outputVectorsPerGroupBundle() * d.microKernels.Lanes
}

// A spatialAxis is the geometry of a convolution pass along the image's height
// or width. Its padded inputs are the input positions from the first to the
// last that any output reads. Those outside of the image are zeros.
type spatialAxis struct {
	inSize, outSize, kernelSize int
	// outSizeAcrossAllBands is the size of the whole output along this axis. If the image
	// is cut into vertical bands, outSize is the size of one band; otherwise
	// the two are equal.
	outSizeAcrossAllBands int
	// inStride is the layer's stride in the forward pass, and outStride is the
	// layer's stride in backward-data. The other of the two is 1.
	inStride, outStride int
	// firstTapInputOffset is the input position under the first kernel tap of output
	// 0. In the forward pass it is minus the padding. In backward-data, it must
	// still be divided by outStride.
	firstTapInputOffset int
	// firstPaddedInput is the first input position that any output reads, and
	// is negative in the padding. paddedInSize is the number of positions from
	// there to the last one that is read.
	firstPaddedInput, paddedInSize int
	// phaseTapStep is the distance in the kernel between successive taps of one
	// stride phase: 1 in the forward pass, and minus the stride in
	// backward-data.
	phaseTapStep int
	stridePhases []tensor.BackwardDataStridePhase
}

func forwardAxis(in, out, kernel, stride, pad int) spatialAxis {
	phases := []tensor.BackwardDataStridePhase{{NumInputPositions: out, FirstOutputPosition: -pad, NumTaps: kernel, LastTap: 0}}
	return spatialAxis{inSize: in, outSize: out, outSizeAcrossAllBands: out, kernelSize: kernel, inStride: stride, outStride: 1, firstTapInputOffset: -pad, phaseTapStep: 1, stridePhases: phases}.withPaddedInputRange()
}

// toBackwardData derives the axis of the backward-data pass from a, the axis of
// the forward pass.
func (a spatialAxis) toBackwardData() spatialAxis {
	return spatialAxis{
		inSize: a.outSize, outSize: a.inSize, outSizeAcrossAllBands: a.inSize, kernelSize: a.kernelSize, inStride: 1, outStride: a.inStride, firstTapInputOffset: 1 - a.firstTapInputOffset - a.kernelSize,
		phaseTapStep: -a.inStride, stridePhases: tensor.BackwardDataStridePhases(a.inSize, a.kernelSize, a.inStride, -a.firstTapInputOffset),
	}.withPaddedInputRange()
}

// firstBandAxis cuts the axis into numBands equally wide bands, and returns
// the axis of the first band. The width is a multiple of the output stride, so
// all bands have the same stride phases.
func (a spatialAxis) firstBandAxis(numBands int) spatialAxis {
	a.outSize, a.stridePhases = split.EvenPartition(a.outSizeAcrossAllBands, numBands*a.outStride).NumParts*a.outStride, slices.Clone(a.stridePhases)
	for i := range a.stridePhases {
		a.stridePhases[i].NumInputPositions = a.outSize / a.outStride
	}
	return a.withPaddedInputRange()
}

func (a spatialAxis) withPaddedInputRange() spatialAxis {
	a.firstPaddedInput = a.ceilDivOutStride(a.firstTapInputOffset)
	a.paddedInSize = max(a.paddedInputEndOf(a.outSize-1), 1)
	return a
}

// ceilDivOutStride returns n divided by outStride, rounded up. n may be
// negative.
func (a *spatialAxis) ceilDivOutStride(n int) int {
	if n > 0 {
		n += a.outStride - 1
	}
	return n / a.outStride
}

// firstPaddedInputOf and paddedInputEndOf return the start and the exclusive end of the
// padded input positions that the output position out reads. All positions
// count continuously over the examples of the batch.
func (a *spatialAxis) firstPaddedInputOf(out int) int { return a.paddedInputIndex(out, 0) }

func (a *spatialAxis) paddedInputEndOf(out int) int { return a.paddedInputIndex(out, a.kernelSize) }

func (a *spatialAxis) paddedInputIndex(out, tap int) int {
	return out/a.outSize*a.paddedInSize + a.ceilDivOutStride(out%a.outSize*a.inStride+a.firstTapInputOffset+tap) - a.firstPaddedInput
}

// unpaddedInputEndOf returns the exclusive end of the image positions that the
// output position out reads. Unlike paddedInputEndOf, it does not count the padding.
func (a *spatialAxis) unpaddedInputEndOf(out int) int {
	return out/a.outSize*a.inSize + min(max(a.paddedInputEndOf(out%a.outSize)+a.firstPaddedInput, 0), a.inSize)
}

// maxInputsFor returns an upper bound on the number of padded input positions
// that the given number of consecutive outputs read. The outputs may span
// several examples.
func (a *spatialAxis) maxInputsFor(outputs int) int {
	examples := (outputs+a.outSize-2)/a.outSize + 1
	return min(a.ceilDivOutStride(outputs*a.inStride)+examples*(a.ceilDivOutStride(a.kernelSize)+1), examples*a.paddedInSize)
}

// tapsReachAllOutputs reports whether a kernel tap reaches every output position
// along the axis. Backward-data leaves gaps if the stride is larger than the
// kernel.
func (a *spatialAxis) tapsReachAllOutputs() bool {
	return len(a.stridePhases) == min(a.outStride, a.outSize)
}
