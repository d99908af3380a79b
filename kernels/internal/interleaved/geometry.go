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
	kernels       *gemm.IndirectKernels
	rows, columns spatialAxis
	// groupInChannels and groupOutChannels are the numbers of channels that the
	// pass reads and writes in one convolution group.
	groupInChannels, groupOutChannels int
	// inChannelWeightStride and outChannelWeightStride are the distances, in
	// floats, between the unpacked weights of successive input channels and
	// output channels.
	inChannelWeightStride, outChannelWeightStride int
	// groupsPerBundle is how many convolution groups are interleaved in each
	// SIMD vector. It is a power of two.
	groupsPerBundle int
}

// newForwardGeometry returns the geometry of the forward pass of s, which is
// the shape of a single group. The result does not interleave any groups yet.
func newForwardGeometry(s tensor.Conv) passGeometry {
	return passGeometry{
		kernels: gemm.ActiveIndirectKernels(), groupsPerBundle: 1,
		rows: forwardAxis(s.H, s.OutH(), s.KH, s.StrideH, s.PadH), columns: forwardAxis(s.W, s.OutW(), s.KW, s.StrideW, s.PadW),
		groupInChannels: s.C, groupOutChannels: s.O, inChannelWeightStride: s.KH * s.KW, outChannelWeightStride: s.C * s.KH * s.KW,
	}
}

// backwardData derives the geometry of the backward-data pass from d, the
// geometry of the forward pass. It exchanges the inputs and the outputs.
func (d passGeometry) backwardData() passGeometry {
	d.rows, d.columns = d.rows.backwardData(), d.columns.backwardData()
	d.groupInChannels, d.groupOutChannels = d.groupOutChannels, d.groupInChannels
	d.inChannelWeightStride, d.outChannelWeightStride = d.outChannelWeightStride, d.inChannelWeightStride
	return d
}

// withCheapestBundleSize returns a copy of d with the number of interleaved
// groups per SIMD vector that minimises the estimated time of one output pixel,
// for a layer with the given number of groups.
func (d passGeometry) withCheapestBundleSize(groups int) (best passGeometry) {
	lanes, minCost := d.kernels.Lanes, 0
	for q := 1; q <= lanes; q *= 2 {
		d.groupsPerBundle = q
		steps := func(channels int) int { return q * channels * min(q, split.EvenPartition(q*channels, lanes).NumParts) }
		products := d.rows.ceilDivOutStride(d.columns.ceilDivOutStride(d.weightsPerOutput())) * d.multiplyAddCost()
		shuffles := shuffleStepCost*(steps(d.groupInChannels)+steps(d.groupOutChannels))/lanes + shuffleStepCost*d.outputVectorsPerBundle()
		if cost := split.EvenPartition(groups, q).NumParts * (products + shuffles); q == 1 || cost < minCost {
			best, minCost = d, cost
		}
	}
	return best
}

// multiplyAddCost estimates the time of one step of k for one pixel of a bundle
// of interleaved groups, in eighths of a CPU cycle. It counts an FMA for each
// output vector, and a load of the input for each weight panel.
func (d *passGeometry) multiplyAddCost() int {
	return 4*d.outputVectorsPerBundle() + 3*split.EvenPartition(d.outputVectorsPerBundle(), d.kernels.MaxTileVectors).NumParts
}

// shuffleStepCost is the estimated time of one vector permutation in a channel
// shuffle, in eighths of a CPU cycle.
const shuffleStepCost = 12

// outputVectorsPerBundle returns how many SIMD vectors hold the output channels
// of one bundle of interleaved groups, at one pixel.
func (d *passGeometry) outputVectorsPerBundle() int {
	return split.EvenPartition(d.groupsPerBundle*d.groupOutChannels, d.kernels.Lanes).NumParts
}

// weightsPerOutput returns the number of weights of one output channel: the
// kernel's taps times the group's input channels.
func (d *passGeometry) weightsPerOutput() int {
	return d.rows.kernelSize * d.columns.kernelSize * d.groupInChannels
}

// packedWeightFloats returns the size of the packed weights of the given number
// of convolution groups, including the padding to whole SIMD vectors.
func (d *passGeometry) packedWeightFloats(groups int) int {
	return split.EvenPartition(groups, d.groupsPerBundle).NumParts * d.weightsPerOutput() * d.outputVectorsPerBundle() * d.kernels.Lanes
}

