//go:build generator

package main

import (
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
)

// channelwiseOperandLetters names the operands of the per-channel kernels, in
// the order in which their argument struct lists them: the input x, the
// residual input z, the gradient g and the result y.
const channelwiseOperandLetters = "xzgy"

// channelwisePrefetchDistanceBytes is how far ahead the per-channel kernels
// prefetch their feature maps. They need software prefetching because the
// hardware prefetcher stops at the end of each page.
const channelwisePrefetchDistanceBytes = 2048

// emitChannelwiseKernels emits the per-channel kernels of package norm, such as
// those of batch normalisation: the statistics, the forward pass with a fused
// activation, and both passes of the gradient.
func emitChannelwiseKernels(w *kernelGroupWriter) {
	constants := emitExpConstantPool(w, fusedActivationConstants...)
	for _, f := range []struct {
		name, operands   string
		fusedActivations []fusedActivation
		summing          bool
		body             func(g interleavedRows)
	}{
		{"Moments", "x", fusedActivations[:1], true, interleavedRows.accumulateMoments},
		{"Value", "xy", fusedActivations, false, interleavedRows.normaliseAndActivate},
		{"ValueOfSum", "xzy", fusedActivations, false, interleavedRows.normaliseAndActivate},
		{"Slope", "xg", fusedActivations, true, interleavedRows.activationBackwardAndSums},
		{"SlopeOfSum", "xzg", fusedActivations, true, interleavedRows.activationBackwardAndSums},
		{"Input", "xgy", fusedActivations[:1], false, func(g interleavedRows) { g.normInputGradient(false) }},
		{"InputAdded", "xgy", fusedActivations[:1], false, func(g interleavedRows) { g.normInputGradient(true) }},
	} {
		for kind, c := range f.fusedActivations {
			kernel := func(entry, namePrefix string, emit func(k *channelwiseKernel)) {
				w.emitKernel(fmt.Sprintf("[form%s][%d].%s", f.name, kind, entry), namePrefix+"Columns"+f.name+c.name, "a *columns", func(a *assembler) {
					emit(&channelwiseKernel{activationEmitter: newActivationEmitter(a, constants, c), access: a.fullVectorAccess(), operandLetters: f.operands, accumulatesSums: f.summing, emitFormula: f.body})
				})
			}
			kernel("forRowsMultipleOf16", "whole", (*channelwiseKernel).emit)
			kernel("forAnyRowLength", "ragged", (*channelwiseKernel).emitForAnyRowLength)
		}
	}
}

// A channelwiseKernel emits one per-channel kernel, such as a pass of batch
// normalisation, and holds its register assignment. The kernel walks the rows
// of a matrix, 16 columns in each iteration. Each column has its own
// coefficients (such as mean, scale and shift) and its own sums. A plane is the
// array that holds one coefficient or sum for all columns.
type channelwiseKernel struct {
	*activationEmitter
	operandLetters  string
	accumulatesSums bool
	// storesSummedOperandToY is true if the kernel also writes the operand that
	// it sums to the output y, with non-temporal stores.
	storesSummedOperandToY                                      bool
	emitFormula                                                 func(g interleavedRows)
	ptrByOperand, rowStrideByOperand                            map[rune]intReg
	coefficientsPtr, perChannelArrayStride, tmpPtr, loopCounter intReg
	// sumsPtr points to the per-channel sums. perChannelArrayStrideTimes3 holds
	// the byte offset of the fourth array of coefficients. A kernel allocates
	// at most one of these two registers.
	sumsPtr, perChannelArrayStrideTimes3 intReg
	// oneRowAtATime is true if the kernel does not interleave the instructions
	// of several rows.
	oneRowAtATime bool
	// vectorByteOffset is the offset of the vector being emitted, within the 16
	// columns of a loop iteration.
	vectorByteOffset int
	// access loads and stores the current vector of the feature maps. It is
	// masked for the tail of a row.
	access fullOrMaskedAccess
	// interleavedRowIndex is the index of the row being emitted, among the rows
	// whose instructions are interleaved.
	interleavedRowIndex int
	// xMinusMean holds the current input vector minus its per-channel means.
	xMinusMean vecReg
	prefetcher queuePrefetcher
	// pinnedRegByAddress has the per-channel coefficients and sums that stay in
	// vector registers throughout the loop, by their address in memory.
	pinnedRegByAddress map[memOperand]vecReg
	// tailVectorSums holds the two per-channel sums for the partial vector at
	// the end of each row. They stay in registers throughout the loop.
	tailVectorSums []vecReg
}

