//go:build generator

package main

import "fmt"

// A mem is a place in memory: base + index·scale + offset bytes. NEON has no
// index.
type mem struct {
	base   ptr
	index  ptr
	scale  int
	offset int
}

// at returns the place offset bytes after p.
func at(p ptr, offset int) mem { return mem{base: p, offset: offset} }

func (m mem) String() string {
	s := fmt.Sprintf("(%s)", m.base)
	if m.offset != 0 {
		s = fmt.Sprintf("%d%s", m.offset, s)
	}
	if m.index != "" {
		s += fmt.Sprintf("(%s*%d)", m.index, m.scale)
	}
	return s
}

// reg names a vector register.
func (a *asm) reg(v vec) string {
	switch a.lanes {
	case 16:
		return fmt.Sprintf("Z%d", v)
	case 8:
		return fmt.Sprintf("Y%d", v)
	}
	return fmt.Sprintf("V%d.S4", v)
}

// bytes is the size of a vector.
func (a *asm) bytes() int { return 4 * a.lanes }

// load loads a vector.
func (a *asm) load(v vec, m mem) {
	a.either("VMOVUPS %[1]v, %[2]s", "FMOVQ %[1]v, F%[3]d", m, a.reg(v), v)
}

// store stores a vector.
func (a *asm) store(v vec, m mem) {
	a.either("VMOVUPS %[1]s, %[2]v", "FMOVQ F%[3]d, %[2]v", a.reg(v), m, v)
}

// prefetch loads the line at m into the first-level cache.
func (a *asm) prefetch(m mem) { a.either("PREFETCHT0 %v", "PRFM %v, PLDL1KEEP", m) }

// prefetchSecond loads the line at m into the second-level cache.
func (a *asm) prefetchSecond(m mem) { a.either("PREFETCHT1 %v", "PRFM %v, PLDL2KEEP", m) }

// storeStream stores a vector past the cache if the target can. The address
// must be a multiple of the vector's size. fence must follow before the kernel
// ends.
func (a *asm) storeStream(v vec, m mem) {
	if a.arm() {
		a.store(v, m)
	} else {
		a.line("VMOVNTPS %s, %v", a.reg(v), m)
	}
}

func (a *asm) fence() {
	if !a.arm() {
		a.line("SFENCE")
	}
}

// broadcast loads one float into all lanes.
func (a *asm) broadcast(v vec, m mem) {
	if a.arm() {
		a.line("FMOVS %v, F%d", m, v)
		a.line("VDUP V%d.S[0], V%d.S4", v, v)
	} else {
		a.line("VBROADCASTSS %v, %s", m, a.reg(v))
	}
}

// zero sets all lanes of the vectors to +0.
func (a *asm) zero(vectors ...vec) {
	for _, v := range vectors {
		if a.lanes == 16 {
			a.line("VPXORD Z%d, Z%d, Z%d", v, v, v)
		} else {
			a.either("VXORPS Y%d, Y%[1]d, Y%[1]d", "VEOR V%d.B16, V%[1]d.B16, V%[1]d.B16", v)
		}
	}
}

// copy copies a vector.
func (a *asm) copy(to, from vec) {
	switch {
	case to == from:
	case a.arm():
		a.line("VORR V%d.B16, V%d.B16, V%d.B16", from, from, to)
	default:
		a.line("VMOVAPS %s, %s", a.reg(from), a.reg(to))
	}
}

// word emits an instruction of arm64 that the assembler does not support: op
// with the registers d, n and m in their places.
func (a *asm) word(op uint32, d, n, m vec) {
	a.line("WORD $0x%08x", op|uint32(m)<<16|uint32(n)<<5|uint32(d))
}

// fma computes sum += x·y, rounded once.
func (a *asm) fma(sum, x, y vec) {
	a.either("VFMADD231PS %s, %s, %s", "VFMLA %s, %s, %s", a.reg(y), a.reg(x), a.reg(sum))
}

