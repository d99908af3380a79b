//go:build generator

package main

import "math/bits"

// avgPoolTermsPerPartialSum is the number of terms after which average
// pooling starts a new partial sum, to limit the rounding error. It must equal
// split.MaxKBlockSize, the size of a K block.
const avgPoolTermsPerPartialSum = 256

// emitPoolingKernels emits the forward and backward kernels of max and average
// pooling on NHWC feature maps.
func emitPoolingKernels(w *kernelGroupWriter) {
	for _, k := range []poolingKernel{
		{opName: "Max", computesMax: true},
		{opName: "MaxArg", computesMax: true, usesArgmax: true},
		{opName: "MaxBackward", usesArgmax: true, isBackward: true},
		{opName: "MaxSpread", usesArgmax: true, isBackward: true, scattersGradientToWindow: true},
		{opName: "Avg"},
		{opName: "AvgBackward", isBackward: true},
		{opName: "AvgSpread", isBackward: true, scattersGradientToWindow: true},
	} {
		emit := func(variant string) {
			w.emitKernel("["+k.opName+"]["+variant+"]", variant+"Pool"+k.opName, "w *windows", func(a *assembler) {
				k.assembler, k.usesNonTemporalStores, k.argmaxIs32Bit, k.windowIs2x2 = a, variant == "streamed", variant == "wide", variant == "square"
				k.emit()
			})
		}
		emit("plain")
		if k.computesMax || k.scattersGradientToWindow {
			emit("square")
		}
		if k.isBackward {
			emit("streamed")
		}
		if k.usesArgmax && k.opName != "MaxBackward" {
			emit("wide")
		}
	}
}

// A poolingKernel emits one forward or backward kernel of max or average
// pooling, and holds its options and register assignment. The SIMD lanes hold
// channels. The kernel pairs each pixel of one feature map with a window of
// pixels in another.
type poolingKernel struct {
	*assembler
	opName string
	// computesMax is true if the kernel reduces each pooling window to its
	// maximum rather than its sum.
	computesMax bool
	// usesArgmax is true if the pooling kernel reads or writes the positions of
	// the maxima. The kernel then tracks each pixel's index within the window.
	usesArgmax bool
	// argmaxIs32Bit is true if the position of each maximum is stored in four
	// bytes instead of one.
	argmaxIs32Bit bool
	// windowIs2x2 is true for the unrolled pooling kernels for 2×2 windows.
	// They always overwrite their destination, and never add to it.
	windowIs2x2 bool
	isBackward  bool
	// scattersGradientToWindow is true for the backward kernels of pooling
	// windows that do not overlap. They read one output gradient, and write the
	// input gradient of its whole window.
	scattersGradientToWindow bool
	// usesNonTemporalStores is true if the kernel's stores bypass the cache.
	// Such a kernel always overwrites its destination, and never adds to it.
	usesNonTemporalStores bool

	// windowPtr, pixelPairedWithWindowPtr and argmaxPtr point to channel 0 of
	// the current pooling window, of the pixel that belongs to this window, and
	// of the positions of the maxima.
	windowPtr, pixelPairedWithWindowPtr, argmaxPtr intReg
	// channelByteOffset and argmaxByteOffset locate the current block of
	// channels within a pixel, in the feature maps and in the positions of the
	// maxima.
	channelByteOffset, argmaxByteOffset                   intReg
	windowCursor, argmaxCursor, rowCounter, columnCounter intReg
	// accumulators holds the running maximum or sum for each vector of the
	// current block of channels. argmax holds the positions of the maxima.
	accumulators, argmax                                 []vecReg
	indexInWindow, indexStepPerColumn, indexSkipAtRowEnd vecReg
	pixelValue, tmp                                      vecReg
	compareMask, tmpMask                                 maskReg
	// access loads and stores the vectors of channels that are being emitted.
	// tailAccess is the masked access for a pixel's partial last vector.
	access, tailAccess fullOrMaskedAccess
	// termsLeftInPartialSum counts down the window pixels that still fit in the
	// current partial sum. It is "" for kernels that do not split their sums.
	termsLeftInPartialSum intReg
	// finishedPartialSumTotals holds the total of a pooling window's finished
	// partial sums, for each vector of channels.
	finishedPartialSumTotals []vecReg
}

