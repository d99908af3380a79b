//go:build generator

package main

import "fmt"

// emitInt16GEMMKernels emits the GEMM micro-kernels for operands that are
// quantised to 16-bit integers (see gemm.ActiveInt16Kernels). These micro-kernels do not
// need VNNI.
func emitInt16GEMMKernels(w *kernelGroupWriter) { emitInt16GEMMTileShapes(w, "integer", false) }

// emitVNNIGEMMKernels emits the 16-bit integer GEMM micro-kernels for
// processors with VNNI. They exist only for AVX-512, because Go's assembler has
// only that encoding of VNNI.
func emitVNNIGEMMKernels(w *kernelGroupWriter) {
	if w.name == "avx512" {
		emitInt16GEMMTileShapes(w, "vnni", true)
	}
}

// maxInt16TileRowsByISA gives the height of each instruction set's tallest
// 16-bit integer GEMM tile: first for 16 columns, then for 32 columns.
var maxInt16TileRowsByISA = map[string][]int{"avx512": {12, 12}, "avx2": {6, 3}, "neon": {3}}

func emitInt16GEMMTileShapes(w *kernelGroupWriter, namePrefix string, useVNNI bool) {
	for _, layout := range []matrixALayout{layoutRowMajor, layoutColumnMajor} {
		for i, rows := range maxInt16TileRowsByISA[w.name] {
			for c, r := i+1, 1; r <= rows; r++ {
				w.emitKernel(fmt.Sprintf(".Tile%s[%d][%d]", tableFieldSuffixByLayout[layout], c, r), fmt.Sprintf("%s%s%dx%d", namePrefix, layout, r, 16*c), "t *Tile", func(a *assembler) {
					k := newInt16GEMMKernel(a, r, c, layout, useVNNI)
					k.loopOverTiles(k.computeTile)
				})
			}
		}
	}
}

// An int16GEMMKernel emits one GEMM micro-kernel for 16-bit integers, and holds
// its register assignment. A step of k needs more instructions than with
// float32, almost more than a core can issue. To save instructions, the
// micro-kernel advances its pointers only every few steps.
type int16GEMMKernel struct {
	*gemmKernel
	useVNNI bool
	// neonUpperHalfAccumulators is used only on NEON, which keeps separate sums
	// for the two products of an int16 pair until the end. So a vector of
	// columns needs two registers: accumulators has the lower half of the
	// columns, and this field has the upper half.
	neonUpperHalfAccumulators []vecReg
	// readsBFromMemory is true if the accumulators leave no registers for the
	// GEMM operand B. The multiplications then read B as memory operands, and
	// bVectors holds the broadcast elements of A instead.
	readsBFromMemory bool
	// aStrideTimes3 holds three times the stride of column-major A, which an
	// amd64 address cannot scale by 3.
	aStrideTimes3 intReg
}

func newInt16GEMMKernel(a *assembler, rows, columnsDiv16 int, layout matrixALayout, useVNNI bool) *int16GEMMKernel {
	k := &int16GEMMKernel{gemmKernel: newGEMMKernelWithoutTemporaries(a, rows, columnsDiv16, layout), useVNNI: useVNNI, readsBFromMemory: a.lanes == 8 && columnsDiv16 == 2}
	if k.readsBFromMemory {
		k.tmp = k.bVectors[len(k.bVectors)-1:]
	} else {
		k.tmp = a.allocVecRegs(2)
	}
	if a.isARM64() {
		k.neonUpperHalfAccumulators = a.allocVecRegs(len(k.accumulators))
	}
	return k
}

