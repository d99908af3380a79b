//go:build generator

package main

import "fmt"

const cacheLineBytes = 64

// maxPrefetchLinePairsPerIteration is the most pairs of cache lines that a GEMM
// micro-kernel prefetches for one stream in one loop iteration. It must equal
// the limit in package gemm.
const maxPrefetchLinePairsPerIteration = 4

// A matrixALayout says how a GEMM micro-kernel reads its operand A. gemm.Tile
// describes the layouts. The string becomes part of the generated function's
// name.
type matrixALayout string

const (
	layoutRowMajor                 matrixALayout = "Rows"
	layoutRowMajorPrefetchingA     matrixALayout = "LongRows"
	layoutColumnMajor              matrixALayout = "Columns"
	layoutSeparateAPerColumn       matrixALayout = "Channels"
	layoutRowMajorOmitLast8Outputs matrixALayout = "Halves" // row-major A; the output tile omits its last 8 columns
)

// tableFieldSuffixByLayout gives the end of the name of the field that holds a
// layout's micro-kernels in the dispatch tables of package gemm.
var tableFieldSuffixByLayout = map[matrixALayout]string{
	layoutRowMajor:                 "RowMajorA",
	layoutRowMajorPrefetchingA:     "RowMajorPrefetchingA",
	layoutColumnMajor:              "ColumnMajorA",
	layoutSeparateAPerColumn:       "SeparateAPerColumn",
	layoutRowMajorOmitLast8Outputs: "OmitLast8Columns",
}

// tallestTileShape returns the shape of the instruction set's tallest GEMM
// tile: its number of rows, and its number of columns divided by 16.
func (t *targetISA) tallestTileShape() (rows, columnsDiv16 int) {
	if t.name == "avx512" {
		return 14, 2
	}
	return 6, 1
}

// emitGEMMKernels emits the float32 GEMM micro-kernels, one for each layout of
// A and each supported tile size.
func emitGEMMKernels(w *kernelGroupWriter) {
	rows, columns := w.tallestTileShape()
	for _, layout := range []matrixALayout{layoutRowMajor, layoutRowMajorPrefetchingA, layoutColumnMajor, layoutSeparateAPerColumn, layoutRowMajorOmitLast8Outputs} {
		widest := columns
		if w.lanes == 16 && layout != layoutRowMajorPrefetchingA && layout != layoutRowMajorOmitLast8Outputs {
			widest = 4
		}
		for c := 1; c <= widest; c++ {
			for r := 1; r <= min(rows, (w.numVecRegs-2)/c-1); r++ {
				w.emitKernel(fmt.Sprintf(".Tile%s[%d][%d]", tableFieldSuffixByLayout[layout], c, r), fmt.Sprintf("tile%s%dx%d", layout, r, 16*c), "t *Tile", func(a *assembler) {
					newGEMMKernel(a, r, c, layout).emit()
				})
			}
		}
	}
}

// A gemmKernel emits one GEMM micro-kernel (see gemm.Tile), and holds its
// register assignment. The accumulators of the output tile stay in vector
// registers until the epilogue.
type gemmKernel struct {
	*assembler
	// tileRows is the height of the output tile, and vectorsPerRow its width in
	// SIMD vectors.
	tileRows, vectorsPerRow int
	aLayout                 matrixALayout
	// accumulators holds the sums of the output tile, in row-major order.
	accumulators []vecReg
	bVectors     []vecReg
	// tmp has temporary vector registers, into which the elements of A are
	// broadcast.
	tmp []vecReg
	// aRowPtrs point to the tile's rows of A: to every third row on amd64, and
	// to every row on arm64. Column-major A needs only one pointer.
	aRowPtrs []intReg
	// aStride holds the byte stride between the rows of A. For column-major A,
	// it holds the stride between successive k.
	aStride intReg
	// prefetchStreamPtrs hold the next address of each of the tile's two
	// prefetch streams.
	prefetchStreamPtrs [2]intReg
	// cPrefetchPtr points to the next row of the output matrix C to prefetch.
	cPrefetchPtr  intReg
	bPtr, bStride intReg
	// rowPairsShareLastVector is true if each row of the GEMM tile ends with
	// half a vector. Two rows then share one accumulator for these columns
	// until the sums are complete. The even row has the lower lanes, and the
	// next row has the lanes of upperHalfMask.
	rowPairsShareLastVector bool
	upperHalfMask           maskReg
	epilogueAddresser       epilogueAddresser
	// fullVectorsBeforeColumnTail applies if the output matrix C ends within
	// the tile, so that tailAccess is partial. A row of C then has this many
	// full vectors, followed by the lanes of tailAccess.
	fullVectorsBeforeColumnTail int
	tailAccess                  fullOrMaskedAccess
}

