//go:build generator

package main

import (
	"fmt"
	"math"
)

// emitQuantisationKernels emits the kernels of package integer, which quantise
// the rows or columns of a GEMM operand to 16-bit integers.
func emitQuantisationKernels(w *kernelGroupWriter) {
	constants := w.emitConstantPool("rounding", "one", float32(1), "infinity", float32(math.Inf(1)), "lowHalf", uint32(0xffff))
	kernel := func(entry, name string, body func(k quantisationKernel)) {
		w.emitKernel(entry, name, "a *rounding", func(a *assembler) { body(quantisationKernel{a, constants}) })
	}
	kernel(".computeRowScales", "measureRows", quantisationKernel.computeRowNormsAndScales)
	kernel(".quantiseRows", "roundRows", quantisationKernel.quantiseRows)
	for groups := 1; groups <= 2; groups++ {
		vectors := 16 * groups / w.lanes
		kernel(fmt.Sprintf(".computeColumnScales[%d]", groups), fmt.Sprint("measureColumns", 16*groups), func(k quantisationKernel) { k.computeColumnNormsAndScales(vectors) })
		kernel(fmt.Sprintf(".quantiseColumns[%d]", groups), fmt.Sprint("roundColumns", 16*groups), func(k quantisationKernel) { k.quantiseColumns(vectors) })
	}
}

// A quantisationKernel emits one kernel for the quantisation of a GEMM operand
// to int16. One kind of kernel computes a scale from the norm of each row or
// column. The other kind scales and rounds the elements.
type quantisationKernel struct {
	*assembler
	constants *constantPool
}

func quantisationFieldOffset(name string) int { return offsetOf("rounding." + name) }

func (k quantisationKernel) loadArgField(name string) intReg {
	return k.loadArg(quantisationFieldOffset(name))
}

// copyArgStructPtr allocates a register with the address of the kernel's
// argument struct. A loop can advance this copy through the struct's arrays of
// norms and scales.
func (k quantisationKernel) copyArgStructPtr() intReg {
	p := k.allocIntReg()
	k.moveInt(p, k.argStructPtr)
	return p
}

func (k quantisationKernel) storeFirstLane(v vecReg, m memOperand) {
	k.emitPerArch("VMOVSS X%d, %v", "FMOVS F%d, %v", v, m)
}

// loopOverRowElements emits a loop along several source rows at once. The loop
// runs body for each group of 16 floats, and advances rowPtrs. It skips the
// gaps between a row's contiguous runs.
func (k quantisationKernel) loopOverRowElements(rowPtrs []intReg, body func()) {
	runs, groups := k.loadArgField("runsPerRow"), k.allocIntReg()
	k.countedLoop(runs, func() {
		k.loadInt(groups, k.argStructPtr, quantisationFieldOffset("runLengthDiv16"))
		k.countedLoop(groups, func() {
			body()
			forEachIndex(len(rowPtrs), func(i int) { k.addConst(rowPtrs[i], 64) })
		})
		forEachIndex(len(rowPtrs), func(i int) { k.addArg(rowPtrs[i], quantisationFieldOffset("runGapBytes")) })
	})
	k.releaseIntRegs(runs, groups)
}

// computeRowNormsAndScales computes each row's sum of squares, and from it the
// row's quantisation scales. It interleaves four rows, because one row has too
// few FMA chains to hide their latency.
func (k quantisationKernel) computeRowNormsAndScales() {
	src, n, out, width := k.loadArgField("src"), k.loadArgField("numRowsOrRowPairs"), k.copyArgStructPtr(), 16/k.lanes
	measure := func(rows int) {
		var p []intReg
		for i := range rows {
			p = append(p, k.allocIntReg())
			k.moveInt(p[i], src)
			k.addArg(src, quantisationFieldOffset("srcRowStride"))
		}
		sums, x := k.allocVecRegs(rows*width), k.allocVecReg()
		k.zero(sums...)
		k.loopOverRowElements(p, func() {
			for i, sum := range sums {
				k.load(x, memAt(p[i/width], i%width*k.vectorBytes()))
				k.fma(sum, x, x)
			}
		})
		forEachIndex(rows, func(i int) {
			k.storeFirstLane(k.sumAcrossLanes(sums[i*width:][:width], x), memAt(out, quantisationFieldOffset("squaredNorms")+4*i))
		})
		k.releaseIntRegs(p...)
		k.releaseVecRegs(append(sums, x)...)
	}
	k.unrolledLoopWithMainBody(n, 4, func() { measure(4) }, func(int) { measure(1) }, func(rows int) { k.addConst(out, 4*rows) })
	k.loadInt(n, k.argStructPtr, quantisationFieldOffset("numRowsOrRowPairs"))
	k.addConst(n, 15)
	k.shiftRight(n, 4)
	k.computeScales(func(group func()) { k.countedLoop(n, group) })
}

