//go:build generator

package main

import "fmt"

// bytesPer16Lanes is the size of one element in the layout that has 16 examples
// in the SIMD lanes: one float32 for each example.
const bytesPer16Lanes = 64

// maxBatchInLanesWeightGradTaps is the most adjacent filter taps whose weight
// gradients one micro-kernel of package lanes computes. It must equal the limit
// in that package.
const maxBatchInLanesWeightGradTaps = 5

// emitBatchInLanesKernels emits the convolution and pooling kernels of package
// lanes, whose SIMD lanes hold 16 examples of a batch.
func emitBatchInLanesKernels(w *kernelGroupWriter) {
	maxOutputs := 6
	if w.numVecRegs == 16 {
		maxOutputs = 3
	}
	w.setDispatchTableEntry(".vectorLanes", w.lanes)
	w.setDispatchTableEntry(".maxConvChannels", maxOutputs)
	for _, form := range []struct{ entry, suffix string }{{"convByChannels", ""}, {"convAndMaxPool", "Max"}} {
		for o := 1; o <= maxOutputs; o++ {
			w.emitKernel(fmt.Sprintf(".%s[%d]", form.entry, o), fmt.Sprintf("laneTile%s%d", form.suffix, o), "t *laneTile", func(a *assembler) { newBatchInLanesConvKernel(a, o).emit(form.suffix != "") })
		}
	}
	w.emitBatchInLanesWeightGrad()
	w.emitBatchInLanesPooling()
	w.emitKernel(".transposeToLanes", "laneLoad", "b *laneBlocks", func(a *assembler) { emitBatchInLanesTranspose(a, true) })
	w.emitKernel(".transposeFromLanes", "laneSave", "b *laneBlocks", func(a *assembler) { emitBatchInLanesTranspose(a, false) })
	w.emitToomCookKernels()
	for log := 2; log <= 4; log++ {
		w.emitKernel(fmt.Sprintf(".horizontalSumByLog2Lanes[%d]", log), fmt.Sprintf("laneFold%d", 1<<log), "f *laneFold", func(a *assembler) { emitHorizontalSumKernel(a, 1<<log) })
	}
}

// pixelPtrs2x2 holds the registers that address a 2×2 block of pixels. amd64
// uses two row pointers, with the column stride as index register. arm64 uses
// four pointers.
type pixelPtrs2x2 struct {
	*assembler
	ptrs         []intReg
	columnStride intReg
}

func (a *assembler) newPixelPtrs2x2() *pixelPtrs2x2 {
	s := &pixelPtrs2x2{assembler: a, columnStride: a.allocIntReg()}
	n := 2
	if a.isARM64() {
		n = 4
	}
	for range n {
		s.ptrs = append(s.ptrs, a.allocIntReg())
	}
	return s
}

// setTopLeft points the registers at the 2×2 block whose top left pixel is at
// the address p. It reads the column and row strides from the given offsets of
// the kernel's argument struct.
func (s *pixelPtrs2x2) setTopLeft(p intReg, columnStrideArgOffset, rowStrideArgOffset int) {
	s.loadInt(s.columnStride, s.argStructPtr, columnStrideArgOffset)
	s.loadInt(s.ptrs[1], s.argStructPtr, rowStrideArgOffset)
	s.moveInt(s.ptrs[0], p)
	s.addInt(s.ptrs[1], p)
	if s.isARM64() {
		s.moveInt(s.ptrs[2], s.ptrs[1]) // ptrs[2] points to the bottom left pixel of the 2×2 block
		s.moveInt(s.ptrs[1], p)
		s.addInt(s.ptrs[1], s.columnStride)
		s.moveInt(s.ptrs[3], s.ptrs[2])
		s.addInt(s.ptrs[3], s.columnStride)
	}
}

// pixelAddress returns the address of one pixel of the 2×2 block. The pixels
// are numbered 0 to 3, in row-major order.
func (s *pixelPtrs2x2) pixelAddress(pixel int) memOperand {
	switch {
	case s.isARM64():
		return memAt(s.ptrs[pixel], 0)
	case pixel&1 == 0:
		return memAt(s.ptrs[pixel/2], 0)
	}
	return memOperand{base: s.ptrs[pixel/2], index: s.columnStride, scale: 1}
}

