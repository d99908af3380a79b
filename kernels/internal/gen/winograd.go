//go:build generator

package main

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
)

// emitWinogradKernels emits the kernels of Winograd convolutions: the input,
// filter and output transforms, the 16×16 GEMMs, and the fused weight gradient.
func emitWinogradKernels(w *kernelGroupWriter) {
	emitWinogradGEMM16x16Kernels(w)
	emitWinogradWeightGradKernels(w)
	emit := func(form string, transform winogradTransform1D) {
		w.emitKernel(".transforms["+strings.ToUpper(form[:1])+form[1:]+"]", "transform"+strings.ToUpper(form[:1])+form[1:], "t *transform", func(a *assembler) {
			output := form == "outputs2" || form == "outputs4"
			variant := func(outside intReg, emit func(k *winogradTransformKernel)) {
				pointers, vectors := slices.Clone(a.freeIntRegs), slices.Clone(a.freeVecRegs)
				k := &winogradTransformKernel{assembler: a, winogradTransform1D: transform, hasEpilogue: output, access: a.fullVectorAccess(), regByConstantOffset: map[int]vecReg{}}
				if k.hasEpilogue {
					k.dstOutOfBoundsBits = outside
				} else {
					k.srcOutOfBoundsBits = outside
				}
				emit(k)
				a.freeIntRegs, a.freeVecRegs = pointers, vectors
			}
			// The transforms with even sizes read or write feature maps. So they
			// need a variant for tiles that extend beyond the image's border.
			if transform.numInputs%2 == 0 && transform.numOutputs%2 == 0 {
				outside, inside := a.loadArg(offsetOf("transform.outOfBoundsBits")), a.newLabel()
				if output {
					whole := a.newLabel()
					a.jumpIfArgFieldBelow(offsetOf("transform.numTailChannels"), 1, whole)
					variant(outside, (*winogradTransformKernel).emitChannelTail)
					a.emitReturn()
					a.placeLabel(whole)
				}
				a.jumpIfZero(outside, inside)
				variant(outside, (*winogradTransformKernel).emit)
				a.emitReturn()
				a.placeLabel(inside)
			}
			variant("", (*winogradTransformKernel).emit)
		})
	}
	emit("inputs6", winogradInputTransform())
	for n := 2; n <= 5; n++ {
		emit(fmt.Sprintf("outputs%d", n), winogradOutputTransform(n))
		emit(fmt.Sprintf("kernel%d", n), winogradFilterTransform(n))
	}
}

// A winogradTransformKernel emits one two-dimensional Winograd transform, and
// holds its register assignment. The transform has a pass over a tile's
// columns, and then a pass over its rows.
//
// Stores limit the speed of a transform. So with 32 vector registers, the
// results of the column pass stay in registers. If there are too many results,
// both passes run for one half of the rows, and then for the other half. With
// 16 registers, the results go through scratch memory.
type winogradTransformKernel struct {
	*assembler
	winogradTransform1D
	// hasEpilogue is true for the Winograd output transforms that also add the
	// initial values and the residual input, and apply the lower clamp.
	hasEpilogue bool
	// regByConstantOffset has the transform's constants that stay in vector
	// registers, by their byte offset in the table of constants.
	regByConstantOffset      map[int]vecReg
	constantsPtr, scratchPtr intReg
	// channelByteOffset is the offset of the vector of channels being
	// transformed, within a pixel.
	channelByteOffset intReg
	tmp               vecReg
	// access loads and stores the current vector of the destination, the
	// initial values and the residual input. It is masked for a partial last
	// vector of channels.
	access            fullOrMaskedAccess
	columnPassResults [6][6]vecReg

	// srcOutOfBoundsBits and dstOutOfBoundsBits hold a bit for each row and
	// column of the source or destination tile that lies outside the image. A
	// register is "" if its tile needs no bounds checks.
	srcOutOfBoundsBits, dstOutOfBoundsBits intReg
}