// An epilogueAddresser computes the addresses that a GEMM micro-kernel's
// epilogue accesses: in the output C, in the initial values (such as the bias),
// and in the residual input.
type epilogueAddresser interface {
	// loadFirstRowPtr allocates a register that points to the tile's first row
	// of an operand. operandField names the operand's field in the argument
	// struct, such as "tile.c".
	loadFirstRowPtr(operandField string) intReg
	// vectorAddressInRow returns the address of one vector in the operand's row
	// at rowPtr. Callers must visit a row's vectors in ascending order, because
	// vectorAddressInRow may advance rowPtr.
	vectorAddressInRow(rowPtr intReg, vectorIndex int) memOperand
}

func (k *gemmKernel) loadFirstRowPtr(operandField string) intReg {
	return k.loadArg(offsetOf(operandField))
}

func (k *gemmKernel) vectorAddressInRow(rowPtr intReg, vectorIndex int) memOperand {
	return memAt(rowPtr, vectorIndex*k.vectorBytes())
}

func newGEMMKernel(a *assembler, rows, columnsDiv16 int, layout matrixALayout) *gemmKernel {
	k := newGEMMKernelWithoutTemporaries(a, rows, columnsDiv16, layout)
	k.tmp = a.allocVecRegs(2)
	return k
}

// newGEMMKernelWithoutTemporaries allocates a GEMM micro-kernel's registers for
// the accumulators, B and the row pointers of A. The caller must allocate the
// temporary vector registers.
func newGEMMKernelWithoutTemporaries(a *assembler, rows, columnsDiv16 int, layout matrixALayout) *gemmKernel {
	k := &gemmKernel{assembler: a, tileRows: rows, vectorsPerRow: columnsDiv16 * 16 / a.lanes, aLayout: layout}
	k.epilogueAddresser = k
	if layout == layoutRowMajorOmitLast8Outputs {
		k.vectorsPerRow, k.rowPairsShareLastVector = k.vectorsPerRow-8/a.lanes, a.lanes == 16
	}
	k.accumulators, k.bVectors = a.allocVecRegs(rows*k.vectorsPerRow), a.allocVecRegs(k.vectorsPerRow)
	n := 1
	if layout != layoutColumnMajor {
		n = (rows + 2) / 3
		if a.isARM64() {
			n = rows
		}
	}
	for range n {
		k.aRowPtrs = append(k.aRowPtrs, a.allocIntReg())
	}
	return k
}

// supportsResidualAndUpperClamp reports whether the GEMM micro-kernel's
// epilogue can add a residual input, and clamp the result from above as ReLU6
// does.
func (k *gemmKernel) supportsResidualAndUpperClamp() bool {
	return k.aLayout != layoutRowMajorPrefetchingA && k.aLayout != layoutColumnMajor
}

func (k *gemmKernel) emit() { k.loopOverTiles(k.computeTile) }

// loopOverTiles emits a loop around emitTile, so that one call of the GEMM
// micro-kernel computes a tile and the requested number of tiles below it.
func (k *gemmKernel) loopOverTiles(emitTile func()) {
	again, done := k.newLabel(), k.newLabel()
	k.placeLabel(again)
	emitTile()
	k.advanceToTileBelow(done)
	k.jump(again)
	k.placeLabel(done)
}

// advanceToTileBelow moves the pointers in the GEMM micro-kernel's argument
// struct down by the tile's height. If no further tile is requested, it jumps
// to doneLabel instead.
func (k *gemmKernel) advanceToTileBelow(doneLabel string) {
	p, rows := k.aRowPtrs[0], k.bPtr
	k.loadArgJumpIfZero(p, offsetOf("tile.numTilesBelow"), doneLabel)
	k.addConst(p, -1)
	k.storeArg(offsetOf("tile.numTilesBelow"), p)
	fields := []string{"tile.a", "tile.c", "tile.addend"}
	if k.supportsResidualAndUpperClamp() {
		fields = append(fields, "tile.residual")
	}
	for _, field := range fields {
		none := k.newLabel()
		k.loadArgJumpIfZero(p, offsetOf(field), none)
		k.loadTileRowsTimesStride(rows, field+"RowStride")
		k.addInt(p, rows)
		k.storeArg(offsetOf(field), p)
		k.placeLabel(none)
	}
}

