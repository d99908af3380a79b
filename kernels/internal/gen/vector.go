//go:build generator

package main

import "fmt"

// A memOperand is the memory operand of an instruction, with the address base +
// index·scale + offset. NEON code must not use the index register.
type memOperand struct {
	base   intReg
	index  intReg
	scale  int
	offset int
}

// memAt returns the memory operand at offset bytes after the address in the
// register base.
func memAt(base intReg, offset int) memOperand { return memOperand{base: base, offset: offset} }

func (m memOperand) String() string {
	s := fmt.Sprintf("(%s)", m.base)
	if m.offset != 0 {
		s = fmt.Sprintf("%d%s", m.offset, s)
	}
	if m.index != "" {
		s += fmt.Sprintf("(%s*%d)", m.index, m.scale)
	}
	return s
}

// vecRegName returns the assembly name of a vector register, such as Z3, Y3 or
// V3.S4.
func (a *assembler) vecRegName(v vecReg) string {
	switch a.lanes {
	case 16:
		return fmt.Sprintf("Z%d", v)
	case 8:
		return fmt.Sprintf("Y%d", v)
	}
	return fmt.Sprintf("V%d.S4", v)
}

// vectorBytes returns the size of the target's vector registers, in bytes.
func (a *assembler) vectorBytes() int { return 4 * a.lanes }

// load loads a full vector from memory into v. The address need not be aligned.
func (a *assembler) load(v vecReg, m memOperand) {
	a.emitPerArch("VMOVUPS %[1]v, %[2]s", "FMOVQ %[1]v, F%[3]d", m, a.vecRegName(v), v)
}

// store stores all lanes of v to memory. The address need not be aligned.
func (a *assembler) store(v vecReg, m memOperand) {
	a.emitPerArch("VMOVUPS %[1]s, %[2]v", "FMOVQ F%[3]d, %[2]v", a.vecRegName(v), m, v)
}

// prefetchL1 prefetches the cache line at the address m into the L1 cache.
func (a *assembler) prefetchL1(m memOperand) { a.emitPerArch("PREFETCHT0 %v", "PRFM %v, PLDL1KEEP", m) }

// prefetchL2 prefetches the cache line at the address m into the L2 cache.
func (a *assembler) prefetchL2(m memOperand) { a.emitPerArch("PREFETCHT1 %v", "PRFM %v, PLDL2KEEP", m) }

// storeNonTemporal stores a vector with a non-temporal store, which bypasses
// the cache. On arm64 it emits an ordinary store. The address must be aligned
// to the vector's size, and the kernel must emit storeFence before it returns.
func (a *assembler) storeNonTemporal(v vecReg, m memOperand) {
	if a.isARM64() {
		a.store(v, m)
	} else {
		a.emitLine("VMOVNTPS %s, %v", a.vecRegName(v), m)
	}
}

func (a *assembler) storeFence() {
	if !a.isARM64() {
		a.emitLine("SFENCE")
	}
}

// broadcast loads the float at the address m into all lanes of v.
func (a *assembler) broadcast(v vecReg, m memOperand) {
	if a.isARM64() {
		a.emitLine("FMOVS %v, F%d", m, v)
		a.emitLine("VDUP V%d.S[0], V%d.S4", v, v)
	} else {
		a.emitLine("VBROADCASTSS %v, %s", m, a.vecRegName(v))
	}
}

// zero sets all lanes of the vectors to +0.
func (a *assembler) zero(vectors ...vecReg) {
	for _, v := range vectors {
		if a.lanes == 16 {
			a.emitLine("VPXORD Z%d, Z%d, Z%d", v, v, v)
		} else {
			a.emitPerArch("VXORPS Y%d, Y%[1]d, Y%[1]d", "VEOR V%d.B16, V%[1]d.B16, V%[1]d.B16", v)
		}
	}
}

