//go:build generator

package main

import "slices"

// This file emits the epilogue of the GEMM micro-kernels, which adds the
// initial values and the residual input to the finished sums, clamps them and
// stores them.

// epilogueWithColumnTail emits the GEMM epilogue for an output matrix that may
// end within the tile's last 16 columns (gemm.Tile.ValidTailColumns). It emits
// a masked variant for each vector in which the columns can end, and a variant
// for full tiles.
func (k *gemmKernel) epilogueWithColumnTail() {
	all, done, present := k.newLabel(), k.newLabel(), k.aRowPtrs[0]
	k.loadArgJumpIfZero(present, offsetOf("tile.validTailColumns"), all)
	k.releaseVecRegs(k.tmp[1]) // frees a vector register for the mask of the column tail
	k.tailAccess = k.tailVectorAccess(present)
	first := (k.vectorsPerRow - 1) &^ (16/k.lanes - 1)
	for k.fullVectorsBeforeColumnTail = k.vectorsPerRow - 1; k.fullVectorsBeforeColumnTail >= first; k.fullVectorsBeforeColumnTail-- {
		fewer := k.newLabel()
		if k.fullVectorsBeforeColumnTail > first {
			k.jumpIfArgFieldBelow(offsetOf("tile.validTailColumns"), (k.fullVectorsBeforeColumnTail-first)*k.lanes, fewer)
		}
		k.epilogue()
		k.jump(done)
		k.placeLabel(fewer)
	}
	k.tailAccess = fullOrMaskedAccess{}
	k.placeLabel(all)
	k.epilogue()
	k.placeLabel(done)
}

// withInBoundsLanes calls f with a full or masked access to those lanes of an
// accumulator whose columns exist in the output matrix. If none of the columns
// exist, it does not call f.
func (k *gemmKernel) withInBoundsLanes(accumulator vecReg, f func(lanes fullOrMaskedAccess)) {
	switch j := slices.Index(k.accumulators, accumulator) % k.vectorsPerRow; {
	case k.tailAccess.isFullVector() || j < k.fullVectorsBeforeColumnTail:
		f(k.fullVectorAccess())
	case j == k.fullVectorsBeforeColumnTail && k.isARM64():
		k.tailAccess.ifAnyLanes(func() { f(k.tailAccess) })
	case j == k.fullVectorsBeforeColumnTail:
		f(k.tailAccess)
	}
}

// epilogue adds the initial values (the bias, or the old output) and the
// residual input to the GEMM accumulators, clamps the results, and stores them
// in C.
func (k *gemmKernel) epilogue() {
	k.ifOperandNotNil("tile.addend", func(p, row intReg) { k.forEachTileVector(p, row, k.addMemToAccumulator) })
	k.addResidualClampAndStore()
}

func (k *gemmKernel) addMemToAccumulator(v vecReg, m memOperand) {
	k.withInBoundsLanes(v, func(lanes fullOrMaskedAccess) { lanes.addMem(v, v, m, k.bVectors[0]) })
}

// addResidualClampAndStore adds the residual input to the GEMM accumulators,
// applies the lower and upper clamps, and stores the results in C.
func (k *gemmKernel) addResidualClampAndStore() {
	k.forEachResidualVector(k.addMemToAccumulator)
	k.clampAccumulators()
	p, row := k.epilogueAddresser.loadFirstRowPtr("tile.c"), k.loadArg(offsetOf("tile.cRowStride"))
	k.forEachTileVector(p, row, func(v vecReg, m memOperand) {
		k.withInBoundsLanes(v, func(lanes fullOrMaskedAccess) { lanes.store(v, m) })
	})
	k.releaseIntRegs(p, row)
}

// clampAccumulators clamps the GEMM accumulators to the bounds Tile.ClampMin
// and Tile.ClampMax, which implement ReLU and ReLU6.
func (k *gemmKernel) clampAccumulators() {
	const noLow = -1 << 23 // the bits of the float32 −∞, which means no lower clamp
	clamped := k.newLabel()
	k.clampToBound("tile.clampMin", noLow, clamped, k.clampMin)
	if k.supportsResidualAndUpperClamp() {
		k.clampToBound("tile.clampMax", 0, clamped, k.clampMax)
	}
	k.placeLabel(clamped)
}

// forEachResidualVector calls f with each accumulator of the GEMM tile, and the
// matching address in the residual input. The emitted code runs only if the
// tile has a residual input.
func (k *gemmKernel) forEachResidualVector(f func(v vecReg, m memOperand)) {
	if k.supportsResidualAndUpperClamp() {
		k.ifOperandNotNil("tile.residual", func(p, row intReg) { k.forEachTileVector(p, row, f) })
	}
}

// ifOperandNotNil emits f behind a branch. The code runs only if the pointer in
// the named field of the argument struct is not nil. f receives registers with
// the address of that operand's first row, and with its row stride in bytes.
func (k *gemmKernel) ifOperandNotNil(field string, f func(p, rowStride intReg)) {
	p, none := k.epilogueAddresser.loadFirstRowPtr(field), k.newLabel()
	k.jumpIfZero(p, none)
	rowStride := k.loadArg(offsetOf(field + "RowStride"))
	f(p, rowStride)
	k.placeLabel(none)
	k.releaseIntRegs(p, rowStride)
}

// clampToBound clamps all GEMM accumulators to the float in the field
// boundField of the argument struct. If that float has the bit pattern
// disabledBits, the code jumps to skipLabel instead, because a maximum costs as
// much as a multiply-add.
func (k *gemmKernel) clampToBound(boundField string, disabledBits int, skipLabel string, clamp func(v, bound, tmp vecReg)) {
	t, m := k.allocIntReg(), memAt(k.argStructPtr, offsetOf(boundField))
	k.emitPerArch("MOVLQSX %v, %s", "MOVW %v, %s", m, t)
	k.addConst(t, -disabledBits)
	k.jumpIfZero(t, skipLabel)
	k.releaseIntRegs(t)
	k.broadcast(k.bVectors[0], m)
	for _, v := range k.accumulators {
		clamp(v, k.bVectors[0], k.tmp[0])
	}
}

// forEachTileVector calls f with each accumulator of the GEMM tile, and the
// matching address in a matrix whose first row is at rowPtr. The emitted code
// advances rowPtr from row to row.
func (k *gemmKernel) forEachTileVector(rowPtr, rowStride intReg, f func(v vecReg, m memOperand)) {
	whole, half := k.targetISA, *k.targetISA
	half.lanes /= 2
	for i := range k.tileRows {
		for j := range k.vectorsPerRow {
			m := k.epilogueAddresser.vectorAddressInRow(rowPtr, j)
			if k.rowPairsShareLastVector && j == k.vectorsPerRow-1 && k.tailAccess.isFullVector() {
				k.targetISA = &half
			}
			f(k.accumulators[i*k.vectorsPerRow+j], m)
			k.targetISA = whole
		}
		if i < k.tileRows-1 {
			k.addInt(rowPtr, rowStride)
		}
	}
}