// vectorsPerChannelBlock returns how many vectors of channels the pooling
// kernel computes together, in one pass over a window.
func (k *poolingKernel) vectorsPerChannelBlock() int {
	if k.numVecRegs == 32 {
		return 4
	}
	return 2
}

func (k *poolingKernel) emit() {
	k.accumulators, k.pixelValue, k.tmp, k.compareMask, k.tmpMask = k.allocVecRegs(k.vectorsPerChannelBlock()), k.allocVecReg(), k.allocVecReg(), k.allocMaskReg(), k.allocMaskReg()
	k.tailAccess = k.tailVectorAccess(k.loadArg(offsetOf("windows.numChannels")))
	if !k.computesMax && !k.usesArgmax && !k.scattersGradientToWindow {
		k.termsLeftInPartialSum, k.finishedPartialSumTotals = k.allocIntReg(), k.allocVecRegs(k.vectorsPerChannelBlock())
	}
	if k.usesArgmax {
		k.argmax = k.allocVecRegs(k.vectorsPerChannelBlock())
		k.indexInWindow, k.indexStepPerColumn, k.indexSkipAtRowEnd = k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
		k.broadcast(k.indexStepPerColumn, memAt(k.argStructPtr, offsetOf("windows.argmaxIndexColumnStep")))
		k.broadcast(k.indexSkipAtRowEnd, memAt(k.argStructPtr, offsetOf("windows.argmaxIndexRowSkip")))
	}
	k.windowPtr, k.pixelPairedWithWindowPtr = k.loadArg(offsetOf("windows.x")), k.loadArg(offsetOf("windows.y"))
	if k.usesArgmax {
		k.argmaxPtr, k.argmaxByteOffset, k.argmaxCursor = k.loadArg(offsetOf("windows.argmax")), k.allocIntReg(), k.allocIntReg()
	}
	k.channelByteOffset, k.windowCursor, k.rowCounter, k.columnCounter = k.allocIntReg(), k.allocIntReg(), k.allocIntReg(), k.allocIntReg()
	pixels, groups := k.loadArg(offsetOf("windows.numWindows")), k.allocIntReg()
	k.countedLoop(pixels, func() {
		k.loadInt(groups, k.argStructPtr, offsetOf("windows.numChannels"))
		k.shiftRight(groups, bits.TrailingZeros(uint(k.lanes)))
		k.loopOverChannels(groups)
		k.addArg(k.windowPtr, offsetOf("windows.xWindowStride"))
		k.addArg(k.pixelPairedWithWindowPtr, offsetOf("windows.yPixelStride"))
		if k.usesArgmax {
			k.addArg(k.argmaxPtr, offsetOf("windows.argmaxWindowStride"))
		}
	})
	if k.usesNonTemporalStores {
		k.storeFence()
	}
}

// loopOverChannels computes all channels of one pooling window: first in blocks
// of several vectors, then in single vectors, and last in a masked partial
// vector. vectorCounter must hold the number of full vectors.
func (k *poolingKernel) loopOverChannels(vectorCounter intReg) {
	k.moveInt(k.channelByteOffset, vectorCounter)
	k.subInt(k.channelByteOffset, vectorCounter)
	if k.usesArgmax {
		k.moveInt(k.argmaxByteOffset, k.channelByteOffset)
	}
	done, few, many := k.newLabel(), k.newLabel(), k.newLabel()
	next := func(numVectors int) {
		k.addConst(k.channelByteOffset, numVectors*k.vectorBytes())
		if k.usesArgmax {
			k.addConst(k.argmaxByteOffset, numVectors*k.argmaxBytesPerVector())
		}
	}
	numVectors := k.vectorsPerChannelBlock()
	k.access = k.fullVectorAccess()
	k.addConst(vectorCounter, -numVectors)
	k.jumpIfNegative(vectorCounter, few)
	k.placeLabel(many)
	k.computeWindow(numVectors)
	next(numVectors)
	k.decrementAndJump(vectorCounter, numVectors, many, false)
	k.placeLabel(few)
	k.addConst(vectorCounter, numVectors)
	k.jumpIfZero(vectorCounter, done)
	k.countedLoop(vectorCounter, func() {
		k.computeWindow(1)
		next(1)
	})
	k.placeLabel(done)
	if !k.usesNonTemporalStores {
		k.access = k.tailAccess
		k.tailAccess.ifAnyLanes(func() { k.computeWindow(1) })
	}
}

