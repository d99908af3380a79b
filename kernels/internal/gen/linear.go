//go:build generator

package main

import (
	"fmt"
	"math/bits"
)

// emitPackingAndTreeGEMMKernels emits the kernels that fully connected layers
// need besides the plain GEMM: matrix transposition, packing into panels, and
// the micro-kernels that sum weight gradients over micro-batches in a fixed
// tree.
func emitPackingAndTreeGEMMKernels(w *kernelGroupWriter) {
	w.emitKernel(".transpose", "transpose", "m *matrices", emitMatrixTranspose)
	w.emitKernel(".packPanels", "gatherPanels", "p *PanelGather", emitPanelPacking)
	rows, columns := w.tallestTileShape()
	for c := 1; c <= columns; c++ {
		for r := 1; r <= rows; r++ {
			w.emitKernel(fmt.Sprintf(".treeReductionGEMM[%d][%d]", c, r), fmt.Sprintf("tree%dx%d", r, 16*c), "t *TreeTile", func(a *assembler) { emitTreeReductionGEMM(a, r, c) })
		}
	}
}

// emitMatrixTranspose emits a kernel that transposes a matrix in square blocks,
// whose side is the length of a SIMD vector.
func emitMatrixTranspose(a *assembler) {
	src, dst := a.loadArg(offsetOf("matrices.src")), a.loadArg(offsetOf("matrices.dst"))
	srcRow, dstRow := a.loadArg(offsetOf("matrices.srcRowStride")), a.loadArg(offsetOf("matrices.dstRowStride"))
	columns := a.loadArg(offsetOf("matrices.columnsDiv16"))
	squares := bits.Len(uint(16/a.lanes)) - 1 // log₂ of the number of vectors that hold 16 floats
	if squares > 0 {
		a.shiftLeft(columns, squares)
	}
	rows, s, d, p := a.allocIntReg(), a.allocIntReg(), a.allocIntReg(), a.allocIntReg()
	v, tmp := a.allocVecRegs(a.lanes), a.allocVecRegs(a.lanes)
	a.countedLoop(columns, func() {
		a.moveInt(s, src)
		a.moveInt(d, dst)
		a.loadInt(rows, a.argStructPtr, offsetOf("matrices.rowsDiv16"))
		if squares > 0 {
			a.shiftLeft(rows, squares)
		}
		a.countedLoop(rows, func() {
			for _, r := range v {
				a.load(r, memAt(s, 0))
				a.addInt(s, srcRow)
			}
			out := a.transposeSquareBlock(v, tmp)
			a.moveInt(p, d)
			for _, r := range out {
				a.store(r, memAt(p, 0))
				a.addInt(p, dstRow)
			}
			a.addConst(d, a.vectorBytes())
		})
		a.addConst(src, a.vectorBytes())
		a.moveInt(p, dstRow)
		a.shiftLeft(p, bits.Len(uint(a.lanes))-1)
		a.addInt(dst, p)
	})
}

// transposeSquareBlock transposes a square block of floats that has one vector
// register for each row. tmp must have as many registers as rows. It overwrites
// both sets, and returns the set that holds the result.
func (a *assembler) transposeSquareBlock(rows, tmp []vecReg) []vecReg {
	// The transposition first interleaves the floats of each pair of
	// adjacent rows.
	for i := 0; i < len(rows); i += 2 {
		a.interleaveLanes("PS", false, tmp[i], rows[i], rows[i+1])
		a.interleaveLanes("PS", true, tmp[i+1], rows[i], rows[i+1])
	}
	// The second stage completes a 4×4 transposition within each 128-bit
	// lane. There, rows[i+j] then holds column j of the original rows i to
	// i+3.
	for i := 0; i < len(rows); i += 4 {
		a.interleaveLanes("PD", false, rows[i], tmp[i], tmp[i+2])
		a.interleaveLanes("PD", true, rows[i+1], tmp[i], tmp[i+2])
		a.interleaveLanes("PD", false, rows[i+2], tmp[i+1], tmp[i+3])
		a.interleaveLanes("PD", true, rows[i+3], tmp[i+1], tmp[i+3])
	}
	switch a.lanes {
	case 8:
		for j := range 4 {
			a.emitLine("VPERM2F128 $0x20, %s, %s, %s", a.vecRegName(rows[4+j]), a.vecRegName(rows[j]), a.vecRegName(tmp[j]))
			a.emitLine("VPERM2F128 $0x31, %s, %s, %s", a.vecRegName(rows[4+j]), a.vecRegName(rows[j]), a.vecRegName(tmp[4+j]))
		}
		return tmp
	case 16:
		quarters := func(select4 int, dst, x, y vecReg) {
			a.emitLine("VSHUFF32X4 $0x%02x, %s, %s, %s", select4, a.vecRegName(y), a.vecRegName(x), a.vecRegName(dst))
		}
		for j := range 4 {
			quarters(0x44, tmp[j], rows[j], rows[4+j])
			quarters(0xee, tmp[4+j], rows[j], rows[4+j])
			quarters(0x44, tmp[8+j], rows[8+j], rows[12+j])
			quarters(0xee, tmp[12+j], rows[8+j], rows[12+j])
		}
		for j := range 4 {
			quarters(0x88, rows[j], tmp[j], tmp[8+j])
			quarters(0xdd, rows[4+j], tmp[j], tmp[8+j])
			quarters(0x88, rows[8+j], tmp[4+j], tmp[12+j])
			quarters(0xdd, rows[12+j], tmp[4+j], tmp[12+j])
		}
	}
	return rows
}

