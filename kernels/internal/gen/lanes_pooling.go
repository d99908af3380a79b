//go:build generator

package main

import "strings"

// A batchInLanesPoolingKernel emits a forward or backward kernel of 2×2 pooling
// whose SIMD lanes hold different examples, and holds its register assignment.
type batchInLanesPoolingKernel struct {
	*assembler
	windowPixels         []vecReg
	tmpConstant, tmp     vecReg
	compareMask          maskReg
	pooledPtr, argmaxPtr intReg
	// unpooledRowPtrs point to the two rows of the current 2×2 window, in the
	// pooling's input or its gradient.
	unpooledRowPtrs [2]intReg
	// savedActivationRowPtrs point to the two rows of the current 2×2 window in
	// the saved output of the activation. The slice is nil unless a backward
	// kernel needs the activation's derivative.
	savedActivationRowPtrs []intReg
}

// emitBatchInLanesPooling emits the forward and backward kernels of 2×2 max and
// average pooling, with examples in the SIMD lanes. Average pooling has
// variants with a fused activation function.
func (w *kernelGroupWriter) emitBatchInLanesPooling() {
	emit := func(entry, name, activation string, op func(k *batchInLanesPoolingKernel) func(laneByteOffset int)) {
		if activation != "" {
			entry += "[elementwise." + activation + "]"
		}
		w.emitKernel(entry, "lane"+name+strings.TrimPrefix(activation, "Identity"), "w *laneWindows", func(a *assembler) {
			k := newBatchInLanesPoolingKernel(a)
			k.emit(op(k))
		})
	}
	emit(".maxPool", "Pool", "", func(k *batchInLanesPoolingKernel) func(laneByteOffset int) { return k.maxPool })
	emit(".maxPoolBackward", "Route", "", func(k *batchInLanesPoolingKernel) func(laneByteOffset int) { return k.maxPoolBackward })
	exp := emitExpConstantPool(w)
	emit(".activateAndAvgPool", "Average", "Identity", func(k *batchInLanesPoolingKernel) func(laneByteOffset int) { return k.avgPool })
	for _, f := range expActivations {
		emit(".activateAndAvgPool", "Average", f.name, func(k *batchInLanesPoolingKernel) func(laneByteOffset int) {
			return k.setupActivationAndAvgPool(&f, exp)
		})
	}
	emit(".avgPoolBackward", "Scatter", "Identity", func(k *batchInLanesPoolingKernel) func(laneByteOffset int) { return k.avgPoolBackward })
	emit(".avgPoolBackward", "Scatter", "ReLU", (*batchInLanesPoolingKernel).setupAvgPoolReLUBackward)
	for _, f := range expActivations {
		emit(".avgPoolBackward", "Scatter", f.name, func(k *batchInLanesPoolingKernel) func(laneByteOffset int) {
			return k.setupAvgPoolActivationBackward(&f, exp)
		})
	}
}

func newBatchInLanesPoolingKernel(a *assembler) *batchInLanesPoolingKernel {
	return &batchInLanesPoolingKernel{
		assembler: a, windowPixels: a.allocVecRegs(4), tmpConstant: a.allocVecReg(), tmp: a.allocVecReg(), compareMask: a.allocMaskReg(),
		pooledPtr: a.allocIntReg(), argmaxPtr: a.loadArg(offsetOf("laneWindows.argmax")),
		unpooledRowPtrs: [2]intReg{a.allocIntReg(), a.allocIntReg()},
	}
}