// maxWinogradIntermediatesInRegisters is how many results of a Winograd
// transform's column pass can stay in 32 vector registers. A transform with
// more results runs in two halves.
const maxWinogradIntermediatesInRegisters = 18

func (k *winogradTransformKernel) keepsIntermediatesInRegisters() bool { return k.numVecRegs == 32 }

func (k *winogradTransformKernel) emit() {
	groups := k.initRegisters("transform.channelsDiv16")
	k.shiftLeft(groups, bits.TrailingZeros(uint(16/k.lanes)))
	k.countedLoop(groups, k.transformChannelVector)
}

// emitChannelTail emits the variant of a Winograd output transform for the last
// channels of a pixel, which are fewer than 16. It masks the partial last
// vector.
func (k *winogradTransformKernel) emitChannelTail() {
	last := k.tailVectorAccess(k.loadArg(offsetOf("transform.numTailChannels")))
	vectors := k.initRegisters("transform.numTailChannels")
	if k.lanes < 16 {
		k.shiftRight(vectors, bits.TrailingZeros(uint(k.lanes)))
		k.unrolledLoop(vectors, 1, func(int) { k.transformChannelVector() }, func(int) {})
	}
	k.access = last
	last.ifAnyLanes(k.transformChannelVector)
}

// initRegisters sets up the registers that a Winograd transform uses for all
// channels, including its constants. It returns a register with the value of
// the argument struct's field countField.
func (k *winogradTransformKernel) initRegisters(countField string) intReg {
	k.constantsPtr, k.channelByteOffset, k.tmp = k.loadArg(offsetOf("transform.constants")), k.allocIntReg(), k.allocVecReg()
	k.subInt(k.channelByteOffset, k.channelByteOffset)
	if !k.keepsIntermediatesInRegisters() {
		k.scratchPtr = k.loadArg(offsetOf("transform.scratch"))
	}
	k.preloadConstants()
	return k.loadArg(offsetOf(countField))
}

// transformChannelVector applies the two-dimensional Winograd transform to one
// vector of channels of a tile, and advances channelByteOffset to the next
// vector.
func (k *winogradTransformKernel) transformChannelVector() {
	parts := [][]int{k.allOutputIndices()}
	if k.keepsIntermediatesInRegisters() && k.numInputs*k.numOutputs > maxWinogradIntermediatesInRegisters {
		parts = k.independentOutputSets
	}
	for _, rows := range parts {
		k.transformColumns(rows)
		k.transformRows(rows)
	}
	k.addConst(k.channelByteOffset, k.vectorBytes())
}

// preloadConstants broadcasts the Winograd transform's constants into those
// vector registers that its arithmetic does not need. Constants that do not fit
// are loaded at each use.
func (k *winogradTransformKernel) preloadConstants() {
	nodes, _ := k.nodesInEvaluationOrder(k.allOutputIndices())
	values := k.numVecRegsNeeded()
	for _, node := range nodes {
		if _, kept := k.regByConstantOffset[node.constantOffset]; !kept && (node.op == exprMultiplyByConstant || node.op == exprFMA) && len(k.freeVecRegs) > values {
			k.regByConstantOffset[node.constantOffset] = k.allocVecReg()
			k.broadcast(k.regByConstantOffset[node.constantOffset], memAt(k.constantsPtr, node.constantOffset))
		}
	}
}

// constantReg returns a vector register with the Winograd constant at the given
// byte offset in all lanes. A constant that is not preloaded goes into a
// temporary register, which the next call may overwrite.
func (k *winogradTransformKernel) constantReg(offset int) vecReg {
	if v, ok := k.regByConstantOffset[offset]; ok {
		return v
	}
	k.broadcast(k.tmp, memAt(k.constantsPtr, offset))
	return k.tmp
}