// argmaxBytesPerVector returns how many bytes store the positions of the maxima
// for one vector of channels.
func (k *poolingKernel) argmaxBytesPerVector() int {
	if k.argmaxIs32Bit {
		return k.vectorBytes()
	}
	return k.lanes
}

// computeWindow emits the forward or backward pass over one pooling window, for
// numVectors vectors of channels.
func (k *poolingKernel) computeWindow(numVectors int) {
	k.beginWindow(numVectors)
	if k.windowIs2x2 {
		k.visit2x2Window(numVectors)
	} else {
		k.loopOverWindow(numVectors)
	}
	if !k.scattersGradientToWindow {
		k.storeWindowResults(numVectors)
	}
}

func (k *poolingKernel) loopOverWindow(numVectors int) {
	none := k.newLabel()
	k.loadArgJumpIfZero(k.rowCounter, offsetOf("windows.windowHeight"), none)
	k.countedLoop(k.rowCounter, func() {
		k.loadInt(k.columnCounter, k.argStructPtr, offsetOf("windows.windowWidth"))
		k.countedLoop(k.columnCounter, func() {
			for vectorIndex := range numVectors {
				k.visitWindowPixel(vectorIndex)
			}
			k.flushPartialSumIfFull(numVectors)
			k.advanceInWindow(offsetOf("windows.xColumnStride"), offsetOf("windows.argmaxColumnStride"), k.indexStepPerColumn)
		})
		k.advanceInWindow(offsetOf("windows.xWindowRowSkipBytes"), offsetOf("windows.argmaxWindowRowSkipBytes"), k.indexSkipAtRowEnd)
	})
	k.placeLabel(none)
}

// visit2x2Window visits the four pixels of a 2×2 pooling window without a loop.
// It also prefetches the window below into the L2 cache.
func (k *poolingKernel) visit2x2Window(numVectors int) {
	k.loadInt(k.columnCounter, k.argStructPtr, offsetOf("windows.offsetToWindowBelow"))
	for i := range 4 {
		for vectorIndex := range numVectors {
			if vectorIndex*k.vectorBytes()%cacheLineBytes == 0 {
				k.withIndexedAddress(k.windowCursor, k.columnCounter, func(m memOperand) {
					m.offset = vectorIndex * k.vectorBytes()
					k.prefetchL2(m)
				})
			}
			// Max pooling skips the window's first pixel, which is already the
			// initial maximum.
			if i > 0 || !k.computesMax {
				k.visitWindowPixel(vectorIndex)
			}
		}
		if i < 3 {
			k.advanceInWindow(offsetOf("windows.xColumnStride"), offsetOf("windows.argmaxColumnStride"), k.indexStepPerColumn)
		}
		if i == 1 {
			k.addArg(k.windowCursor, offsetOf("windows.xWindowRowSkipBytes"))
		}
	}
}