// emit emits the loop over all 2×2 pooling windows of one channel. The 16
// examples may need several vectors. emitWindow computes one window for one of
// these vectors, which begins laneByteOffset bytes after the first example.
func (k *batchInLanesPoolingKernel) emit(emitWindow func(laneByteOffset int)) {
	small, big := k.loadArg(offsetOf("laneWindows.pooled")), k.loadArg(offsetOf("laneWindows.unpooled"))
	var y intReg
	if k.savedActivationRowPtrs != nil {
		y = k.loadArg(offsetOf("laneWindows.savedActivation"))
	}
	rows, cols := k.loadArg(offsetOf("laneWindows.numWindowRows")), k.allocIntReg()
	tmp := cols
	k.countedLoop(rows, func() {
		k.moveInt(k.pooledPtr, small)
		k.loadInt(tmp, k.argStructPtr, offsetOf("laneWindows.pooledRowStride"))
		k.addInt(small, tmp)
		k.pointAtNextTwoRows(k.unpooledRowPtrs[:], big, tmp, offsetOf("laneWindows.unpooledRowStride"))
		k.pointAtNextTwoRows(k.savedActivationRowPtrs, y, tmp, offsetOf("laneWindows.savedActivationRowStride"))
		k.loadInt(cols, k.argStructPtr, offsetOf("laneWindows.numWindowColumns"))
		k.countedLoop(cols, func() {
			for laneByteOffset := 0; laneByteOffset < bytesPer16Lanes; laneByteOffset += k.vectorBytes() {
				emitWindow(laneByteOffset)
			}
			k.addConst(k.pooledPtr, bytesPer16Lanes)
			k.addConst(k.argmaxPtr, bytesPer16Lanes)
			for _, p := range append(k.unpooledRowPtrs[:], k.savedActivationRowPtrs...) {
				k.addConst(p, 2*bytesPer16Lanes)
			}
		})
	})
}

// pointAtNextTwoRows points the two registers rowPtrs at the row at cursor and
// at the following row, and advances cursor past both rows. It emits nothing if
// rowPtrs is empty.
func (k *batchInLanesPoolingKernel) pointAtNextTwoRows(rowPtrs []intReg, cursor, tmp intReg, rowStrideArgOffset int) {
	if len(rowPtrs) == 0 {
		return
	}
	k.loadInt(tmp, k.argStructPtr, rowStrideArgOffset)
	for _, row := range rowPtrs {
		k.moveInt(row, cursor)
		k.addInt(cursor, tmp)
	}
}

// pixelAddress returns the address of one pixel of the current 2×2 pooling
// window, plus laneByteOffset. The pixels are numbered 0 to 3, in row-major
// order.
func (k *batchInLanesPoolingKernel) pixelAddress(pixel, laneByteOffset int) memOperand {
	return windowPixelAddress(k.unpooledRowPtrs[:], pixel, laneByteOffset)
}

func windowPixelAddress(rowPtrs []intReg, pixel, laneByteOffset int) memOperand {
	return memAt(rowPtrs[pixel/2], pixel%2*bytesPer16Lanes+laneByteOffset)
}

func (k *batchInLanesPoolingKernel) loadWindow(laneByteOffset int) {
	for q, v := range k.windowPixels {
		k.load(v, k.pixelAddress(q, laneByteOffset))
	}
}

func (k *batchInLanesPoolingKernel) broadcastArg(argOffset int) vecReg {
	k.broadcast(k.tmpConstant, memAt(k.argStructPtr, argOffset))
	return k.tmpConstant
}

func (k *batchInLanesPoolingKernel) maxPool(laneByteOffset int) {
	v := k.windowPixels[0]
	k.loadWindow(laneByteOffset)
	k.maxAndArgmaxOf4(k.windowPixels, k.tmpConstant, k.compareMask, k.tmp, offsetOf("laneWindows.argmaxIndex1"))
	k.addVec(v, v, k.broadcastArg(offsetOf("laneWindows.bias")))
	k.clampMin(v, k.broadcastArg(offsetOf("laneWindows.clampMin")), k.tmp)
	k.store(v, memAt(k.pooledPtr, laneByteOffset))
	k.store(k.windowPixels[1], memAt(k.argmaxPtr, laneByteOffset))
}

func (k *batchInLanesPoolingKernel) avgPool(laneByteOffset int) {
	k.loadWindow(laneByteOffset)
	k.storeWindowMean(laneByteOffset)
}

