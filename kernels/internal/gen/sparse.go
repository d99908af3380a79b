//go:build generator

package main

import "fmt"

const (
	// sparseKStepsPerCall is how many steps of k a sparse GEMM micro-kernel
	// handles in one call: one for each bit of a row's non-zero mask. It must
	// equal gemm.SparseKStepsPerCall.
	sparseKStepsPerCall = 64
	// sparsePrefetchDistanceRows is how many rows ahead a sparse GEMM
	// micro-kernel prefetches its output. It must equal gemm.SparsePrefetchDistanceRows.
	sparsePrefetchDistanceRows = 3
)

// emitSparseGEMMKernels emits the GEMM micro-kernels that skip the zeros of A,
// and the loops that build their non-zero masks. These kernels exist only on
// amd64.
func emitSparseGEMMKernels(w *kernelGroupWriter) {
	if w.goarch != "amd64" {
		return
	}
	panel, minPanels, maxPanels := 16, 3, 6
	if w.lanes == 16 {
		panel, minPanels, maxPanels = 64, 2, 2
	}
	w.setDispatchTableEntry(".SparsePanelColumns", panel)
	w.emitKernel(".BuildRowNonZeroMasks", "maskRows", "m *MaskScan", emitRowNonZeroMasks)
	w.emitKernel(".BuildColumnNonZeroMasks", "maskColumns", "m *MaskScan", emitColumnNonZeroMasks)
	w.emitKernel(".FindNonFinite", "findInfinite", "m *MaskScan", emitNonFiniteCheck)
	for _, layout := range []matrixALayout{layoutRowMajor, layoutColumnMajor} {
		for panels := minPanels; panels <= maxPanels; panels++ {
			w.emitKernel(fmt.Sprintf(".Sparse%s[%d]", tableFieldSuffixByLayout[layout], panels), fmt.Sprintf("sparse%s%d", layout, panels*panel), "s *SparseRows", func(a *assembler) {
				newSparseGEMMKernel(a, layout, panels, panel).emit()
			})
		}
	}
}

func maskScanFieldOffset(name string) int { return offsetOf("maskScan." + name) }

// vcmppsNotEqual and vcmppsUnordered are comparison predicates of the x86
// instruction VCMPPS. Both are true if an operand is a NaN.
const vcmppsNotEqual, vcmppsUnordered = 4, 3

// moveMaskToInt copies the lane mask k into the general-purpose register dst,
// as one bit for each lane.
func (a *assembler) moveMaskToInt(dst intReg, k maskReg) {
	if a.lanes == 16 {
		a.emitLine("KMOVW K%d, %s", k, dst)
	} else {
		a.emitLine("VMOVMSKPS %s, %s", a.vecRegName(vecReg(k)), dst)
	}
}

// loopOverMaskScanRow emits a loop over the groups of 16 floats in a row that a
// gemm.MaskScan describes. For each group, it emits body for each vector, moves
// the row pointer rowPtr to the next group, and emits advance.
func (a *assembler) loopOverMaskScanRow(rowPtr intReg, body func(i int, x memOperand), advance func()) {
	groups := a.loadArg(maskScanFieldOffset("columnsDiv16"))
	a.countedLoop(groups, func() {
		forEachIndex(16/a.lanes, func(i int) { body(i, memAt(rowPtr, i*a.vectorBytes())) })
		a.addConst(rowPtr, cacheLineBytes)
		advance()
	})
}