// A spatialAxis is the geometry of a convolution pass along the image's height
// or width. Its padded inputs are the input positions from the first to the
// last that any output reads. Those outside of the image are zeros.
type spatialAxis struct {
	inSize, outSize, kernelSize int
	// fullOutSize is the size of the whole output along this axis. If the image
	// is cut into vertical bands, outSize is the size of one band; otherwise
	// the two are equal.
	fullOutSize int
	// inStride is the layer's stride in the forward pass, and outStride is the
	// layer's stride in backward-data. The other of the two is 1.
	inStride, outStride int
	// firstTapOffset is the input position under the first kernel tap of output
	// 0. In the forward pass it is minus the padding. In backward-data, it must
	// still be divided by outStride.
	firstTapOffset int
	// firstPaddedInput is the first input position that any output reads, and
	// is negative in the padding. paddedInSize is the number of positions from
	// there to the last one that is read.
	firstPaddedInput, paddedInSize int
	// tapStep is the distance in the kernel between successive taps of one
	// stride phase: 1 in the forward pass, and minus the stride in
	// backward-data.
	tapStep int
	phases  []tensor.StridePhase
}

func forwardAxis(in, out, kernel, stride, pad int) spatialAxis {
	phases := []tensor.StridePhase{{NumInputPositions: out, FirstOutputPosition: -pad, NumTaps: kernel, LastTap: 0}}
	return spatialAxis{inSize: in, outSize: out, fullOutSize: out, kernelSize: kernel, inStride: stride, outStride: 1, firstTapOffset: -pad, tapStep: 1, phases: phases}.withPaddedInputRange()
}

// backwardData derives the axis of the backward-data pass from a, the axis of
// the forward pass.
func (a spatialAxis) backwardData() spatialAxis {
	return spatialAxis{
		inSize: a.outSize, outSize: a.inSize, fullOutSize: a.inSize, kernelSize: a.kernelSize, inStride: 1, outStride: a.inStride, firstTapOffset: 1 - a.firstTapOffset - a.kernelSize,
		tapStep: -a.inStride, phases: tensor.StridePhases(a.inSize, a.kernelSize, a.inStride, -a.firstTapOffset),
	}.withPaddedInputRange()
}

// splitIntoBands cuts the axis into numBands equally wide bands, and returns
// the axis of the first band. The width is a multiple of the output stride, so
// all bands have the same stride phases.
func (a spatialAxis) splitIntoBands(numBands int) spatialAxis {
	a.outSize, a.phases = split.EvenPartition(a.fullOutSize, numBands*a.outStride).NumParts*a.outStride, slices.Clone(a.phases)
	for i := range a.phases {
		a.phases[i].NumInputPositions = a.outSize / a.outStride
	}
	return a.withPaddedInputRange()
}

func (a spatialAxis) withPaddedInputRange() spatialAxis {
	a.firstPaddedInput = a.ceilDivOutStride(a.firstTapOffset)
	a.paddedInSize = max(a.inputEndOf(a.outSize-1), 1)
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

// firstInputOf and inputEndOf return the start and the exclusive end of the
// padded input positions that the output position out reads. All positions
// count continuously over the examples of the batch.
func (a *spatialAxis) firstInputOf(out int) int { return a.paddedInputIndex(out, 0) }
func (a *spatialAxis) inputEndOf(out int) int   { return a.paddedInputIndex(out, a.kernelSize) }

func (a *spatialAxis) paddedInputIndex(out, tap int) int {
	return out/a.outSize*a.paddedInSize + a.ceilDivOutStride(out%a.outSize*a.inStride+a.firstTapOffset+tap) - a.firstPaddedInput
}

// unpaddedInputEndOf returns the exclusive end of the image positions that the
// output position out reads. Unlike inputEndOf, it does not count the padding.
func (a *spatialAxis) unpaddedInputEndOf(out int) int {
	return out/a.outSize*a.inSize + min(max(a.inputEndOf(out%a.outSize)+a.firstPaddedInput, 0), a.inSize)
}

// maxInputsFor returns an upper bound on the number of padded input positions
// that the given number of consecutive outputs read. The outputs may span
// several examples.
func (a *spatialAxis) maxInputsFor(outputs int) int {
	examples := (outputs+a.outSize-2)/a.outSize + 1
	return min(a.ceilDivOutStride(outputs*a.inStride)+examples*(a.ceilDivOutStride(a.kernelSize)+1), examples*a.paddedInSize)
}

// coversAllOutputs reports whether a kernel tap reaches every output position
// along the axis. Backward-data leaves gaps if the stride is larger than the
// kernel.
func (a *spatialAxis) coversAllOutputs() bool { return len(a.phases) == min(a.outStride, a.outSize) }
