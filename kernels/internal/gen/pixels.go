//go:build generator

package main

// layerNormPrefetchDistanceBytes is how far ahead the layer normalisation
// kernels prefetch their input and the output gradient.
const layerNormPrefetchDistanceBytes = 1024

// emitLayerNormKernels emits the forward and backward kernels of layer
// normalisation, which normalises the channels of each pixel.
func emitLayerNormKernels(w *kernelGroupWriter) {
	w.emitKernel(".forward", "normalisePixels", "a *pixelRows", func(a *assembler) { emitLayerNormLoop(a, (*layerNormKernel).forward) })
	w.emitKernel(".backward", "differentiatePixels", "a *pixelRows", func(a *assembler) { emitLayerNormLoop(a, (*layerNormKernel).backward) })
}

// A layerNormKernel emits a kernel of layer normalisation, and holds its
// register assignment. A row is the channels of one pixel, and the kernel makes
// several passes over each row.
type layerNormKernel struct {
	*assembler
	inputPtr, outputGradPtr, resultPtr, validChannelMaskPtr, scalePtr, rowBytes intReg
	loopCounter                                                                 intReg
	// numChannels, mean and invStdDev hold the current row's length and
	// statistics, broadcast to all lanes.
	numChannels, mean, invStdDev vecReg
	// xHat holds the normalised input (x − mean)·invStdDev of the current
	// vector. tmp1 and tmp2 are temporary registers.
	xHat, tmp1, tmp2 vecReg
	// accumulators holds 16 partial sums over a row, one in each lane, in as
	// many vectors as the instruction set needs.
	accumulators []vecReg
}

func emitLayerNormLoop(a *assembler, body func(k *layerNormKernel)) {
	field := func(name string) int { return offsetOf("pixelRows." + name) }
	k := &layerNormKernel{
		assembler: a, inputPtr: a.loadArg(field("x")), outputGradPtr: a.loadArg(field("outputGrad")), resultPtr: a.loadArg(field("result")),
		validChannelMaskPtr: a.loadArg(field("maskScaleAndShift")), scalePtr: a.loadArg(field("maskScaleAndShift")), rowBytes: a.loadArg(field("paddedPixelBytes")), loopCounter: a.allocIntReg(),
		numChannels: a.allocVecReg(), mean: a.allocVecReg(), invStdDev: a.allocVecReg(), xHat: a.allocVecReg(), tmp1: a.allocVecReg(), tmp2: a.allocVecReg(), accumulators: a.allocVecRegs(16 / a.lanes),
	}
	k.addInt(k.scalePtr, k.rowBytes)
	k.broadcast(k.numChannels, memAt(a.argStructPtr, field("numChannels")))
	k.countedLoop(a.loadArg(field("numPixels")), func() {
		k.computeMeanAndInvStdDev()
		body(k)
		k.addArg(k.inputPtr, field("xPixelStride"))
		k.addArg(k.outputGradPtr, field("outputGradPixelStride"))
		k.addArg(k.resultPtr, field("resultPixelStride"))
	})
}

// loopOverRow emits one pass over a row of channels, 16 channels in each
// iteration. body computes the iteration's vector i, which lies offset bytes
// after each pointer in advancedPtrs. After the pass, these pointers are reset
// to the start of the row.
func (k *layerNormKernel) loopOverRow(body func(i, offset int), advancedPtrs ...intReg) {
	k.moveInt(k.loopCounter, k.rowBytes)
	k.shiftRight(k.loopCounter, 6)
	k.countedLoop(k.loopCounter, func() {
		forEachIndex(len(k.accumulators), func(i int) { body(i, i*k.vectorBytes()) })
		for _, p := range advancedPtrs {
			k.addConst(p, 64)
		}
	})
	for _, p := range advancedPtrs {
		k.subInt(p, k.rowBytes)
	}
}

// meanOverChannels adds the 16 partial sums in sums, divides the total by the
// number of channels, and puts the result in all lanes of dst.
func (k *layerNormKernel) meanOverChannels(dst vecReg, sums []vecReg) {
	k.divVec(dst, k.sumAcrossLanes(sums, k.tmp1), k.numChannels)
}

// sumAcrossLanes adds the 16 lanes of sums, in the same reduction order as
// tensor.LaneSums.Total. It returns sums[0], which then has the total in all
// lanes. It overwrites tmp.
func (a *assembler) sumAcrossLanes(sums []vecReg, tmp vecReg) vecReg {
	for half := len(sums) / 2; half > 0; half /= 2 {
		forEachIndex(half, func(i int) { a.addVec(sums[i], sums[i], sums[half+i]) })
	}
	for half := a.lanes / 2; half > 0; half /= 2 {
		a.butterflyShuffle(tmp, sums[0], half)
		a.addVec(sums[0], sums[0], tmp)
	}
	return sums[0]
}

// butterflyShuffle sets each lane i of dst to lane (i XOR distance) of x.
// distance must be a power of two.
func (a *assembler) butterflyShuffle(dst, x vecReg, distance int) {
	// order is the shuffle's immediate operand. It permutes floats for the
	// distances 1 and 2, and 128-bit lanes for 4 and 8.
	order := map[int]int{1: 0xb1, 2: 0x4e, 4: 0xb1, 8: 0x4e}[distance]
	switch {
	case a.isARM64() && distance == 1:
		a.emitLine("VREV64 V%d.S4, V%d.S4", x, dst)
	case a.isARM64():
		a.emitLine("VEXT $8, V%d.B16, V%d.B16, V%d.B16", x, x, dst)
	case distance < 4:
		a.emitLine("VPERMILPS $0x%02x, %s, %s", order, a.vecRegName(x), a.vecRegName(dst))
	case a.lanes == 8:
		a.emitLine("VPERM2F128 $1, %s, %s, %s", a.vecRegName(x), a.vecRegName(x), a.vecRegName(dst))
	default:
		a.emitLine("VSHUFF32X4 $0x%02x, %s, %s, %s", order, a.vecRegName(x), a.vecRegName(x), a.vecRegName(dst))
	}
}

