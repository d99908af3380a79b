package winograd

import (
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/tensor"
)

// This file quantises the GEMM operands of the Winograd passes that multiply
// 16-bit integers. The Winograd transforms stay in float32.
//
// Each vector of a dot product gets its own scale, and all its elements lie at
// one of the 36 points. In the forward pass and in backward-data, a vector is
// all channels of one tile, or all weights of one output channel. In
// backward-weights, a vector is one channel over the tiles of one K block.

// minTilesToQuantiseWeightGrad is the fewest Winograd tiles per example at which the
// weight gradient is computed in 16-bit integers. A micro-batch can be a single
// example, and sums over fewer tiles are too short to repay their quantisation.
const minTilesToQuantiseWeightGrad = 9

// packedFloatsPerOutChannel returns the size of one output channel's packed weights
// at one Winograd point, in float32 words. Quantised weights take about half as
// many words, plus one for their scale.
func (cp *convolutionPass) packedFloatsPerOutChannel() int {
	if cp.GEMMKernels.IsInt16 {
		return integer.QuantisedVectorSizeInFloats(cp.inChannels)
	}
	return cp.inChannels
}

// A transformAndQuantiseWeightsJob applies Winograd's filter transform to the weights, and
// quantises them to 16-bit integers. Each task handles one GEMM panel.
type transformAndQuantiseWeightsJob convolutionPass

func (j *transformAndQuantiseWeightsJob) Do(th *threads.Thread, task int) {
	cp := (*convolutionPass)(j)
	o, size := task*cp.GEMMKernels.TileWidth, cp.unquantisedPanelFloats()
	planes, width := th.Space(cp.quantiseScratchFloats())[columnPassScratchFloats+cp.packScratchFloats():], cp.panelWidth(o)
	cp.transformWeightPanel(th, o, 0, cp.inChannels, planes, size)
	for point := range pointsPerTile {
		integer.QuantiseColumns(th, tensor.Maps{V: cp.weightPanel(point, o), Pitch: width}, integer.NewSingleRunVectors(unsafe.Pointer(&planes[point*size]), width, width, cp.inChannels))
	}
}

// unquantisedPanelFloats returns the size of one panel of transformed float32
// weights at one Winograd point, before they are quantised.
func (cp *convolutionPass) unquantisedPanelFloats() int {
	return cp.inChannels*cp.GEMMKernels.TileWidth + 16
}

func (cp *convolutionPass) quantiseScratchFloats() int {
	return columnPassScratchFloats + cp.packScratchFloats() + pointsPerTile*cp.unquantisedPanelFloats()
}

// quantisedInputFloats returns the size of the buffer for a tile block's
// quantised inputs at one Winograd point. It is 0 if the pass computes in
// float32.
func (cp *convolutionPass) quantisedInputFloats() int {
	if !cp.GEMMKernels.IsInt16 {
		return 0
	}
	return tensor.RoundUp16(cp.tileBlockPartition.MaxPartLength() * integer.QuantisedRowStride(cp.inChannels))
}

// quantiseInputs converts the block's transformed inputs at one Winograd point
// to 16-bit integers. It omits the edge tiles that do not need that point.
func (cp *convolutionPass) quantiseInputs(th *threads.Thread, b *tileBlock, point int) {
	if first, tiles := b.iterator.gemmRowsNeedingPoint(point); tiles > 0 {
		integer.QuantiseRows(th, b.quantisedInputs, integer.NewSingleRunVectors(b.transformedInputs.address(point, first, 0), tiles, b.transformedInputs.tileStride, cp.inChannels))
	}
}

// quantiseTiles converts the transformed tiles m to 16-bit integers in place,
// at all 36 points. m holds the tiles of the given K blocks. quantiseTiles does
// nothing if the weight gradient is computed in float32.
func (g *weightGradientPass) quantiseTiles(th *threads.Thread, m *transformedTiles, kBlocks []tileKBlock) {
	for point := 0; g.gemmKernels.IsInt16 && point < pointsPerTile; point++ {
		g.quantiseTilesAtPoint(th, m, kBlocks, point)
	}
}

func (g *weightGradientPass) quantiseTilesAtPoint(th *threads.Thread, m *transformedTiles, kBlocks []tileKBlock, point int) {
	for c := 0; c < m.paddedChannels; c += m.channelsPerBlock {
		b := m.channelBlock(c)
		for _, kb := range kBlocks {
			dst := tensor.Maps{V: b.data[point*b.pointStride+(kb.firstTile-kBlocks[0].firstTile)*b.tileStride:], Pitch: b.tileStride}
			if runs, run, period := g.tileRunsNeedingPoint(point, kb.numTiles); run > 0 {
				integer.QuantiseColumns(th, dst, integer.VectorsToQuantise{Data: dst.Address(0, 0), NumVectors: m.channelBlockWidth(c), RowStride: b.tileStride, RunsPerVector: runs, RunStride: period * b.tileStride, RunLength: run})
			}
		}
	}
}

// A quantiseTileGroupJob converts the shared transformed tiles of x and gy in the
// current tileGroup to 16-bit integers. Each task handles one of the 36
// Winograd points.
type quantiseTileGroupJob weightGradientPass

func (j *quantiseTileGroupJob) Do(th *threads.Thread, point int) {
	g, tg := (*weightGradientPass)(j), &j.currentTileGroup
	g.quantiseTilesAtPoint(th, &tg.xTiles, tg.kBlocks, point)
	g.quantiseTilesAtPoint(th, &tg.gyTiles, tg.kBlocks, point)
}

// chooseGEMMKernels returns the 16-bit integer micro-kernels if quantised is
// true. Otherwise it returns the float32 micro-kernels whose tile shape suits
// an output matrix of rows × columns.
func chooseGEMMKernels(quantised bool, rows, columns int) *gemm.Kernels {
	if quantised {
		return gemm.ActiveInt16Kernels()
	}
	return gemm.Active().WithBestTileShape(rows, columns)
}