func (k *int16GEMMKernel) computeTile() {
	k.prefetchResidual()
	k.zero(k.accumulators...)
	k.zero(k.neonUpperHalfAccumulators...)
	k.loadOperandPtrsAndStrides()
	k.initPrefetching()
	count := k.allocIntReg()
	k.deriveARowPtrs(count)
	k.aStrideTimes3 = k.bStride
	if k.aLayout == layoutColumnMajor && !k.isARM64() {
		k.emitLine("LEAQ (%s)(%[1]s*2), %s", k.aStride, k.aStrideTimes3)
	}
	k.loadInt(count, k.argStructPtr, offsetOf("tile.kPerSegment"))
	_, columns := k.tallestTileShape()
	n := 8 / columns
	advance := func(n int) {
		k.advanceARowPtrs(n)
		k.addConst(k.bPtr, n*k.vectorsPerRow*k.vectorBytes())
	}
	k.unrolledMainLoop(count, n, func() {
		k.prefetchForIteration()
		forEachIndex(n, func(kOffset int) { k.accumulateKStep(kOffset, n) })
	}, advance)
	k.remainderLoop(count, k.prefetchForIteration, func(int) { k.accumulateKStep(0, 1) }, advance)
	k.savePrefetchStreamPtrs()
	k.releaseIntRegs(count)
	k.dequantiseWithRowScales()
	if k.aLayout == layoutRowMajor {
		k.scaleColumnsAndAddInitialValues()
		k.addResidualClampAndStore()
	} else {
		k.applyColumnScales()
		k.epilogue()
	}
}

// addressInA returns the address of a pair of int16 in the GEMM operand A: in
// the given row, at step kOffset of the unrolled loop iteration.
func (k *int16GEMMKernel) addressInA(row, kOffset int) memOperand {
	m := k.addressOfAElement(row, kOffset)
	switch {
	case k.aLayout == layoutRowMajor || k.isARM64() || kOffset%4 == 0:
	case kOffset%4 == 3:
		m.index, m.scale = k.aStrideTimes3, 1
	default:
		m.index, m.scale = k.aStride, kOffset%4
	}
	return m
}

func (k *int16GEMMKernel) addressInB(vectorIndex, kOffset int) memOperand {
	return memAt(k.bPtr, (kOffset*k.vectorsPerRow+vectorIndex)*k.vectorBytes())
}

// accumulateKStep emits step kOffset of an integer GEMM loop that is unrolled
// unrollFactor times. A step multiplies one pair of int16 for each output, and
// adds both products to the accumulator.
func (k *int16GEMMKernel) accumulateKStep(kOffset, unrollFactor int) {
	if k.readsBFromMemory {
		k.accumulateWithBInMemory(kOffset)
	} else {
		k.accumulateWithBInRegisters(kOffset)
	}
	switch {
	case k.aLayout == layoutRowMajor:
	case k.isARM64() || unrollFactor == 1:
		k.addInt(k.aRowPtrs[0], k.aStride)
	case kOffset%4 == 3:
		k.emitLine("LEAQ (%s)(%s*4), %[1]s", k.aRowPtrs[0], k.aStride)
	}
}

func (k *int16GEMMKernel) accumulateWithBInRegisters(kOffset int) {
	forEachIndex(k.vectorsPerRow, func(j int) { k.load(k.bVectors[j], k.addressInB(j, kOffset)) })
	for i := range k.tileRows {
		k.broadcast(k.tmp[1], k.addressInA(i, kOffset))
		k.accumulateRow(i, k.tmp[1])
	}
}

// accumulateRow multiplies the broadcast int16 pair aPair by the pairs of B,
// and adds the products to the accumulators of one tile row. On Zen 3, other
// orders of these instructions are up to 10% slower.
func (k *int16GEMMKernel) accumulateRow(row int, aPair vecReg) {
	first := row * k.vectorsPerRow
	for j, b := range k.bVectors {
		switch {
		case k.isARM64():
			k.emitARM64Word(0x0e608000, k.accumulators[first+j], aPair, b)              // NEON SMLAL: widening multiply-add of the lower int16 lanes
			k.emitARM64Word(0x4e608000, k.neonUpperHalfAccumulators[first+j], aPair, b) // NEON SMLAL2: widening multiply-add of the upper int16 lanes
		case k.useVNNI:
			k.binaryOp("VPDPWSSD", 0, k.accumulators[first+j], aPair, b)
		default:
			k.binaryOp("VPMADDWD", 0, k.tmp[j], aPair, b)
		}
	}
	if !k.isARM64() && !k.useVNNI {
		forEachIndex(k.vectorsPerRow, func(j int) { k.addInt32Lanes(k.accumulators[first+j], k.accumulators[first+j], k.tmp[j]) })
	}
}