// loadTileRowsTimesStride sets dst to the tile's number of rows times an
// operand's row stride in bytes. rowStrideField names the stride's field in the
// argument struct.
func (k *gemmKernel) loadTileRowsTimesStride(dst intReg, rowStrideField string) {
	if !k.isARM64() {
		k.emitLine("IMUL3Q $%d, %v, %s", k.tileRows, memAt(k.argStructPtr, offsetOf(rowStrideField)), dst)
		return
	}
	rows := k.allocIntReg()
	k.loadInt(dst, k.argStructPtr, offsetOf(rowStrideField))
	k.emitLine("MOVD $%d, %s", k.tileRows, rows)
	k.emitLine("MUL %s, %s", rows, dst)
	k.releaseIntRegs(rows)
}

func (k *gemmKernel) computeTile() {
	// The per-channel layout does not prefetch the residual input, because
	// its sums are too short to hide the memory latency.
	if k.aLayout != layoutSeparateAPerColumn {
		k.prefetchResidual()
	}
	k.zero(k.accumulators...)
	if k.rowPairsShareLastVector {
		k.upperHalfMask = k.allocMaskReg()
		k.emitLine("MOVL $0xff00, %s", k.aRowPtrs[0])
		k.emitLine("KMOVW %s, K%d", k.aRowPtrs[0], k.upperHalfMask)
	}
	k.loadOperandPtrsAndStrides()
	k.initPrefetching()
	segs, count := k.loadArg(offsetOf("tile.numKSegments")), k.allocIntReg()
	k.countedLoop(segs, func() {
		k.deriveARowPtrs(count)
		k.loadInt(count, k.argStructPtr, offsetOf("tile.kPerSegment"))
		k.loopOverK(count)
		k.addArg(k.aRowPtrs[0], offsetOf("tile.aSegmentSkipBytes"))
		k.addArg(k.bPtr, offsetOf("tile.bSegmentSkipBytes"))
	})
	k.savePrefetchStreamPtrs()
	k.releaseIntRegs(segs, count)
	for i := 1; k.rowPairsShareLastVector && i < k.tileRows; i += 2 {
		k.emitLine("VEXTRACTF32X8 $1, %s, Y%d", k.vecRegName(k.accumulators[i*k.vectorsPerRow-1]), k.accumulators[(i+1)*k.vectorsPerRow-1])
	}
	if k.aLayout == layoutRowMajor || k.aLayout == layoutRowMajorOmitLast8Outputs {
		k.epilogueWithColumnTail()
	} else {
		k.epilogue()
	}
}

func (k *gemmKernel) prefetchResidual() {
	k.forEachResidualVector(func(_ vecReg, m memOperand) {
		if m.offset%cacheLineBytes == 0 {
			k.prefetchL1(m)
		}
	})
}

// loadOperandPtrsAndStrides loads the addresses and strides of the GEMM
// operands A and B from the argument struct into registers.
func (k *gemmKernel) loadOperandPtrsAndStrides() {
	k.loadInt(k.aRowPtrs[0], k.argStructPtr, offsetOf("tile.a"))
	k.bPtr, k.bStride = k.loadArg(offsetOf("tile.b")), k.loadArg(offsetOf("tile.bKStride"))
	if k.aLayout == layoutColumnMajor {
		k.aStride = k.loadArg(offsetOf("tile.aKStride"))
	} else {
		k.aStride = k.loadArg(offsetOf("tile.aRowStride"))
	}
}