// interleavedRows is a group of consecutive rows whose instructions a
// per-channel kernel interleaves. Each row has its own registers. The rows
// share the loads of coefficients, constants and sums, and hide each other's
// latencies.
//
// Only AVX2 interleaves several rows, and only in two cases: for the
// per-channel sums, which work in the cache, and for expensive activations,
// whose constants do not fit in its registers. The other kernels are
// memory-bound, and memory delivers the rows faster one after another. For an
// expensive activation, the group has both vectors of each row's 16 columns,
// because three dependency chains would leave the core waiting.
type interleavedRows []*channelwiseKernel

// maxInterleavedRows is the most rows that a per-channel kernel computes
// together. An x86 address can reach three rows from one pointer: base, base +
// stride and base + 2·stride.
const maxInterleavedRows = 3

func channelwiseOperandFieldOffset(field string, operand rune) int {
	return offsetOf("columns."+field) + 8*strings.IndexRune(channelwiseOperandLetters, operand)
}

// initRegisters allocates the registers of a per-channel kernel, and loads its
// operand pointers. It returns the register that holds the number of rows.
func (k *channelwiseKernel) initRegisters() (rowCounter intReg) {
	k.ptrByOperand, k.rowStrideByOperand = map[rune]intReg{}, map[rune]intReg{}
	for _, operand := range k.operandLetters {
		k.ptrByOperand[operand] = k.loadArg(channelwiseOperandFieldOffset("operands", operand))
	}
	rowCounter = k.loadArg(offsetOf("columns.numRows"))
	k.loopCounter, k.coefficientsPtr = k.allocIntReg(), k.allocIntReg()
	k.perChannelArrayStride, k.tmpPtr, k.xMinusMean = k.loadArg(offsetOf("columns.perChannelArrayStride")), k.allocIntReg(), k.allocVecReg()
	if k.accumulatesSums {
		k.sumsPtr = k.allocIntReg()
	} else {
		k.initArrayStrideTimes3()
	}
	return rowCounter
}

// emit emits a per-channel kernel for rows whose length is a multiple of 16
// columns.
func (k *channelwiseKernel) emit() {
	rows := k.initRegisters()
	k.oneRowAtATime = k.targetISA.name != "avx2" || !k.activation.needsManyInstructions() && !k.accumulatesSums || len(k.freeIntRegs) < len(k.operandLetters)
	if !k.oneRowAtATime {
		for _, operand := range k.operandLetters {
			k.rowStrideByOperand[operand] = k.loadArg(offsetOf("columns.rowLength"))
			k.shiftLeft(k.rowStrideByOperand[operand], 2)
			k.addArg(k.rowStrideByOperand[operand], channelwiseOperandFieldOffset("rowSkipBytes", operand))
		}
	}
	k.prefetcher = k.newQueuePrefetcher(offsetOf("columns.prefetchQueue"))
	if k.oneRowAtATime {
		k.countedLoop(rows, func() { k.computeRows(1) })
	} else {
		k.unrolledMainLoop(rows, maxInterleavedRows, func() { k.computeRows(maxInterleavedRows) }, func(int) {})
		k.unrolledLoopWithMainBody(rows, 2, func() { k.computeRows(2) }, func(int) { k.computeRows(1) }, func(int) {})
	}
	k.prefetcher.saveAndRelease()
}