// fmaBroadcast computes sum += x·(the float at m), rounded once. It overwrites
// t if the target has no such operand.
func (a *asm) fmaBroadcast(sum, x vec, m mem, t vec) {
	if a.lanes == 16 {
		a.line("VFMADD231PS.BCST %v, %s, %s", m, a.reg(x), a.reg(sum))
		return
	}
	a.broadcast(t, m)
	a.fma(sum, x, t)
}

// fmaMem computes sum += x·(the vector at m), rounded once. It overwrites t if the target has
// no such operand.
func (a *asm) fmaMem(sum, x vec, m mem, t vec) {
	if a.arm() {
		a.load(t, m)
		a.fma(sum, x, t)
	} else {
		a.line("VFMADD231PS %v, %s, %s", m, a.reg(x), a.reg(sum))
	}
}

// fms computes sum −= x·y, rounded once.
func (a *asm) fms(sum, x, y vec) {
	a.either("VFNMADD231PS %s, %s, %s", "VFMLS %s, %s, %s", a.reg(y), a.reg(x), a.reg(sum))
}

// binary emits d = x op y: y is the second operand, as in Intel's manual.
func (a *asm) binary(amd64 string, arm64 uint32, d, x, y vec) {
	if a.arm() {
		a.word(arm64, d, x, y)
	} else {
		a.line("%s %s, %s, %s", amd64, a.reg(y), a.reg(x), a.reg(d))
	}
}

func (a *asm) addv(d, x, y vec) { a.binary("VADDPS", 0x4e20d400, d, x, y) }
func (a *asm) subv(d, x, y vec) { a.binary("VSUBPS", 0x4ea0d400, d, x, y) } // x − y
func (a *asm) mulv(d, x, y vec) { a.binary("VMULPS", 0x6e20dc00, d, x, y) }
func (a *asm) divv(d, x, y vec) { a.binary("VDIVPS", 0x6e20fc00, d, x, y) } // x ÷ y

// sqrt computes d = √x, rounded correctly.
func (a *asm) sqrt(d, x vec) {
	if a.arm() {
		a.word(0x6ea1f800, d, x, 0)
	} else {
		a.line("VSQRTPS %s, %s", a.reg(x), a.reg(d))
	}
}

// addMem computes d = x + (the vector at m). It overwrites t if the target has
// no such operand.
func (a *asm) addMem(d, x vec, m mem, t vec) {
	if a.arm() {
		a.load(t, m)
		a.addv(d, x, t)
	} else {
		a.line("VADDPS %v, %s, %s", m, a.reg(x), a.reg(d))
	}
}

// atLeast computes v = low if low > v, else v. It overwrites t on some targets.
func (a *asm) atLeast(v, low, t vec) {
	if a.arm() {
		a.word(0x6ea0e400, t, low, v) // FCMGT t, low, v
		a.word(0x6ea01c00, v, low, t) // BIT v, low, t
	} else {
		a.line("VMAXPS %s, %s, %s", a.reg(v), a.reg(low), a.reg(v))
	}
}

// Bits of a vector as integers of 32 bits.

func (a *asm) integer(avx512, avx2 string, arm64 uint32, d, x, y vec) {
	if a.lanes == 16 {
		a.binary(avx512, 0, d, x, y)
	} else {
		a.binary(avx2, arm64, d, x, y)
	}
}

func (a *asm) and(d, x, y vec)  { a.integer("VPANDD", "VPAND", 0x4e201c00, d, x, y) }
func (a *asm) or(d, x, y vec)   { a.integer("VPORD", "VPOR", 0x4ea01c00, d, x, y) }
func (a *asm) xor(d, x, y vec)  { a.integer("VPXORD", "VPXOR", 0x6e201c00, d, x, y) }
func (a *asm) addi(d, x, y vec) { a.integer("VPADDD", "VPADDD", 0x4ea08400, d, x, y) }

