//go:build generator

package main

import "fmt"

// indirectGEMMUnrollFactor is the number of steps of k in one iteration of an
// indirect GEMM micro-kernel's loop. It must equal the unroll factor that
// package gemm assumes.
const indirectGEMMUnrollFactor = 4

// emitIndirectGEMMKernels emits the indirect GEMM micro-kernels, which address
// A through tables of offsets (see gemm.IndirectTile). Each row of a tile
// occupies a general-purpose register for its pointer.
func emitIndirectGEMMKernels(w *kernelGroupWriter) {
	rows, widest := 8, 3
	if w.numVecRegs < 32 {
		rows, widest = 6, 2
	}
	w.setDispatchTableEntry(".Lanes", w.lanes)
	w.setDispatchTableEntry(".MaxTileRows", rows)
	w.setDispatchTableEntry(".MaxTileVectors", widest)
	for log := 0; 1<<log <= w.lanes; log++ {
		for width := 1; width <= widest; width++ {
			for half := range 2 {
				entry, name := fmt.Sprintf(".microKernels[%d][%d][%d]", log, width, half), fmt.Sprintf("indirect%dx%dBy%d", rows>>half, width*w.lanes, 1<<log)
				w.emitKernel(entry, name, "t *IndirectTile", func(a *assembler) { newIndirectGEMMKernel(a, rows>>half, width, 1<<log).emit() })
			}
		}
	}
}

// An indirectGEMMKernel emits one indirect GEMM micro-kernel, which addresses A
// through tables of offsets, and holds its register assignment.
type indirectGEMMKernel struct {
	gemmKernel
	// floatsPerAElement is the number of floats in one element of the operand
	// A. The micro-kernel repeats these floats across the lanes of a vector.
	floatsPerAElement int
	// kOffsetTablePtr points to the next entry in the table that gives the byte
	// offset in A for each step of k. aByteOffset holds that offset. Outside
	// the loop over k, both registers serve as temporaries.
	kOffsetTablePtr, aByteOffset intReg
}

func newIndirectGEMMKernel(a *assembler, rows, vectorsPerRow, floatsPerAElement int) *indirectGEMMKernel {
	k := &indirectGEMMKernel{gemmKernel: gemmKernel{assembler: a, tileRows: rows, vectorsPerRow: vectorsPerRow}, floatsPerAElement: floatsPerAElement}
	k.accumulators, k.bVectors, k.tmp = a.allocVecRegs(rows*vectorsPerRow), a.allocVecRegs(vectorsPerRow), a.allocVecRegs(2)
	forEachIndex(rows, func(int) { k.aRowPtrs = append(k.aRowPtrs, a.allocIntReg()) })
	k.kOffsetTablePtr, k.aByteOffset = a.allocIntReg(), a.allocIntReg()
	return k
}

func (k *indirectGEMMKernel) emit() {
	again, done := k.newLabel(), k.newLabel()
	k.loadPrefetchStreamPtrs()
	k.placeLabel(again)
	k.zero(k.accumulators...)
	k.ifArgNonZero("indirectTile.resumesFromC", func() {
		k.loadRowPtrs("tile.c", "indirectRow.cByteOffset")
		k.forEachAccumulator(k.load)
	})
	k.accumulateTile()
	k.indirectEpilogue()
	k.loadArgJumpIfZero(k.aByteOffset, offsetOf("tile.numTilesBelow"), done)
	k.addConst(k.aByteOffset, -1)
	k.storeArg(offsetOf("tile.numTilesBelow"), k.aByteOffset)
	k.addConst(k.kOffsetTablePtr, k.tileRows*sizeOf("indirectRow"))
	k.storeArg(offsetOf("indirectTile.rowOffsets"), k.kOffsetTablePtr)
	k.jump(again)
	k.placeLabel(done)
	k.savePrefetchStreamPtrs()
}

// ifArgNonZero emits body behind a branch. The code runs only if the named
// field of the argument struct is not 0, and finds the field's value in the
// register aByteOffset.
func (k *indirectGEMMKernel) ifArgNonZero(field string, body func()) {
	skip := k.newLabel()
	k.loadArgJumpIfZero(k.aByteOffset, offsetOf(field), skip)
	body()
	k.placeLabel(skip)
}

// loadRowPtrs points the tile's row registers into the matrix A or C, by adding
// each row's entry in the table of row offsets to the matrix's address. It
// leaves the address of that table in kOffsetTablePtr.
func (k *indirectGEMMKernel) loadRowPtrs(matrixField, rowOffsetField string) {
	k.loadInt(k.kOffsetTablePtr, k.argStructPtr, offsetOf("indirectTile.rowOffsets"))
	k.loadInt(k.aByteOffset, k.argStructPtr, offsetOf(matrixField))
	for i, p := range k.aRowPtrs {
		k.loadInt(p, k.kOffsetTablePtr, i*sizeOf("indirectRow")+offsetOf(rowOffsetField))
		k.addInt(p, k.aByteOffset)
	}
}

