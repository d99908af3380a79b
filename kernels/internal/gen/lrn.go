//go:build generator

package main

import "math/bits"

// emitLRNKernels emits the forward and backward kernels of local response
// normalisation (LRN).
func emitLRNKernels(w *kernelGroupWriter) {
	for _, form := range []string{"lrnForward", "lrnGradients", "lrnBackward"} {
		w.emitKernel("["+form+"]", form, "a *channels", func(a *assembler) {
			k := &lrnKernel{assembler: a, passName: form}
			k.emit()
		})
	}
}

// An lrnKernel emits one kernel of local response normalisation (LRN), and
// holds its register assignment. The kernel computes the channels of one pixel.
type lrnKernel struct {
	*assembler
	passName                                                 string
	windowStartPtr, loopCounter, windowCursor                intReg
	alphaOverSize, backwardScale, biasK                      vecReg
	windowSum, tmp, sqrtOfDenominatorBase, input, outputGrad vecReg
}

func (k *lrnKernel) emit() {
	k.alphaOverSize, k.backwardScale, k.biasK = k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	k.broadcast(k.alphaOverSize, memAt(k.argStructPtr, offsetOf("channels.alphaOverSize")))
	k.broadcast(k.backwardScale, memAt(k.argStructPtr, offsetOf("channels.crossChannelGradScale")))
	k.broadcast(k.biasK, memAt(k.argStructPtr, offsetOf("channels.biasK")))
	k.windowSum, k.tmp, k.sqrtOfDenominatorBase, k.input, k.outputGrad = k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg(), k.allocVecReg()
	k.windowStartPtr = k.loadArg(offsetOf("channels.xWindowStart"))
	moving := []intReg{k.windowStartPtr, k.loadArg(offsetOf("channels.x"))}
	operand := func(offset int) intReg {
		p := k.loadArg(offset)
		moving = append(moving, p)
		return p
	}
	var body func()
	switch k.passName {
	case "lrnForward":
		y := operand(offsetOf("channels.result"))
		body = func() {
			k.computeDenominator(moving[1])
			k.divVec(k.input, k.input, k.tmp)
			k.store(k.input, memAt(y, 0))
		}
	case "lrnGradients":
		gy, r, q := operand(offsetOf("channels.outputGrad")), operand(offsetOf("channels.crossChannelTerms")), operand(offsetOf("channels.directGradTerms"))
		body = func() {
			k.computeDenominator(moving[1])
			k.load(k.outputGrad, memAt(gy, 0))
			k.divVec(k.input, k.input, k.tmp)
			k.mulVec(k.input, k.outputGrad, k.input)
			k.divVec(k.input, k.input, k.windowSum)
			k.store(k.input, memAt(r, 0))
			k.divVec(k.outputGrad, k.outputGrad, k.tmp)
			k.store(k.outputGrad, memAt(q, 0))
		}
	case "lrnBackward":
		k.loadInt(k.windowStartPtr, k.argStructPtr, offsetOf("channels.crossChannelWindowStart"))
		y, q := operand(offsetOf("channels.result")), operand(offsetOf("channels.directGradTerms"))
		body = func() {
			k.zero(k.windowSum)
			k.loopOverChannelWindow(func() { k.addMem(k.windowSum, k.windowSum, memAt(k.windowCursor, 0), k.tmp) })
			k.load(k.input, memAt(moving[1], 0))
			k.mulVec(k.input, k.backwardScale, k.input)
			k.load(k.tmp, memAt(q, 0))
			k.fma(k.tmp, k.input, k.windowSum)
			k.store(k.tmp, memAt(y, 0))
		}
	}
	groups := k.loadArg(offsetOf("channels.numChannels"))
	k.loopCounter, k.windowCursor = k.allocIntReg(), k.allocIntReg()
	k.shiftRight(groups, bits.TrailingZeros(uint(k.lanes)))
	k.countedLoop(groups, func() {
		body()
		for _, p := range moving {
			k.addConst(p, k.vectorBytes())
		}
	})
}

// loopOverChannelWindow emits a loop over the window of neighbouring channels
// that LRN sums. In each iteration, body finds the address of the current
// neighbour in windowCursor.
func (k *lrnKernel) loopOverChannelWindow(body func()) {
	k.moveInt(k.windowCursor, k.windowStartPtr)
	k.loadInt(k.loopCounter, k.argStructPtr, offsetOf("channels.channelWindowSize"))
	k.countedLoop(k.loopCounter, func() {
		body()
		k.addConst(k.windowCursor, 4)
	})
}

// computeDenominator computes LRN's d = K + Alpha/Size·Σx² into windowSum, and
// the denominator d^0.75 into tmp. It also loads the current channels from
// inputPtr into the register input.
func (k *lrnKernel) computeDenominator(inputPtr intReg) {
	k.zero(k.windowSum)
	k.loopOverChannelWindow(func() {
		k.load(k.input, memAt(k.windowCursor, 0))
		k.fma(k.windowSum, k.input, k.input)
	})
	k.copyVec(k.tmp, k.biasK)
	k.fma(k.tmp, k.alphaOverSize, k.windowSum)
	k.copyVec(k.windowSum, k.tmp)
	k.sqrt(k.sqrtOfDenominatorBase, k.windowSum)
	k.sqrt(k.tmp, k.sqrtOfDenominatorBase)
	k.mulVec(k.tmp, k.sqrtOfDenominatorBase, k.tmp)
	k.load(k.input, memAt(inputPtr, 0))
}
