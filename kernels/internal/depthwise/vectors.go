package depthwise

import (
	"unsafe"

	"convoy/kernels/internal/isa"
)

// The SIMD kernels of depthwise convolutions hold different channels in the
// lanes of their vectors. They read their input as lines: a line is a run of
// input pixels under one row of the convolution kernel. Each pixel of a line is
// loaded once for all kernel columns. A kernel width or stride without its own
// SIMD kernels uses those of width 1, with a separate line for each tap.
//
// Strides and offsets are in bytes. internal/gen depends on the names and the
// layout of the argument structs.

// A depthwiseFilter is the argument of the SIMD kernel that computes output
// rows of a depthwise convolution, one tile of adjacent pixels at a time. For
// each channel c, output row r and pixel q, the kernel computes
//
//	sum             = Σ input[inputRowOffsets[r][i]][q·stride+j][c] · weights[i][j][c], one FMA chain from +0 over (i, j)
//	output[r][q][c] = min(clampMax, max(clampMin, init + sum))
//
// If addsToOutput is 1, init is the existing value of output. Otherwise init is
// the bias, unless that is nil.
type depthwiseFilter struct {
	input, output unsafe.Pointer
	// inputRowOffsets points to a table of byte offsets from input. Each offset
	// locates the input pixels under one row of the convolution kernel.
	inputRowOffsets unsafe.Pointer
	// weights points to the packed weights, [vector of channels][kernel
	// row][kernel column][lane]. bias points to one float for each channel, or
	// is nil.
	weights, bias unsafe.Pointer

	// channelBytes is the size in bytes of all channels to compute.
	// fullVectorChannelBytes is the size in bytes of those channels that fill
	// complete SIMD vectors. Only the output may end within a vector; the other
	// operands are read in whole vectors.
	channelBytes, fullVectorChannelBytes uintptr
	// numOutputRows is the number of output rows, tilesPerRow is the number of
	// pixel tiles in each row, and numInputRowsPerSum is the number of input
	// lines (kernel rows) in each sum. All are at least 1.
	numOutputRows, tilesPerRow, numInputRowsPerSum uintptr
	// inputPixelStride and inputTileStride are the byte strides between the
	// input's pixels, and between the inputs of successive tiles.
	inputPixelStride, inputTileStride uintptr
	// outputPixelStride is the byte stride between output pixels.
	// outputRowSkipBytes is the distance in bytes from the end of an output
	// row's last tile to the start of the next output row.
	outputPixelStride, outputRowSkipBytes uintptr
	// offsetTableRowStride is the byte stride between output rows in the offset
	// table inputRowOffsets. weightsChannelVectorStride is the byte stride
	// between vectors of channels in the packed weights.
	offsetTableRowStride, weightsChannelVectorStride uintptr
	// addsToOutput and clampsOutput are flags, 0 or 1. With addsToOutput, the
	// kernel adds its sums to the existing output. With clampsOutput, it clamps
	// the results to clampMin and clampMax.
	addsToOutput, clampsOutput uintptr
	clampMin, clampMax         float32
	// prefetchQueue points to the thread's strips.LineFetch, the queue of
	// memory ranges that the kernel prefetches while it computes.
	prefetchQueue unsafe.Pointer
}

// A depthwiseSums is the argument of the SIMD kernel that accumulates the
// weight and bias gradients of a depthwise convolution, for one vector of
// channels. The kernel continues the FMA chains in weightGrad. For each output
// row r, and then each pixel q, it computes
//
//	weightGrad[i][j][c] += outputGrad[outputGradRowOffsets[r]][q][c] · input[inputRowOffsets[r][i]][q·stride+j][c]
//	biasGrad[c]         += outputGrad[outputGradRowOffsets[r]][q][c]
type depthwiseSums struct {
	input, outputGrad unsafe.Pointer
	// inputRowOffsets and outputGradRowOffsets point to tables of byte offsets,
	// which locate the image rows within the input and the output gradient.
	inputRowOffsets, outputGradRowOffsets unsafe.Pointer
	weightGrad, biasGrad                  unsafe.Pointer

	// numOutputRows and outputPixelsPerRow are the height and width of the
	// output gradient region over which the kernel sums. Both are at least 1.
	numOutputRows, outputPixelsPerRow       uintptr
	inputPixelStride, outputGradPixelStride uintptr
	// inputBytesToNextWindow is (stride − kernel width)·inputPixelStride. After
	// reading the inputs under the kernel at one output pixel, a pointer into
	// input advances by this many bytes to reach those of the next pixel.
	inputBytesToNextWindow uintptr
	// offsetTableRowStride is the byte stride between output rows in the offset
	// table inputRowOffsets.
	offsetTableRowStride uintptr
	// prefetchQueue points to the thread's strips.LineFetch, the queue of
	// memory ranges that the kernel prefetches while it computes.
	prefetchQueue unsafe.Pointer
}

