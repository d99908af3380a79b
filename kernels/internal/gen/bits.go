//go:build generator

package main

import (
	"fmt"
	"math"
	"strings"
)

// This file adds instructions to the assembler: integer arithmetic,
// comparisons, loads and stores of bytes, and loads from constant pools.

// shiftRight divides the general-purpose register reg by 2ⁿ. reg must not be
// negative.
func (a *assembler) shiftRight(reg intReg, n int) {
	a.emitPerArch("SHRQ $%d, %s", "LSR $%d, %s, %[2]s", n, reg)
}

// addArg adds the 64-bit field at argOffset of the kernel's argument struct to
// the register dst.
func (a *assembler) addArg(dst intReg, argOffset int) {
	if a.isARM64() {
		t := a.loadArg(argOffset)
		a.addInt(dst, t)
		a.releaseIntRegs(t)
	} else {
		a.emitLine("ADDQ %d(%s), %s", argOffset, a.argStructPtr, dst)
	}
}

// clampMax replaces each lane of v by upperBound if upperBound < v, so a NaN in
// v stays. On NEON it overwrites tmp.
func (a *assembler) clampMax(v, upperBound, tmp vecReg) {
	if a.isARM64() {
		a.emitARM64Word(0x6ea0e400, tmp, v, upperBound) // NEON FCMGT: tmp = v > upperBound
		a.emitARM64Word(0x6ea01c00, v, upperBound, tmp) // NEON BIT: v = upperBound where tmp is set
	} else {
		a.emitLine("VMINPS %s, %s, %s", a.vecRegName(v), a.vecRegName(upperBound), a.vecRegName(v))
	}
}

// jumpIfNegative jumps to label if the general-purpose register reg is
// negative.
func (a *assembler) jumpIfNegative(reg intReg, label string) {
	a.emitPerArch("TESTQ %s, %[1]s; JLT %s", "TBNZ $63, %s, %s", reg, label)
}

// compareEqualInts sets the mask dst in the lanes in which x and y are equal as
// 32-bit integers.
func (a *assembler) compareEqualInts(dst maskReg, x, y vecReg) {
	if a.isARM64() {
		a.emitARM64Word(0x6ea08c00, vecReg(dst), x, y) // NEON CMEQ: compares integer lanes for equality
	} else {
		a.emitLine("VPCMPEQD %s, %s, %s", a.vecRegName(y), a.vecRegName(x), a.maskRegName(dst))
	}
}

// maskWhereMaxStays sets the mask dst in the lanes in which the running maximum
// stays unchanged: candidate is not greater than currentMax, and candidate is
// not a NaN. It overwrites tmp.
func (a *assembler) maskWhereMaxStays(dst maskReg, candidate, currentMax vecReg, tmp maskReg) {
	const ordered, notGreater = 7, 0x1a
	switch a.lanes {
	case 16:
		a.emitLine("VCMPPS $%d, %s, %s, K%d", ordered, a.vecRegName(candidate), a.vecRegName(candidate), tmp)
		a.emitLine("VCMPPS $%d, %s, %s, K%d, K%d", notGreater, a.vecRegName(currentMax), a.vecRegName(candidate), tmp, dst)
	case 8:
		a.emitLine("VCMPPS $%d, %s, %s, %s", ordered, a.vecRegName(candidate), a.vecRegName(candidate), a.vecRegName(vecReg(tmp)))
		a.emitLine("VCMPPS $%d, %s, %s, %s", notGreater, a.vecRegName(currentMax), a.vecRegName(candidate), a.vecRegName(vecReg(dst)))
		a.and(vecReg(dst), vecReg(dst), vecReg(tmp))
	default:
		a.compare(dst, "gt", candidate, currentMax)
		a.compare(tmp, "eq", candidate, candidate)
		a.emitARM64Word(0x4e601c00, vecReg(dst), vecReg(tmp), vecReg(dst)) // NEON BIC: dst = tmp and not dst
	}
}

