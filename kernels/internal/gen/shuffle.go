//go:build generator

package main

// shufflePixels is how many pixels take each step of a shuffle together.
const shufflePixels = 4

// shuffles emits the loop that reorders the channels of pixels. The last pixel fills the last four.
func shuffles(w *writer) {
	w.kernel("", "shuffleChannels", "s *shuffledPixels", func(a *asm) {
		src, dst := []ptr{a.argument(offsetOf("shuffledPixels.src"))}, []ptr{a.argument(offsetOf("shuffledPixels.dst"))}
		for len(src) < shufflePixels {
			src, dst = append(src, a.pointer()), append(dst, a.pointer())
		}
		// follow moves pixel i behind another one, and then emits more, unless the other is the last.
		follow := func(i, other int, more func()) {
			a.move(src[i], src[other])
			a.move(dst[i], dst[other])
			a.ifBelow(src[i], offsetOf("shuffledPixels.last"), func() {
				a.addArgument(src[i], offsetOf("shuffledPixels.srcPixel"))
				a.addArgument(dst[i], offsetOf("shuffledPixels.dstPixel"))
				more()
			})
		}
		again := a.label()
		a.place(again)
		each(shufflePixels-1, func(i int) { follow(i+1, i, func() {}) })
		shuffleSteps(a, src, dst)
		follow(0, shufflePixels-1, func() { a.jump(again) })
	})
}

// shuffleSteps takes all steps for some pixels.
func shuffleSteps(a *asm, src, dst []ptr) {
	results, index, t, taken := a.take(len(src)), a.vector(), a.vector(), a.mask()
	step, offset := a.argument(offsetOf("shuffledPixels.steps")), a.pointer()
	a.loop(a.argument(offsetOf("shuffledPixels.vectors")), func() {
		more := a.label()
		a.zero(results...)
		a.place(more)
		a.load(index, at(step, offsetOf("shuffleStep.index")))
		a.loadPointer(offset, step, offsetOf("shuffleStep.from"))
		if a.lanes == 16 {
			a.line("VPMOVD2M %s, K%d", a.reg(index), taken)
		}
		for i, v := range results {
			a.indexed(src[i], offset, func(m mem) {
				switch a.lanes {
				case 16:
					a.line("VPERMPS %v, %s, K%d, %s", m, a.reg(index), taken, a.reg(v))
				case 8:
					a.line("VPERMPS %v, %s, %s", m, a.reg(index), a.reg(t))
					a.choose(v, mask(index), t, v)
				default:
					a.load(t, m)
					a.word(0x4e001000, v, t, index) // TBX
				}
			})
		}
		a.loadPointer(offset, step, offsetOf("shuffleStep.to"))
		a.addConst(step, sizeOf("shuffleStep"))
		a.jumpIfBelowZero(offset, more)
		for i, v := range results {
			a.indexed(dst[i], offset, func(m mem) { a.store(v, m) })
		}
	})
}