func emitRowNonZeroMasks(a *assembler) {
	row, mask, x, to := a.loadArg(maskScanFieldOffset("x")), a.loadArg(maskScanFieldOffset("nonZeroMasks")), a.allocIntReg(), a.allocIntReg()
	bits, zero, k := a.allocIntReg(), a.allocVecReg(), a.allocMaskReg()
	a.zero(zero)
	a.countedLoop(a.loadArg(maskScanFieldOffset("numRows")), func() {
		a.moveInt(x, row)
		a.moveInt(to, mask)
		a.loopOverMaskScanRow(x, func(i int, x memOperand) {
			a.emitLine("VCMPPS $%d, %v, %s, %s", vcmppsNotEqual, x, a.vecRegName(zero), a.maskRegName(k))
			a.moveMaskToInt(bits, k)
			a.emitLine("%s %s, %v", map[int]string{8: "MOVB", 16: "MOVW"}[a.lanes], bits, memAt(to, i))
		}, func() { a.addConst(to, 2) })
		a.addArg(row, maskScanFieldOffset("xRowStride"))
		a.addArg(mask, maskScanFieldOffset("maskStride"))
	})
}

// emitNonFiniteCheck emits a kernel that detects infinities and NaNs in an
// array. The kernel ORs the bits of x − x over all elements. That difference is
// +0 for a finite x, and otherwise a NaN.
func emitNonFiniteCheck(a *assembler) {
	found, v, bits, k := a.allocVecRegs(16/a.lanes), a.allocVecReg(), a.allocIntReg(), a.allocMaskReg()
	a.zero(found...)
	a.loopOverMaskScanRow(a.loadArg(maskScanFieldOffset("x")), func(i int, x memOperand) {
		a.load(v, x)
		a.subVec(v, v, v)
		a.or(found[i], found[i], v)
	}, func() {})
	a.emitLine("VCMPPS $%d, %s, %s, %s", vcmppsUnordered, a.vecRegName(found[0]), a.vecRegName(found[len(found)-1]), a.maskRegName(k))
	a.moveMaskToInt(bits, k)
	a.emitLine("MOVL %s, %v", bits, memAt(a.argStructPtr, maskScanFieldOffset("foundNonFinite")))
}

// emitColumnNonZeroMasks emits a kernel that builds a bit mask of the non-zero
// elements in each column of a matrix, and also packs the columns. The kernel
// visits the rows from last to first, and shifts each row's bit into the masks.
func emitColumnNonZeroMasks(a *assembler) {
	x, mask, copies, offsets := a.loadArg(maskScanFieldOffset("x")), a.loadArg(maskScanFieldOffset("nonZeroMasks")), a.loadArg(maskScanFieldOffset("packedColumns")), a.loadArg(maskScanFieldOffset("rowOffsets"))
	rows, from, to, words, v, zero, k := a.allocIntReg(), a.allocIntReg(), a.allocIntReg(), a.allocVecRegs(16/a.lanes), a.allocVecReg(), a.allocVecReg(), a.allocMaskReg()
	a.zero(zero)
	a.countedLoop(a.loadArg(maskScanFieldOffset("columnsDiv16")), func() {
		a.zero(words...)
		a.loadInt(rows, a.argStructPtr, maskScanFieldOffset("numRows"))
		a.moveInt(to, rows)
		a.shiftLeft(to, 6)
		a.addInt(to, copies)
		a.countedLoop(rows, func() {
			a.emitLine("MOVQ %v, %s", memOperand{offsets, rows, 8, -8}, from)
			a.addInt(from, x)
			a.addConst(to, -cacheLineBytes)
			a.prefetchL1(memAt(from, 2*cacheLineBytes))
			for i, word := range words {
				a.load(v, memAt(from, i*a.vectorBytes()))
				a.store(v, memAt(to, i*a.vectorBytes()))
				a.emitLine("VCMPPS $%d, %s, %s, %s", vcmppsNotEqual, a.vecRegName(v), a.vecRegName(zero), a.maskRegName(k))
				minusOne := vecReg(k)
				if a.lanes == 16 {
					minusOne = v
					a.emitLine("VPMOVM2D K%d, %s", k, a.vecRegName(v))
				}
				a.addInt32Lanes(word, word, word)
				a.binaryOp("VPSUBD", 0, word, word, minusOne)
			}
		})
		forEachIndex(len(words), func(i int) { a.store(words[i], memAt(mask, i*a.vectorBytes())) })
		a.addConst(x, cacheLineBytes)
		a.addArg(mask, maskScanFieldOffset("maskStride"))
		a.addArg(copies, maskScanFieldOffset("maskStride"))
	})
}