// copyVec copies one vector register to another. It emits nothing if both are
// the same register.
func (a *assembler) copyVec(to, from vecReg) {
	switch {
	case to == from:
	case a.isARM64():
		a.emitLine("VORR V%d.B16, V%d.B16, V%d.B16", from, from, to)
	default:
		a.emitLine("VMOVAPS %s, %s", a.vecRegName(from), a.vecRegName(to))
	}
}

// emitARM64Word emits, as a raw 32-bit word, an arm64 instruction that Go's
// assembler does not support. It inserts the register numbers rd, rn and rm
// into opcode.
func (a *assembler) emitARM64Word(opcode uint32, rd, rn, rm vecReg) {
	a.emitLine("WORD $0x%08x", opcode|uint32(rm)<<16|uint32(rn)<<5|uint32(rd))
}

// fma emits a fused multiply-add, which computes sum += x·y in each lane with
// one rounding.
func (a *assembler) fma(sum, x, y vecReg) {
	a.emitPerArch("VFMADD231PS %s, %s, %s", "VFMLA %s, %s, %s", a.vecRegName(y), a.vecRegName(x), a.vecRegName(sum))
}

// fmaBroadcast computes sum += x·s with a fused multiply-add, where s is the
// float at the address m, broadcast to all lanes. AVX2 and NEON have no
// broadcast operand, so they overwrite tmp.
func (a *assembler) fmaBroadcast(sum, x vecReg, m memOperand, tmp vecReg) {
	if a.lanes == 16 {
		a.emitLine("VFMADD231PS.BCST %v, %s, %s", m, a.vecRegName(x), a.vecRegName(sum))
		return
	}
	a.broadcast(tmp, m)
	a.fma(sum, x, tmp)
}

// fmaMem computes sum += x·y with a fused multiply-add, where y is the vector
// at the address m. NEON has no memory operand, so it overwrites tmp.
func (a *assembler) fmaMem(sum, x vecReg, m memOperand, tmp vecReg) {
	if a.isARM64() {
		a.load(tmp, m)
		a.fma(sum, x, tmp)
	} else {
		a.emitLine("VFMADD231PS %v, %s, %s", m, a.vecRegName(x), a.vecRegName(sum))
	}
}

// fusedMultiplySubtract computes sum −= x·y in each lane, with one rounding.
func (a *assembler) fusedMultiplySubtract(sum, x, y vecReg) {
	a.emitPerArch("VFNMADD231PS %s, %s, %s", "VFMLS %s, %s, %s", a.vecRegName(y), a.vecRegName(x), a.vecRegName(sum))
}

// binaryOp emits the vector instruction dst = x op y, given its amd64 mnemonic
// and its arm64 opcode. y is the second source operand, as in Intel's manual.
func (a *assembler) binaryOp(amd64Mnemonic string, arm64Opcode uint32, dst, x, y vecReg) {
	if a.isARM64() {
		a.emitARM64Word(arm64Opcode, dst, x, y)
	} else {
		a.emitLine("%s %s, %s, %s", amd64Mnemonic, a.vecRegName(y), a.vecRegName(x), a.vecRegName(dst))
	}
}

func (a *assembler) addVec(dst, x, y vecReg) { a.binaryOp("VADDPS", 0x4e20d400, dst, x, y) }
func (a *assembler) subVec(dst, x, y vecReg) { a.binaryOp("VSUBPS", 0x4ea0d400, dst, x, y) } // computes dst = x − y in each lane
func (a *assembler) mulVec(dst, x, y vecReg) { a.binaryOp("VMULPS", 0x6e20dc00, dst, x, y) }
func (a *assembler) divVec(dst, x, y vecReg) { a.binaryOp("VDIVPS", 0x6e20fc00, dst, x, y) } // computes dst = x ÷ y in each lane

// sqrt computes the correctly rounded square root dst = √x in each lane.
func (a *assembler) sqrt(dst, x vecReg) {
	if a.isARM64() {
		a.emitARM64Word(0x6ea1f800, dst, x, 0)
	} else {
		a.emitLine("VSQRTPS %s, %s", a.vecRegName(x), a.vecRegName(dst))
	}
}

