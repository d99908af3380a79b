//go:build generator

package main

import (
	"fmt"
	"slices"
)

// fusedNormCyclesPerPixel is about how many CPU cycles a fused per-channel loop
// (strips.Sweep) takes for 16 channels of one pixel. The loop paces its
// software prefetches by this estimate.
const fusedNormCyclesPerPixel = 6

// emitConvFusedNormKernels emits the per-channel loops that a convolution calls
// on 16 channels while they are in the L1 cache (see strips.Sweep). They
// compute the same formulas as emitChannelwiseKernels. They exist only for
// AVX2, the only instruction set for which they were tuned. Expensive
// activations are left out: they are not memory-bound, and so would gain
// nothing.
func emitConvFusedNormKernels(w *kernelGroupWriter) {
	if w.targetISA.name != "avx2" {
		return
	}
	constants := w.emitConstantPool("sweeps", "six", float32(6))
	bounds := fusedActivations[:slices.IndexFunc(fusedActivations, func(c fusedActivation) bool { return c.name == "Leaky" })]
	for _, f := range []struct {
		// operands has a letter for each operand: first for the feature maps,
		// in the order of Sweep.FeatureMaps, and last for the local buffer.
		name, operands string
		summing        bool
		// planes has the indices of the arrays of per-channel coefficients that
		// the kernel reads.
		planes           []int
		fusedActivations []fusedActivation
		body             func(g interleavedRows)
	}{
		{"Value", "xy", false, []int{0, 1, 2}, bounds, interleavedRows.normaliseAndActivate},
		{"Input", "gxy", false, []int{0, 1, 3, 4}, bounds[:1], func(g interleavedRows) { g.normInputGradient(false) }},
		{"Moments", "yx", true, []int{0}, bounds[:1], interleavedRows.accumulateMoments},
		{"Slope", "yxg", true, []int{0, 1, 2}, bounds, interleavedRows.activationBackwardAndSums},
	} {
		for kind, c := range f.fusedActivations {
			w.emitKernel(fmt.Sprintf("[form%s][%d]", f.name, kind), "sweep"+f.name+c.name, "s *strips.Sweep", func(a *assembler) {
				k := &channelwiseKernel{activationEmitter: newActivationEmitter(a, constants, c), access: a.fullVectorAccess(), operandLetters: f.operands, accumulatesSums: f.summing, storesSummedOperandToY: f.summing, emitFormula: f.body}
				k.emit16ChannelPixelLoop(f.planes)
			})
		}
	}
}

func fusedNormFieldOffset(name string) int { return offsetOf("sweep." + name) }

// emit16ChannelPixelLoop emits a per-channel kernel that processes the same 16
// channels of many pixels. So the channels' coefficients and sums stay in
// registers throughout the loop.
func (k *channelwiseKernel) emit16ChannelPixelLoop(coefficientArrays []int) {
	k.ptrByOperand, k.rowStrideByOperand, k.pinnedRegByAddress = map[rune]intReg{}, map[rune]intReg{}, map[memOperand]vecReg{}
	k.tmpPtr, k.perChannelArrayStride, k.xMinusMean = k.loadArg(fusedNormFieldOffset("channelByteOffset")), k.loadArg(fusedNormFieldOffset("perChannelArrayStride")), k.allocVecReg()
	ofChannel := func(field int) intReg {
		p := k.loadArg(field)
		k.addInt(p, k.tmpPtr)
		return p
	}
	last, mapStep := len(k.operandLetters)-1, k.loadArg(fusedNormFieldOffset("featureMapPixelStride"))
	for i, operand := range k.operandLetters[:last] {
		k.ptrByOperand[operand], k.rowStrideByOperand[operand] = ofChannel(fusedNormFieldOffset("featureMaps")+8*i), mapStep
	}
	local := rune(k.operandLetters[last])
	k.ptrByOperand[local], k.rowStrideByOperand[local] = k.loadArg(fusedNormFieldOffset("localBuffer")), k.loadArg(fusedNormFieldOffset("localBufferPixelStride"))
	k.addArg(k.ptrByOperand[local], fusedNormFieldOffset("localBufferByteOffset"))

	pin := func(m memOperand) {
		k.pinnedRegByAddress[m] = k.scratchVecRegs()[0]
		k.load(k.pinnedRegByAddress[m], m)
	}
	if k.accumulatesSums {
		k.sumsPtr = ofChannel(fusedNormFieldOffset("channelSums"))
		k.forEachPerChannelVector(k.sumsPtr, []int{0, 1}, pin)
	} else {
		k.initArrayStrideTimes3()
	}
	k.coefficientsPtr = ofChannel(fusedNormFieldOffset("channelCoefficients"))
	k.forEachPerChannelVector(k.coefficientsPtr, coefficientArrays, pin)

	k.loopCounter, k.prefetcher = k.loadArg(fusedNormFieldOffset("numPixels")), k.newQueuePrefetcher(fusedNormFieldOffset("prefetchQueue"))
	k.unrolledLoopWithMainBody(k.loopCounter, maxInterleavedRows, func() { k.compute16ChannelsOfPixels(maxInterleavedRows) }, func(int) { k.compute16ChannelsOfPixels(1) }, func(int) {})
	k.prefetcher.saveAndRelease()
	if k.accumulatesSums {
		k.forEachPerChannelVector(k.sumsPtr, []int{0, 1}, func(m memOperand) { k.store(k.pinnedRegByAddress[m], m) })
	}
}

// compute16ChannelsOfPixels applies the kernel's formula to 16 channels of
// numPixels pixels, and advances the operand pointers past these pixels. It
// finishes the stores to one cache line before it starts the next line.
func (k *channelwiseKernel) compute16ChannelsOfPixels(numPixels int) {
	for row := range numPixels {
		for offset := 0; offset < cacheLineBytes; offset += k.vectorBytes() {
			k.withRegisterAllocation(k.scratchVecRegs(), k.tmpPtr, func() { k.emitFormula(interleavedRows{k.cloneRowWithVirtualRegs(0, row, offset)}) })
		}
	}
	k.prefetcher.prefetchCyclesWorthOfLines(numPixels * fusedNormCyclesPerPixel)
	for _, operand := range k.operandLetters {
		forEachIndex(numPixels/2, func(int) {
			k.emitLine("LEAQ %v, %s", k.addressInRow(k.ptrByOperand[operand], operand, 2, 0), k.ptrByOperand[operand])
		})
		forEachIndex(numPixels%2, func(int) { k.addInt(k.ptrByOperand[operand], k.rowStrideByOperand[operand]) })
	}
}

// forEachPerChannelVector calls f with the address of each vector of the
// current 16 channels, in each of the given arrays (planes) of per-channel
// coefficients or sums.
func (k *channelwiseKernel) forEachPerChannelVector(base intReg, arrayIndices []int, f func(m memOperand)) {
	for _, plane := range arrayIndices {
		for k.vectorByteOffset = 0; k.vectorByteOffset < cacheLineBytes; k.vectorByteOffset += k.vectorBytes() {
			f(k.perChannelArrayAddress(base, plane))
		}
	}
}