// loopOverK emits the GEMM micro-kernel's inner loop. count is a register with
// the number of steps of k to accumulate. The loop is unrolled, and its number
// of iterations must match gemm.Kernels.NumUnrolledIterations. The per-channel layout is
// not unrolled.
func (k *gemmKernel) loopOverK(count intReg) {
	if k.aLayout == layoutSeparateAPerColumn {
		k.countedLoop(count, func() {
			k.prefetchForIteration()
			k.accumulateKStep(0)
			for _, p := range k.aRowPtrs {
				k.addArg(p, offsetOf("tile.aKStride"))
			}
		})
		return
	}
	_, columns := k.tallestTileShape()
	n := 8 / columns
	k.unrolledMainLoop(count, n, func() {
		k.prefetchForIteration()
		for u := range n {
			// Prefetch column-major A eight steps of k ahead, because each k lies
			// in a different cache line.
			if k.aLayout == layoutColumnMajor && !k.isARM64() {
				k.prefetchL1(memOperand{base: k.aRowPtrs[0], index: k.aStride, scale: 8, offset: 4 * (k.tileRows - 1)})
			}
			k.accumulateKStep(u)
		}
	}, k.advanceARowPtrs)
	k.remainderLoop(count, k.prefetchForIteration, k.accumulateKStep, k.advanceARowPtrs)
}

// deriveARowPtrs computes the pointers to the tile's other rows of A from the
// first row's pointer and the row stride. It may overwrite tmp.
func (k *gemmKernel) deriveARowPtrs(tmp intReg) {
	if len(k.aRowPtrs) == 1 {
		return
	}
	step := k.aStride
	if !k.isARM64() {
		k.emitLine("LEAQ (%s)(%s*2), %s", k.aStride, k.aStride, tmp)
		step = tmp
	}
	for i := 1; i < len(k.aRowPtrs); i++ {
		k.emitPerArch("LEAQ (%s)(%s*1), %s", "ADD %[2]s, %[1]s, %[3]s", k.aRowPtrs[i-1], step, k.aRowPtrs[i])
	}
}

// addressOfAElement returns the address of the element of A in the given row of
// the tile, kOffset steps after the current k. Column-major A ignores kOffset,
// because its pointer advances with every step.
func (k *gemmKernel) addressOfAElement(row, kOffset int) memOperand {
	switch {
	case k.aLayout == layoutColumnMajor:
		return memAt(k.aRowPtrs[0], 4*row)
	case k.isARM64():
		return memAt(k.aRowPtrs[row], 4*kOffset)
	case row%3 == 0:
		return memAt(k.aRowPtrs[row/3], 4*kOffset)
	}
	return memOperand{base: k.aRowPtrs[row/3], index: k.aStride, scale: row % 3, offset: 4 * kOffset}
}

// accumulateKStep emits one step of k in a GEMM micro-kernel: it loads a row of
// B, and adds its products with a column of A to the accumulators.
func (k *gemmKernel) accumulateKStep(kOffset int) {
	if k.rowPairsShareLastVector {
		k.accumulateKStepForRowPairs(kOffset)
		return
	}
	for j, v := range k.bVectors {
		k.load(v, memAt(k.bPtr, j*k.vectorBytes()))
	}
	k.addInt(k.bPtr, k.bStride)
	for i := range k.tileRows {
		if k.aLayout == layoutSeparateAPerColumn {
			for j, b := range k.bVectors {
				k.fmaMem(k.accumulators[i*k.vectorsPerRow+j], b, k.addressOfAElement(i, j*k.lanes), k.tmp[j%2])
			}
			continue
		}
		if k.vectorsPerRow == 1 {
			k.fmaBroadcast(k.accumulators[i], k.bVectors[0], k.addressOfAElement(i, kOffset), k.tmp[i%2])
			continue
		}
		tmp := k.tmp[i%2]
		k.broadcast(tmp, k.addressOfAElement(i, kOffset))
		for j, b := range k.bVectors {
			k.fma(k.accumulators[i*k.vectorsPerRow+j], tmp, b)
		}
	}
	if k.aLayout == layoutColumnMajor {
		k.addInt(k.aRowPtrs[0], k.aStride)
	}
}