// computeScales derives the quantisation and dequantisation scales of rows or
// columns from their sums of squares. It also counts the sums that have neither
// underflowed nor overflowed. forEachGroupOf16 must repeat the code of its
// argument for every 16 sums.
func (k quantisationKernel) computeScales(forEachGroupOf16 func(group func())) {
	p, table, holds := k.copyArgStructPtr(), k.allocIntReg(), k.allocMaskReg()
	epsilon, radius, one, infinity, regular, v, tmp := k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	k.loadPoolAddress(table, k.constants)
	k.broadcastConstant(one, table, k.constants, "one")
	k.broadcastConstant(infinity, table, k.constants, "infinity")
	k.broadcast(epsilon, memAt(k.argStructPtr, quantisationFieldOffset("squaredNormEpsilon")))
	k.broadcast(radius, memAt(k.argStructPtr, quantisationFieldOffset("targetNorm")))
	k.zero(regular)
	forEachGroupOf16(func() {
		for range 16 / k.lanes {
			k.load(v, memAt(p, quantisationFieldOffset("squaredNorms")))
			k.compare(holds, "gt", v, epsilon)
			k.copyMaskedOrZero(tmp, holds, one)
			k.compare(holds, "gt", infinity, v)
			k.copyMaskedOrZero(tmp, holds, tmp)
			k.addVec(regular, regular, tmp)
			k.addVec(v, v, epsilon)
			k.sqrt(v, v)
			k.divVec(tmp, radius, v)
			k.store(tmp, memAt(p, quantisationFieldOffset("quantisationScales")))
			k.divVec(tmp, v, radius)
			k.store(tmp, memAt(p, quantisationFieldOffset("dequantisationScales")))
			k.addConst(p, k.vectorBytes())
		}
	})
	k.storeFirstLane(k.sumAcrossLanes([]vecReg{regular}, tmp), memAt(k.argStructPtr, quantisationFieldOffset("numNormsInRange")))
}

// scaleAndRound multiplies the floats at the address m by scale, and rounds the
// products to int32 in v.
func (k quantisationKernel) scaleAndRound(v vecReg, m memOperand, scale vecReg) {
	if k.isARM64() {
		k.load(v, m)
		k.mulVec(v, v, scale)
	} else {
		k.emitLine("VMULPS %v, %s, %s", m, k.vecRegName(scale), k.vecRegName(v))
	}
	k.convertFloatInt32Lanes("VCVTPS2DQ", 0x4e21a800, v) // the NEON opcode is FCVTNS: rounds float32 to int32
}

func (k quantisationKernel) quantiseRows() {
	src, dst, in, from, to := k.loadArgField("src"), k.loadArgField("dst"), k.copyArgStructPtr(), k.allocIntReg(), k.allocIntReg()
	x, scale := k.allocVecRegs(16/k.lanes), k.allocVecReg()
	k.countedLoop(k.loadArgField("numRowsOrRowPairs"), func() {
		k.moveInt(from, src)
		k.moveInt(to, dst)
		k.broadcast(scale, memAt(in, quantisationFieldOffset("quantisationScales")))
		k.loopOverRowElements([]intReg{from}, func() {
			forEachIndex(len(x), func(i int) { k.scaleAndRound(x[i], memAt(from, i*k.vectorBytes()), scale) })
			k.storeAsInt16(x, to)
			k.addConst(to, 32)
		})
		k.broadcast(scale, memAt(in, quantisationFieldOffset("dequantisationScales")))
		k.storeFirstLane(scale, memAt(to, 0))
		k.addConst(in, 4)
		k.addArg(src, quantisationFieldOffset("srcRowStride"))
		k.addArg(dst, quantisationFieldOffset("dstRowStride"))
	})
}

// storeAsInt16 narrows the 16 int32 lanes of x to int16, and stores them at
// dst. It may overwrite x.
func (k quantisationKernel) storeAsInt16(x []vecReg, dst intReg) {
	switch k.lanes {
	case 16:
		k.emitLine("VPMOVDW Z%d, %v", x[0], memAt(dst, 0))
	case 8:
		k.emitLine("VPACKSSDW Y%d, Y%d, Y%[2]d", x[1], x[0])
		k.emitLine("VPERMQ $0xd8, Y%d, Y%[1]d", x[0])
		k.store(x[0], memAt(dst, 0))
	default:
		for i := 0; i < len(x); i += 2 {
			k.emitLine("VUZP1 V%d.H8, V%d.H8, V%[2]d.H8", x[i+1], x[i])
			k.store(x[i], memAt(dst, 8*i))
		}
	}
}