// ifInBounds emits body behind a branch. The code runs only if the given row
// and column of the Winograd tile lie inside the image. If outOfBoundsBits is
// "", there is no branch.
func (k *winogradTransformKernel) ifInBounds(outOfBoundsBits intReg, row, column int, body func()) {
	if outOfBoundsBits == "" {
		body()
		return
	}
	k.ifBothBitsClear(outOfBoundsBits, row, 8+column, body)
}

// sixStridedAddresses holds the registers that address six elements with a
// constant stride, such as a row or column of a Winograd tile. Pointers to the
// elements 0 and 3 reach the other elements by adding the stride once or twice.
type sixStridedAddresses struct {
	*assembler
	element0Ptr, element3Ptr, stride intReg
	// tmpPtr is used only on arm64, which computes an element's address in this
	// register.
	tmpPtr intReg
}

// newSixStridedAddresses sets up the registers that address six equally spaced
// elements, starting at the pointer first. strideField names the field of the
// argument struct that has their distance in bytes.
func (a *assembler) newSixStridedAddresses(first intReg, strideField string) sixStridedAddresses {
	s := sixStridedAddresses{assembler: a, element0Ptr: first, element3Ptr: a.allocIntReg(), stride: a.loadArg(offsetOf(strideField))}
	if a.isARM64() {
		s.tmpPtr = a.allocIntReg()
		a.emitLine("ADD %s<<1, %s, %s", s.stride, s.stride, s.element3Ptr)
	} else {
		a.emitLine("LEAQ (%s)(%s*2), %s", s.stride, s.stride, s.element3Ptr)
	}
	a.addInt(s.element3Ptr, first)
	return s
}

// address returns the address of element i of the six strided elements. It is
// valid only until the next call, because arm64 computes it in a temporary
// register.
func (s sixStridedAddresses) address(i int) memOperand {
	base := []intReg{s.element0Ptr, s.element3Ptr}[i/3]
	switch {
	case i%3 == 0:
		return memAt(base, 0)
	case s.isARM64():
		s.emitLine("ADD %s<<%d, %s, %s", s.stride, i%3-1, base, s.tmpPtr)
		return memAt(s.tmpPtr, 0)
	}
	return memOperand{base: base, index: s.stride, scale: i % 3}
}

// advance moves the addresses of all six strided elements by the distance in
// the register bytes.
func (s sixStridedAddresses) advance(bytes intReg) {
	s.addInt(s.element0Ptr, bytes)
	s.addInt(s.element3Ptr, bytes)
}

// releaseRegisters frees the address and stride registers, including the
// pointer that the caller passed to newSixStridedAddresses.
func (s sixStridedAddresses) releaseRegisters() {
	s.releaseIntRegs(s.element0Ptr, s.element3Ptr, s.stride)
	if s.isARM64() {
		s.releaseIntRegs(s.tmpPtr)
	}
}

// transformColumns emits the first pass of a two-dimensional Winograd
// transform, which transforms each column of the source tile. It computes only
// the rows resultRows of the intermediate result.
func (k *winogradTransformKernel) transformColumns(resultRows []int) {
	first, column := k.loadArg(offsetOf("transform.src")), k.loadArg(offsetOf("transform.srcColumnStride"))
	k.addInt(first, k.channelByteOffset)
	if k.srcOutOfBoundsBits != "" {
		k.addArg(first, offsetOf("transform.srcByteOffset"))
	}
	src := k.newSixStridedAddresses(first, "transform.srcRowStride")
	for j := range k.numInputs {
		results := k.compute1DTransformOutputs(resultRows, func(i int) vecReg {
			v := k.allocVecReg()
			if k.srcOutOfBoundsBits != "" {
				k.zero(v)
			}
			k.ifInBounds(k.srcOutOfBoundsBits, i, j, func() { k.loadSource(v, src.address(i)) })
			return v
		})
		for n, i := range resultRows {
			k.columnPassResults[i][j] = results[n]
			if !k.keepsIntermediatesInRegisters() {
				k.store(results[n], memAt(k.scratchPtr, (i*k.numInputs+j)*k.vectorBytes()))
				k.releaseVecRegs(results[n])
			}
		}
		if j < k.numInputs-1 {
			src.advance(column)
		}
	}
	src.releaseRegisters()
	k.releaseIntRegs(column)
}