// accumulateKStepForRowPairs emits one step of k for a GEMM tile whose rows end
// with half a vector. One FMA computes the last 8 columns of two rows.
func (k *gemmKernel) accumulateKStepForRowPairs(kOffset int) {
	last := k.vectorsPerRow - 1
	forEachIndex(last, func(j int) { k.load(k.bVectors[j], memAt(k.bPtr, j*k.vectorBytes())) })
	k.emitLine("VBROADCASTF32X8 %v, %s", memAt(k.bPtr, last*k.vectorBytes()), k.vecRegName(k.bVectors[last]))
	k.addInt(k.bPtr, k.bStride)
	for i := range k.tileRows {
		k.broadcast(k.tmp[i%2], k.addressOfAElement(i, kOffset))
		forEachIndex(last, func(j int) { k.fma(k.accumulators[i*k.vectorsPerRow+j], k.tmp[i%2], k.bVectors[j]) })
		if i%2 == 1 {
			k.blend(k.tmp[0], k.upperHalfMask, k.tmp[1], k.tmp[0])
		}
		if i%2 == 1 || i == k.tileRows-1 {
			k.fma(k.accumulators[i&^1*k.vectorsPerRow+last], k.tmp[0], k.bVectors[last])
		}
	}
}

// advanceARowPtrs advances the row pointers of A by kSteps floats. It emits
// nothing for column-major A, whose pointer advances with every step of k.
func (k *gemmKernel) advanceARowPtrs(kSteps int) {
	if k.aLayout == layoutColumnMajor {
		return
	}
	for _, p := range k.aRowPtrs {
		k.addConst(p, 4*kSteps)
	}
}

func (k *gemmKernel) loadPrefetchStreamPtrs() {
	for i := range k.prefetchStreamPtrs {
		k.prefetchStreamPtrs[i] = k.loadArg(offsetOf("tile.prefetchStreams") + i*sizeOf("prefetch") + offsetOf("prefetch.nextAddress"))
	}
}

func (k *gemmKernel) savePrefetchStreamPtrs() {
	for i, p := range k.prefetchStreamPtrs {
		k.storeArg(offsetOf("tile.prefetchStreams")+i*sizeOf("prefetch")+offsetOf("prefetch.nextAddress"), p)
	}
}

func (k *gemmKernel) initPrefetching() {
	k.loadPrefetchStreamPtrs()
	k.cPrefetchPtr = k.loadArg(offsetOf("tile.c"))
	end := k.allocIntReg()
	k.loadTileRowsTimesStride(end, "tile.cRowStride")
	k.addInt(end, k.cPrefetchPtr)
	k.storeArg(offsetOf("tile.cPrefetchEnd"), end)
	k.releaseIntRegs(end)
}

// prefetchForIteration emits the prefetches for one iteration of the GEMM
// micro-kernel's loop. They include one row of the output C, which often is not
// in the cache. Without that prefetch, the stores to C would fill the store
// buffer and stall the next tile.
func (k *gemmKernel) prefetchForIteration() {
	k.ifRegBelowArgField(k.cPrefetchPtr, offsetOf("tile.cPrefetchEnd"), func() {
		for j := 0; j < k.vectorsPerRow*k.vectorBytes(); j += cacheLineBytes {
			k.prefetchL1(memAt(k.cPrefetchPtr, j))
		}
		k.addArg(k.cPrefetchPtr, offsetOf("tile.cRowStride"))
	})
	if k.aLayout == layoutRowMajorPrefetchingA {
		const kBlockSize = 256
		forEachIndex(k.tileRows, func(i int) { k.prefetchL1(k.addressOfAElement(i, kBlockSize)) })
		return
	}
	k.advancePrefetchStreams()
}

// advancePrefetchStreams emits one step of the tile's two prefetch streams
// (gemm.Prefetch). Each unfinished stream prefetches some pairs of cache lines
// into the L2 cache, and advances its address.
func (k *gemmKernel) advancePrefetchStreams() {
	for i, p := range k.prefetchStreamPtrs {
		f := offsetOf("tile.prefetchStreams") + i*sizeOf("prefetch")
		k.ifRegBelowArgField(p, f+offsetOf("prefetch.endAddress"), func() {
			done := k.newLabel()
			for pair := range maxPrefetchLinePairsPerIteration {
				if pair > 0 {
					k.jumpIfArgFieldBelow(f+offsetOf("prefetch.extraCacheLinePairs"), pair, done)
				}
				forEachIndex(2, func(line int) { k.prefetchL2(memAt(p, (2*pair+line)*cacheLineBytes)) })
			}
			k.placeLabel(done)
			k.addArg(p, f+offsetOf("prefetch.bytesPerIteration"))
		})
	}
}