func (s *pixelPtrs2x2) advanceByConst(bytes int) {
	for _, p := range s.ptrs {
		s.addConst(p, bytes)
	}
}

func (s *pixelPtrs2x2) advanceByReg(bytes intReg) {
	for _, p := range s.ptrs {
		s.addInt(p, bytes)
	}
}

// A batchInLanesConvKernel emits a convolution micro-kernel whose SIMD lanes
// hold different examples, and holds its register assignment. A tile is a few
// output channels of a 2×2 block of pixels.
type batchInLanesConvKernel struct {
	*assembler
	numOutputChannels int
	// accumulators holds the tile's sums, indexed by 4·(output channel) +
	// pixel.
	accumulators []vecReg
	weights      []vecReg
	tmp          []vecReg
	pixelPtrs    *pixelPtrs2x2
	weightsPtr   intReg
	tmpIntReg    intReg
}

func newBatchInLanesConvKernel(a *assembler, numOutputChannels int) *batchInLanesConvKernel {
	k := &batchInLanesConvKernel{assembler: a, numOutputChannels: numOutputChannels}
	k.accumulators, k.weights = a.allocVecRegs(4*numOutputChannels), a.allocVecRegs(numOutputChannels)
	k.tmp = a.allocVecRegs(min(2, len(a.freeVecRegs)))
	return k
}

func (k *batchInLanesConvKernel) emit(fuseMaxPool bool) {
	start, y, tiles := k.loadArg(offsetOf("laneTile.x")), k.loadArg(offsetOf("laneTile.y")), k.loadArg(offsetOf("laneTile.numTiles"))
	var arg intReg
	if fuseMaxPool {
		arg = k.loadArg(offsetOf("laneTile.argmax"))
	}
	k.pixelPtrs, k.weightsPtr, k.tmpIntReg = k.newPixelPtrs2x2(), k.allocIntReg(), k.allocIntReg()
	planes, rows, taps := k.allocIntReg(), k.allocIntReg(), k.tmpIntReg
	k.countedLoop(tiles, func() {
		k.zero(k.accumulators...)
		k.pixelPtrs.setTopLeft(start, offsetOf("laneTile.xColumnStride"), offsetOf("laneTile.xRowStride"))
		k.loadInt(k.weightsPtr, k.argStructPtr, offsetOf("laneTile.weights"))
		k.loadInt(planes, k.argStructPtr, offsetOf("laneTile.numInputChannels"))
		k.countedLoop(planes, func() {
			k.loadInt(rows, k.argStructPtr, offsetOf("laneTile.numKernelRows"))
			k.countedLoop(rows, func() {
				k.loadInt(taps, k.argStructPtr, offsetOf("laneTile.numKernelColumns"))
				k.countedLoop(taps, k.accumulateTap)
				k.advanceInputAndWeightPtrs(offsetOf("laneTile.xKernelRowSkipBytes"), offsetOf("laneTile.weightsKernelRowSkipBytes"))
			})
			k.advanceInputAndWeightPtrs(offsetOf("laneTile.xChannelSkipBytes"), offsetOf("laneTile.weightsChannelSkipBytes"))
		})
		k.addArg(start, offsetOf("laneTile.xTileStride"))
		if fuseMaxPool {
			k.maxPoolEpilogue(y, arg, planes, rows)
			k.addConst(arg, bytesPer16Lanes)
		} else {
			k.epilogue(y, planes)
		}
		k.addArg(y, offsetOf("laneTile.yTileStride"))
	})
}

// addArg adds the field at argOffset of the kernel's argument struct to the
// register dst. It overwrites tmpIntReg instead of allocating a register.
func (k *batchInLanesConvKernel) addArg(dst intReg, argOffset int) {
	k.loadInt(k.tmpIntReg, k.argStructPtr, argOffset)
	k.addInt(dst, k.tmpIntReg)
}

func (k *batchInLanesConvKernel) advanceInputAndWeightPtrs(inputSkipArgOffset, weightSkipArgOffset int) {
	k.loadInt(k.tmpIntReg, k.argStructPtr, inputSkipArgOffset)
	k.pixelPtrs.advanceByReg(k.tmpIntReg)
	k.addArg(k.weightsPtr, weightSkipArgOffset)
}