// loadSource loads one vector of a Winograd transform's source tile. With 16
// registers, a transform has too many instructions for out-of-order execution
// to start the next loads early. So the input and filter transforms then also
// prefetch the next channels.
func (k *winogradTransformKernel) loadSource(v vecReg, m memOperand) {
	k.load(v, m)
	if !k.keepsIntermediatesInRegisters() && k.numOutputs == 6 {
		m.offset = cacheLineBytes
		k.prefetchL1(m)
	}
}

// winogradOutputPrefetchDistanceBytes is how far ahead a Winograd transform
// prefetches its destination. Each element of a tile is a separate stream of
// addresses, and the hardware prefetcher cannot track that many streams.
const winogradOutputPrefetchDistanceBytes = 128

// transformRows emits the second pass of a two-dimensional Winograd transform.
// It transforms the given rows of the column pass's result, and stores them in
// the destination.
func (k *winogradTransformKernel) transformRows(rows []int) {
	first, row := k.loadArg(offsetOf("transform.dst")), k.loadArg(offsetOf("transform.dstRowStride"))
	k.addInt(first, k.channelByteOffset)
	dst, current := k.newSixStridedAddresses(first, "transform.dstColumnStride"), 0
	for _, i := range rows {
		for ; current < i; current++ {
			dst.advance(row)
		}
		u := k.compute1DTransformOutputs(k.allOutputIndices(), func(j int) vecReg {
			if k.keepsIntermediatesInRegisters() {
				return k.columnPassResults[i][j]
			}
			v := k.allocVecReg()
			k.load(v, memAt(k.scratchPtr, (i*k.numInputs+j)*k.vectorBytes()))
			return v
		})
		if k.hasEpilogue {
			k.rowEpilogue(i, u)
		}
		for j, v := range u {
			k.ifInBounds(k.dstOutOfBoundsBits, i, j, func() {
				m := dst.address(j)
				k.access.store(v, m)
				m.offset = winogradOutputPrefetchDistanceBytes
				k.prefetchL1(m)
			})
		}
		k.releaseVecRegs(u...)
	}
	dst.releaseRegisters()
	k.releaseIntRegs(row)
}

// rowEpilogue adds the initial values and the residual input to one row of a
// Winograd output tile, and applies the lower clamp, which implements ReLU.
func (k *winogradTransformKernel) rowEpilogue(row int, outputs []vecReg) {
	k.addEpilogueOperandRow("transform.addend", row, outputs)
	k.addEpilogueOperandRow("transform.residual", row, outputs)
	tmp := k.allocVecReg()
	k.broadcast(k.tmp, memAt(k.argStructPtr, offsetOf("transform.clampMin")))
	for _, v := range outputs {
		k.clampMin(v, k.tmp, tmp)
	}
	k.releaseVecRegs(tmp)
}

// addEpilogueOperandRow adds one row of the initial values or of the residual
// input to a row of a Winograd output tile. operandField names the operand's
// pointer in the argument struct. If that pointer is nil, the code adds
// nothing.
func (k *winogradTransformKernel) addEpilogueOperandRow(operandField string, row int, outputs []vecReg) {
	none, p := k.newLabel(), k.loadArg(offsetOf(operandField))
	k.jumpIfZero(p, none)
	k.addInt(p, k.channelByteOffset)
	step := k.loadArg(offsetOf(operandField + "RowStride"))
	for range row {
		k.addInt(p, step)
	}
	k.loadInt(step, k.argStructPtr, offsetOf(operandField+"ColumnStride"))
	for j, v := range outputs {
		k.ifInBounds(k.dstOutOfBoundsBits, row, j, func() { k.access.addMem(v, v, memAt(p, 0), k.tmp) })
		if j < len(outputs)-1 {
			k.addInt(p, step)
		}
	}
	k.releaseIntRegs(p, step)
	k.placeLabel(none)
}