// initArrayStrideTimes3 computes the byte offset of the fourth array of
// per-channel coefficients. Only gradient kernels on amd64 need a register for
// it, because an x86 address cannot scale an index by 3.
func (k *channelwiseKernel) initArrayStrideTimes3() {
	if strings.Contains(k.operandLetters, "g") && !k.isARM64() {
		k.perChannelArrayStrideTimes3 = k.allocIntReg()
		k.emitLine("LEAQ %v, %s", memOperand{base: k.perChannelArrayStride, index: k.perChannelArrayStride, scale: 2}, k.perChannelArrayStrideTimes3)
	}
}

// beginRow resets the pointers to the per-channel coefficients and sums to the
// first column. It sets loopCounter to the row's length divided by
// columnsPerIteration.
func (k *channelwiseKernel) beginRow(columnsPerIteration int) {
	k.loadInt(k.coefficientsPtr, k.argStructPtr, offsetOf("columns.channelCoefficients"))
	if k.accumulatesSums {
		k.loadInt(k.sumsPtr, k.argStructPtr, offsetOf("columns.channelSums"))
	}
	k.loadInt(k.loopCounter, k.argStructPtr, offsetOf("columns.rowLength"))
	k.shiftRight(k.loopCounter, bits.TrailingZeros(uint(columnsPerIteration)))
}

// prefetchAndAdvanceColumns ends a loop iteration over numRows rows. It
// prefetches each operand, and advances the pointers to the operands,
// coefficients and sums by the given number of bytes.
func (k *channelwiseKernel) prefetchAndAdvanceColumns(numRows, bytes int) {
	for _, operand := range k.operandLetters {
		k.prefetchOperand(operand, numRows)
		k.addConst(k.ptrByOperand[operand], bytes)
	}
	k.addConst(k.coefficientsPtr, bytes)
	if k.accumulatesSums {
		k.addConst(k.sumsPtr, bytes)
	}
}

// computeRows emits the loop over all columns of numRows consecutive rows, and
// then advances the operand pointers to the row after them.
func (k *channelwiseKernel) computeRows(numRows int) {
	k.beginRow(16)
	k.countedLoop(k.loopCounter, func() {
		text := k.captureCode(func() { k.compute16Columns(numRows) })
		k.code.WriteString(text)
		// Pace the prefetches by the iteration's estimated cycles, at about 2.5
		// instructions in a cycle. Even a long iteration prefetches at most one
		// cache line for each row that it computes.
		k.prefetcher.prefetchCyclesWorthOfLines(min(strings.Count(text, "\n")*2/5+2, numRows*memoryCyclesPerCacheLine))
		k.prefetchAndAdvanceColumns(numRows, cacheLineBytes)
	})
	for _, operand := range k.operandLetters {
		k.addArg(k.ptrByOperand[operand], channelwiseOperandFieldOffset("rowSkipBytes", operand))
		forEachIndex(numRows-1, func(int) { k.addInt(k.ptrByOperand[operand], k.rowStrideByOperand[operand]) })
	}
}

// prefetchOperand prefetches one upcoming cache line of an operand into the L1
// cache, for each of the numRows rows that are computed together.
func (k *channelwiseKernel) prefetchOperand(operand rune, numRows int) {
	if numRows > 1 {
		k.emitLine("LEAQ %v, %s", memOperand{base: k.ptrByOperand[operand], index: k.rowStrideByOperand[operand], scale: maxInterleavedRows + 1}, k.tmpPtr)
		forEachIndex(numRows, func(row int) { k.prefetchL1(k.addressInRow(k.tmpPtr, operand, row, 0)) })
		return
	}
	k.prefetchL1(memAt(k.ptrByOperand[operand], channelwisePrefetchDistanceBytes))
}