// loopDownColumnsByRowPairs emits a loop down the columns of a matrix, two rows
// at a time. body receives pointers to both rows, or to only one for an
// unpaired last row.
func (k quantisationKernel) loopDownColumnsByRowPairs(body func(elements []intReg)) {
	src, offsets, n, p := k.loadArgField("src"), k.loadArgField("srcRowOffsets"), k.loadArgField("numRowsOrRowPairs"), []intReg{k.allocIntReg(), k.allocIntReg()}
	pair := func(elements []intReg) {
		for i, e := range elements {
			k.loadInt(e, offsets, 8*i)
			k.addInt(e, src)
		}
		body(elements)
	}
	k.unrolledLoop(n, 1, func(int) { pair(p) }, func(int) { k.addConst(offsets, 16) })
	even := k.newLabel()
	k.loadArgJumpIfZero(n, quantisationFieldOffset("hasUnpairedLastRow"), even)
	pair(p[:1])
	k.placeLabel(even)
}

func (k quantisationKernel) computeColumnNormsAndScales(vectorsPerRow int) {
	sums, seen, x := k.allocVecRegs(2*vectorsPerRow), k.allocVecRegs(vectorsPerRow), k.allocVecReg()
	k.zero(sums...)
	k.zero(seen...)
	k.loopDownColumnsByRowPairs(func(elements []intReg) {
		for i, sum := range sums[:len(elements)*vectorsPerRow] {
			k.load(x, memAt(elements[i/vectorsPerRow], i%vectorsPerRow*k.vectorBytes()))
			k.fma(sum, x, x)
			k.or(seen[i%vectorsPerRow], seen[i%vectorsPerRow], x)
		}
	})
	table, empty, one := k.allocIntReg(), k.allocMaskReg(), k.allocVecReg()
	k.loadPoolAddress(table, k.constants)
	k.broadcastConstant(one, table, k.constants, "one")
	k.zero(x)
	for j, v := range sums[:vectorsPerRow] {
		k.addVec(v, v, sums[vectorsPerRow+j])
		k.compare(empty, "eq", seen[j], x)
		k.blend(v, empty, one, v)
		k.store(v, memAt(k.argStructPtr, quantisationFieldOffset("squaredNorms")+j*k.vectorBytes()))
	}
	k.releaseVecRegs(append(sums, x)...)
	k.computeScales(func(group func()) { forEachIndex(vectorsPerRow*k.lanes/16, func(int) { group() }) })
}

func (k quantisationKernel) quantiseColumns(vectorsPerRow int) {
	dst, step, table := k.loadArgField("dst"), k.loadArgField("dstRowStride"), k.allocIntReg()
	scales, first, second, lowHalf := k.allocVecRegs(vectorsPerRow), k.allocVecRegs(vectorsPerRow), k.allocVecReg(), k.allocVecReg()
	k.loadPoolAddress(table, k.constants)
	k.broadcastConstant(lowHalf, table, k.constants, "lowHalf")
	forEachIndex(vectorsPerRow, func(j int) {
		k.load(scales[j], memAt(k.argStructPtr, quantisationFieldOffset("quantisationScales")+j*k.vectorBytes()))
	})
	k.loopDownColumnsByRowPairs(func(elements []intReg) {
		for j, v := range first {
			k.scaleAndRound(v, memAt(elements[0], j*k.vectorBytes()), scales[j])
			if len(elements) == 1 || k.lanes != 8 {
				k.and(v, v, lowHalf)
			}
			if len(elements) == 1 {
				continue
			}
			k.scaleAndRound(second, memAt(elements[1], j*k.vectorBytes()), scales[j])
			k.shiftLanesLeft(second, second, 16)
			if k.lanes == 8 {
				k.emitLine("VPBLENDW $0xaa, Y%d, Y%d, Y%[2]d", second, v)
			} else {
				k.or(v, v, second)
			}
		}
		forEachIndex(vectorsPerRow, func(j int) { k.store(first[j], memAt(dst, j*k.vectorBytes())) })
		k.addInt(dst, step)
	})
	for j := range vectorsPerRow {
		k.load(second, memAt(k.argStructPtr, quantisationFieldOffset("dequantisationScales")+j*k.vectorBytes()))
		k.store(second, memAt(dst, j*k.vectorBytes()))
	}
}
