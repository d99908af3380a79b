//go:build generator

package main

// emitLayoutConversionKernels emits the kernels that convert feature maps
// between NCHW and NHWC. They copy blocks of 4 channels × 4 pixels, which every
// instruction set can transpose in 128-bit registers.
func emitLayoutConversionKernels(w *kernelGroupWriter) {
	w.emitKernel(".nchwToNHWC", "planesToMaps", "a *transposed", func(a *assembler) { emitLayoutConversion(a, true) })
	w.emitKernel(".nhwcToNCHW", "mapsToPlanes", "a *transposed", func(a *assembler) { emitLayoutConversion(a, false) })
}

func emitLayoutConversion(a *assembler, toNHWC bool) {
	planes, maps := a.loadArg(offsetOf("transposed.nchw")), a.loadArg(offsetOf("transposed.nhwc"))
	planeStep, pixelStep := a.loadArg(offsetOf("transposed.nchwChannelStride")), a.loadArg(offsetOf("transposed.nhwcPixelStride"))
	plane, pixel, p, count := a.allocIntReg(), a.allocIntReg(), a.allocIntReg(), a.allocIntReg()
	block := a.allocVecRegs(4)
	// moveBlock loads or stores the four rows of a 4×4 block. It calls f with
	// each row's register and address. The rows begin at m, and are step bytes
	// apart.
	moveBlock := func(m, step intReg, f func(v vecReg, m memOperand)) {
		a.moveInt(p, m)
		for i, v := range block {
			f(v, memAt(p, 0))
			if i < 3 {
				a.addInt(p, step)
			}
		}
	}
	a.countedLoop(a.loadArg(offsetOf("transposed.channelsDiv4")), func() {
		a.moveInt(plane, planes)
		a.moveInt(pixel, maps)
		a.loadInt(count, a.argStructPtr, offsetOf("transposed.pixelsDiv4"))
		a.countedLoop(count, func() {
			if toNHWC {
				moveBlock(plane, planeStep, a.load4Floats)
				a.transpose4x4(block)
				moveBlock(pixel, pixelStep, a.store4Floats)
			} else {
				moveBlock(pixel, pixelStep, a.load4Floats)
				a.transpose4x4(block)
				moveBlock(plane, planeStep, a.store4Floats)
			}
			a.addConst(plane, 16)
			for range 4 {
				a.addInt(pixel, pixelStep)
			}
		})
		for range 4 {
			a.addInt(planes, planeStep)
		}
		a.addConst(maps, 16)
	})
}

// load4Floats loads four floats into the lowest 128 bits of the vector register
// v.
func (a *assembler) load4Floats(v vecReg, m memOperand) {
	a.emitPerArch("VMOVUPS %v, X%d", "FMOVQ %v, F%d", m, v)
}

func (a *assembler) store4Floats(v vecReg, m memOperand) {
	a.emitPerArch("VMOVUPS X%d, %v", "FMOVQ F%d, %v", v, m)
}

// transpose4x4 transposes a 4×4 block of floats in place. Each of the four
// registers v holds one row in its lowest 128 bits.
func (a *assembler) transpose4x4(v []vecReg) {
	tmp := a.allocVecRegs(4)
	defer a.releaseVecRegs(tmp...)
	for i := range 2 {
		x, y, low, high := v[2*i], v[2*i+1], tmp[2*i], tmp[2*i+1]
		if a.isARM64() {
			a.emitLine("VZIP1 V%d.S4, V%d.S4, V%d.S4", y, x, low)
			a.emitLine("VZIP2 V%d.S4, V%d.S4, V%d.S4", y, x, high)
		} else {
			a.emitLine("VUNPCKLPS X%d, X%d, X%d", y, x, low)
			a.emitLine("VUNPCKHPS X%d, X%d, X%d", y, x, high)
		}
	}
	for i := range 2 {
		x, y := tmp[i], tmp[2+i] // x and y each hold half of the transposed rows 2i and 2i+1
		if a.isARM64() {
			a.emitLine("VZIP1 V%d.D2, V%d.D2, V%d.D2", y, x, v[2*i])
			a.emitLine("VZIP2 V%d.D2, V%d.D2, V%d.D2", y, x, v[2*i+1])
		} else {
			a.emitLine("VMOVLHPS X%d, X%d, X%d", y, x, v[2*i])
			a.emitLine("VMOVHLPS X%d, X%d, X%d", x, y, v[2*i+1])
		}
	}
}
