// Package winograd computes the forward, backward-data and backward-weights
// passes of a convolution with Winograd's F(4×4,3×3) and F(2×2,5×5). It
// transforms each tile of the feature maps to 6×6 = 36 points, and runs one
// GEMM over the channels at each point.
//
// Reading what another core has written is slow. So with two threads, each
// thread transforms all tiles that it multiplies. With more threads the
// repeated transforms would cost more, so the threads share them
// (weights_shared.go).
//
// Start with Plan in winograd.go, which defines the arithmetic. The other files
// are:
//
//	transform.go  the input, filter and output transforms
//	tiles.go      the division of images into tiles, and the layout of transformed tiles
//	pass.go       the forward and backward-data passes
//	pack.go       the transform and packing of the weights
//	weights*.go   backward-weights, and its strategies for dividing work among threads
//	integer.go    quantisation of the GEMM operands to 16-bit integers
//
// Most tests are in package kernels: go test ./kernels -run Winograd
package winograd

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Plan computes a convolution with Winograd's F(m×m, r×r), where the stride
// is 1, r is 3 or 5, and m = 7−r. It holds the state of the current call, so
// only one goroutine may call it at a time.
//
// The output is cut into tiles of m×m pixels. Each tile is computed from 6×6
// inputs, in the form of Lavin and Gray ("Fast Algorithms for Convolutional
// Neural Networks", 2016), with 36 multiplications where the definition has
// m²r². The tile in row ty and column tx begins at output (m·ty, m·tx). Tiles
// may cross the edges of the image, and inputs outside of the image are zeros.
// With inputTransform1D, outputTransform1D and filterTransform1D applied in two
// dimensions (see transform), Forward computes
//
//	V[t] = Inputs6 of tile t of x
//	U    = Kernel3 or Kernel5 of w
//	M[t][o] = Σ V[t][c]·U[c][o], at each of the 36 points
//	y[t] = max(low, b + Outputs4 or Outputs2 of M[t])
//
// The sum over c is cut evenly into the fewest K blocks of at most 96 products.
// Each K block is one FMA chain, and the K blocks are added in order.
// Backward-data is the same computation with gy in place of x, and with the
// kernel rotated by 180° and its input and output channels exchanged. If it
// adds to gx, the contents of gx take the place of b.
//
// Backward-weights convolves x with the tiles of gy as kernels, again from 6×6
// inputs. The tiles t of gy begin at (m·ty, m·tx), with zeros outside of the
// image, and the tiles of x are as above:
//
//	D[t] = Kernel4 or Kernel2 of tile t of gy
//	S[c][o] = Σ V[t][c]·D[t][o], at each of the 36 points, over a micro-batch
//	gw[c][o] = Outputs3 or Outputs5 of S[c][o]
//
// This sum runs over the examples, and over the tiles of each example in
// row-major order. It is cut into K blocks of one FMA chain each. If an example
// has at most 128 tiles, a K block is as many whole examples as have at most
// 128 tiles together, counted from the micro-batch's first example. Otherwise
// the tiles of each example are cut evenly into the fewest K blocks of at most
// 128. The K blocks are added in order. The micro-batches are added after the
// output transform, in the order of tree.Sum. Small layers without a bias have
// a lower limit than 128 (KBlockTileLimit).
type Plan struct {
	shape            tensor.Conv
	ForwardPass      convolutionPass
	BackwardDataPass convolutionPass
	WeightGradient   weightGradientPass
}

