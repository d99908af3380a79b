//go:build generator

package main

// A portion loads and stores the lanes of a vector that a row has: all of them, or the first few of
// its last vector. A partial load sets the other lanes to 0, and no access touches their memory.
type portion struct {
	*asm
	count ptr  // how many lanes, fewer than all; empty for whole vectors
	first mask // is set in these lanes; NEON branches on count instead
}

// wholeVector returns the portion of all lanes.
func (a *asm) wholeVector() portion { return portion{asm: a} }

// lastVector returns the portion of a row that fills no whole vector. count has the floats of the row
// before, and the portion's lanes afterwards.
func (a *asm) lastVector(count ptr) portion {
	a.either("ANDQ $%d, %s", "AND $%d, %s, %[2]s", a.lanes-1, count)
	if a.arm() {
		return portion{asm: a, count: count}
	}
	p, ones := portion{a, count, a.mask()}, a.pointer()
	defer a.free(ones)
	lowBits := func() { a.either("XORQ %s, %[1]s; BTSQ %s, %[1]s; DECQ %[1]s", "", ones, count) }
	if a.lanes == 16 {
		lowBits()
		a.line("KMOVW %s, K%d", ones, p.first)
		return p
	}
	a.shiftLeft(count, 3) // a byte for each lane
	lowBits()
	a.shiftRight(count, 3)
	a.line("VMOVQ %s, X%d", ones, p.first)
	a.line("VPMOVSXBD X%d, Y%[1]d", p.first)
	return p
}

// drop gives the registers of a last vector back.
func (p portion) drop() {
	p.free(p.count)
	if !p.arm() {
		p.unmask(p.first)
	}
}

// unlessEmpty emits body, to run if a last vector has any lanes. Loads and stores need at least one.
func (p portion) unlessEmpty(body func()) {
	skip := p.label()
	p.jumpIfZero(p.count, skip)
	body()
	p.place(skip)
}

func (p portion) whole() bool { return p.count == "" }

func (p portion) load(v vec, m mem) {
	switch {
	case p.whole():
		p.asm.load(v, m)
	case p.lanes == 16:
		p.line("VMOVUPS.Z %v, K%d, Z%d", m, p.first, v)
	case p.lanes == 8:
		p.line("VMASKMOVPS %v, Y%d, Y%d", m, p.first, v)
	default:
		p.eachLane(m, 4, func(lane int, m mem, t ptr) {
			if lane == 0 {
				p.line("FMOVS %v, F%d", m, v)
			} else {
				p.either("", "MOVWU %v, %s; VMOV %[2]s, V%d.S[%d]", m, t, v, lane)
			}
		})
	}
}

func (p portion) store(v vec, m mem) {
	switch {
	case p.whole():
		p.asm.store(v, m)
	case p.lanes == 16:
		p.line("VMOVUPS Z%d, K%d, %v", v, p.first, m)
	case p.lanes == 8:
		p.line("VMASKMOVPS Y%d, Y%d, %v", v, p.first, m)
	default:
		p.eachLane(m, 4, func(lane int, m mem, t ptr) {
			if lane == 0 {
				p.line("FMOVS F%d, %v", v, m)
			} else {
				p.either("", "VMOV V%d.S[%d], %s; MOVW %[3]s, %v", v, lane, t, m)
			}
		})
	}
}

// addMem computes d = x + (the lanes at m). It may overwrite t.
func (p portion) addMem(d, x vec, m mem, t vec) {
	if p.whole() {
		p.asm.addMem(d, x, m, t)
		return
	}
	p.load(t, m)
	p.addv(d, x, t)
}

// loadBytes loads a byte into each lane.
func (p portion) loadBytes(v vec, m mem) {
	switch {
	case p.whole():
		p.asm.loadBytes(v, m)
	case p.lanes == 16:
		p.line("VPMOVZXBD.Z %v, K%d, Z%d", m, p.first, v)
	default:
		p.zero(v)
		p.eachLane(m, 1, func(lane int, m mem, t ptr) {
			p.either("VPINSRB $%d, %v, X%d, X%[3]d", "MOVBU %[2]v, %[4]s; VMOV %[4]s, V%[3]d.S[%[1]d]", lane, m, v, t)
		})
		if !p.arm() {
			p.line("VPMOVZXBD X%d, Y%[1]d", v)
		}
	}
}

// storeBytes stores each lane, which is at most 255, as a byte. It may overwrite v and spare.
func (p portion) storeBytes(v vec, m mem, spare vec) {
	switch {
	case p.whole():
		p.asm.storeBytes(v, m, spare)
	case p.lanes == 16:
		p.line("VPMOVDB Z%d, K%d, %v", v, p.first, m)
	case p.lanes == 8:
		p.line("VEXTRACTI128 $1, Y%d, X%d", v, spare)
		p.line("VPACKUSDW X%d, X%d, X%[2]d", spare, v)
		p.eachLane(m, 1, func(lane int, m mem, _ ptr) { p.line("VPEXTRB $%d, X%d, %v", 2*lane, v, m) })
	default:
		p.eachLane(m, 1, func(lane int, m mem, t ptr) { p.either("", "VMOV V%d.S[%d], %s; MOVB %[3]s, %v", v, lane, t, m) })
	}
}

// eachLane emits move for one lane after another, with the place of its element of some bytes. On arm64,
// move may overwrite t.
func (p portion) eachLane(m mem, size int, move func(lane int, m mem, t ptr)) {
	var t ptr
	if p.arm() {
		t = p.pointer()
		defer p.free(t)
	}
	done := p.label()
	for lane := range p.lanes - 1 {
		if lane > 0 {
			p.either("CMPQ %s, $%d; JEQ %s", "CMP $%[2]d, %[1]s; BEQ %[3]s", p.count, lane, done)
		}
		move(lane, m, t)
		m.offset += size
	}
	p.place(done)
}
