//go:build generator

package main

// A fullOrMaskedAccess emits the loads and stores for one vector of a row. It
// accesses either all lanes, or only the first few lanes, for the tail of a row
// whose length is not a multiple of the vector length. A partial load sets the
// other lanes to 0. Partial loads and stores never touch the memory of the
// other lanes.
type fullOrMaskedAccess struct {
	*assembler
	// partialLaneCount is the register with the number of lanes to access,
	// which is less than the vector length. It is "" for an access to full
	// vectors.
	partialLaneCount intReg
	// partialLaneMask is set in the lanes that a partial load or store
	// accesses. NEON has no masked access, and branches on partialLaneCount
	// instead.
	partialLaneMask maskReg
}

// fullVectorAccess returns a fullOrMaskedAccess that loads and stores all lanes,
// without a mask.
func (a *assembler) fullVectorAccess() fullOrMaskedAccess { return fullOrMaskedAccess{assembler: a} }

// tailVectorAccess returns a fullOrMaskedAccess for the tail of a row: the floats
// after the row's last full vector. The register rowLength must hold the number
// of floats in the row. The emitted code replaces that number by the number of
// floats in the tail.
func (a *assembler) tailVectorAccess(rowLength intReg) fullOrMaskedAccess {
	a.emitPerArch("ANDQ $%d, %s", "AND $%d, %s, %[2]s", a.lanes-1, rowLength)
	if a.isARM64() {
		return fullOrMaskedAccess{assembler: a, partialLaneCount: rowLength}
	}
	p, ones := fullOrMaskedAccess{a, rowLength, a.allocMaskReg()}, a.allocIntReg()
	defer a.releaseIntRegs(ones)
	lowBits := func() { a.emitPerArch("XORQ %s, %[1]s; BTSQ %s, %[1]s; DECQ %[1]s", "", ones, rowLength) }
	if a.lanes == 16 {
		lowBits()
		a.emitLine("KMOVW %s, K%d", ones, p.partialLaneMask)
		return p
	}
	// AVX2 builds the lane mask from one byte of ones for each active lane,
	// so it needs 8 bits for each lane.
	a.shiftLeft(rowLength, 3)
	lowBits()
	a.shiftRight(rowLength, 3)
	a.emitLine("VMOVQ %s, X%d", ones, p.partialLaneMask)
	a.emitLine("VPMOVSXBD X%d, Y%[1]d", p.partialLaneMask)
	return p
}

// releaseRegisters frees the count and mask registers of a partial vector
// access.
func (va fullOrMaskedAccess) releaseRegisters() {
	va.releaseIntRegs(va.partialLaneCount)
	if !va.isARM64() {
		va.releaseMaskRegs(va.partialLaneMask)
	}
}

// ifAnyLanes emits body behind a branch. The code runs only if the row's
// partial last vector has at least one lane, which partial loads and stores
// require.
func (va fullOrMaskedAccess) ifAnyLanes(body func()) {
	skip := va.newLabel()
	va.jumpIfZero(va.partialLaneCount, skip)
	body()
	va.placeLabel(skip)
}

func (va fullOrMaskedAccess) isFullVector() bool { return va.partialLaneCount == "" }

func (va fullOrMaskedAccess) load(v vecReg, m memOperand) {
	switch {
	case va.isFullVector():
		va.assembler.load(v, m)
	case va.lanes == 16:
		va.emitLine("VMOVUPS.Z %v, K%d, Z%d", m, va.partialLaneMask, v)
	case va.lanes == 8:
		va.emitLine("VMASKMOVPS %v, Y%d, Y%d", m, va.partialLaneMask, v)
	default:
		va.forEachActiveLane(m, 4, func(lane int, m memOperand, t intReg) {
			if lane == 0 {
				va.emitLine("FMOVS %v, F%d", m, v)
			} else {
				va.emitPerArch("", "MOVWU %v, %s; VMOV %[2]s, V%d.S[%d]", m, t, v, lane)
			}
		})
	}
}