func (k *indirectGEMMKernel) forEachAccumulator(f func(v vecReg, m memOperand)) {
	for i, v := range k.accumulators {
		f(v, memAt(k.aRowPtrs[i/k.vectorsPerRow], i%k.vectorsPerRow*k.vectorBytes()))
	}
}

func (k *indirectGEMMKernel) accumulateTile() {
	k.loadRowPtrs("tile.a", "indirectRow.aByteOffset")
	k.bPtr = k.loadArg(offsetOf("tile.b"))
	defer k.releaseIntRegs(k.bPtr)
	k.loadInt(k.kOffsetTablePtr, k.argStructPtr, offsetOf("indirectTile.kOffsets"))
	until := func(end string, n int, first func()) {
		again := k.newLabel()
		k.placeLabel(again)
		k.ifRegBelowArgField(k.kOffsetTablePtr, offsetOf(end), func() {
			first()
			forEachIndex(n, k.accumulateIndirectKStep)
			k.addConst(k.kOffsetTablePtr, 8*n)
			k.jump(again)
		})
	}
	until("indirectTile.kOffsetsUnrolledEnd", indirectGEMMUnrollFactor, k.advancePrefetchStreams)
	k.ifRegBelowArgField(k.kOffsetTablePtr, offsetOf("indirectTile.kOffsetsEnd"), func() {
		k.advancePrefetchStreams()
		until("indirectTile.kOffsetsEnd", 1, func() {})
	})
}

// accumulateIndirectKStep emits one step of k in an indirect GEMM. It reads the
// step's offset in A from entry kOffset of the offset table, and adds the
// products with a row of B to the accumulators.
func (k *indirectGEMMKernel) accumulateIndirectKStep(kOffset int) {
	k.loadInt(k.aByteOffset, k.kOffsetTablePtr, 8*kOffset)
	for j, v := range k.bVectors {
		k.load(v, memAt(k.bPtr, j*k.vectorBytes()))
	}
	k.addArg(k.bPtr, offsetOf("tile.bKStride"))
	for i, row := range k.aRowPtrs {
		k.withIndexedAddress(row, k.aByteOffset, func(m memOperand) { k.broadcastFloatTuple(k.tmp[i%2], m, k.floatsPerAElement) })
		for j, b := range k.bVectors {
			k.fma(k.accumulators[i*k.vectorsPerRow+j], k.tmp[i%2], b)
		}
	}
}

// indirectEpilogue adds the old output or the bias to the accumulators, clamps
// the results, and stores them in C. It loads all rows of C before it stores
// any, because a padded tile repeats its last row.
func (k *indirectGEMMKernel) indirectEpilogue() {
	k.loadRowPtrs("tile.c", "indirectRow.cByteOffset")
	added := k.newLabel()
	k.ifArgNonZero("indirectTile.addsToC", func() {
		k.forEachAccumulator(k.addMemToAccumulator)
		k.jump(added)
	})
	k.ifArgNonZero("tile.addend", func() {
		k.forEachAccumulator(func(v vecReg, m memOperand) { k.addMemToAccumulator(v, memAt(k.aByteOffset, m.offset)) })
	})
	k.placeLabel(added)
	k.clampAccumulators()
	k.forEachAccumulator(k.store)
}

// withIndexedAddress calls f with the memory operand at the sum of the
// registers base and offset. On arm64, it computes the sum in a temporary
// register.
func (a *assembler) withIndexedAddress(base, offset intReg, f func(m memOperand)) {
	if !a.isARM64() {
		f(memOperand{base: base, index: offset, scale: 1})
		return
	}
	p := a.allocIntReg()
	a.emitLine("ADD %s, %s, %s", offset, base, p)
	f(memAt(p, 0))
	a.releaseIntRegs(p)
}

// broadcastFloatTuple fills the vector v with copies of the tupleLength
// consecutive floats at the address m. tupleLength must be a power of two. The
// broadcast costs no more than a plain load.
func (a *assembler) broadcastFloatTuple(v vecReg, m memOperand, tupleLength int) {
	switch {
	case tupleLength == a.lanes:
		a.load(v, m)
	case a.isARM64():
		a.emitLine("VLD1R %v, [V%d.%s]", m, v, map[int]string{1: "S4", 2: "D2"}[tupleLength])
	case a.lanes == 8 && tupleLength == 4:
		a.emitLine("VBROADCASTF128 %v, %s", m, a.vecRegName(v))
	default:
		a.emitLine("VBROADCAST%s %v, %s", map[int]string{1: "SS", 2: "SD", 4: "F32X4", 8: "F32X8"}[tupleLength], m, a.vecRegName(v))
	}
}