func (k *int16GEMMKernel) accumulateWithBInMemory(kOffset int) {
	forEachIndex(k.tileRows, func(i int) { k.broadcast(k.bVectors[i], k.addressInA(i, kOffset)) })
	for j := range k.vectorsPerRow {
		for i := range k.tileRows {
			sum := k.accumulators[i*k.vectorsPerRow+j]
			k.emitLine("VPMADDWD %v, %s, %s", k.addressInB(j, kOffset), k.vecRegName(k.bVectors[i]), k.vecRegName(k.tmp[0]))
			k.addInt32Lanes(sum, sum, k.tmp[0])
		}
	}
}

// dequantiseWithRowScales converts the integer accumulators to float32, and
// multiplies them by the dequantisation scales of A's rows. It also loads the
// scales of B's columns into bVectors. In both operands, the scales follow the
// last k.
func (k *int16GEMMKernel) dequantiseWithRowScales() {
	for i, v := range k.accumulators {
		if i%k.vectorsPerRow == 0 {
			k.broadcast(k.tmp[0], k.addressInA(i/k.vectorsPerRow, 0))
		}
		if k.isARM64() {
			k.emitARM64Word(0x4ea0bc00, v, v, k.neonUpperHalfAccumulators[i]) // NEON ADDP: adds each pair of adjacent integer lanes
		}
		k.convertFloatInt32Lanes("VCVTDQ2PS", 0x4e21d800, v) // the NEON opcode is SCVTF: converts int32 to float32
		k.mulVec(v, v, k.tmp[0])
	}
	forEachIndex(k.vectorsPerRow, func(j int) { k.load(k.bVectors[j], k.addressInB(j, 0)) })
}

func (k *int16GEMMKernel) applyColumnScales() {
	for i, v := range k.accumulators {
		k.mulVec(v, v, k.bVectors[i%k.vectorsPerRow])
	}
}

// scaleColumnsAndAddInitialValues multiplies the accumulators by the
// dequantisation scales of B's columns, and adds the tile's initial values in
// the same FMA. If Tile.Addend is nil, it only multiplies.
func (k *int16GEMMKernel) scaleColumnsAndAddInitialValues() {
	done, i := k.newLabel(), 0
	k.ifOperandNotNil("tile.addend", func(p, row intReg) {
		k.forEachTileVector(p, row, func(v vecReg, m memOperand) {
			if unit := k.bVectors[i%k.vectorsPerRow]; k.isARM64() {
				k.load(k.tmp[0], m)
				k.hornerStep(v, unit, k.tmp[0], k.tmp[1])
			} else {
				k.emitLine("VFMADD213PS %v, %s, %s", m, k.vecRegName(unit), k.vecRegName(v))
			}
			i++
		})
		k.jump(done)
	})
	k.applyColumnScales()
	k.placeLabel(done)
}

// convertFloatInt32Lanes emits an instruction that converts the lanes of v
// between float32 and int32, in place. The conversion rounds to nearest, with
// ties to even.
func (a *assembler) convertFloatInt32Lanes(amd64Mnemonic string, arm64Opcode uint32, v vecReg) {
	if a.isARM64() {
		a.emitARM64Word(arm64Opcode, v, v, 0)
	} else {
		a.emitLine("%s %s, %[2]s", amd64Mnemonic, a.vecRegName(v))
	}
}