// A pixelFetch is the argument of the kernel that prefetches pixels into the L2
// cache. The first pixel is at firstPixelAddress, and the pixels are
// pixelStride bytes apart.
type pixelFetch struct{ firstPixelAddress, pixelStride, numPixels, cacheLinesPerPixel uintptr }

const (
	// maxSpecialisedKernelWidth is the widest convolution kernel that can have specialised
	// SIMD kernels. Wider ones use the SIMD kernels of width 1.
	maxSpecialisedKernelWidth = 11
	// MaxSpecialisedStride is the largest horizontal stride that has specialised SIMD
	// kernels.
	MaxSpecialisedStride = 2
	// MaxTilePixels is the most adjacent output pixels that a depthwise kernel
	// accumulates in registers at a time. internal/gen has the same constant.
	MaxTilePixels = 8
	// MaxWeightGradKernelRowsPerCall is the most rows of the convolution kernel whose weight
	// gradients one SIMD kernel call accumulates in registers. internal/gen has
	// the same constant.
	MaxWeightGradKernelRowsPerCall = 5
)

// kernelVariants holds the depthwise SIMD kernels for one kernel width and one
// stride. internal/gen depends on the names of the fields.
type kernelVariants struct {
	// convByTilePixels holds the convolution kernels, indexed by the number of
	// output pixels in a tile.
	convByTilePixels [MaxTilePixels + 1]func(a *depthwiseFilter)
	// weightGradByKernelRows holds the weight gradient kernels, indexed by how
	// many rows of the convolution kernel they accumulate.
	weightGradByKernelRows [MaxWeightGradKernelRowsPerCall + 1]func(a *depthwiseSums)
	// maxWeightGradRows is the highest valid index of the weight gradient
	// kernels in weightGradByKernelRows, which the number of vector registers
	// limits. It is 0 if there are no such kernels.
	maxWeightGradRows int
}

// isaKernels holds the depthwise SIMD kernels of one instruction set, indexed by
// kernel width and stride. internal/gen depends on the names of the fields.
type isaKernels struct {
	lanes            int
	prefetchPixels   func(a *pixelFetch)
	byWidthAndStride [maxSpecialisedKernelWidth + 1][MaxSpecialisedStride + 1]kernelVariants
}

// A kernelDispatch says how the SIMD kernels process one row of the
// convolution kernel. Specialised SIMD kernels read all its taps from one line
// of input pixels. Otherwise the SIMD kernels of width 1 read a separate line
// for each tap.
type kernelDispatch struct {
	*kernelVariants
	// specialisedKernelWidth and specialisedStride are the kernel width and the stride for which the
	// chosen SIMD kernels were generated.
	specialisedKernelWidth, specialisedStride int
	// offsetEntriesPerKernelRow is how many entries of the offset table one row of the
	// convolution kernel needs: 1, or one for each tap.
	offsetEntriesPerKernelRow int
	// inputPixelStep is the distance, in pixels of the feature map, between the
	// successive input pixels that a SIMD kernel reads. It is the convolution's
	// stride if the kernels of width 1 are the fallback, and otherwise 1.
	inputPixelStep int
}

// chooseRowLayout selects the SIMD kernels for a kernel width and a stride,
// either for the convolution or for the weight gradient. If there are no
// specialised ones, it falls back to the kernels of width 1.
func (v *isaKernels) chooseRowLayout(kernelWidth, stride int, forWeightGradient bool) kernelDispatch {
	if kernelWidth <= maxSpecialisedKernelWidth && stride <= MaxSpecialisedStride {
		if loops := &v.byWidthAndStride[kernelWidth][stride]; loops.maxWeightGradRows > 0 || loops.convByTilePixels[1] != nil && !forWeightGradient {
			return kernelDispatch{loops, kernelWidth, stride, 1, 1}
		}
	}
	return kernelDispatch{&v.byWidthAndStride[1][1], 1, 1, kernelWidth, stride}
}