// setupActivationAndAvgPool returns a function that emits one window of 2×2
// average pooling with a fused activation. The code applies f to the four
// pixels in place, and stores their mean.
func (k *batchInLanesPoolingKernel) setupActivationAndAvgPool(f *expActivation, exp *constantPool) func(laneByteOffset int) {
	e := k.newExpEmitter(exp, k.constantsToKeepInRegisters(f.constantNames)...)
	return func(laneByteOffset int) {
		k.loadWindow(laneByteOffset)
		f.applyInPlace(e, k.windowPixels)
		for q, v := range k.windowPixels {
			k.store(v, k.pixelAddress(q, laneByteOffset))
		}
		k.storeWindowMean(laneByteOffset)
	}
}

// storeWindowMean computes the mean of the four vectors in windowPixels, and
// stores it in the pooled output.
func (k *batchInLanesPoolingKernel) storeWindowMean(laneByteOffset int) {
	v := k.windowPixels[0]
	k.addVec(v, v, k.windowPixels[1])
	k.addVec(k.windowPixels[2], k.windowPixels[2], k.windowPixels[3])
	k.addVec(v, v, k.windowPixels[2])
	k.mulVec(v, v, k.broadcastArg(offsetOf("laneWindows.avgPoolScale")))
	k.store(v, memAt(k.pooledPtr, laneByteOffset))
}

func (k *batchInLanesPoolingKernel) maxPoolBackward(laneByteOffset int) {
	small, arg, v := k.windowPixels[0], k.windowPixels[1], k.windowPixels[2]
	k.load(small, memAt(k.pooledPtr, laneByteOffset))
	k.load(arg, memAt(k.argmaxPtr, laneByteOffset))
	k.zero(k.tmpConstant)
	for q := range 4 {
		place := k.tmpConstant
		if q > 0 {
			place = k.broadcastArg(offsetOf("laneWindows.argmaxIndex1") + 4*(q-1))
		}
		k.compare(k.compareMask, "eq", arg, place)
		k.copyMaskedOrZero(v, k.compareMask, small)
		k.store(v, k.pixelAddress(q, laneByteOffset))
	}
}

func (k *batchInLanesPoolingKernel) avgPoolBackward(laneByteOffset int) {
	v := k.windowPixels[0]
	k.load(v, memAt(k.pooledPtr, laneByteOffset))
	k.mulVec(v, v, k.broadcastArg(offsetOf("laneWindows.avgPoolScale")))
	for q := range 4 {
		k.store(v, k.pixelAddress(q, laneByteOffset))
	}
}

// allocActivationRowPtrs allocates two row pointers, so that the backward
// pooling loop also walks the saved output of the activation.
func (k *batchInLanesPoolingKernel) allocActivationRowPtrs() {
	k.savedActivationRowPtrs = []intReg{k.allocIntReg(), k.allocIntReg()}
}

func (k *batchInLanesPoolingKernel) setupAvgPoolReLUBackward() func(laneByteOffset int) {
	k.allocActivationRowPtrs()
	zero := k.allocVecReg()
	k.zero(zero)
	return func(laneByteOffset int) {
		g, y := k.windowPixels[0], k.windowPixels[1]
		k.load(g, memAt(k.pooledPtr, laneByteOffset))
		k.mulVec(g, g, k.broadcastArg(offsetOf("laneWindows.avgPoolScale")))
		for q := range 4 {
			k.load(y, windowPixelAddress(k.savedActivationRowPtrs, q, laneByteOffset))
			k.compare(k.compareMask, "gt", y, zero)
			k.copyMaskedOrZero(y, k.compareMask, g)
			k.store(y, k.pixelAddress(q, laneByteOffset))
		}
	}
}

// setupAvgPoolActivationBackward returns a function that emits the backward
// pass of one 2×2 average pooling window and of the activation f before it.
// Each pixel gets a quarter of the pooled gradient, times f's derivative at
// that pixel.
func (k *batchInLanesPoolingKernel) setupAvgPoolActivationBackward(f *expActivation, exp *constantPool) func(laneByteOffset int) {
	k.allocActivationRowPtrs()
	e := k.newExpEmitter(exp, f.derivativeConstantNames...)
	return func(laneByteOffset int) {
		g := k.tmp
		k.load(g, memAt(k.pooledPtr, laneByteOffset))
		k.mulVec(g, g, k.broadcastArg(offsetOf("laneWindows.avgPoolScale")))
		for q, y := range k.windowPixels {
			k.load(y, windowPixelAddress(k.savedActivationRowPtrs, q, laneByteOffset))
			f.derivativeFromOutput(e, y, k.tmpConstant)
			k.mulVec(y, g, y)
			k.store(y, k.pixelAddress(q, laneByteOffset))
		}
	}
}