// accumulateTap adds the products of one filter tap to the accumulators of all
// pixels and output channels, and advances the input and weight pointers to the
// next tap.
func (k *batchInLanesConvKernel) accumulateTap() {
	for o, w := range k.weights {
		k.broadcast(w, memAt(k.weightsPtr, 4*o))
	}
	for q := range 4 {
		tmp := k.tmp[q%len(k.tmp)]
		k.load(tmp, k.pixelPtrs.pixelAddress(q))
		for o, w := range k.weights {
			k.fma(k.accumulators[4*o+q], tmp, w)
		}
	}
	k.pixelPtrs.advanceByConst(bytesPer16Lanes)
	k.addConst(k.weightsPtr, 4*k.numOutputChannels)
}

// forEachOutputPixel calls f for each output channel o and each pixel q of the
// 2×2 tile, with its address in the output tile at y.
func (k *batchInLanesConvKernel) forEachOutputPixel(y intReg, f func(o, q int, m memOperand)) {
	k.pixelPtrs.setTopLeft(y, offsetOf("laneTile.yColumnStride"), offsetOf("laneTile.yRowStride"))
	for o := range k.numOutputChannels {
		for q := range 4 {
			f(o, q, k.pixelPtrs.pixelAddress(q))
		}
		if o < k.numOutputChannels-1 {
			k.loadInt(k.tmpIntReg, k.argStructPtr, offsetOf("laneTile.yChannelStride"))
			k.pixelPtrs.advanceByReg(k.tmpIntReg)
		}
	}
}

func (k *batchInLanesConvKernel) epilogue(outputPtr, tmpPtr intReg) {
	whole := k.newLabel()
	k.loadArgJumpIfZero(tmpPtr, offsetOf("laneTile.addsToOutput"), whole)
	k.forEachOutputPixel(outputPtr, func(o, q int, m memOperand) { k.addMem(k.accumulators[4*o+q], k.accumulators[4*o+q], m, k.tmp[0]) })
	k.placeLabel(whole)
	k.loadInt(tmpPtr, k.argStructPtr, offsetOf("laneTile.bias"))
	for o := range k.numOutputChannels {
		k.broadcast(k.tmp[0], memAt(tmpPtr, 4*o))
		for _, v := range k.accumulators[4*o : 4*o+4] {
			k.addVec(v, v, k.tmp[0])
		}
	}
	low := k.weights[0]
	k.broadcast(low, memAt(k.argStructPtr, offsetOf("laneTile.clampMin")))
	k.forEachOutputPixel(outputPtr, func(o, q int, m memOperand) {
		k.clampMin(k.accumulators[4*o+q], low, k.tmp[0])
		k.store(k.accumulators[4*o+q], m)
	})
}

func (k *batchInLanesConvKernel) maxPoolEpilogue(outputPtr, argmaxPtr, outputCursor, argmaxCursor intReg) {
	k.releaseVecRegs(k.weights...)
	k.releaseVecRegs(k.tmp...)
	bias := k.weightsPtr
	k.loadInt(bias, k.argStructPtr, offsetOf("laneTile.bias"))
	k.moveInt(outputCursor, outputPtr)
	k.moveInt(argmaxCursor, argmaxPtr)
	constant, tmp, won := k.allocVecReg(), k.allocVecReg(), k.allocMaskReg()
	for o := range k.numOutputChannels {
		v := k.accumulators[4*o : 4*o+4]
		k.maxAndArgmaxOf4(v, constant, won, tmp, offsetOf("laneTile.argmaxIndex1"))
		k.broadcast(constant, memAt(bias, 4*o))
		k.addVec(v[0], v[0], constant)
		k.broadcast(constant, memAt(k.argStructPtr, offsetOf("laneTile.clampMin")))
		k.clampMin(v[0], constant, tmp)
		k.store(v[0], memAt(outputCursor, 0))
		k.store(v[1], memAt(argmaxCursor, 0))
		if o < k.numOutputChannels-1 {
			k.addArg(outputCursor, offsetOf("laneTile.yChannelStride"))
			k.addArg(argmaxCursor, offsetOf("laneTile.argmaxChannelStride"))
		}
	}
	k.releaseMaskRegs(won)
	k.releaseVecRegs(constant, tmp)
	k.weights, k.tmp = k.allocVecRegs(len(k.weights)), k.allocVecRegs(len(k.tmp))
}