// interleaveLanes interleaves the elements of x and y into dst, like UNPCKL and
// UNPCKH on x86. It takes the lower or the upper half of each 128-bit lane. The
// elements are floats if elementSuffix is "PS", and pairs of floats if it is
// "PD".
func (a *assembler) interleaveLanes(elementSuffix string, upperHalf bool, dst, x, y vecReg) {
	if a.isARM64() {
		op := uint32(0x4e803800) // NEON ZIP1: interleaves the lower 32-bit lanes of two vectors
		if elementSuffix == "PD" {
			op |= 0x00400000
		}
		if upperHalf {
			op |= 0x00004000
		}
		a.emitARM64Word(op, dst, x, y)
		return
	}
	half := "L"
	if upperHalf {
		half = "H"
	}
	a.emitLine("VUNPCK%s%s %s, %s, %s", half, elementSuffix, a.vecRegName(y), a.vecRegName(x), a.vecRegName(dst))
}

// emitPanelPacking emits the kernel that packs a matrix into GEMM panels, row
// by row. The rows are too far apart for the hardware prefetcher, so the kernel
// prefetches eight rows ahead.
func emitPanelPacking(a *assembler) {
	src, srcRow := a.loadArg(offsetOf("panelGather.src")), a.loadArg(offsetOf("panelGather.srcRowStride"))
	dst, dstPanel := a.loadArg(offsetOf("panelGather.dst")), a.loadArg(offsetOf("panelGather.dstPanelStride"))
	rows, panels, width := a.loadArg(offsetOf("panelGather.numRows")), a.allocIntReg(), a.allocIntReg()
	from, to, p, ahead := a.allocIntReg(), a.allocIntReg(), a.allocIntReg(), a.allocIntReg()
	v := a.allocVecRegs(16 / a.lanes)
	a.countedLoop(rows, func() {
		a.moveInt(from, src)
		a.moveInt(ahead, srcRow)
		a.shiftLeft(ahead, 3)
		a.addInt(ahead, src)
		a.moveInt(to, dst)
		a.loadInt(panels, a.argStructPtr, offsetOf("panelGather.numPanels"))
		a.countedLoop(panels, func() {
			a.moveInt(p, to)
			a.loadInt(width, a.argStructPtr, offsetOf("panelGather.panelColumnsDiv16"))
			a.countedLoop(width, func() {
				a.prefetchL2(memAt(ahead, 0))
				a.addConst(ahead, 64)
				for i, r := range v {
					a.load(r, memAt(from, i*a.vectorBytes()))
				}
				for i, r := range v {
					a.store(r, memAt(p, i*a.vectorBytes()))
				}
				a.addConst(from, 64)
				a.addConst(p, 64)
			})
			a.addInt(to, dstPanel)
		})
		a.addInt(src, srcRow)
		a.loadInt(width, a.argStructPtr, offsetOf("panelGather.panelColumnsDiv16"))
		a.shiftLeft(width, 6)
		a.addInt(dst, width)
	})
}

