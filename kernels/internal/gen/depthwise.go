//go:build generator

package main

import "fmt"

const (
	// maxDepthwiseTilePixels is the most output pixels in one register tile of
	// a depthwise convolution. It must equal the limit in package depthwise.
	maxDepthwiseTilePixels = 8
	// maxDepthwiseWeightGradRows is the most filter rows whose weight
	// gradients one call of a depthwise kernel accumulates. It must equal the
	// limit in package depthwise.
	maxDepthwiseWeightGradRows = 5
)

// emitDepthwiseKernels emits the kernels of depthwise convolutions, for each
// supported filter width and stride. The even widths serve the input gradient
// of a convolution with stride 2, which is split into phases that each use
// every second filter tap.
func emitDepthwiseKernels(w *kernelGroupWriter) {
	w.setDispatchTableEntry(".lanes", w.lanes)
	w.emitKernel(".prefetchPixels", "fetchPixels", "a *pixelFetch", emitPixelPrefetchKernel)
	for _, columns := range []int{1, 2, 3, 4, 5, 7, 9, 11} {
		emitDepthwiseKernelsForShape(w, columns, 1)
		if columns == 3 || columns == 5 || columns == 7 {
			emitDepthwiseKernelsForShape(w, columns, 2)
		}
	}
}

func emitDepthwiseKernelsForShape(w *kernelGroupWriter, kernelWidth, stride int) {
	name, entry := fmt.Sprintf("depthwise%dStride%d", kernelWidth, stride), fmt.Sprintf(".byWidthAndStride[%d][%d]", kernelWidth, stride)
	for pixels := 1; pixels <= maxDepthwiseTilePixels; pixels++ {
		w.emitKernel(fmt.Sprintf("%s.convByTilePixels[%d]", entry, pixels), fmt.Sprintf("%sTile%d", name, pixels), "a *depthwiseFilter", func(a *assembler) {
			newDepthwiseConvKernel(a, kernelWidth, stride, pixels).emit()
		})
	}
	maxLines := 0
	for lines := 1; kernelWidth%2 == 1 && lines <= maxDepthwiseWeightGradRows && (kernelWidth == 1 || lines <= kernelWidth); lines++ {
		if tile := depthwiseWeightGradTilePixels(w.targetISA, kernelWidth, stride, lines); tile > 0 {
			w.emitKernel(fmt.Sprintf("%s.weightGradByKernelRows[%d]", entry, lines), fmt.Sprintf("%sSums%d", name, lines), "a *depthwiseSums", func(a *assembler) {
				newDepthwiseWeightGradKernel(a, kernelWidth, stride, lines).emit(tile)
			})
			maxLines = lines
		}
	}
	w.setDispatchTableEntry(entry+".maxWeightGradRows", maxLines)
}

func emitPixelPrefetchKernel(a *assembler) {
	pixel, p, lines := a.loadArg(offsetOf("pixelFetch.firstPixelAddress")), a.allocIntReg(), a.allocIntReg()
	a.countedLoop(a.loadArg(offsetOf("pixelFetch.numPixels")), func() {
		a.moveInt(p, pixel)
		a.loadInt(lines, a.argStructPtr, offsetOf("pixelFetch.cacheLinesPerPixel"))
		a.countedLoop(lines, func() {
			a.prefetchL2(memAt(p, 0))
			a.addConst(p, cacheLineBytes)
		})
		a.addArg(pixel, offsetOf("pixelFetch.pixelStride"))
	})
}

// prefetchFromQueueForTile advances the thread's prefetch queue by as many
// bytes as memory delivers while a depthwise tile is computed. The field at
// queueArgOffset of the argument struct points to the queue. The kernels with
// the most filter rows have no free registers for this, and do not prefetch.
func (a *assembler) prefetchFromQueueForTile(queueArgOffset, pixels, productsPerPixel int) {
	f := a.newQueuePrefetcher(queueArgOffset)
	// Estimate the tile's time as two multiply-adds in a cycle, plus about
	// two cycles of overhead for each pixel.
	f.prefetchCyclesWorthOfLines(pixels * (productsPerPixel + 4) / 2)
	f.saveAndRelease()
}

