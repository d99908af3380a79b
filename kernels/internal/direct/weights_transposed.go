package direct

import (
	"unsafe"

	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// If the output channels in a weight block's last panel fill SIMD vectors
// badly, that panel's GEMM is transposed. The rows of its tiles are then output
// channels, and the columns are the weights (kw, c) of one kernel row. The
// gradient sums stay in the panel's memory, in the layout [kernel row][output
// channel][kw][c].

// minPixelsForTransposedTiles is the fewest output pixels in a call at which
// the last panel of the weight gradient may be computed transposed. Transposed
// sums are written with scalar stores, and with fewer pixels that costs more
// than the fuller SIMD vectors save.
const minPixelsForTransposedTiles = 256

// chooseTransposedMicroKernels returns the micro-kernels for computing the last
// panel of the weight block b with rows and columns exchanged. It returns nil
// if transposing that panel would not be faster.
func (g *weightGradientPass) chooseTransposedMicroKernels(b *weightGradientBlock) *gemm.Kernels {
	s, cuts, outputs := &g.shape, g.currentCall.microBatchBounds, (b.numOutChannels-1)%g.gemmKernels.TileWidth+1
	fewerSums := outputs*tensor.RoundUp16(b.numWeightsPerKernelRow) < tensor.RoundUp16(outputs)*b.numWeightsPerKernelRow
	if !fewerSums || s.KH*s.KW == 1 || cuts[len(cuts)-1]*s.OutH()*s.OutW() < minPixelsForTransposedTiles {
		return nil
	}
	if k := gemm.Active().WithBestTileShape(outputs, b.numWeightsPerKernelRow); 8*k.QuarterCyclesPerKStep(outputs, b.numWeightsPerKernelRow) < 7*g.gemmKernels.QuarterCyclesPerKStep(b.numWeightsPerKernelRow, outputs) {
		return k
	}
	return nil
}

// isPanelTransposed reports whether the weight gradient's panel at the output
// channel panelFirstChannel is computed with rows and columns exchanged. Only a
// block's last panel can be.
func (g *weightGradientPass) isPanelTransposed(b *weightGradientBlock, panelFirstChannel int) bool {
	return b.transposedPanelMicroKernels != nil && panelFirstChannel+g.gemmKernels.TileWidth >= b.numOutChannels
}

// accumulateTransposedPanel adds one K block to the weight gradients of the
// block's last panel, with the GEMM operands exchanged. On entry, the thread's
// microKernelArgs has the strides of x for A, and the address and strides of gy for B.
func (g *weightGradientPass) accumulateTransposedPanel(b *weightGradientBlock, panelFirstChannel, firstRow, rows int, x kBlockInputs) {
	t, k, outputs, pitch := &b.threadState.microKernelArgs, b.transposedPanelMicroKernels, b.numOutChannels-panelFirstChannel, tensor.RoundUp16(b.numWeightsPerKernelRow)
	gy, tiles := t.B, split.NewLongTilesFirstTiling(outputs, k.TileHeight)
	t.AKStride, t.BKStride = t.BKStride, t.AKStride
	t.ASegmentSkipBytes, t.BSegmentSkipBytes = 0, t.ASegmentSkipBytes
	t.ARowStride, t.CRowStride, t.AddendRowStride = 4, uintptr(4*pitch), uintptr(4*pitch)
	for row := range rows {
		sums := b.gradientSums[panelFirstChannel*b.numKernelRows*b.numWeightsPerKernelRow+(firstRow+row)*outputs*pitch:]
		for column := 0; column < b.numWeightsPerKernelRow; column += k.TileWidth {
			t.B = unsafe.Add(x.base, 4*(row*x.kernelRowStride+column))
			f := &k.TileColumnMajorA[gemm.PanelWidth(b.numWeightsPerKernelRow-column, k.TileWidth)/16]
			for i := 0; i < tiles.NumTiles; {
				r, n := tiles.Tile(i)
				t.A = unsafe.Add(gy, 4*r)
				i += g.accumulateTiles(b, f[n], tiles.NumSameLengthTilesFrom(i), &sums[r*pitch+column])
			}
		}
	}
	t.BSegmentSkipBytes = 0
}

// writeTransposedPanel copies the gradient sums of the block's transposed last
// panel to gw, in PyTorch's layout. gw begins at the panel's first weight.
func (g *weightGradientPass) writeTransposedPanel(b *weightGradientBlock, panelFirstChannel int, gw []float32) {
	s, sums := &g.shape, b.gradientSums[panelFirstChannel*b.numKernelRows*b.numWeightsPerKernelRow:]
	for row := range b.numKernelRows {
		for output := range b.numOutChannels - panelFirstChannel {
			for column := range s.KW {
				to := gw[(output*s.C*s.KH+row)*s.KW+column:]
				for c, sum := range tensor.NthSlice(sums, column, b.numInChannels) {
					to[c*s.KH*s.KW] = sum
				}
			}
			sums = sums[tensor.RoundUp16(b.numWeightsPerKernelRow):]
		}
	}
}