// maxAndArgmaxOf4 sets each lane of v[0] to the maximum of the four vectors v,
// and of v[1] to the index of the first maximum, as a float. The kernel's
// argument struct must have the floats 1, 2 and 3 at indexFloatsArgOffset.
func (a *assembler) maxAndArgmaxOf4(v []vecReg, tmpConstant vecReg, tmpMask maskReg, tmp vecReg, indexFloatsArgOffset int) {
	a.maskWhereNewMax(tmpMask, v[1], v[0], tmp)
	a.blend(v[0], tmpMask, v[1], v[0])
	a.broadcast(tmpConstant, memAt(a.argStructPtr, indexFloatsArgOffset))
	a.copyMaskedOrZero(v[1], tmpMask, tmpConstant)
	a.maskWhereNewMax(tmpMask, v[3], v[2], tmp)
	a.blend(v[2], tmpMask, v[3], v[2])
	a.broadcast(v[3], memAt(a.argStructPtr, indexFloatsArgOffset+4))
	a.broadcast(tmpConstant, memAt(a.argStructPtr, indexFloatsArgOffset+8))
	a.blend(v[3], tmpMask, tmpConstant, v[3])
	a.maskWhereNewMax(tmpMask, v[2], v[0], tmp)
	a.blend(v[0], tmpMask, v[2], v[0])
	a.blend(v[1], tmpMask, v[3], v[1])
}

// emitBatchInLanesWeightGrad emits the micro-kernels for a convolution's weight
// gradient with examples in the SIMD lanes. There is one for each number of
// filter taps, and each number of output channels that fits in the registers.
func (w *kernelGroupWriter) emitBatchInLanesWeightGrad() {
	for taps := 1; taps <= maxBatchInLanesWeightGradTaps; taps++ {
		outputs := min(6, (w.numVecRegs-1)/taps-1)
		if w.numVecRegs == 32 {
			outputs = min(6, (w.numVecRegs-2)/taps-1)
		}
		w.setDispatchTableEntry(fmt.Sprintf(".maxWeightGradChannels[%d]", taps), outputs)
		for o := 1; o <= outputs; o++ {
			w.emitKernel(fmt.Sprintf(".weightGradByTapsAndChannels[%d][%d]", taps, o), fmt.Sprintf("laneSum%dx%d", o, taps), "s *laneSum", func(a *assembler) { newBatchInLanesWeightGradKernel(a, o, taps).emit() })
		}
	}
}

// A batchInLanesWeightGradKernel emits a micro-kernel for a convolution's
// weight gradient whose SIMD lanes hold different examples, and holds its
// register assignment.
type batchInLanesWeightGradKernel struct {
	*assembler
	numOutputChannels, numTaps int
	// accumulators holds the weight gradients, indexed by (output
	// channel)·numTaps + tap.
	accumulators []vecReg
	inputs, tmp  []vecReg
	// outputGradPtrs point to the output gradient: to the channels 0 and 3 on
	// amd64, and to every channel on arm64.
	outputGradPtrs          []intReg
	outputGradChannelStride intReg
}

func newBatchInLanesWeightGradKernel(a *assembler, numOutputChannels, numTaps int) *batchInLanesWeightGradKernel {
	k := &batchInLanesWeightGradKernel{assembler: a, numOutputChannels: numOutputChannels, numTaps: numTaps}
	k.accumulators, k.inputs = a.allocVecRegs(numOutputChannels*numTaps), a.allocVecRegs(numTaps)
	k.tmp = a.allocVecRegs(min(2, len(a.freeVecRegs)))
	return k
}