// A depthwiseConvKernel emits one kernel of a depthwise convolution, and holds
// its register assignment. The SIMD lanes hold channels. The kernel computes
// all output rows for one vector of channels, and then moves to the next
// vector.
type depthwiseConvKernel struct {
	*assembler
	kernelWidth, stride int
	// accumulators has a register for each output pixel of the tile. tapWeights
	// has the weights of one filter row. Weights that do not fit in AVX2's
	// registers are read from memory.
	accumulators, tapWeights []vecReg
	input                    vecReg

	// channelByteOffset is the offset of the current vector of channels within
	// a pixel. weightsPtr points to these channels' weights.
	channelByteOffset, weightsPtr intReg
	// inputRowOffsetsPtr points to the byte offsets of the input rows that the
	// current output row reads.
	inputRowOffsetsPtr intReg
	// inputPtr and outputPtr point to the current tile of pixels in the input
	// and output feature maps.
	inputPtr, outputPtr                 intReg
	tmpPtr                              intReg
	inputPixelStride, outputPixelStride intReg
}

func depthwiseConvFieldOffset(name string) int { return offsetOf("depthwiseFilter." + name) }

func newDepthwiseConvKernel(a *assembler, kernelWidth, stride, tilePixels int) *depthwiseConvKernel {
	return &depthwiseConvKernel{
		assembler: a, kernelWidth: kernelWidth, stride: stride, accumulators: a.allocVecRegs(tilePixels), tapWeights: a.allocVecRegs(min(kernelWidth, a.numVecRegs-tilePixels-1)), input: a.allocVecReg(),
		channelByteOffset: a.allocIntReg(), weightsPtr: a.loadArg(depthwiseConvFieldOffset("weights")), inputRowOffsetsPtr: a.allocIntReg(),
		inputPtr: a.allocIntReg(), outputPtr: a.allocIntReg(), tmpPtr: a.allocIntReg(),
		inputPixelStride: a.loadArg(depthwiseConvFieldOffset("inputPixelStride")), outputPixelStride: a.loadArg(depthwiseConvFieldOffset("outputPixelStride")),
	}
}

func (k *depthwiseConvKernel) emit() {
	rows, tiles, again := k.allocIntReg(), k.allocIntReg(), k.newLabel()
	k.subInt(k.channelByteOffset, k.channelByteOffset)
	k.placeLabel(again)
	k.loadChannelPtr(k.outputPtr, "output")
	k.loadInt(k.inputRowOffsetsPtr, k.argStructPtr, depthwiseConvFieldOffset("inputRowOffsets"))
	k.loadInt(rows, k.argStructPtr, depthwiseConvFieldOffset("numOutputRows"))
	k.countedLoop(rows, func() {
		k.loadChannelPtr(k.inputPtr, "input")
		k.loadInt(tiles, k.argStructPtr, depthwiseConvFieldOffset("tilesPerRow"))
		k.countedLoop(tiles, func() {
			k.accumulateTile()
			k.prefetchFromQueueForTile(depthwiseConvFieldOffset("prefetchQueue"), len(k.accumulators), k.kernelWidth*k.kernelWidth)
			k.epilogue()
			k.addArg(k.inputPtr, depthwiseConvFieldOffset("inputTileStride"))
		})
		k.addArg(k.outputPtr, depthwiseConvFieldOffset("outputRowSkipBytes"))
		k.addArg(k.inputRowOffsetsPtr, depthwiseConvFieldOffset("offsetTableRowStride"))
	})
	k.addArg(k.weightsPtr, depthwiseConvFieldOffset("weightsChannelVectorStride"))
	k.addConst(k.channelByteOffset, k.vectorBytes())
	k.ifRegBelowArgField(k.channelByteOffset, depthwiseConvFieldOffset("channelBytes"), func() { k.jump(again) })
}

// loadChannelPtr points dst at the current vector of channels in a feature map.
// field names the feature map's pointer in the argument struct.
func (k *depthwiseConvKernel) loadChannelPtr(dst intReg, field string) {
	k.loadInt(dst, k.argStructPtr, depthwiseConvFieldOffset(field))
	k.addInt(dst, k.channelByteOffset)
}

// accumulateTile zeroes the accumulators, and sums the products of all filter
// taps for one tile of output pixels of a depthwise convolution.
func (k *depthwiseConvKernel) accumulateTile() {
	w, line, depth := k.allocIntReg(), k.allocIntReg(), k.loadArg(depthwiseConvFieldOffset("numInputRowsPerSum"))
	defer k.releaseIntRegs(w, line, depth)
	k.moveInt(w, k.weightsPtr)
	k.moveInt(line, k.inputRowOffsetsPtr)
	k.zero(k.accumulators...)
	k.countedLoop(depth, func() {
		k.loadInt(k.tmpPtr, line, 0)
		k.addInt(k.tmpPtr, k.inputPtr)
		for column := range (len(k.accumulators)-1)*k.stride + k.kernelWidth {
			if column > 0 {
				k.addInt(k.tmpPtr, k.inputPixelStride)
			}
			if column < len(k.tapWeights) {
				k.load(k.tapWeights[column], memAt(w, column*k.vectorBytes()))
			}
			k.load(k.input, memAt(k.tmpPtr, 0))
			for q, sum := range k.accumulators {
				if j := column - q*k.stride; j >= 0 && j < len(k.tapWeights) {
					k.fma(sum, k.input, k.tapWeights[j])
				} else if j >= 0 && j < k.kernelWidth {
					k.fmaMem(sum, k.input, memAt(w, j*k.vectorBytes()), k.input)
				}
			}
		}
		k.addConst(w, k.kernelWidth*k.vectorBytes())
		k.addConst(line, 8)
	})
}

