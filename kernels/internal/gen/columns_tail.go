//go:build generator

package main

import "math/bits"

// emitForAnyRowLength emits a per-channel kernel for rows whose length need not
// be a multiple of 16. It computes one vector at a time, and masks the partial
// vector at the end of a row. That vector's sums stay in registers, because a
// load after a masked store would stall for long. Its coefficients are loaded
// without a mask, which is safe because their arrays are padded.
func (k *channelwiseKernel) emitForAnyRowLength() {
	rows := k.initRegisters()
	last := k.tailVectorAccess(k.loadArg(offsetOf("columns.rowLength")))
	k.oneRowAtATime = true
	if k.accumulatesSums {
		k.tailVectorSums = k.allocVecRegs(2)
		k.loadOrStoreTailSums(last, last.load)
	}
	k.prefetcher = k.newQueuePrefetcher(offsetOf("columns.prefetchQueue"))
	k.countedLoop(rows, func() {
		k.beginRow(k.lanes)
		k.unrolledLoop(k.loopCounter, 1, func(int) { k.emitFormula(interleavedRows{k}) }, func(int) {
			k.prefetcher.prefetchCyclesWorthOfLines(memoryCyclesPerCacheLine / 3)
			k.prefetchAndAdvanceColumns(1, k.vectorBytes())
		})
		k.access = last
		last.ifAnyLanes(func() { k.emitFormula(interleavedRows{k}) })
		for _, operand := range k.operandLetters {
			k.prefetchOperand(operand, 1)
			k.emitPerArch("LEAQ (%s)(%s*4), %[1]s", "ADD %[2]s<<2, %[1]s, %[1]s", k.ptrByOperand[operand], last.partialLaneCount)
			k.addArg(k.ptrByOperand[operand], channelwiseOperandFieldOffset("rowSkipBytes", operand))
		}
	})
	k.prefetcher.saveAndRelease()
	if k.accumulatesSums {
		k.loadOrStoreTailSums(last, last.store)
	}
}

// loadOrStoreTailSums moves the per-channel sums for the partial vector at the
// end of a row between memory and their registers.
func (k *channelwiseKernel) loadOrStoreTailSums(tail fullOrMaskedAccess, loadOrStore func(v vecReg, m memOperand)) {
	tail.ifAnyLanes(func() {
		k.beginRow(k.lanes)
		k.shiftLeft(k.loopCounter, bits.TrailingZeros(uint(k.vectorBytes())))
		k.addInt(k.sumsPtr, k.loopCounter)
		for plane, v := range k.tailVectorSums {
			loadOrStore(v, k.perChannelArrayAddress(k.sumsPtr, plane))
		}
	})
}