// A sparseGEMMKernel emits a GEMM micro-kernel that skips the zeros of A (see
// gemm.SparseRows). The micro-kernel computes one row of the output at a time.
// In its argument struct, it modifies only the prefetch streams.
type sparseGEMMKernel struct {
	*gemmKernel
	// vectorsPerPanel is the width of a packed panel of B, in SIMD vectors.
	vectorsPerPanel int
	// rowIndex counts the rows of A from 0. The next three registers point to
	// the current row's elements, non-zero mask and unfinished sums. bBasePtr
	// points to the start of B.
	rowIndex, aRowPtr, nonZeroMaskPtr, carriedPartialSumsPtr, bBasePtr intReg
}

func sparseGEMMFieldOffset(name string) int { return offsetOf("sparseRows." + name) }

func newSparseGEMMKernel(a *assembler, layout matrixALayout, numPanels, panelColumns int) *sparseGEMMKernel {
	k := &sparseGEMMKernel{gemmKernel: &gemmKernel{assembler: a, tileRows: 1, vectorsPerRow: numPanels * panelColumns / a.lanes, aLayout: layout}, vectorsPerPanel: panelColumns / a.lanes}
	k.accumulators, k.bVectors, k.tmp = a.allocVecRegs(k.vectorsPerRow), a.allocVecRegs(1), a.allocVecRegs(1)
	k.rowIndex, k.aRowPtr, k.bBasePtr = a.allocIntReg(), a.loadArg(offsetOf("tile.a")), a.loadArg(offsetOf("tile.b"))
	k.nonZeroMaskPtr, k.carriedPartialSumsPtr = a.loadArg(sparseGEMMFieldOffset("nonZeroMasks")), a.loadArg(sparseGEMMFieldOffset("partialSums"))
	k.epilogueAddresser = k
	return k
}

// loadFirstRowPtr allocates a register that points to the current row of an
// epilogue operand, such as the residual input. If the operand is nil, so is
// the pointer, because the operand's row stride is then 0.
func (k *sparseGEMMKernel) loadFirstRowPtr(operandField string) intReg {
	p := k.loadArg(offsetOf(operandField + "RowStride"))
	k.emitLine("IMULQ %s, %s", k.rowIndex, p)
	k.addArg(p, offsetOf(operandField))
	return p
}

func (k *sparseGEMMKernel) vectorAddressInRow(rowPtr intReg, vectorIndex int) memOperand {
	if k.aLayout == layoutRowMajor {
		return memAt(rowPtr, vectorIndex*k.vectorBytes())
	}
	if vectorIndex > 0 && vectorIndex%k.vectorsPerPanel == 0 {
		k.addArg(rowPtr, sparseGEMMFieldOffset("panelStride"))
	}
	return memAt(rowPtr, vectorIndex%k.vectorsPerPanel*k.vectorBytes())
}

func (k *sparseGEMMKernel) emit() {
	again, exact, redo, ends, next, done := k.newLabel(), k.newLabel(), k.newLabel(), k.newLabel(), k.newLabel(), k.newLabel()
	k.subInt(k.rowIndex, k.rowIndex)
	k.loadPrefetchStreamPtrs()
	k.placeLabel(again)
	k.accumulateRow(true)
	k.jumpIfAnySumIsNegativeZero(redo)
	k.placeLabel(exact)
	k.emitLine("CMPQ %v, $0", memAt(k.argStructPtr, offsetOf("tile.c")))
	k.emitLine("JNE %s", ends)
	forEachIndex(k.vectorsPerRow, func(j int) { k.store(k.accumulators[j], memAt(k.carriedPartialSumsPtr, j*k.vectorBytes())) })
	k.placeLabel(next)
	k.addArg(k.aRowPtr, offsetOf("tile.aRowStride"))
	k.addArg(k.nonZeroMaskPtr, sparseGEMMFieldOffset("maskRowStride"))
	k.addConst(k.carriedPartialSumsPtr, k.vectorsPerRow*k.vectorBytes())
	k.addConst(k.rowIndex, 1)
	k.ifRegBelowArgField(k.rowIndex, sparseGEMMFieldOffset("numRows"), func() { k.jump(again) })
	k.jump(done)

	k.placeLabel(ends)
	k.prefetchOutputs()
	k.epilogue()
	k.jump(next)

	k.placeLabel(redo)
	k.accumulateRow(false)
	k.jump(exact)
	k.placeLabel(done)
	k.savePrefetchStreamPtrs()
}