// forEachOutput calls access with each accumulator of the tile, and advances
// the pointer outputPtr by one output pixel after each call. It emits one
// variant for full vectors, and a masked variant for a partial last vector of
// channels.
func (k *depthwiseConvKernel) forEachOutput(outputPtr intReg, access func(part fullOrMaskedAccess, sum vecReg)) {
	all := func(part fullOrMaskedAccess) {
		for _, v := range k.accumulators {
			access(part, v)
			k.addInt(outputPtr, k.outputPixelStride)
		}
	}
	done := k.newLabel()
	k.ifRegBelowArgField(k.channelByteOffset, depthwiseConvFieldOffset("fullVectorChannelBytes"), func() {
		all(k.fullVectorAccess())
		k.jump(done)
	})
	k.releaseVecRegs(k.input) // frees a vector register for the mask of the channel tail
	count := k.loadArg(depthwiseConvFieldOffset("channelBytes"))
	k.shiftRight(count, 2)
	last := k.tailVectorAccess(count)
	all(last)
	last.releaseRegisters()
	k.input = k.allocVecReg()
	k.placeLabel(done)
}

// epilogue adds the old output or the bias to the depthwise convolution's
// accumulators, clamps the results if the argument struct has bounds, and
// stores them.
func (k *depthwiseConvKernel) epilogue() {
	tmp, bias, bounds, store := k.tapWeights[0], k.newLabel(), k.newLabel(), k.newLabel()
	k.loadArgJumpIfZero(k.tmpPtr, depthwiseConvFieldOffset("addsToOutput"), bias)
	k.moveInt(k.tmpPtr, k.outputPtr)
	k.forEachOutput(k.tmpPtr, func(part fullOrMaskedAccess, sum vecReg) { part.addMem(sum, sum, memAt(k.tmpPtr, 0), tmp) })
	k.jump(bounds)
	k.placeLabel(bias)
	k.loadArgJumpIfZero(k.tmpPtr, depthwiseConvFieldOffset("bias"), bounds)
	k.addInt(k.tmpPtr, k.channelByteOffset)
	k.load(tmp, memAt(k.tmpPtr, 0))
	for _, v := range k.accumulators {
		k.addVec(v, v, tmp)
	}
	k.placeLabel(bounds)
	k.loadArgJumpIfZero(k.tmpPtr, depthwiseConvFieldOffset("clampsOutput"), store)
	k.broadcast(tmp, memAt(k.argStructPtr, depthwiseConvFieldOffset("clampMin")))
	for _, v := range k.accumulators {
		k.clampMin(v, tmp, k.input)
	}
	k.broadcast(tmp, memAt(k.argStructPtr, depthwiseConvFieldOffset("clampMax")))
	for _, v := range k.accumulators {
		k.clampMax(v, tmp, k.input)
	}
	k.placeLabel(store)
	k.forEachOutput(k.outputPtr, func(part fullOrMaskedAccess, sum vecReg) { part.store(sum, memAt(k.outputPtr, 0)) })
}

// A depthwiseWeightGradKernel emits a kernel that accumulates the weight and
// bias gradients of a depthwise convolution for one vector of channels. It
// holds that kernel's register assignment.
type depthwiseWeightGradKernel struct {
	*assembler
	kernelWidth, stride int
	accumulators        []vecReg
	biasGrad, input     vecReg
	// outputGradRing is a ring of registers with the latest output gradients:
	// those that are multiplied by the current input column.
	outputGradRing []vecReg

	inputRowPtrs                            []intReg
	outputGradPtr                           intReg
	inputPixelStride, outputGradPixelStride intReg
}

func depthwiseWeightGradFieldOffset(name string) int { return offsetOf("depthwiseSums." + name) }

