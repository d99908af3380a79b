//go:build generator

package main

// shufflePixelsPerIteration is how many pixels the channel shuffle kernel
// permutes together. These pixels share each load of the permutation's indices.
const shufflePixelsPerIteration = 4

// emitChannelShuffleKernel emits the kernel that permutes the channels of each
// pixel, four pixels at a time. If fewer than four pixels remain, the kernel
// repeats the last pixel.
func emitChannelShuffleKernel(w *kernelGroupWriter) {
	w.emitKernel("", "shuffleChannels", "s *shuffledPixels", func(a *assembler) {
		src, dst := []intReg{a.loadArg(offsetOf("shuffledPixels.src"))}, []intReg{a.loadArg(offsetOf("shuffledPixels.dst"))}
		for len(src) < shufflePixelsPerIteration {
			src, dst = append(src, a.allocIntReg()), append(dst, a.allocIntReg())
		}
		// follow points the source and destination registers i at the pixel
		// after that of the registers other, and then emits more. If other is
		// at the last pixel, i gets that same pixel, and the code of more is
		// skipped.
		follow := func(i, other int, more func()) {
			a.moveInt(src[i], src[other])
			a.moveInt(dst[i], dst[other])
			a.ifRegBelowArgField(src[i], offsetOf("shuffledPixels.lastSrcPixel"), func() {
				a.addArg(src[i], offsetOf("shuffledPixels.srcPixelStride"))
				a.addArg(dst[i], offsetOf("shuffledPixels.dstPixelStride"))
				more()
			})
		}
		again := a.newLabel()
		a.placeLabel(again)
		forEachIndex(shufflePixelsPerIteration-1, func(i int) { follow(i+1, i, func() {}) })
		emitChannelPermutationLoop(a, src, dst)
		follow(0, shufflePixelsPerIteration-1, func() { a.jump(again) })
	})
}

// emitChannelPermutationLoop emits the loop that permutes all channels of a few
// pixels. The loop assembles each output vector in one or more steps, each of
// which takes some lanes from one source vector.
func emitChannelPermutationLoop(a *assembler, srcPixelPtrs, dstPixelPtrs []intReg) {
	results, index, tmp, taken := a.allocVecRegs(len(srcPixelPtrs)), a.allocVecReg(), a.allocVecReg(), a.allocMaskReg()
	step, offset := a.loadArg(offsetOf("shuffledPixels.steps")), a.allocIntReg()
	a.countedLoop(a.loadArg(offsetOf("shuffledPixels.vectorsPerPixel")), func() {
		more := a.newLabel()
		a.zero(results...)
		a.placeLabel(more)
		a.load(index, memAt(step, offsetOf("shuffleStep.permuteIndices")))
		a.loadInt(offset, step, offsetOf("shuffleStep.srcByteOffset"))
		if a.lanes == 16 {
			a.emitLine("VPMOVD2M %s, K%d", a.vecRegName(index), taken)
		}
		for i, v := range results {
			a.withIndexedAddress(srcPixelPtrs[i], offset, func(m memOperand) {
				switch a.lanes {
				case 16:
					a.emitLine("VPERMPS %v, %s, K%d, %s", m, a.vecRegName(index), taken, a.vecRegName(v))
				case 8:
					a.emitLine("VPERMPS %v, %s, %s", m, a.vecRegName(index), a.vecRegName(tmp))
					a.blend(v, maskReg(index), tmp, v)
				default:
					a.load(tmp, m)
					// NEON TBX: table lookup, which keeps the lanes of v whose index is out
					// of range
					a.emitARM64Word(0x4e001000, v, tmp, index)
				}
			})
		}
		a.loadInt(offset, step, offsetOf("shuffleStep.dstByteOffset"))
		a.addConst(step, sizeOf("shuffleStep"))
		a.jumpIfNegative(offset, more)
		for i, v := range results {
			a.withIndexedAddress(dstPixelPtrs[i], offset, func(m memOperand) { a.store(v, m) })
		}
	})
}