const (
	// winogradBlockChannels is the number of input channels, and of output
	// channels, in the square block of weights that the specialised Winograd
	// kernels multiply.
	winogradBlockChannels = 16
	// winogradBlockRowBytes is the size of one row of a 16×16 block of float32.
	winogradBlockRowBytes = 4 * winogradBlockChannels
)

// emitRowMajorGEMM16x16 emits a GEMM kernel that multiplies contiguous rows of
// 16 floats by a 16×16 matrix B. All strides are constants, and B stays in
// registers if it fits. So nearly every instruction is an FMA.
func emitRowMajorGEMM16x16(a *assembler) {
	width, fetcher := winogradBlockChannels/a.lanes, &gemmKernel{assembler: a}
	rows, resident := 6, width == 1
	if resident {
		rows = 8
	}
	pa, pb, pc := a.loadArg(offsetOf("tile.a")), a.loadArg(offsetOf("tile.b")), a.loadArg(offsetOf("tile.c"))
	sums, tmp, b := a.allocVecRegs(rows*width), a.allocVecRegs(2), a.allocVecRegs(width)
	if resident {
		b = append(b, a.allocVecRegs(winogradBlockChannels-1)...)
		forEachIndex(winogradBlockChannels, func(k int) { a.load(b[k], memAt(pb, k*winogradBlockRowBytes)) })
	}
	step := func(rows, k int) {
		if resident {
			forEachIndex(rows, func(i int) { a.fmaBroadcast(sums[i], b[k], memAt(pa, i*winogradBlockRowBytes+4*k), tmp[0]) })
			return
		}
		forEachIndex(width, func(j int) { a.load(b[j], memAt(pb, k*winogradBlockRowBytes+j*a.vectorBytes())) })
		for i := range rows {
			a.broadcast(tmp[i%2], memAt(pa, i*winogradBlockRowBytes+4*k))
			forEachIndex(width, func(j int) { a.fma(sums[i*width+j], tmp[i%2], b[j]) })
		}
	}
	multiply := func(rows, iterations int) {
		forEachIndex(rows*width, func(i int) { a.zero(sums[i]) })
		for k := range winogradBlockChannels {
			if k*iterations%winogradBlockChannels < iterations {
				fetcher.advancePrefetchStreams()
			}
			step(rows, k)
		}
		forEachIndex(rows*width, func(i int) { a.store(sums[i], memAt(pc, i*a.vectorBytes())) })
	}
	fetcher.loadPrefetchStreamPtrs()
	a.unrolledLoopWithMainBody(a.loadArg(offsetOf("tile.kPerSegment")), rows, func() { multiply(rows, 2) }, func(int) { multiply(1, 0) }, func(n int) {
		a.addConst(pa, n*winogradBlockRowBytes)
		a.addConst(pc, n*winogradBlockRowBytes)
	})
	fetcher.savePrefetchStreamPtrs()
}

// emitWinogradGEMM16x16Kernels emits the specialised GEMM kernels for Winograd
// convolutions with 16 input channels and 16 output channels.
func emitWinogradGEMM16x16Kernels(w *kernelGroupWriter) {
	w.emitKernel(".rowMajorGEMM16x16", "squareRows", "t *gemm.Tile", emitRowMajorGEMM16x16)
	if w.lanes == winogradBlockChannels {
		w.emitKernel(".columnMajorGEMM16x16", "squareColumns", "t *gemm.Tile", func(a *assembler) { newGEMMKernel(a, winogradBlockChannels, 1, layoutColumnMajor).emit() })
	}
}