// depthwiseWeightGradTilePixels returns how many output pixels the depthwise
// weight gradient kernel processes in one unrolled iteration. It returns 0 if
// the instruction set has too few registers for that many filter rows.
func depthwiseWeightGradTilePixels(t *targetISA, kernelWidth, stride, kernelRows int) int {
	switch free := t.numVecRegs - kernelRows*kernelWidth - 2; {
	case free >= (kernelWidth+stride-1)/stride:
		return 7
	case free >= 4, kernelRows == 1:
		return free
	}
	return 0
}

func newDepthwiseWeightGradKernel(a *assembler, kernelWidth, stride, kernelRows int) *depthwiseWeightGradKernel {
	k := &depthwiseWeightGradKernel{
		assembler: a, kernelWidth: kernelWidth, stride: stride, accumulators: a.allocVecRegs(kernelRows * kernelWidth), biasGrad: a.allocVecReg(), input: a.allocVecReg(),
		outputGradPtr: a.allocIntReg(), inputPixelStride: a.loadArg(depthwiseWeightGradFieldOffset("inputPixelStride")), outputGradPixelStride: a.loadArg(depthwiseWeightGradFieldOffset("outputGradPixelStride")),
	}
	k.outputGradRing = a.allocVecRegs(min(len(a.freeVecRegs), kernelWidth))
	for range kernelRows {
		k.inputRowPtrs = append(k.inputRowPtrs, a.allocIntReg())
	}
	return k
}

func (k *depthwiseWeightGradKernel) emit(tilePixels int) {
	k.forEachAccumulator(k.load)
	lines, gyLines, pixels := k.loadArg(depthwiseWeightGradFieldOffset("inputRowOffsets")), k.loadArg(depthwiseWeightGradFieldOffset("outputGradRowOffsets")), k.allocIntReg()
	k.countedLoop(k.loadArg(depthwiseWeightGradFieldOffset("numOutputRows")), func() {
		for i, p := range k.inputRowPtrs {
			k.loadInt(p, lines, 8*i)
			k.addArg(p, depthwiseWeightGradFieldOffset("input"))
		}
		k.loadInt(k.outputGradPtr, gyLines, 0)
		k.addArg(k.outputGradPtr, depthwiseWeightGradFieldOffset("outputGrad"))
		k.loadInt(pixels, k.argStructPtr, depthwiseWeightGradFieldOffset("outputPixelsPerRow"))
		k.unrolledLoopWithMainBody(pixels, tilePixels, func() {
			k.accumulateTile(tilePixels)
			k.prefetchFromQueueForTile(depthwiseWeightGradFieldOffset("prefetchQueue"), tilePixels, len(k.accumulators))
		}, func(int) { k.accumulateTile(1) }, func(int) {
			for _, p := range k.inputRowPtrs {
				k.addArg(p, depthwiseWeightGradFieldOffset("inputBytesToNextWindow"))
			}
		})
		k.addArg(lines, depthwiseWeightGradFieldOffset("offsetTableRowStride"))
		k.addConst(gyLines, 8)
	})
	k.forEachAccumulator(k.store)
}

func (k *depthwiseWeightGradKernel) forEachAccumulator(f func(v vecReg, m memOperand)) {
	k.loadInt(k.outputGradPtr, k.argStructPtr, depthwiseWeightGradFieldOffset("weightGrad"))
	for i, v := range k.accumulators {
		f(v, memAt(k.outputGradPtr, i*k.vectorBytes()))
	}
	k.loadInt(k.outputGradPtr, k.argStructPtr, depthwiseWeightGradFieldOffset("biasGrad"))
	f(k.biasGrad, memAt(k.outputGradPtr, 0))
}

// accumulateTile adds the products of some consecutive output pixels to the
// depthwise weight gradients. It visits the input column by column, across all
// filter rows, so that all FMA chains advance together.
func (k *depthwiseWeightGradKernel) accumulateTile(pixels int) {
	for column := range (pixels-1)*k.stride + k.kernelWidth {
		if q := column / k.stride; column%k.stride == 0 && q < pixels {
			k.load(k.outputGradRing[q%len(k.outputGradRing)], memAt(k.outputGradPtr, 0))
			k.addInt(k.outputGradPtr, k.outputGradPixelStride)
			k.addVec(k.biasGrad, k.biasGrad, k.outputGradRing[q%len(k.outputGradRing)])
		}
		for i, p := range k.inputRowPtrs {
			k.load(k.input, memAt(p, 0))
			k.addInt(p, k.inputPixelStride)
			for q := range pixels {
				if j := column - q*k.stride; j >= 0 && j < k.kernelWidth {
					k.fma(k.accumulators[i*k.kernelWidth+j], k.input, k.outputGradRing[q%len(k.outputGradRing)])
				}
			}
		}
	}
}