func (k *sparseGEMMKernel) loadNonZeroMask(dst intReg) {
	if k.aLayout == layoutRowMajor {
		k.loadInt(dst, k.nonZeroMaskPtr, 0)
	} else {
		high := k.allocIntReg()
		k.emitLine("MOVL %v, %s", memAt(k.nonZeroMaskPtr, 0), dst)
		k.emitLine("MOVL %v, %s", memAt(k.nonZeroMaskPtr, cacheLineBytes), high)
		k.shiftLeft(high, 32)
		k.emitLine("ORQ %s, %s", high, dst)
		k.releaseIntRegs(high)
	}
	k.emitLine("ANDQ %v, %s", memAt(k.argStructPtr, sparseGEMMFieldOffset("validKMask")), dst)
}

// prefetchInputs prefetches a later row of the sparse GEMM's operand A, and
// advances the prefetch streams. For row-major A, it also prefetches one row of
// the next call's B.
func (k *sparseGEMMKernel) prefetchInputs() {
	p := k.loadArg(sparseGEMMFieldOffset("aPrefetchDistanceBytes"))
	defer k.releaseIntRegs(p)
	// Column-major A is stored in blocks of 16 rows. Each row prefetches
	// one sixteenth of the next block.
	if k.aLayout == layoutColumnMajor {
		r := k.allocIntReg()
		k.emitLine("IMUL3Q $%d, %s, %s", 4*sparseKStepsPerCall-4, k.rowIndex, r)
		k.addInt(p, r)
		k.releaseIntRegs(r)
	}
	forEachIndex(4*sparseKStepsPerCall/cacheLineBytes, func(i int) { k.prefetchL1(memOperand{k.aRowPtr, p, 1, i * cacheLineBytes}) })
	k.advancePrefetchStreams()
	if k.aLayout == layoutColumnMajor {
		return
	}
	k.ifRegBelowArgField(k.rowIndex, sparseGEMMFieldOffset("numBRowsToPrefetch"), func() {
		k.emitLine("IMUL3Q $%d, %s, %s", k.vectorsPerPanel*k.vectorBytes(), k.rowIndex, p)
		k.addArg(p, sparseGEMMFieldOffset("bPrefetchAddress"))
		for range k.vectorsPerRow / k.vectorsPerPanel {
			forEachIndex(k.vectorsPerPanel*k.vectorBytes()/cacheLineBytes, func(i int) { k.prefetchL2(memAt(p, i*cacheLineBytes)) })
			k.addArg(p, sparseGEMMFieldOffset("panelStride"))
		}
	})
}

// prefetchOutputs prefetches a later row of the sparse GEMM's output C, and of
// its residual input.
func (k *sparseGEMMKernel) prefetchOutputs() {
	fetch := func(p, step intReg) {
		forEachIndex(sparsePrefetchDistanceRows, func(int) { k.addInt(p, step) })
		for j := 0; j < k.vectorsPerRow; j += cacheLineBytes / k.vectorBytes() {
			k.prefetchL1(k.vectorAddressInRow(p, j))
		}
	}
	k.ifOperandNotNil("tile.c", fetch)
	if k.supportsResidualAndUpperClamp() {
		k.ifOperandNotNil("tile.residual", fetch)
	}
}