func (k *batchInLanesWeightGradKernel) emit() {
	k.zero(k.accumulators...)
	outPtr, channelStride := k.loadArg(offsetOf("laneSum.weightGrad")), k.loadArg(offsetOf("laneSum.weightGradOutChannelStride"))
	k.forEachAccumulator(outPtr, channelStride, func(_ vecReg, m memOperand) { k.prefetchL1(m) })
	k.releaseIntRegs(outPtr, channelStride)
	x, step := k.loadArg(offsetOf("laneSum.input")), k.loadArg(offsetOf("laneSum.inputStridePerOutputPixel"))
	k.loadOutputGradPtrs()
	rows, cols, tmp := k.loadArg(offsetOf("laneSum.numOutputRows")), k.allocIntReg(), k.allocIntReg()
	k.countedLoop(rows, func() {
		k.loadInt(cols, k.argStructPtr, offsetOf("laneSum.numOutputColumns"))
		k.countedLoop(cols, func() {
			for i, v := range k.inputs {
				k.load(v, memAt(x, bytesPer16Lanes*i))
			}
			for o := range k.numOutputChannels {
				tmp := k.tmp[o%len(k.tmp)]
				k.load(tmp, k.outputGradAddress(o))
				for i, v := range k.inputs {
					k.fma(k.accumulators[o*k.numTaps+i], tmp, v)
				}
			}
			k.addInt(x, step)
			for _, p := range k.outputGradPtrs {
				k.addConst(p, bytesPer16Lanes)
			}
		})
		k.loadInt(tmp, k.argStructPtr, offsetOf("laneSum.inputRowSkipBytes"))
		k.addInt(x, tmp)
		k.loadInt(tmp, k.argStructPtr, offsetOf("laneSum.outputGradRowSkipBytes"))
		for _, p := range k.outputGradPtrs {
			k.addInt(p, tmp)
		}
	})
	k.storeAccumulators(tmp, rows, cols)
}

// loadOutputGradPtrs allocates and sets the registers that address the channels
// of the output gradient.
func (k *batchInLanesWeightGradKernel) loadOutputGradPtrs() {
	k.outputGradPtrs, k.outputGradChannelStride = []intReg{k.loadArg(offsetOf("laneSum.outputGrad"))}, k.loadArg(offsetOf("laneSum.outputGradChannelStride"))
	next := func(from intReg) intReg {
		p := k.allocIntReg()
		k.moveInt(p, from)
		k.addInt(p, k.outputGradChannelStride)
		return p
	}
	if k.isARM64() {
		for len(k.outputGradPtrs) < k.numOutputChannels {
			k.outputGradPtrs = append(k.outputGradPtrs, next(k.outputGradPtrs[len(k.outputGradPtrs)-1]))
		}
	} else if k.numOutputChannels > 3 {
		third := next(k.outputGradPtrs[0])
		k.addInt(third, k.outputGradChannelStride)
		k.addInt(third, k.outputGradChannelStride)
		k.outputGradPtrs = append(k.outputGradPtrs, third)
	}
}

// outputGradAddress returns the address of the current pixel in one channel of
// the output gradient.
func (k *batchInLanesWeightGradKernel) outputGradAddress(channel int) memOperand {
	switch {
	case k.isARM64():
		return memAt(k.outputGradPtrs[channel], 0)
	case channel == 0:
		return memAt(k.outputGradPtrs[0], 0)
	case channel == 3:
		return memAt(k.outputGradPtrs[1], 0)
	case channel == 5:
		return memOperand{base: k.outputGradPtrs[1], index: k.outputGradChannelStride, scale: 2}
	}
	return memOperand{base: k.outputGradPtrs[0], index: k.outputGradChannelStride, scale: channel}
}

func (k *batchInLanesWeightGradKernel) storeAccumulators(outPtr, channelStride, tmp intReg) {
	whole := k.newLabel()
	k.loadInt(channelStride, k.argStructPtr, offsetOf("laneSum.weightGradOutChannelStride"))
	k.loadArgJumpIfZero(tmp, offsetOf("laneSum.addsToWeightGrad"), whole)
	k.forEachAccumulator(outPtr, channelStride, func(v vecReg, m memOperand) { k.addMem(v, v, m, k.tmp[0]) })
	k.placeLabel(whole)
	k.forEachAccumulator(outPtr, channelStride, k.store)
}

func (k *batchInLanesWeightGradKernel) forEachAccumulator(outPtr, channelStride intReg, f func(v vecReg, m memOperand)) {
	k.loadInt(outPtr, k.argStructPtr, offsetOf("laneSum.weightGrad"))
	for o := range k.numOutputChannels {
		for i := range k.numTaps {
			f(k.accumulators[o*k.numTaps+i], memAt(outPtr, bytesPer16Lanes*i))
		}
		if o < k.numOutputChannels-1 {
			k.addInt(outPtr, channelStride)
		}
	}
}