// emitTreeReductionGEMM emits a GEMM micro-kernel for weight gradients, which
// adds the K blocks of all micro-batches in a fixed summation tree (see
// gemm.TreeTile). The sums of the current leaf are in registers. Partial sums
// that wait for their sibling in the tree are on a stack in memory.
func emitTreeReductionGEMM(a *assembler, rows, columnsDiv16 int) {
	k := newGEMMKernel(a, rows, columnsDiv16, layoutColumnMajor)
	ap, b := k.aRowPtrs[0], a.loadArg(offsetOf("treeTile.b"))
	k.bPtr, k.bStride, k.aStride = a.allocIntReg(), a.loadArg(offsetOf("treeTile.bKStride")), a.loadArg(offsetOf("treeTile.aKStride"))
	c, groups := a.loadArg(offsetOf("treeTile.c")), a.loadArg(offsetOf("treeTile.numColumnTiles"))
	tree := treeReductionRegs{leafPtr: a.allocIntReg(), numLeavesRemaining: a.allocIntReg(), stackTopPtr: a.allocIntReg(), loopCounter: a.allocIntReg()}
	if tree.prefetchesNextB = rows > 8 && columnsDiv16 == 2; tree.prefetchesNextB {
		tree.nextBPrefetchPtr = a.loadArg(offsetOf("treeTile.nextBPrefetchOffset"))
		a.addInt(tree.nextBPrefetchPtr, b)
	}
	a.countedLoop(groups, func() {
		k.prefetchMatricesUsedNext(c, tree)
		a.moveInt(k.bPtr, b)
		a.loadInt(ap, a.argStructPtr, offsetOf("treeTile.a"))
		a.loadInt(tree.leafPtr, a.argStructPtr, offsetOf("treeTile.leaves"))
		a.loadInt(tree.numLeavesRemaining, a.argStructPtr, offsetOf("treeTile.numLeaves"))
		a.loadInt(tree.stackTopPtr, a.argStructPtr, offsetOf("treeTile.partialSumStack"))
		if n := len(k.accumulators); n <= len(a.freeVecRegs) {
			second := a.allocVecRegs(n)
			k.reduceLeavesWithStackTopInRegs(tree, second)
			a.releaseVecRegs(second...)
		} else {
			k.reduceLeaves(tree)
		}
		k.storeReducedTile(c, tree.leafPtr, tree.numLeavesRemaining)
		a.addConst(b, k.vectorsPerRow*a.vectorBytes())
		a.addConst(c, k.vectorsPerRow*a.vectorBytes())
	})
	cached := a.newLabel()
	a.loadArgJumpIfZero(tree.loopCounter, offsetOf("treeTile.usesNonTemporalStores"), cached)
	a.storeFence()
	a.placeLabel(cached)
}

// treeReductionRegs holds the registers that track a GEMM micro-kernel's
// progress through the summation tree: the current leaf, the number of
// remaining leaves, the end of the stack of partial sums, and a loop counter.
type treeReductionRegs struct {
	leafPtr, numLeavesRemaining, stackTopPtr, loopCounter intReg
	// prefetchesNextB is true if the micro-kernel prefetches the operand B of a
	// later call. Only the large AVX-512 tiles have enough time for that.
	prefetchesNextB  bool
	nextBPrefetchPtr intReg
}

// prefetchMatricesUsedNext prefetches parts of up to two matrices that the
// caller uses after the GEMM, such as the parameters to update
// (gemm.TreeTile.MatricesToPrefetch). It prefetches the elements that
// correspond to the output tile at cTilePtr.
func (k *gemmKernel) prefetchMatricesUsedNext(cTilePtr intReg, tree treeReductionRegs) {
	const line = 64
	none := k.newLabel()
	p, row := tree.leafPtr, tree.numLeavesRemaining
	for _, matrix := range []int{offsetOf("treeTile.matricesToPrefetch"), offsetOf("treeTile.matricesToPrefetch") + 8} {
		k.loadArgJumpIfZero(p, matrix, none)
		k.loadInt(row, k.argStructPtr, offsetOf("treeTile.c"))
		k.addInt(p, cTilePtr)
		k.subInt(p, row)
		k.loadInt(row, k.argStructPtr, offsetOf("treeTile.prefetchRowStride"))
		for i := range k.tileRows {
			for j := 0; j < k.vectorsPerRow*k.vectorBytes(); j += line {
				k.prefetchL2(memAt(p, j))
			}
			if i < k.tileRows-1 {
				k.addInt(p, row)
			}
		}
	}
	k.placeLabel(none)
}

// reduceLeaves emits the loop over the leaves of the summation tree. For each
// leaf, the loop computes the leaf's sums, and then pops and adds the partial
// sums that the tree combines with them. It pushes the result on the stack if
// another leaf follows.
func (k *gemmKernel) reduceLeaves(tree treeReductionRegs) {
	first, next, whole := k.newLabel(), k.newLabel(), k.newLabel()
	k.jump(first)
	k.placeLabel(next)
	k.pushAccumulators(tree)
	k.placeLabel(first)
	k.accumulateLeafKBlock(tree)
	k.loadInt(tree.loopCounter, tree.leafPtr, offsetOf("treeLeaf.numPartialSumsToAdd"))
	k.jumpIfZero(tree.loopCounter, whole)
	k.countedLoop(tree.loopCounter, func() { k.popAndAddToAccumulators(tree) })
	k.placeLabel(whole)
	k.addConst(tree.leafPtr, sizeOf("treeLeaf"))
	k.decrementAndJump(tree.numLeavesRemaining, 1, next, true)
}