func (k *poolingKernel) beginWindow(numVectors int) {
	k.moveInt(k.windowCursor, k.windowPtr)
	k.addInt(k.windowCursor, k.channelByteOffset)
	if k.usesArgmax {
		k.moveInt(k.argmaxCursor, k.argmaxPtr)
		k.addInt(k.argmaxCursor, k.argmaxByteOffset)
	}
	if k.usesArgmax {
		k.broadcast(k.indexInWindow, memAt(k.argStructPtr, offsetOf("windows.firstArgmaxIndex")))
	}
	if !k.computesMax && !k.usesArgmax {
		k.broadcast(k.tmp, memAt(k.argStructPtr, offsetOf("windows.avgPoolDivisor")))
	}
	switch {
	case k.scattersGradientToWindow:
		k.loadOutputGradients(numVectors)
	case k.computesMax:
		for vectorIndex := range numVectors {
			k.access.load(k.accumulators[vectorIndex], memAt(k.windowCursor, vectorIndex*k.vectorBytes()))
			if k.usesArgmax {
				k.copyVec(k.argmax[vectorIndex], k.indexInWindow)
			}
		}
	case k.usesArgmax:
		k.zero(k.accumulators[:numVectors]...)
	default:
		k.zero(k.finishedPartialSumTotals[:numVectors]...)
		k.beginPartialSum(numVectors)
	}
}

// loadOutputGradients loads the output gradients that a backward kernel
// scatters over a pooling window. Max pooling also loads the positions of the
// maxima, and average pooling divides by the window's size. It adds each
// gradient to +0, because an input gradient is defined as a sum that starts at
// +0.
func (k *poolingKernel) loadOutputGradients(numVectors int) {
	k.moveInt(k.rowCounter, k.pixelPairedWithWindowPtr)
	k.addInt(k.rowCounter, k.channelByteOffset)
	k.zero(k.pixelValue)
	for vectorIndex, sum := range k.accumulators[:numVectors] {
		k.access.load(sum, memAt(k.rowCounter, vectorIndex*k.vectorBytes()))
		switch arg := memAt(k.argmaxCursor, vectorIndex*k.argmaxBytesPerVector()); {
		case k.argmaxIs32Bit:
			k.access.load(k.argmax[vectorIndex], arg)
		case k.usesArgmax:
			k.access.loadBytesToLanes(k.argmax[vectorIndex], arg)
		default:
			k.divVec(sum, sum, k.tmp)
		}
		k.addVec(sum, k.pixelValue, sum)
	}
}

func (k *poolingKernel) beginPartialSum(numVectors int) {
	k.zero(k.accumulators[:numVectors]...)
	k.emitPerArch("MOVQ $%d, %s", "MOVD $%d, %s", avgPoolTermsPerPartialSum, k.termsLeftInPartialSum)
}

// flushPartialSumIfFull counts one term of a pooling window's sum. If the
// current partial sum is full, it adds that sum to the total and starts a new
// one. A partial sum is never −0, so neither the total's initial +0 nor an
// empty last partial sum changes any bit of the result.
func (k *poolingKernel) flushPartialSumIfFull(numVectors int) {
	if k.termsLeftInPartialSum == "" {
		return
	}
	open := k.newLabel()
	k.decrementAndJump(k.termsLeftInPartialSum, 1, open, true)
	forEachIndex(numVectors, func(vectorIndex int) {
		k.addVec(k.finishedPartialSumTotals[vectorIndex], k.finishedPartialSumTotals[vectorIndex], k.accumulators[vectorIndex])
	})
	k.beginPartialSum(numVectors)
	k.placeLabel(open)
}

// advanceInWindow moves the pooling kernel to another pixel of the window. It
// adds strides from the argument struct to the cursors, and adds indexStep to
// the pixel's index within the window.
func (k *poolingKernel) advanceInWindow(strideArgOffset, argmaxStrideArgOffset int, indexStep vecReg) {
	k.addArg(k.windowCursor, strideArgOffset)
	if k.usesArgmax && k.isBackward && !k.scattersGradientToWindow {
		k.addArg(k.argmaxCursor, argmaxStrideArgOffset)
	}
	if k.usesArgmax {
		k.addInt32Lanes(k.indexInWindow, k.indexInWindow, indexStep)
	}
}

