package interleaved

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// A slabPass holds the packed weights and offset tables of the forward or
// backward-data pass for one slab, which is a cache-sized range of the
// convolution's groups. In its GEMM, a tile's rows are output pixels, its
// columns are the output channels of one bundle of interleaved groups, and the
// sum runs over (kh, kw, c). Only packWeights modifies a slabPass.
type slabPass struct {
	*passGeometry
	inLayout, outLayout channelLayout
	numBundles          int
	// panels divides the output vectors of one bundle of groups into weight
	// panels, each as wide as a micro-kernel tile.
	panels split.Tiling
	phases []stridePhase
	// weightIndexByOutput maps each float of an interleaved output pixel to the
	// index of that output channel's first unpacked weight. −1 marks padding.
	weightIndexByOutput []int32
}

// A stridePhase is the output pixels of a pass that the same kernel taps reach,
// with the packed weights of these taps. Backward-data has one phase for each
// position modulo the stride. The forward pass has a single phase.
type stridePhase struct {
	rows, columns tensor.StridePhase
	kBlocks       []split.KBlock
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

func newPass(d *passGeometry, bundles int, in, out channelLayout) *slabPass {
	p := &slabPass{passGeometry: d, inLayout: in, outLayout: out, numBundles: bundles, panels: split.NewTiling(d.outputVectorsPerBundle(), d.kernels.MaxTileVectors)}
	for _, o := range p.outLayout.channelByPosition {
		if o >= 0 {
			o = (out.firstChannel+o-o%d.groupOutChannels)*d.weightsPerOutput() + o%d.groupOutChannels*d.outChannelWeightStride
		}
		p.weightIndexByOutput = append(p.weightIndexByOutput, int32(o))
	}
	for _, v := range d.rows.phases {
		for _, h := range d.columns.phases {
			p.phases = append(p.phases, p.newPhase(v, h))
		}
	}
	return p
}

func (p *slabPass) newPhase(rowPhase, columnPhase tensor.StridePhase) stridePhase {
	f := stridePhase{rows: rowPhase, columns: columnPhase, kBlocks: split.ConvKBlocks(rowPhase.NumTaps, columnPhase.NumTaps*p.groupInChannels)}
	for i := range rowPhase.NumTaps {
		for j := range columnPhase.NumTaps {
			tap := (rowPhase.LastTap+i*p.rows.tapStep)*p.columns.kernelSize + columnPhase.LastTap + j*p.columns.tapStep
			for c := range p.groupInChannels {
				f.inputByteOffsets = append(f.inputByteOffsets, uintptr(4*(i*p.paddedRowFloats()+j*p.inLayout.pitch+c*p.groupsPerBundle)))
				f.weightOffsets = append(f.weightOffsets, int32(tap+c*p.inChannelWeightStride))
			}
		}
	}
	f.packedWeights = floats.Aligned(p.numBundles * len(f.inputByteOffsets) * p.outLayout.bundleFloats)
	return f
}

// packWeights copies the weights of the pass's groups from w into the
// interleaved layout. The weights of the padding lanes stay zero.
func (p *slabPass) packWeights(w []float32) {
	for bundle := range p.numBundles {
		outputs := tensor.NthSlice(p.weightIndexByOutput, bundle, p.outLayout.bundleFloats)
		for i := range p.phases {
			f := &p.phases[i]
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

// targetBlockFloats is about how many floats of new inputs and of outputs a
// cache block of image rows has. The block stays in the L2 cache together with
// its interleaved copies, the weights, and the prefetched next block.
const targetBlockFloats = 24 << 10

// minBlockPixels is the fewest output pixels that a cache block should have in
// each stride phase, so that the weights are reused while they are in the L1
// cache.
const minBlockPixels = 32

// outputRowsPerBlock returns how many output rows a task computes at a time, so
// that their inputs and outputs fit the L2 cache.
func (p *slabPass) outputRowsPerBlock() int {
	row := p.paddedRowFloats()*p.rows.inStride/p.rows.outStride + p.columns.outSize*p.outLayout.pitch
	minRows := split.EvenPartition(minBlockPixels*len(p.phases), p.columns.outSize).NumParts
	return max(targetBlockFloats/row, min(minRows, 4*targetBlockFloats/row), p.rows.kernelSize/2/p.rows.inStride, 1)
}
