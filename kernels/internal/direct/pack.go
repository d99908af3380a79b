package direct

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Pack copies the weights w into panels, which are the matrix B of the GEMM. If
// a weight is not finite, it disables the skipping of zero inputs and of
// padding, because 0·∞ is NaN.
func (c *Correlation) Pack(p *threads.Pool, w []float32) {
	if c.gemmKernels.IsInt16 {
		c.kBlocks = append(c.kBlocks[:0], split.ConvKBlock{NumKernelRows: 1, ProductsPerRow: integer.NumInt16Pairs(c.reductionLength())})
		p.Reserve(c.gemmKernels.TileWidth * c.reductionLength())
	} else if c.kBlocks == nil {
		c.kBlocks = split.ConvKBlocks(c.kh, c.kw*c.inChannels)
	}
	c.packedWeights = floats.GrownAligned(c.packedWeights, gemm.PaddedColumns(c.outChannels, c.gemmKernels.TileWidth)*c.packedFloatsPerOutChannel())
	p.Reserve(c.transposeScratchFloats())
	c.unpackedWeights = w
	c.canSkipZeroInputs, c.skipsPadding = c.supportsSparseKernels(), c.paddingWorthSkipping && !c.gemmKernels.IsInt16 && c.gemmKernels.FindNonFinite != nil
	p.Run((c.outChannels+c.gemmKernels.TileWidth-1)/c.gemmKernels.TileWidth, (*packWeightsJob)(c))
	c.unpackedWeights = nil
	for i := range p.Threads() {
		ts := threadStates.Of(p.Thread(i))
		if ts.sawNonFiniteWeight {
			c.canSkipZeroInputs, c.skipsPadding, ts.sawNonFiniteWeight = false, false, false
		}
	}
}

// A packWeightsJob is the thread pool job that packs a convolution's weights.
// Each task packs one GEMM panel.
type packWeightsJob Correlation

func (j *packWeightsJob) Do(th *threads.Thread, task int) {
	c, ts := (*Correlation)(j), threadStateOf(th)
	o := task * c.gemmKernels.TileWidth
	width := gemm.PanelWidth(c.outChannels-o, c.gemmKernels.TileWidth)
	panel := c.packedWeights[o*c.packedFloatsPerOutChannel():][:width*c.packedFloatsPerOutChannel()]
	if c.gemmKernels.IsInt16 {
		c.packQuantisedPanel(th, panel, o, width)
		return
	}
	c.packPanel(th, panel, o, width)
	if c.canSkipZeroInputs || c.skipsPadding {
		ts.sawNonFiniteWeight = ts.sawNonFiniteWeight || !c.gemmKernels.AllFinite(ts.thread, unsafe.Pointer(&panel[0]), len(panel))
	}
}

func (c *Correlation) packPanel(th *threads.Thread, panel []float32, panelFirstChannel, width int) {
	w := c.unpackedWeights
	present := min(width, c.outChannels-panelFirstChannel)
	if c.kh*c.kw == 1 && c.weightStrides.inChannel == 1 {
		if present < width {
			clear(panel)
		}
		c.gemmKernels.TransposeTo(th, present, c.inChannels, w[panelFirstChannel*c.weightStrides.outChannel:], c.weightStrides.outChannel, panel, width)
		return
	}
	if c.kh*c.kw == 1 && c.weightStrides.outChannel == 1 { // the backward-data pass of a 1×1 convolution
		c.gemmKernels.PackPixelsIntoPanel(th, panel, tensor.Maps{V: w[panelFirstChannel:], Pitch: c.weightStrides.inChannel}, c.inChannels, present, width)
		return
	}
	if c.hasContiguousWeights() {
		c.packPanelByTransposing(th, panel, panelFirstChannel, width)
		return
	}
	for channel := range c.inChannels {
		for row := range c.kh {
			from := c.weightStrides.baseOffset + panelFirstChannel*c.weightStrides.outChannel + row*c.weightStrides.kernelRow + channel*c.weightStrides.inChannel
			for column := range c.kw {
				dst := tensor.NthSlice(panel, (row*c.kw+column)*c.inChannels+channel, width)
				tensor.PackPaddedRow(dst, w[from+column*c.weightStrides.kernelColumn:], present, c.weightStrides.outChannel)
			}
		}
	}
}

// hasContiguousWeights reports whether the unpacked weights of each output
// channel are contiguous, in the order [input channel][kh][kw], as in the
// forward pass.
func (c *Correlation) hasContiguousWeights() bool {
	return c.weightStrides.inChannel == c.kh*c.kw && c.weightStrides.kernelColumn == 1
}

// transposeScratchFloats returns how many floats of scratch memory
// packPanelByTransposing needs.
func (c *Correlation) transposeScratchFloats() int {
	return min(c.inChannels, 16) * c.kh * c.kw * c.gemmKernels.TileWidth
}

// packPanelByTransposing packs one GEMM panel from weights that are contiguous
// for each output channel. It transposes the weights of 16 input channels at a
// time.
func (c *Correlation) packPanelByTransposing(th *threads.Thread, panel []float32, panelFirstChannel, width int) {
	taps, temp, present := c.kh*c.kw, th.Space(c.transposeScratchFloats()), min(width, c.outChannels-panelFirstChannel)
	if present < width {
		clear(temp)
	}
	for channel := 0; channel < c.inChannels; channel += 16 {
		n := min(16, c.inChannels-channel)
		c.gemmKernels.TransposeTo(th, present, n*taps, c.unpackedWeights[panelFirstChannel*c.weightStrides.outChannel+channel*taps:], c.weightStrides.outChannel, temp, width)
		c.gemmKernels.PackPanels(th, gemm.PanelGather{
			Src: unsafe.Pointer(&temp[0]), SrcRowStride: uintptr(4 * taps * width),
			Dst: unsafe.Pointer(&panel[channel*width]), DstPanelStride: uintptr(4 * c.inChannels * width),
			NumRows: uintptr(n), NumPanels: uintptr(taps), PanelColumnsDiv16: uintptr(width / 16),
		})
	}
}