// loadBytesToLanes loads one byte for each lane of v from the address m, and
// zero-extends the bytes to 32 bits.
func (a *assembler) loadBytesToLanes(v vecReg, m memOperand) {
	if a.isARM64() {
		a.emitLine("FMOVS %v, F%d", m, v)
		a.emitLine("VUSHLL $0, V%d.B8, V%d.H8", v, v)
		a.emitLine("VUSHLL $0, V%d.H4, V%d.S4", v, v)
	} else {
		a.emitLine("VPMOVZXBD %v, %s", m, a.vecRegName(v))
	}
}

// storeLanesAsBytes stores each 32-bit lane of v as one byte, at the address m.
// No lane may exceed 255. It may overwrite v and tmp.
func (a *assembler) storeLanesAsBytes(v vecReg, m memOperand, tmp vecReg) {
	switch a.lanes {
	case 16:
		a.emitLine("VPMOVDB %s, %v", a.vecRegName(v), m)
	case 8:
		a.emitLine("VEXTRACTI128 $1, Y%d, X%d", v, tmp)
		a.emitLine("VPACKUSDW X%d, X%d, X%d", tmp, v, v)
		a.emitLine("VPACKUSWB X%d, X%d, X%d", v, v, v)
		a.emitLine("VMOVQ X%d, %v", v, m)
	default:
		a.emitARM64Word(0x0e612800, v, v, 0) // NEON XTN: narrows the lanes from 32 to 16 bits
		a.emitARM64Word(0x0e212800, v, v, 0) // NEON XTN: narrows the lanes from 16 to 8 bits
		a.emitLine("FMOVS F%d, %v", v, m)
	}
}

// hornerStep emits one step of Horner's rule, acc = acc·x + coefficient, as a
// fused multiply-add. On NEON it overwrites tmp.
func (a *assembler) hornerStep(acc, x, coefficient, tmp vecReg) {
	if a.isARM64() {
		a.copyVec(tmp, coefficient)
		a.fma(tmp, acc, x)
		a.copyVec(acc, tmp)
	} else {
		a.emitLine("VFMADD213PS %s, %s, %s", a.vecRegName(coefficient), a.vecRegName(x), a.vecRegName(acc))
	}
}

// A constantPool is a table of named 32-bit constants in the read-only data of
// an assembly file.
type constantPool struct {
	symbol       string
	offsetByName map[string]int
}

// emitConstantPool writes a table of read-only constants into the assembly
// file. In namesAndValues, each name is followed by its value, a float32 or a
// uint32.
func (w *kernelGroupWriter) emitConstantPool(name string, namesAndValues ...any) *constantPool {
	p := &constantPool{name + w.funcNameSuffix, map[string]int{}}
	var text strings.Builder
	for i := 0; i < len(namesAndValues); i += 2 {
		bits, ok := namesAndValues[i+1].(uint32)
		if !ok {
			bits = math.Float32bits(namesAndValues[i+1].(float32))
		}
		p.offsetByName[namesAndValues[i].(string)] = 2 * i
		fmt.Fprintf(&text, "DATA %s<>+%d(SB)/4, $0x%08x\n", p.symbol, 2*i, bits)
	}
	fmt.Fprintf(&w.assembly, "\n%sGLOBL %s<>(SB), RODATA|NOPTR, $%d\n", text.String(), p.symbol, 2*len(namesAndValues))
	return p
}

// loadPoolAddress loads the address of a constant pool into the register dst.
func (a *assembler) loadPoolAddress(dst intReg, pool *constantPool) {
	a.emitPerArch("LEAQ %s<>(SB), %s", "MOVD $%s<>(SB), %s", pool.symbol, dst)
}

// broadcastConstant loads the named constant of a constant pool into all lanes
// of v, and returns v. poolPtr must hold the pool's address.
func (a *assembler) broadcastConstant(v vecReg, poolPtr intReg, pool *constantPool, name string) vecReg {
	offset, ok := pool.offsetByName[name]
	if !ok {
		panic(a.funcName + ": no constant " + name)
	}
	a.broadcast(v, memAt(poolPtr, offset))
	return v
}