// visitWindowPixel processes one vector of channels of the current pixel in a
// pooling window. It updates the running maximum or sum. A kernel that scatters
// gradients writes the pixel's gradient instead.
func (k *poolingKernel) visitWindowPixel(vectorIndex int) {
	if k.scattersGradientToWindow {
		k.scatterGradient(vectorIndex)
		return
	}
	k.access.load(k.pixelValue, memAt(k.windowCursor, vectorIndex*k.vectorBytes()))
	switch {
	case k.computesMax:
		k.maskWhereMaxStays(k.compareMask, k.pixelValue, k.accumulators[vectorIndex], k.tmpMask)
		k.blend(k.accumulators[vectorIndex], k.compareMask, k.accumulators[vectorIndex], k.pixelValue)
		if k.usesArgmax {
			k.blend(k.argmax[vectorIndex], k.compareMask, k.argmax[vectorIndex], k.indexInWindow)
		}
		return
	case k.usesArgmax:
		k.access.loadBytesToLanes(k.tmp, memAt(k.argmaxCursor, vectorIndex*k.lanes))
		k.compareEqualInts(k.compareMask, k.tmp, k.indexInWindow)
		k.copyMaskedOrZero(k.pixelValue, k.compareMask, k.pixelValue)
	}
	k.addVec(k.accumulators[vectorIndex], k.accumulators[vectorIndex], k.pixelValue)
}

func (k *poolingKernel) scatterGradient(vectorIndex int) {
	if k.usesArgmax {
		k.compareEqualInts(k.compareMask, k.argmax[vectorIndex], k.indexInWindow)
		k.copyMaskedOrZero(k.pixelValue, k.compareMask, k.accumulators[vectorIndex])
	} else {
		k.copyVec(k.pixelValue, k.accumulators[vectorIndex])
	}
	k.storeOrAccumulate(k.pixelValue, memAt(k.windowCursor, vectorIndex*k.vectorBytes()))
}

// storeWindowResults stores the maxima or sums of one pooling window. Forward
// average pooling first divides the sums by the window's size. Max pooling for
// training also stores the positions of the maxima.
func (k *poolingKernel) storeWindowResults(numVectors int) {
	k.moveInt(k.windowCursor, k.pixelPairedWithWindowPtr)
	k.addInt(k.windowCursor, k.channelByteOffset)
	for vectorIndex := range numVectors {
		if k.termsLeftInPartialSum != "" {
			k.addVec(k.accumulators[vectorIndex], k.finishedPartialSumTotals[vectorIndex], k.accumulators[vectorIndex])
		}
		switch {
		case k.computesMax && k.usesArgmax:
			k.broadcast(k.tmp, memAt(k.argStructPtr, offsetOf("windows.noGradientArgmaxMask")))
			k.or(k.tmp, k.tmp, k.argmax[vectorIndex])
			k.zero(k.pixelValue)
			k.compare(k.compareMask, "gt", k.accumulators[vectorIndex], k.pixelValue)
			k.blend(k.argmax[vectorIndex], k.compareMask, k.argmax[vectorIndex], k.tmp)
			if arg := memAt(k.argmaxCursor, vectorIndex*k.argmaxBytesPerVector()); k.argmaxIs32Bit {
				k.access.store(k.argmax[vectorIndex], arg)
			} else {
				k.access.storeLanesAsBytes(k.argmax[vectorIndex], arg, k.tmp)
			}
		case !k.computesMax && !k.isBackward:
			k.divVec(k.accumulators[vectorIndex], k.accumulators[vectorIndex], k.tmp)
		}
		k.storeOrAccumulate(k.accumulators[vectorIndex], memAt(k.windowCursor, vectorIndex*k.vectorBytes()))
	}
}

// storeOrAccumulate stores the pooling result v at the address m. If a backward
// kernel's argument struct requests accumulation, it adds v to the old value
// instead.
func (k *poolingKernel) storeOrAccumulate(v vecReg, m memOperand) {
	if k.usesNonTemporalStores {
		k.storeNonTemporal(v, m)
		return
	}
	if k.isBackward && !k.windowIs2x2 {
		set := k.newLabel()
		k.jumpIfArgFieldBelow(offsetOf("windows.addsToInputGrad"), 1, set)
		k.access.addMem(v, v, m, k.tmp)
		k.placeLabel(set)
	}
	k.access.store(v, m)
}