// compute16Columns emits one loop iteration of a per-channel kernel, which
// applies the kernel's formula to 16 columns of numRows rows.
func (k *channelwiseKernel) compute16Columns(numRows int) {
	if k.oneRowAtATime {
		for k.vectorByteOffset = 0; k.vectorByteOffset < cacheLineBytes; k.vectorByteOffset += k.vectorBytes() {
			k.emitFormula(interleavedRows{k})
		}
		return
	}
	g := make(interleavedRows, numRows*cacheLineBytes/k.vectorBytes())
	for i := range g {
		g[i] = k.cloneRowWithVirtualRegs(i, i%numRows, i/numRows*k.vectorBytes())
	}
	if k.activation.needsManyInstructions() {
		numRows = len(g)
	}
	for part := range slices.Chunk(g, numRows) {
		k.withRegisterAllocation(k.scratchVecRegs(), k.tmpPtr, func() { k.emitFormula(part) })
	}
}

// cloneRowWithVirtualRegs returns a copy of the kernel that emits one vector of
// one row, at the given byte offset. Each copyIndex has its own virtual
// registers, so that the copies' instructions can be interleaved.
func (k *channelwiseKernel) cloneRowWithVirtualRegs(copyIndex, row, offset int) *channelwiseKernel {
	c := *k
	c.activationEmitter, c.interleavedRowIndex, c.vectorByteOffset, c.xMinusMean = k.cloneWithVirtualRegs(copyIndex), row, offset, virtualRegister(k.xMinusMean, copyIndex)
	return &c
}

// scratchVecRegs returns the vector registers that hold no value from one loop
// iteration to the next, and so are available to the register allocator.
func (k *channelwiseKernel) scratchVecRegs() (free []vecReg) {
	held := slices.Concat([]vecReg{k.zeroVec}, slices.Collect(maps.Values(k.regByConstant)), slices.Collect(maps.Values(k.pinnedRegByAddress)))
	for v := range vecReg(k.numVecRegs) {
		if !slices.Contains(held, v) {
			free = append(free, v)
		}
	}
	return free
}

func (k *channelwiseKernel) operandAddress(operand rune) memOperand {
	return k.addressInRow(k.ptrByOperand[operand], operand, k.interleavedRowIndex, k.vectorByteOffset)
}

// addressInRow returns the address base + row·stride + offset, where stride is
// the operand's row stride in bytes.
func (k *channelwiseKernel) addressInRow(base intReg, operand rune, row, offset int) memOperand {
	if row == 0 {
		return memAt(base, offset)
	}
	return memOperand{base, k.rowStrideByOperand[operand], row, offset}
}

// perChannelArrayAddress returns the address of the current vector in one
// plane, which is an array of per-channel coefficients or sums. base points
// into plane 0. The address is valid only until the next call, because arm64
// computes it in a temporary register.
func (k *channelwiseKernel) perChannelArrayAddress(base intReg, arrayIndex int) memOperand {
	if arrayIndex == 0 {
		return memAt(base, k.vectorByteOffset)
	}
	if !k.isARM64() && arrayIndex == 3 {
		return memOperand{base, k.perChannelArrayStrideTimes3, 1, k.vectorByteOffset}
	}
	if !k.isARM64() {
		return memOperand{base, k.perChannelArrayStride, arrayIndex, k.vectorByteOffset}
	}
	k.moveInt(k.tmpPtr, base)
	forEachIndex(arrayIndex, func(int) { k.addInt(k.tmpPtr, k.perChannelArrayStride) })
	return memAt(k.tmpPtr, k.vectorByteOffset)
}

// applyCoefficient emits a vector operation on x and the per-channel
// coefficients of one plane, with the result in dst. If rows are not
// interleaved, amd64 uses amd64Mnemonic with a memory operand. Otherwise
// registerOp gets the coefficients in a register, whose load the interleaved
// rows share.
func (k *channelwiseKernel) applyCoefficient(amd64Mnemonic string, arrayIndex int, dst, x vecReg, registerOp func(dst, x, y vecReg)) {
	if k.oneRowAtATime && !k.isARM64() {
		k.emitLine("%s %v, %s, %s", amd64Mnemonic, k.perChannelArrayAddress(k.coefficientsPtr, arrayIndex), k.vecRegName(x), k.vecRegName(dst))
		return
	}
	registerOp(dst, x, k.loadFromPerChannelArray(k.coefficientsPtr, arrayIndex))
}