func (va fullOrMaskedAccess) store(v vecReg, m memOperand) {
	switch {
	case va.isFullVector():
		va.assembler.store(v, m)
	case va.lanes == 16:
		va.emitLine("VMOVUPS Z%d, K%d, %v", v, va.partialLaneMask, m)
	case va.lanes == 8:
		va.emitLine("VMASKMOVPS Y%d, Y%d, %v", v, va.partialLaneMask, m)
	default:
		va.forEachActiveLane(m, 4, func(lane int, m memOperand, t intReg) {
			if lane == 0 {
				va.emitLine("FMOVS F%d, %v", v, m)
			} else {
				va.emitPerArch("", "VMOV V%d.S[%d], %s; MOVW %[3]s, %v", v, lane, t, m)
			}
		})
	}
}

// addMem computes dst = x + y, where y is a full or partial vector loaded from
// the address m. It may overwrite tmp.
func (va fullOrMaskedAccess) addMem(dst, x vecReg, m memOperand, tmp vecReg) {
	if va.isFullVector() {
		va.assembler.addMem(dst, x, m, tmp)
		return
	}
	va.load(tmp, m)
	va.addVec(dst, x, tmp)
}

// loadBytesToLanes loads one byte for each accessed lane of v, and zero-extends
// the bytes to 32 bits.
func (va fullOrMaskedAccess) loadBytesToLanes(v vecReg, m memOperand) {
	switch {
	case va.isFullVector():
		va.assembler.loadBytesToLanes(v, m)
	case va.lanes == 16:
		va.emitLine("VPMOVZXBD.Z %v, K%d, Z%d", m, va.partialLaneMask, v)
	default:
		va.zero(v)
		va.forEachActiveLane(m, 1, func(lane int, m memOperand, t intReg) {
			va.emitPerArch("VPINSRB $%d, %v, X%d, X%[3]d", "MOVBU %[2]v, %[4]s; VMOV %[4]s, V%[3]d.S[%[1]d]", lane, m, v, t)
		})
		if !va.isARM64() {
			va.emitLine("VPMOVZXBD X%d, Y%[1]d", v)
		}
	}
}

// storeLanesAsBytes stores each accessed 32-bit lane of v as one byte. No lane
// may exceed 255. It may overwrite v and tmp.
func (va fullOrMaskedAccess) storeLanesAsBytes(v vecReg, m memOperand, tmp vecReg) {
	switch {
	case va.isFullVector():
		va.assembler.storeLanesAsBytes(v, m, tmp)
	case va.lanes == 16:
		va.emitLine("VPMOVDB Z%d, K%d, %v", v, va.partialLaneMask, m)
	case va.lanes == 8:
		va.emitLine("VEXTRACTI128 $1, Y%d, X%d", v, tmp)
		va.emitLine("VPACKUSDW X%d, X%d, X%[2]d", tmp, v)
		va.forEachActiveLane(m, 1, func(lane int, m memOperand, _ intReg) { va.emitLine("VPEXTRB $%d, X%d, %v", 2*lane, v, m) })
	default:
		va.forEachActiveLane(m, 1, func(lane int, m memOperand, t intReg) {
			va.emitPerArch("", "VMOV V%d.S[%d], %s; MOVB %[3]s, %v", v, lane, t, m)
		})
	}
}

// forEachActiveLane emulates a masked load or store. It calls move for one lane
// after another, with the address of the lane's element, and branches out after
// the last lane of the partial vector. On arm64, move may overwrite its
// temporary register t.
func (va fullOrMaskedAccess) forEachActiveLane(m memOperand, elementBytes int, move func(lane int, m memOperand, t intReg)) {
	var t intReg
	if va.isARM64() {
		t = va.allocIntReg()
		defer va.releaseIntRegs(t)
	}
	done := va.newLabel()
	for lane := range va.lanes - 1 {
		if lane > 0 {
			va.emitPerArch("CMPQ %s, $%d; JEQ %s", "CMP $%[2]d, %[1]s; BEQ %[3]s", va.partialLaneCount, lane, done)
		}
		move(lane, m, t)
		m.offset += elementBytes
	}
	va.placeLabel(done)
}