// isaKernels holds one instruction set's SIMD kernels for the Winograd
// convolution: the transforms, and special GEMM micro-kernels that package gemm
// lacks. internal/gen depends on the names of the fields.
type isaKernels struct {
	transforms [numTransformKinds]func(t *transform)
	// rowMajorGEMM16x16 and columnMajorGEMM16x16 are GEMM micro-kernels for
	// layers with 16 input and 16 output channels, or nil if the instruction
	// set lacks them. On such layers, the general micro-kernels spend as many
	// instructions on loops and addresses as on products.
	//
	// rowMajorGEMM16x16 multiplies Tile.KPerSegment contiguous rows of 16
	// floats by a contiguous 16×16 matrix B. It uses only the fields A, B, C,
	// KPerSegment and PrefetchStreams, and makes two prefetch iterations for
	// every 6 or 8 rows. columnMajorGEMM16x16 is a micro-kernel for
	// column-major A with a tile of 16 rows.
	rowMajorGEMM16x16, columnMajorGEMM16x16 gemm.MicroKernel
	// fusedWeightGradByKernelSize holds the fused weight gradient kernels for
	// micro-batches with few tiles, indexed by the convolution's kernel size (3
	// or 5). Missing kernels are nil. fusedPrefetchesPerTile is how many
	// prefetch iterations such a kernel makes for each tile.
	fusedWeightGradByKernelSize [6]func(s *shortSums)
	fusedPrefetchesPerTile      int
}

const (
	// MaxKBlockChannels is the most channels in one K block (one FMA chain) of the
	// forward and backward-data passes. It is less than the direct
	// convolution's 256, because Winograd's output transform magnifies the
	// rounding errors of the sums.
	MaxKBlockChannels = 96
	// maxKBlockTiles is the most Winograd tiles in one K block (one FMA chain)
	// of the weight gradient. It is less than the direct convolution's 256,
	// because the output transform magnifies the rounding errors of the sums.
	maxKBlockTiles = 128
)

// KBlockTileLimit returns the most Winograd tiles in one K block of the weight
// gradient of s. Small layers without a bias get shorter K blocks. Their
// gradient sums at all 36 points fit the L2 cache, and the transformed tiles of
// a short K block fit beside them.
func KBlockTileLimit(s tensor.Conv) int {
	switch {
	case !s.NoBias || s.C*s.O > 64*64:
		return maxKBlockTiles
	case s.C+s.O > 64:
		return 32
	}
	return 64
}

// SupportsShape reports whether this package can compute the convolution s at all: the
// kernel must be 3×3 or 5×5, and the stride must be 1.
func SupportsShape(s tensor.Conv) bool {
	return s.KH == s.KW && (s.KH == 3 || s.KH == 5) && s.StrideH == 1 && s.StrideW == 1
}

// IsFasterThanDirect reports whether Winograd's algorithm is faster than the direct
// convolution in all three passes of s (see BenchmarkWinograd). The layer needs
// enough channels to fill SIMD vectors. Also, the tiles that cross the image's
// edges must not waste the multiplications that the algorithm saves.
func IsFasterThanDirect(s tensor.Conv) bool {
	if !SupportsShape(s) || s.C < 16 || s.O < 16 {
		return false
	}
	step := 7 - s.KH
	tiles := max(newTileGrid(s.OutH(), s.OutW(), step).tilesPerImage(), newTileGrid(s.H, s.W, step).tilesPerImage())
	return 4*pointsPerTile*tiles <= 3*s.OutH()*s.OutW()*s.KH*s.KW
}

// New plans the Winograd convolution of the shape s. With mixedPrecision, each
// pass quantises its GEMM operands to 16-bit integers if the layer is large
// enough to gain speed.
func New(s tensor.Conv, mixedPrecision bool) *Plan {
	k := s.KH
	w := &Plan{shape: s}
	w.ForwardPass = convolutionPass{
		kernelSize: k, inChannels: s.C, outChannels: s.O,
		in:                    imagePatches{channels: s.C, imageH: s.H, imageW: s.W, padH: s.PadH, padW: s.PadW},
		out:                   imagePatches{channels: s.O, imageH: s.OutH(), imageW: s.OutW()},
		inChannelWeightStride: k * k, outChannelWeightStride: k * k * s.C,
	}
	w.BackwardDataPass = convolutionPass{
		kernelSize: k, inChannels: s.O, outChannels: s.C,
		in:                    imagePatches{channels: s.O, imageH: s.OutH(), imageW: s.OutW(), padH: k - 1 - s.PadH, padW: k - 1 - s.PadW},
		out:                   imagePatches{channels: s.C, imageH: s.H, imageW: s.W},
		inChannelWeightStride: k * k * s.C, outChannelWeightStride: k * k, flipsKernel: true,
	}
	integers := mixedPrecision && integer.ShouldQuantise(s.C, s.C, s.O) && s.O <= integer.MaxQuantisedVectorLength
	w.ForwardPass.chooseKernelsAndTiling(integers)
	w.BackwardDataPass.chooseKernelsAndTiling(integers)
	w.WeightGradient = newWeightGradientPass(s, integers && w.ForwardPass.outputTileGrid.tilesPerImage() >= minTilesToQuantiseWeightGrad)
	return w
}