// loadFromPerChannelArray returns a register with the current vector of one
// array of per-channel coefficients. If that vector is not pinned to a
// register, it is loaded into tmp[0].
func (k *channelwiseKernel) loadFromPerChannelArray(base intReg, arrayIndex int) vecReg {
	m := k.perChannelArrayAddress(base, arrayIndex)
	if v, ok := k.pinnedRegByAddress[m]; ok {
		return v
	}
	k.load(k.tmp[0], m)
	return k.tmp[0]
}

// scaleAndShift computes preActivation = (x − mean)·scale + shift with one FMA,
// and adds the residual input if the kernel has one. The per-channel scales are
// in the coefficient array scaleArrayIndex, and the shifts are in the next
// array.
func (k *channelwiseKernel) scaleAndShift(scaleArrayIndex int) {
	if k.oneRowAtATime {
		k.load(k.preActivation, k.perChannelArrayAddress(k.coefficientsPtr, scaleArrayIndex+1))
		k.applyCoefficient("VFMADD231PS", scaleArrayIndex, k.preActivation, k.xMinusMean, k.fma)
	} else {
		factor := k.loadFromPerChannelArray(k.coefficientsPtr, scaleArrayIndex)
		if v, ok := k.pinnedRegByAddress[k.perChannelArrayAddress(k.coefficientsPtr, scaleArrayIndex+1)]; ok {
			k.copyVec(k.preActivation, v)
		} else {
			k.load(k.preActivation, k.perChannelArrayAddress(k.coefficientsPtr, scaleArrayIndex+1))
		}
		k.fma(k.preActivation, k.xMinusMean, factor)
	}
	if _, ok := k.ptrByOperand['z']; ok {
		k.access.addMem(k.preActivation, k.preActivation, k.operandAddress('z'), k.tmp[0])
	}
}

// subtractMean loads the current input vector, and subtracts the per-channel
// means into the register xMinusMean.
func (k *channelwiseKernel) subtractMean() {
	k.access.load(k.xMinusMean, k.operandAddress('x'))
	if k.storesSummedOperandToY && !strings.Contains(k.operandLetters, "g") {
		k.storeNonTemporal(k.xMinusMean, k.operandAddress('y'))
	}
	k.applyCoefficient("VSUBPS", 0, k.xMinusMean, k.xMinusMean, k.subVec)
}

// subtractMeanAndApply computes x − mean and then emits f, for each row of the
// group. It interleaves the rows' instructions.
func (g interleavedRows) subtractMeanAndApply(f func(k *channelwiseKernel)) {
	g[0].interleaveInstructions(len(g), func(i int) {
		g[i].subtractMean()
		f(g[i])
	})
}

// sumsInRegisters returns the two registers that hold the per-channel sums of
// the current vector, or nil if these sums are in memory.
func (k *channelwiseKernel) sumsInRegisters() []vecReg {
	if !k.access.isFullVector() {
		return k.tailVectorSums
	}
	if sum, ok := k.pinnedRegByAddress[k.perChannelArrayAddress(k.sumsPtr, 0)]; ok {
		return []vecReg{sum, k.pinnedRegByAddress[k.perChannelArrayAddress(k.sumsPtr, 1)]}
	}
	return nil
}

// accumulateSums updates two per-channel sums: it adds summand to the first,
// and summand·(x − mean) to the second. It adds the group's rows in order, so
// interleaving does not change the reduction order.
func (g interleavedRows) accumulateSums(summand func(k *channelwiseKernel) vecReg) {
	if next := slices.IndexFunc(g, func(k *channelwiseKernel) bool { return k.vectorByteOffset != g[0].vectorByteOffset }); next > 0 {
		g[:next].accumulateSums(summand)
		g[next:].accumulateSums(summand)
		return
	}
	k, s := g[0], g[0].tmp[0]
	if held := k.sumsInRegisters(); held != nil {
		k.addVec(held[0], summand(k), held[0])
		k.fma(held[1], summand(k), k.xMinusMean)
		return
	}
	k.addMem(s, summand(k), k.perChannelArrayAddress(k.sumsPtr, 0), s)
	for _, row := range g[1:] {
		k.addVec(s, summand(row), s)
	}
	k.store(s, k.perChannelArrayAddress(k.sumsPtr, 0))
	products := k.perChannelArrayAddress(k.sumsPtr, 1)
	k.load(s, products)
	for _, row := range g {
		k.fma(s, summand(row), row.xMinusMean)
	}
	k.store(s, products)
}

