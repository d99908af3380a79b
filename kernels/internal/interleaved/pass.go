package interleaved

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A groupRangePass holds the packed weights and offset tables of the forward or
// backward-data pass for one group range, which is a cache-sized range of the
// convolution's groups. In its GEMM, a tile's rows are output pixels, its
// columns are the output channels of one bundle of interleaved groups, and the
// sum runs over (kh, kw, c). Only packWeights modifies a groupRangePass.
type groupRangePass struct {
	*passGeometry
	inLayout, outLayout interleavedLayout
	numGroupBundles     int
	// weightPanelTiling divides the output vectors of one bundle of groups into weight
	// panels, each as wide as a micro-kernel tile.
	weightPanelTiling split.LongTilesFirstTiling
	stridePhases      []stridePhase
	// firstWeightIndexByOutputLane maps each float of an interleaved output pixel to the
	// index of that output channel's first unpacked weight. −1 marks padding.
	firstWeightIndexByOutputLane []int32
}

// A stridePhase is the output pixels of a pass that the same kernel taps reach,
// with the packed weights of these taps. Backward-data has one phase for each
// position modulo the stride. The forward pass has a single phase.
type stridePhase struct {
	rowPhase, columnPhase tensor.BackwardDataStridePhase
	kBlocks               []split.ConvKBlock
	// inputByteOffsets holds, for each step of the GEMM's k, the offset of its
	// input from an output pixel's first input.
	inputByteOffsets []uintptr
	// weightOffsets holds, for each step of the GEMM's k, the offset in floats
	// of its unpacked weight from an output channel's first weight.
	weightOffsets []int32
	// packedWeights is the GEMM's matrix B, in the layout [bundle of
	// groups][k][interleaved output channel].
	packedWeights []float32
}

func newGroupRangePass(geometry *passGeometry, numGroupBundles int, in, out interleavedLayout) *groupRangePass {
	p := &groupRangePass{passGeometry: geometry, inLayout: in, outLayout: out, numGroupBundles: numGroupBundles, weightPanelTiling: split.NewLongTilesFirstTiling(geometry.outputVectorsPerGroupBundle(), geometry.microKernels.MaxTileVectors)}
	for _, o := range p.outLayout.channelByPosition {
		if o >= 0 {
			o = (out.firstChannel+o-o%geometry.groupOutChannels)*geometry.weightsPerOutChannel() + o%geometry.groupOutChannels*geometry.outChannelWeightStride
		}
		p.firstWeightIndexByOutputLane = append(p.firstWeightIndexByOutputLane, int32(o))
	}
	for _, v := range geometry.verticalAxis.stridePhases {
		for _, h := range geometry.horizontalAxis.stridePhases {
			p.stridePhases = append(p.stridePhases, p.newPhase(v, h))
		}
	}
	return p
}

func (p *groupRangePass) newPhase(rowPhase, columnPhase tensor.BackwardDataStridePhase) stridePhase {
	f := stridePhase{rowPhase: rowPhase, columnPhase: columnPhase, kBlocks: split.ConvKBlocks(rowPhase.NumTaps, columnPhase.NumTaps*p.groupInChannels)}
	for i := range rowPhase.NumTaps {
		for j := range columnPhase.NumTaps {
			tap := (rowPhase.LastTap+i*p.verticalAxis.phaseTapStep)*p.horizontalAxis.kernelSize + columnPhase.LastTap + j*p.horizontalAxis.phaseTapStep
			for c := range p.groupInChannels {
				f.inputByteOffsets = append(f.inputByteOffsets, uintptr(4*(i*p.paddedRowFloats()+j*p.inLayout.pixelStride+c*p.groupsInterleavedPerVector)))
				f.weightOffsets = append(f.weightOffsets, int32(tap+c*p.inChannelWeightStride))
			}
		}
	}
	f.packedWeights = floats.Aligned(p.numGroupBundles * len(f.inputByteOffsets) * p.outLayout.floatsPerGroupBundle)
	return f
}

// packWeights copies the weights of the pass's groups from w into the
// interleaved layout. The weights of the padding lanes stay zero.
func (p *groupRangePass) packWeights(w []float32) {
	for bundle := range p.numGroupBundles {
		outputs := tensor.NthSlice(p.firstWeightIndexByOutputLane, bundle, p.outLayout.floatsPerGroupBundle)
		for i := range p.stridePhases {
			f := &p.stridePhases[i]
			for k, offset := range f.weightOffsets {
				gather(tensor.NthSlice(f.packedWeights, bundle*len(f.weightOffsets)+k, len(outputs)), w[offset:], outputs)
			}
		}
	}
}

// gather sets dst[i] = src[indices[i]] for each index that is not negative.
func gather(dst, src []float32, indices []int32) {
	dst = dst[:len(indices)]
	for i, at := range indices {
		if uint(at) < uint(len(src)) {
			dst[i] = src[at]
		}
	}
}

// targetRowBlockFloats is about how many floats of new inputs and of outputs a
// cache block of image rows has. The block stays in the L2 cache together with
// its interleaved copies, the weights, and the prefetched next block.
const targetRowBlockFloats = 24 << 10

// minPixelsPerRowBlock is the fewest output pixels that a cache block should have in
// each stride phase, so that the weights are reused while they are in the L1
// cache.
const minPixelsPerRowBlock = 32

// outputRowsPerBlock returns how many output rows a task computes at a time, so
// that their inputs and outputs fit the L2 cache.
func (p *groupRangePass) outputRowsPerBlock() int {
	row := p.paddedRowFloats()*p.verticalAxis.inStride/p.verticalAxis.outStride + p.horizontalAxis.outSize*p.outLayout.pixelStride
	minRows := split.EvenPartition(minPixelsPerRowBlock*len(p.stridePhases), p.horizontalAxis.outSize).NumParts
	return max(targetRowBlockFloats/row, min(minRows, 4*targetRowBlockFloats/row), p.verticalAxis.kernelSize/2/p.verticalAxis.inStride, 1)
}