// computeMeanAndInvStdDev computes the mean of the current row, and then
// 1/√(variance + epsilon) in a second pass over the row.
func (k *layerNormKernel) computeMeanAndInvStdDev() {
	k.zero(k.accumulators...)
	k.loopOverRow(func(i, offset int) {
		if i == 0 {
			k.prefetchL1(memAt(k.inputPtr, layerNormPrefetchDistanceBytes))
		}
		k.addMem(k.accumulators[i], k.accumulators[i], memAt(k.inputPtr, offset), k.tmp1)
	}, k.inputPtr)
	k.meanOverChannels(k.mean, k.accumulators)
	k.zero(k.accumulators...)
	k.loopOverRow(func(i, offset int) {
		k.load(k.xHat, memAt(k.inputPtr, offset))
		k.load(k.tmp1, memAt(k.validChannelMaskPtr, offset))
		k.fusedMultiplySubtract(k.xHat, k.mean, k.tmp1)
		k.fma(k.accumulators[i], k.xHat, k.xHat)
	}, k.inputPtr, k.validChannelMaskPtr)
	k.meanOverChannels(k.tmp2, k.accumulators)
	k.broadcast(k.tmp1, memAt(k.argStructPtr, offsetOf("pixelRows.epsilon")))
	k.addVec(k.tmp2, k.tmp2, k.tmp1)
	k.sqrt(k.tmp2, k.tmp2)
	k.broadcast(k.tmp1, memAt(k.argStructPtr, offsetOf("pixelRows.constantOne")))
	k.divVec(k.invStdDev, k.tmp1, k.tmp2)
}

// loadAndNormalise loads the input vector at the given byte offset, and
// computes xHat = (x − mean)·invStdDev.
func (k *layerNormKernel) loadAndNormalise(offset int) {
	k.load(k.xHat, memAt(k.inputPtr, offset))
	k.subVec(k.xHat, k.xHat, k.mean)
	k.mulVec(k.xHat, k.xHat, k.invStdDev)
}

// allocPtrToNextChannelArray allocates a register that points to the
// per-channel array after the one at p, such as the shifts after the scales.
func (k *layerNormKernel) allocPtrToNextChannelArray(p intReg) intReg {
	next := k.allocIntReg()
	k.moveInt(next, p)
	k.addInt(next, k.rowBytes)
	return next
}

func (k *layerNormKernel) forward() {
	shift := k.allocPtrToNextChannelArray(k.scalePtr)
	k.loopOverRow(func(_, offset int) {
		k.loadAndNormalise(offset)
		k.load(k.tmp2, memAt(shift, offset))
		k.fmaMem(k.tmp2, k.xHat, memAt(k.scalePtr, offset), k.tmp1)
		k.store(k.tmp2, memAt(k.resultPtr, offset))
	}, k.inputPtr, k.resultPtr, k.scalePtr, shift)
}

func (k *layerNormKernel) backward() {
	gscale := k.loadArg(offsetOf("pixelRows.scaleAndShiftGrads"))
	gshift, gradSums, gradXHatSums := k.allocPtrToNextChannelArray(gscale), k.accumulators, k.allocVecRegs(len(k.accumulators))
	scaled := func(offset int) {
		k.load(k.tmp1, memAt(k.scalePtr, offset))
		k.mulVec(k.tmp2, k.tmp2, k.tmp1)
	}
	k.zero(gradSums...)
	k.zero(gradXHatSums...)
	k.loopOverRow(func(i, offset int) {
		if i == 0 {
			k.prefetchL1(memAt(k.outputGradPtr, layerNormPrefetchDistanceBytes))
		}
		k.loadAndNormalise(offset)
		k.load(k.tmp2, memAt(k.outputGradPtr, offset))
		k.load(k.tmp1, memAt(gscale, offset))
		k.fma(k.tmp1, k.tmp2, k.xHat)
		k.store(k.tmp1, memAt(gscale, offset))
		k.addMem(k.tmp1, k.tmp2, memAt(gshift, offset), k.tmp1)
		k.store(k.tmp1, memAt(gshift, offset))
		scaled(offset)
		k.addVec(gradSums[i], gradSums[i], k.tmp2)
		k.fma(gradXHatSums[i], k.tmp2, k.xHat)
	}, k.inputPtr, k.outputGradPtr, k.scalePtr, gscale, gshift)
	meanGrad, meanGradXHat := gradSums[0], gradXHatSums[0]
	k.meanOverChannels(meanGrad, gradSums)
	k.meanOverChannels(meanGradXHat, gradXHatSums)
	k.loopOverRow(func(_, offset int) {
		k.loadAndNormalise(offset)
		k.load(k.tmp2, memAt(k.outputGradPtr, offset))
		scaled(offset)
		k.subVec(k.tmp2, k.tmp2, meanGrad)
		k.fusedMultiplySubtract(k.tmp2, k.xHat, meanGradXHat)
		k.mulVec(k.tmp2, k.tmp2, k.invStdDev)
		k.store(k.tmp2, memAt(k.resultPtr, offset))
	}, k.inputPtr, k.outputGradPtr, k.resultPtr, k.scalePtr)
}