func (w *Plan) Name() string {
	if w.shape.KH == 5 {
		return "Winograd F(2×2,5×5)"
	}
	return "Winograd F(4×4,3×3)"
}

// QuantisedPasses reports which of the three passes quantise their GEMM operands to
// 16-bit integers.
func (w *Plan) QuantisedPasses() (forward, backwardData, backwardWeights bool) {
	return w.ForwardPass.GEMMKernels.IsInt16, w.BackwardDataPass.GEMMKernels.IsInt16, w.WeightGradient.gemmKernels.IsInt16
}

func (w *Plan) Pack(p *threads.Pool, weights []float32, backward bool) {
	w.ForwardPass.packWeights(p, weights)
	if backward {
		w.BackwardDataPass.packWeights(p, weights)
	}
}

func (w *Plan) Forward(p *threads.Pool, examples int, x strips.ConvInput, e tensor.Epilogue, y strips.ConvOutput) {
	w.ForwardPass.run(p, examples, x.Maps, e, y.Maps)
}

func (w *Plan) Backward(p *threads.Pool, examples int, x, gy strips.ConvInput, cuts []int, gw, gb []float32, gx strips.ConvOutput, accumulate bool) {
	if gw != nil {
		w.WeightGradient.run(p, x.Maps, gy.Maps, cuts, gw, gb)
	}
	if gx.V != nil {
		w.BackwardDataPass.run(p, examples, gy.Maps, tensor.Epilogue{Accumulate: accumulate, ClampMin: tensor.NoClampMin}, gx.Maps)
	}
}

func (*Plan) SupportsStripFusion() bool              { return false }
func (*Plan) CanFuseEpilogue(e tensor.Epilogue) bool { return e.ClampMax == 0 }
func (w *Plan) PrepareForInference()                 { w.ForwardPass.optimiseForSmallBatches() }

func (w *Plan) ShareWeights(from any) {
	forward, packed := &w.ForwardPass, &from.(*Plan).ForwardPass
	forward.GEMMKernels, forward.TransformsWeightsOnTheFly, forward.MaxTilesPerBlock, forward.packedWeights = packed.GEMMKernels, packed.TransformsWeightsOnTheFly, packed.MaxTilesPerBlock, packed.packedWeights
	w.BackwardDataPass.packedWeights = from.(*Plan).BackwardDataPass.packedWeights
}

func (w *Plan) MultiplyAddsPerExample() (forward, backwardData, backwardWeights int) {
	pairs := w.shape.C * w.shape.O
	return pairs * w.ForwardPass.outputTileGrid.multipliedPointsPerImage(), pairs * w.BackwardDataPass.outputTileGrid.multipliedPointsPerImage(), pairs * w.ForwardPass.outputTileGrid.tilesPerImage() * pointsPerTile
}

func (w *Plan) MemoryBytes([]int) int {
	return w.ForwardPass.packedWeightBytes() + w.BackwardDataPass.packedWeightBytes()
}

// A threadState holds one thread's argument structs for the GEMM micro-kernels
// and the Winograd transforms. Only the thread that owns it uses it.
type threadState struct {
	microKernelArgs     gemm.Tile
	transformArgs       transform
	shortMicroBatchArgs shortSums
}

var threadStates = threads.NewLocal[threadState]()