// shl shifts each lane left by n bits, 1 to 31.
func (a *asm) shl(d, x vec, n int) {
	a.either("VPSLLD $%d, %s, %s", "VSHL $%d, %s, %s", n, a.reg(x), a.reg(d))
}

// A mask holds one truth value for each lane: a mask register of AVX-512, a
// vector register of ones and zeros elsewhere.
type mask int

// maskName names the register of k.
func (a *asm) maskName(k mask) string {
	if a.lanes == 16 {
		return fmt.Sprintf("K%d", k)
	}
	return a.reg(vec(k))
}

// mask allocates a mask.
func (a *asm) mask() mask {
	if a.lanes != 16 {
		return mask(a.vector())
	}
	if len(a.freeMasks) == 0 {
		panic(a.name + ": out of mask registers")
	}
	k := a.freeMasks[0]
	a.freeMasks = a.freeMasks[1:]
	return k
}

// unmask gives masks back.
func (a *asm) unmask(masks ...mask) {
	for _, k := range masks {
		if a.lanes != 16 {
			a.release(vec(k))
		} else {
			a.freeMasks = append([]mask{k}, a.freeMasks...)
		}
	}
}

// compare sets k in the lanes in which the comparison holds: "gt" x > y, or "eq"
// x = y. Neither holds if one of the two is a NaN.
func (a *asm) compare(k mask, how string, x, y vec) {
	if a.arm() {
		op := map[string]uint32{"gt": 0x6ea0e400, "eq": 0x4e20e400}[how]
		a.word(op, vec(k), x, y)
		return
	}
	// Predicates LT_OQ, with the operands exchanged, and EQ_OQ.
	predicate := map[string]int{"gt": 0x11, "eq": 0x00}[how]
	if how != "eq" {
		x, y = y, x
	}
	a.line("VCMPPS $%d, %s, %s, %s", predicate, a.reg(y), a.reg(x), a.maskName(k))
}

// beats sets k in the lanes in which v would replace m as the first maximum: m
// ≥ v does not hold, and m is not a NaN. It overwrites t.
func (a *asm) beats(k mask, v, m, t vec) {
	switch a.lanes {
	case 16:
		a.line("VCMPPS $0x19, Z%d, Z%d, K%d", v, m, k)         // NGE_UQ
		a.line("VCMPPS $0x07, Z%d, Z%d, K%d, K%d", m, m, k, k) // ORD_Q
	case 8:
		a.line("VCMPPS $0x19, Y%d, Y%d, Y%d", v, m, k)
		a.line("VCMPPS $0x07, Y%d, Y%d, Y%d", m, m, t)
		a.and(vec(k), vec(k), t)
	default:
		a.word(0x6e20e400, t, m, v)           // FCMGE
		a.word(0x4e20e400, vec(k), m, m)      // FCMEQ
		a.word(0x4e601c00, vec(k), vec(k), t) // BIC
	}
}

// choose computes d = yes in the lanes in which k is set, else no.
func (a *asm) choose(d vec, k mask, yes, no vec) {
	switch a.lanes {
	case 16:
		a.line("VBLENDMPS %s, %s, K%d, %s", a.reg(yes), a.reg(no), k, a.reg(d))
	case 8:
		a.line("VBLENDVPS %s, %s, %s, %s", a.reg(vec(k)), a.reg(yes), a.reg(no), a.reg(d))
	default:
		if d == yes && d != no {
			a.word(0x6ee01c00, d, no, vec(k)) // BIF
			return
		}
		a.copy(d, no)
		a.word(0x6ea01c00, d, yes, vec(k)) // BIT
	}
}

// keep computes d = x in the lanes in which k is set, else +0.
func (a *asm) keep(d vec, k mask, x vec) {
	if a.lanes == 16 {
		a.line("VMOVAPS.Z %s, K%d, %s", a.reg(x), k, a.reg(d))
	} else {
		a.and(d, x, vec(k))
	}
}