func (g interleavedRows) accumulateMoments() {
	g.subtractMeanAndApply(func(*channelwiseKernel) {})
	g.accumulateSums(func(k *channelwiseKernel) vecReg { return k.xMinusMean })
}

func (g interleavedRows) normaliseAndActivate() {
	g.subtractMeanAndApply(func(k *channelwiseKernel) {
		k.scaleAndShift(1)
		if k.activation.forward != nil {
			k.activation.forward(k.activationEmitter)
		}
		k.access.store(k.preActivation, k.operandAddress('y'))
	})
}

func (g interleavedRows) activationBackwardAndSums() {
	g.subtractMeanAndApply(func(k *channelwiseKernel) {
		k.access.load(k.grad, k.operandAddress('g'))
		if k.activation.backward != nil {
			k.scaleAndShift(1)
			k.activation.backward(k.activationEmitter)
		}
		if k.storesSummedOperandToY {
			k.storeNonTemporal(k.grad, k.operandAddress('y'))
		} else if k.activation.backward != nil {
			k.access.store(k.grad, k.operandAddress('g'))
		}
	})
	if len(g) > 1 && g[0].activation.needsManyInstructions() {
		// Compute x − mean again, because an expensive activation leaves no
		// registers to keep it.
		g.subtractMeanAndApply(func(*channelwiseKernel) {})
	}
	g.accumulateSums(func(k *channelwiseKernel) vecReg { return k.grad })
}

func (g interleavedRows) normInputGradient(addToOutput bool) {
	g.subtractMeanAndApply(func(k *channelwiseKernel) {
		k.scaleAndShift(3)
		k.access.load(k.grad, k.operandAddress('g'))
		k.applyCoefficient("VFMADD231PS", 1, k.preActivation, k.grad, k.fma)
		if addToOutput {
			k.access.addMem(k.preActivation, k.preActivation, k.operandAddress('y'), k.tmp[0])
		}
		k.access.store(k.preActivation, k.operandAddress('y'))
	})
}

// emitBatchNormMomentsKernel emits the kernel that sums x − mean and its square
// over all rows, for 32 channels. The sums stay in registers throughout the
// loop.
func emitBatchNormMomentsKernel(w *kernelGroupWriter) {
	w.emitKernel("", "stripMoments", "s *stripSums", func(a *assembler) {
		n := 32 / a.lanes
		means, sums, products, centred := a.allocVecRegs(n), a.allocVecRegs(n), a.allocVecRegs(n), a.allocVecReg()
		field := func(name string, i int) memOperand {
			return memAt(a.argStructPtr, offsetOf("stripSums."+name)+i*a.vectorBytes())
		}
		forEachIndex(n, func(i int) {
			a.load(means[i], field("mean", i))
			a.zero(sums[i])
			a.zero(products[i])
		})
		x, step := a.loadArg(offsetOf("stripSums.x")), a.loadArg(offsetOf("stripSums.pixelStride"))
		a.countedLoop(a.loadArg(offsetOf("stripSums.numPixels")), func() {
			forEachIndex(n, func(i int) {
				a.load(centred, memAt(x, i*a.vectorBytes()))
				a.subVec(centred, centred, means[i])
				a.addVec(sums[i], centred, sums[i])
				a.fma(products[i], centred, centred)
			})
			a.addInt(x, step)
		})
		forEachIndex(n, func(i int) {
			a.store(sums[i], field("deviationSums", i))
			a.store(products[i], field("squaredDeviationSums", i))
		})
	})
}