var loops = isa.Table[isaKernels]{isa.Generic: genericKernels()}

// maxRowFloatsWithoutBlocking returns the largest row step, in floats, for which the
// channels are not split into blocks to fit the cache. Only AVX2 and AVX-512
// kernels prefetch from a strips.LineFetch, which needs whole, contiguous rows.
// For other instruction sets the result is 0.
func maxRowFloatsWithoutBlocking() int {
	if isa.Active == isa.AVX2 || isa.Active == isa.AVX512 {
		return 24 << 10
	}
	return 0
}

func genericKernels() isaKernels {
	v := isaKernels{lanes: 1, prefetchPixels: func(*pixelFetch) {}}
	for columns := range uintptr(maxSpecialisedKernelWidth + 1) {
		for stride := range uintptr(MaxSpecialisedStride + 1) {
			loops := &v.byWidthAndStride[columns][stride]
			for pixels := range uintptr(MaxTilePixels + 1) {
				loops.convByTilePixels[pixels] = func(a *depthwiseFilter) { a.computeGeneric(columns, stride, pixels) }
			}
			loops.maxWeightGradRows = MaxWeightGradKernelRowsPerCall
			for lines := range uintptr(MaxWeightGradKernelRowsPerCall + 1) {
				loops.weightGradByKernelRows[lines] = func(a *depthwiseSums) { a.computeGeneric(columns, stride, lines) }
			}
		}
	}
	return v
}

// offsetTableEntry reads one entry of a table of byte offsets: entry i of the
// table row that begins startByte bytes after the address table.
func offsetTableEntry(table unsafe.Pointer, startByte, i uintptr) uintptr {
	return *(*uintptr)(unsafe.Add(table, startByte+i*unsafe.Sizeof(i)))
}

func (a *depthwiseFilter) computeGeneric(kernelWidth, stride, tilePixels uintptr) {
	for c := range a.channelBytes / 4 {
		for r := range a.numOutputRows {
			for q := range a.tilesPerRow * tilePixels {
				var sum float32
				for i := range a.numInputRowsPerSum {
					line := offsetTableEntry(a.inputRowOffsets, r*a.offsetTableRowStride, i)
					for j := range kernelWidth {
						sum = isa.FMA(*isa.Float32At(a.input, line+(q*stride+j)*a.inputPixelStride, int(c)), *isa.Float32At(a.weights, c*a.weightsChannelVectorStride, int(i*kernelWidth+j)), sum)
					}
				}
				a.applyEpilogue(isa.Float32At(a.output, (r*a.tilesPerRow*tilePixels+q)*a.outputPixelStride+r*a.outputRowSkipBytes, int(c)), int(c), sum)
			}
		}
	}
}

func (a *depthwiseFilter) applyEpilogue(out *float32, channel int, sum float32) {
	if a.addsToOutput != 0 {
		sum += *out
	} else if a.bias != nil {
		sum += *isa.Float32At(a.bias, 0, channel)
	}
	if a.clampsOutput != 0 && a.clampMin > sum {
		sum = a.clampMin
	}
	if a.clampsOutput != 0 && a.clampMax < sum {
		sum = a.clampMax
	}
	*out = sum
}

func (a *depthwiseSums) computeGeneric(kernelWidth, stride, lines uintptr) {
	for r := range a.numOutputRows {
		for q := range a.outputPixelsPerRow {
			g := *isa.Float32At(a.outputGrad, offsetTableEntry(a.outputGradRowOffsets, 0, r)+q*a.outputGradPixelStride, 0)
			*isa.Float32At(a.biasGrad, 0, 0) += g
			for i := range lines {
				line := offsetTableEntry(a.inputRowOffsets, r*a.offsetTableRowStride, i)
				for j := range kernelWidth {
					sum := isa.Float32At(a.weightGrad, 0, int(i*kernelWidth+j))
					*sum = isa.FMA(*isa.Float32At(a.input, line+(q*stride+j)*a.inputPixelStride, 0), g, *sum)
				}
			}
		}
	}
}
