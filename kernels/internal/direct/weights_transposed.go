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

// chooseTransposedKernels returns the micro-kernels for computing the last
// panel of the weight block b with rows and columns exchanged. It returns nil
// if transposing that panel would not be faster.
func (g *weightGradient) chooseTransposedKernels(b *weightBlock) *gemm.Kernels {
	s, cuts, outputs := &g.shape, g.call.cuts, (b.outChannels-1)%g.gemm.TileWidth+1
	fewerSums := outputs*tensor.RoundUp16(b.kernelRowWeights) < tensor.RoundUp16(outputs)*b.kernelRowWeights
	if !fewerSums || s.KH*s.KW == 1 || cuts[len(cuts)-1]*s.OutH()*s.OutW() < minPixelsForTransposedTiles {
		return nil
	}
	if k := gemm.Active().WithBestTileShape(outputs, b.kernelRowWeights); 8*k.QuarterCyclesPerKStep(outputs, b.kernelRowWeights) < 7*g.gemm.QuarterCyclesPerKStep(b.kernelRowWeights, outputs) {
		return k
	}
	return nil
}

// isPanelTransposed reports whether the weight gradient's panel at the output
// channel firstOutput is computed with rows and columns exchanged. Only a
// block's last panel can be.
func (g *weightGradient) isPanelTransposed(b *weightBlock, firstOutput int) bool {
	return b.transposedKernels != nil && firstOutput+g.gemm.TileWidth >= b.outChannels
}

// accumulateTransposedPanel adds one K block to the weight gradients of the
// block's last panel, with the GEMM operands exchanged. On entry, the thread's
// tile has the strides of x for A, and the address and strides of gy for B.
func (g *weightGradient) accumulateTransposedPanel(b *weightBlock, firstOutput, firstRow, rows int, x kBlockInputs) {
	t, k, outputs, pitch := &b.threadState.tile, b.transposedKernels, b.outChannels-firstOutput, tensor.RoundUp16(b.kernelRowWeights)
	gy, tiles := t.B, split.NewTiling(outputs, k.TileHeight)
	t.AKStride, t.BKStride = t.BKStride, t.AKStride
	t.ASegmentSkipBytes, t.BSegmentSkipBytes = 0, t.ASegmentSkipBytes
	t.ARowStride, t.CRowStride, t.AddendRowStride = 4, uintptr(4*pitch), uintptr(4*pitch)
	for row := range rows {
		sums := b.gradientSums[firstOutput*b.kernelRows*b.kernelRowWeights+(firstRow+row)*outputs*pitch:]
		for column := 0; column < b.kernelRowWeights; column += k.TileWidth {
			t.B = unsafe.Add(x.base, 4*(row*x.kernelRowStride+column))
			f := &k.TileColumnMajorA[gemm.PanelWidth(b.kernelRowWeights-column, k.TileWidth)/16]
			for i := 0; i < tiles.NumTiles; {
				r, n := tiles.Tile(i)
				t.A = unsafe.Add(gy, 4*r)
				i += g.accumulateTiles(b, f[n], tiles.NumSameLengthTiles(i), &sums[r*pitch+column])
			}
		}
	}
	t.BSegmentSkipBytes = 0
}

// writeTransposedPanel copies the gradient sums of the block's transposed last
// panel to gw, in PyTorch's layout. gw begins at the panel's first weight.
func (g *weightGradient) writeTransposedPanel(b *weightBlock, firstOutput int, gw []float32) {
	s, sums := &g.shape, b.gradientSums[firstOutput*b.kernelRows*b.kernelRowWeights:]
	for row := range b.kernelRows {
		for output := range b.outChannels - firstOutput {
			for column := range s.KW {
				to := gw[(output*s.C*s.KH+row)*s.KW+column:]
				for c, sum := range tensor.NthSlice(sums, column, b.inChannels) {
					to[c*s.KH*s.KW] = sum
				}
			}
			sums = sums[tensor.RoundUp16(b.kernelRowWeights):]
		}
	}
}