// reduceLeavesWithStackTopInRegs emits the loop over the leaves of the
// summation tree, and keeps the top of the stack of partial sums in the
// accumulator registers. A leaf that is added to that top is computed in a
// second set of registers, leafAccumulators.
func (k *gemmKernel) reduceLeavesWithStackTopInRegs(tree treeReductionRegs, leafAccumulators []vecReg) {
	first, next, apart, done, more := k.newLabel(), k.newLabel(), k.newLabel(), k.newLabel(), k.newLabel()
	k.jump(first)
	k.placeLabel(apart)
	k.pushAccumulators(tree)
	k.placeLabel(first)
	k.accumulateLeafKBlock(tree)
	k.placeLabel(next)
	k.addConst(tree.leafPtr, sizeOf("treeLeaf"))
	k.decrementAndJump(tree.numLeavesRemaining, 1, more, true)
	k.jump(done)
	k.placeLabel(more)
	k.loadInt(tree.loopCounter, tree.leafPtr, offsetOf("treeLeaf.numPartialSumsToAdd"))
	k.jumpIfZero(tree.loopCounter, apart)
	k.accumulators, leafAccumulators = leafAccumulators, k.accumulators
	k.accumulateLeafKBlock(tree)
	k.accumulators, leafAccumulators = leafAccumulators, k.accumulators
	for i, v := range k.accumulators {
		k.addVec(v, v, leafAccumulators[i])
	}
	k.loadInt(tree.loopCounter, tree.leafPtr, offsetOf("treeLeaf.numPartialSumsToAdd"))
	k.addConst(tree.loopCounter, -1)
	k.jumpIfZero(tree.loopCounter, next)
	k.countedLoop(tree.loopCounter, func() { k.popAndAddToAccumulators(tree) })
	k.jump(next)
	k.placeLabel(done)
}

// accumulateLeafKBlock zeroes the GEMM accumulators, and then sums the products
// of the current leaf of the summation tree, which is one K block.
func (k *gemmKernel) accumulateLeafKBlock(tree treeReductionRegs) {
	k.zero(k.accumulators...)
	sum := func(step func(u int)) {
		k.loadInt(tree.loopCounter, tree.leafPtr, offsetOf("treeLeaf.numProducts"))
		k.unrolledLoop(tree.loopCounter, 4, step, k.advanceARowPtrs)
	}
	if !tree.prefetchesNextB {
		sum(k.accumulateKStep)
		return
	}
	plain, done := k.newLabel(), k.newLabel()
	k.loadArgJumpIfZero(tree.loopCounter, offsetOf("treeTile.nextBPrefetchStride"), plain)
	sum(func(u int) {
		k.prefetchL2(memAt(tree.nextBPrefetchPtr, 0))
		// Read the prefetch stride from memory, because no register is free to
		// hold it.
		k.emitLine("ADDQ %d(%s), %s", offsetOf("treeTile.nextBPrefetchStride"), k.argStructPtr, tree.nextBPrefetchPtr)
		k.accumulateKStep(u)
	})
	k.jump(done)
	k.placeLabel(plain)
	sum(k.accumulateKStep)
	k.placeLabel(done)
}

// pushAccumulators pushes the GEMM accumulators on the summation tree's stack
// of partial sums.
func (k *gemmKernel) pushAccumulators(tree treeReductionRegs) {
	for i, v := range k.accumulators {
		k.store(v, memAt(tree.stackTopPtr, i*k.vectorBytes()))
	}
	k.addConst(tree.stackTopPtr, len(k.accumulators)*k.vectorBytes())
}

// popAndAddToAccumulators pops a tile of partial sums from the summation tree's
// stack, and adds it to the GEMM accumulators.
func (k *gemmKernel) popAndAddToAccumulators(tree treeReductionRegs) {
	k.addConst(tree.stackTopPtr, -len(k.accumulators)*k.vectorBytes())
	for i, v := range k.accumulators {
		k.addMem(v, v, memAt(tree.stackTopPtr, i*k.vectorBytes()), k.tmp[0])
	}
}

// storeReducedTile stores the finished accumulators in the output tile at
// cTilePtr, with non-temporal stores if the argument struct requests them. It
// overwrites tmpPtr and tmp.
func (k *gemmKernel) storeReducedTile(cTilePtr, tmpPtr, tmp intReg) {
	stored, plain := k.newLabel(), k.newLabel()
	k.moveInt(tmpPtr, cTilePtr)
	k.loadArgJumpIfZero(tmp, offsetOf("treeTile.usesNonTemporalStores"), plain)
	k.loadInt(tmp, k.argStructPtr, offsetOf("treeTile.cRowStride"))
	k.forEachTileVector(tmpPtr, tmp, k.storeNonTemporal)
	k.jump(stored)
	k.placeLabel(plain)
	k.loadInt(tmp, k.argStructPtr, offsetOf("treeTile.cRowStride"))
	k.forEachTileVector(tmpPtr, tmp, k.store)
	k.placeLabel(stored)
}