// addMem computes dst = x + y, where y is the vector at the address m. NEON has
// no memory operand, so it overwrites tmp.
func (a *assembler) addMem(dst, x vecReg, m memOperand, tmp vecReg) {
	if a.isARM64() {
		a.load(tmp, m)
		a.addVec(dst, x, tmp)
	} else {
		a.emitLine("VADDPS %v, %s, %s", m, a.vecRegName(x), a.vecRegName(dst))
	}
}

// clampMin replaces each lane of v by lowerBound if lowerBound > v, so a NaN in
// v stays. On NEON it overwrites tmp.
func (a *assembler) clampMin(v, lowerBound, tmp vecReg) {
	if a.isARM64() {
		a.emitARM64Word(0x6ea0e400, tmp, lowerBound, v) // NEON FCMGT: tmp = lowerBound > v
		a.emitARM64Word(0x6ea01c00, v, lowerBound, tmp) // NEON BIT: v = lowerBound where tmp is set
	} else {
		a.emitLine("VMAXPS %s, %s, %s", a.vecRegName(v), a.vecRegName(lowerBound), a.vecRegName(v))
	}
}

// The following instructions treat the lanes of a vector as 32-bit integers.

func (a *assembler) integerBinaryOp(avx512Mnemonic, avx2Mnemonic string, arm64Opcode uint32, dst, x, y vecReg) {
	if a.lanes == 16 {
		a.binaryOp(avx512Mnemonic, 0, dst, x, y)
	} else {
		a.binaryOp(avx2Mnemonic, arm64Opcode, dst, x, y)
	}
}

func (a *assembler) and(dst, x, y vecReg) {
	a.integerBinaryOp("VPANDD", "VPAND", 0x4e201c00, dst, x, y)
}

func (a *assembler) or(dst, x, y vecReg) { a.integerBinaryOp("VPORD", "VPOR", 0x4ea01c00, dst, x, y) }

func (a *assembler) xor(dst, x, y vecReg) {
	a.integerBinaryOp("VPXORD", "VPXOR", 0x6e201c00, dst, x, y)
}

func (a *assembler) addInt32Lanes(dst, x, y vecReg) {
	a.integerBinaryOp("VPADDD", "VPADDD", 0x4ea08400, dst, x, y)
}

// shiftLanesLeft shifts each 32-bit lane of x left by n bits, into dst. n must
// be from 1 to 31.
func (a *assembler) shiftLanesLeft(dst, x vecReg, n int) {
	a.emitPerArch("VPSLLD $%d, %s, %s", "VSHL $%d, %s, %s", n, a.vecRegName(x), a.vecRegName(dst))
}

// A maskReg is the number of a register that holds one boolean for each SIMD
// lane. With AVX-512 it is a mask register (K1 to K7). With AVX2 and NEON it is
// a vector register whose lanes are all ones or all zeros.
type maskReg int

// maskRegName returns the assembly name of the register that holds the lane
// mask k.
func (a *assembler) maskRegName(k maskReg) string {
	if a.lanes == 16 {
		return fmt.Sprintf("K%d", k)
	}
	return a.vecRegName(vecReg(k))
}

// allocMaskReg allocates a register for a lane mask: a mask register with
// AVX-512, and otherwise a vector register.
func (a *assembler) allocMaskReg() maskReg {
	if a.lanes != 16 {
		return maskReg(a.allocVecReg())
	}
	if len(a.freeMaskRegs) == 0 {
		panic(a.funcName + ": out of mask registers")
	}
	k := a.freeMaskRegs[0]
	a.freeMaskRegs = a.freeMaskRegs[1:]
	return k
}

// releaseMaskRegs returns the registers of lane masks to the assembler's free
// lists.
func (a *assembler) releaseMaskRegs(masks ...maskReg) {
	for _, k := range masks {
		if a.lanes != 16 {
			a.releaseVecRegs(vecReg(k))
		} else {
			a.freeMaskRegs = append([]maskReg{k}, a.freeMaskRegs...)
		}
	}
}