// horizontalAddPairs adds adjacent floats of two 128-bit vectors: dst = (x0+x1,
// x2+x3, y0+y1, y2+y3).
func (a *assembler) horizontalAddPairs(dst, x, y vecReg) {
	if a.isARM64() {
		a.emitARM64Word(0x6e20d400, dst, x, y) // NEON FADDP: adds each pair of adjacent floats
	} else {
		a.emitLine("VHADDPS X%d, X%d, X%d", y, x, dst)
	}
}

// emitBatchInLanesTranspose emits a kernel that copies four examples into the
// layout with examples in the SIMD lanes, or back if toLanes is false. It
// transposes blocks of 4 examples × 4 pixels.
func emitBatchInLanesTranspose(a *assembler, toLanes bool) {
	var examples []intReg
	for i := range 4 {
		examples = append(examples, a.loadArg(offsetOf("laneBlocks.nchwExamples")+8*i))
	}
	lanes, rows := a.loadArg(offsetOf("laneBlocks.batchInLanes")), a.loadArg(offsetOf("laneBlocks.numRows"))
	exampleSkip, lanesSkip := a.loadArg(offsetOf("laneBlocks.nchwRowSkipBytes")), a.loadArg(offsetOf("laneBlocks.batchInLanesRowSkipBytes"))
	cols, v := a.allocIntReg(), a.allocVecRegs(4)
	block := func() {
		from, to := func(i int) memOperand { return memAt(examples[i], 0) }, func(i int) memOperand { return memAt(lanes, bytesPer16Lanes*i) }
		if !toLanes {
			from, to = to, from
		}
		forEachIndex(4, func(i int) { a.load4Floats(v[i], from(i)) })
		a.transpose4x4(v)
		forEachIndex(4, func(i int) { a.store4Floats(v[i], to(i)) })
		for _, p := range examples {
			a.addConst(p, 16)
		}
		a.addConst(lanes, 4*bytesPer16Lanes)
	}
	a.countedLoop(rows, func() {
		a.loadInt(cols, a.argStructPtr, offsetOf("laneBlocks.columnsDiv4"))
		a.countedLoop(cols, block)
		for _, p := range examples {
			a.addInt(p, exampleSkip)
		}
		a.addInt(lanes, lanesSkip)
	})
}

// emitHorizontalSumKernel emits a kernel that sums the first numLanes lanes of
// each 16-lane vector in an array, pairwise in a binary tree. Each loop
// iteration reduces four such vectors.
func emitHorizontalSumKernel(a *assembler, numLanes int) {
	x, y, n := a.loadArg(offsetOf("laneFold.vectors")), a.loadArg(offsetOf("laneFold.sums")), a.loadArg(offsetOf("laneFold.numVectors"))
	rows := make([][]vecReg, 4)
	for i := range rows {
		rows[i] = a.allocVecRegs(numLanes / 4)
	}
	again := a.newLabel()
	a.placeLabel(again)
	for i, row := range rows {
		for j, v := range row {
			a.load4Floats(v, memAt(x, bytesPer16Lanes*i+16*j))
		}
		for n := len(row); n > 1; n /= 2 {
			for j := range n / 2 {
				a.horizontalAddPairs(row[j], row[2*j], row[2*j+1])
			}
		}
	}
	// Each of the four input vectors is down to four partial sums. Three
	// horizontal additions reduce these to one total for each vector.
	a.horizontalAddPairs(rows[0][0], rows[0][0], rows[1][0])
	a.horizontalAddPairs(rows[2][0], rows[2][0], rows[3][0])
	a.horizontalAddPairs(rows[0][0], rows[0][0], rows[2][0])
	a.store4Floats(rows[0][0], memAt(y, 0))
	a.addConst(x, 4*bytesPer16Lanes)
	a.addConst(y, 16)
	a.decrementAndJump(n, 4, again, true)
}