// accumulateRow computes the sums of one row of a sparse GEMM. The sums start
// at +0, or continue from the previous call. The products are added in
// ascending order of k. With skipZeros, only the k in the row's non-zero mask
// are included.
func (k *sparseGEMMKernel) accumulateRow(skipZeros bool) {
	bits, i, p, panel := k.allocIntReg(), k.allocIntReg(), k.allocIntReg(), k.allocIntReg()
	defer k.releaseIntRegs(bits, i, p, panel)
	again, begins, begun, done := k.newLabel(), k.newLabel(), k.newLabel(), k.newLabel()
	if skipZeros {
		k.loadNonZeroMask(bits)
		k.prefetchInputs()
	} else {
		k.loadInt(bits, k.argStructPtr, sparseGEMMFieldOffset("validKMask"))
	}
	k.jumpIfArgFieldBelow(sparseGEMMFieldOffset("resumesPartialSums"), 1, begins)
	forEachIndex(k.vectorsPerRow, func(j int) { k.load(k.accumulators[j], memAt(k.carriedPartialSumsPtr, j*k.vectorBytes())) })
	k.jump(begun)
	k.placeLabel(begins)
	forEachIndex(k.vectorsPerRow, func(j int) { k.zero(k.accumulators[j]) })
	k.placeLabel(begun)
	k.jumpIfZero(bits, done)
	k.loadInt(panel, k.argStructPtr, sparseGEMMFieldOffset("panelStride"))
	k.emitLine("PCALIGN $32")
	k.placeLabel(again)
	k.emitLine("TZCNTQ %s, %s", bits, i)
	k.accumulateSparseKStep(i, p, panel)
	k.emitLine("BLSRQ %s, %s", bits, bits)
	k.emitLine("JNE %s", again)
	k.placeLabel(done)
}

// accumulateSparseKStep multiplies element kIndex of the current row of A by
// row kIndex of B, and adds the products to the accumulators. It addresses B
// without an index register, which would cost an extra micro-operation for each
// load.
func (k *sparseGEMMKernel) accumulateSparseKStep(kIndex, tmpPtr, panelStride intReg) {
	run, x := k.vectorsPerPanel, memOperand{base: k.aRowPtr, index: kIndex, scale: 4}
	if k.aLayout == layoutColumnMajor {
		run, x.scale = k.vectorsPerRow, 1
	}
	k.emitLine("IMUL3Q $%d, %s, %s", run*k.vectorBytes(), kIndex, tmpPtr)
	if k.aLayout == layoutColumnMajor {
		k.shiftLeft(kIndex, 6)
	}
	k.broadcast(k.tmp[0], x)
	k.addInt(tmpPtr, k.bBasePtr)
	for j, sum := range k.accumulators {
		if j > 0 && j%run == 0 {
			k.addInt(tmpPtr, panelStride)
		}
		k.fmaMem(sum, k.tmp[0], memAt(tmpPtr, j%run*k.vectorBytes()), k.bVectors[0])
	}
}

// jumpIfAnySumIsNegativeZero jumps to label if any lane of an accumulator is
// −0. The bits of −0 are the smallest int32, which is the only int32 whose
// absolute value is negative. So the code tests the sign of the absolute value
// of the integer minimum.
func (k *sparseGEMMKernel) jumpIfAnySumIsNegativeZero(label string) {
	minimum, bits := k.bVectors[0], k.allocIntReg()
	defer k.releaseIntRegs(bits)
	k.binaryOp("VPMINSD", 0, minimum, k.accumulators[0], k.accumulators[1])
	for _, v := range k.accumulators[2:] {
		k.binaryOp("VPMINSD", 0, minimum, minimum, v)
	}
	k.emitLine("VPABSD %s, %s", k.vecRegName(minimum), k.vecRegName(minimum))
	signs := maskReg(minimum)
	if k.lanes == 16 {
		signs = k.allocMaskReg()
		k.emitLine("VPMOVD2M %s, K%d", k.vecRegName(minimum), signs)
	}
	k.moveMaskToInt(bits, signs)
	k.emitLine("TESTL %s, %s", bits, bits)
	k.emitLine("JNE %s", label)
}