// compare sets the mask dst in the lanes in which a relation between floats
// holds: x > y for "gt", or x = y for "eq". Both relations are false if x or y
// is a NaN.
func (a *assembler) compare(dst maskReg, relation string, x, y vecReg) {
	if a.isARM64() {
		op := map[string]uint32{"gt": 0x6ea0e400, "eq": 0x4e20e400}[relation]
		a.emitARM64Word(op, vecReg(dst), x, y)
		return
	}
	// VCMPPS computes "gt" as the predicate LT_OQ with swapped operands, and
	// "eq" as EQ_OQ.
	predicate := map[string]int{"gt": 0x11, "eq": 0x00}[relation]
	if relation != "eq" {
		x, y = y, x
	}
	a.emitLine("VCMPPS $%d, %s, %s, %s", predicate, a.vecRegName(y), a.vecRegName(x), a.maskRegName(dst))
}

// maskWhereNewMax sets the mask dst in the lanes in which candidate becomes
// the new maximum: currentMax ≥ candidate is false, and currentMax is not a
// NaN. So the first of equal values wins, and so does the first NaN. It may
// overwrite tmp.
func (a *assembler) maskWhereNewMax(dst maskReg, candidate, currentMax, tmp vecReg) {
	switch a.lanes {
	case 16:
		a.emitLine("VCMPPS $0x19, Z%d, Z%d, K%d", candidate, currentMax, dst)            // predicate NGE_UQ: not currentMax ≥ candidate
		a.emitLine("VCMPPS $0x07, Z%d, Z%d, K%d, K%d", currentMax, currentMax, dst, dst) // predicate ORD_Q: currentMax is not a NaN
	case 8:
		a.emitLine("VCMPPS $0x19, Y%d, Y%d, Y%d", candidate, currentMax, dst)
		a.emitLine("VCMPPS $0x07, Y%d, Y%d, Y%d", currentMax, currentMax, tmp)
		a.and(vecReg(dst), vecReg(dst), tmp)
	default:
		a.emitARM64Word(0x6e20e400, tmp, currentMax, candidate)          // NEON FCMGE: tmp = currentMax ≥ candidate
		a.emitARM64Word(0x4e20e400, vecReg(dst), currentMax, currentMax) // NEON FCMEQ: dst = currentMax is not a NaN
		a.emitARM64Word(0x4e601c00, vecReg(dst), vecReg(dst), tmp)       // NEON BIC: dst = dst and not tmp
	}
}

// blend copies ifSet to dst in the lanes in which mask is set, and ifClear in
// the other lanes.
func (a *assembler) blend(dst vecReg, mask maskReg, ifSet, ifClear vecReg) {
	switch a.lanes {
	case 16:
		a.emitLine("VBLENDMPS %s, %s, K%d, %s", a.vecRegName(ifSet), a.vecRegName(ifClear), mask, a.vecRegName(dst))
	case 8:
		a.emitLine("VBLENDVPS %s, %s, %s, %s", a.vecRegName(vecReg(mask)), a.vecRegName(ifSet), a.vecRegName(ifClear), a.vecRegName(dst))
	default:
		if dst == ifSet && dst != ifClear {
			a.emitARM64Word(0x6ee01c00, dst, ifClear, vecReg(mask)) // NEON BIF: dst = ifClear where mask is clear
			return
		}
		a.copyVec(dst, ifClear)
		a.emitARM64Word(0x6ea01c00, dst, ifSet, vecReg(mask)) // NEON BIT: dst = ifSet where mask is set
	}
}

// copyMaskedOrZero copies src to dst in the lanes in which mask is set, and
// sets the other lanes of dst to +0.
func (a *assembler) copyMaskedOrZero(dst vecReg, mask maskReg, src vecReg) {
	if a.lanes == 16 {
		a.emitLine("VMOVAPS.Z %s, K%d, %s", a.vecRegName(src), mask, a.vecRegName(dst))
	} else {
		a.and(dst, src, vecReg(mask))
	}
}
