//go:build generator

package main

// pixelsAhead is how many bytes ahead of a loop its maps are fetched.
const pixelsAhead = 1024

// pixelLoops emits the loops of LayerNormalisation.
func pixelLoops(w *writer) {
	w.kernel(".normalisePixels", "normalisePixels", "a *pixelRows", func(a *asm) { emitPixels(a, (*pixelKernel).normalise) })
	w.kernel(".differentiatePixels", "differentiatePixels", "a *pixelRows", func(a *asm) { emitPixels(a, (*pixelKernel).differentiate) })
}

// A pixelKernel is the registers of a loop that passes several times over each row.
type pixelKernel struct {
	*asm
	x, g, y, present, scale, plane ptr
	count                          ptr
	channels, mean, inverse        vec   // the same in all lanes
	h, t, u                        vec   // temporary
	sums                           []vec // 16 lanes
}

func emitPixels(a *asm, body func(k *pixelKernel)) {
	field := func(name string) int { return offsetOf("pixelRows." + name) }
	k := &pixelKernel{
		asm: a, x: a.argument(field("x")), g: a.argument(field("g")), y: a.argument(field("y")),
		present: a.argument(field("table")), scale: a.argument(field("table")), plane: a.argument(field("plane")), count: a.pointer(),
		channels: a.vector(), mean: a.vector(), inverse: a.vector(), h: a.vector(), t: a.vector(), u: a.vector(), sums: a.take(16 / a.lanes),
	}
	k.add(k.scale, k.plane)
	k.broadcast(k.channels, at(a.args, field("channels")))
	k.loop(a.argument(field("rows")), func() {
		k.measure()
		body(k)
		k.addArgument(k.x, field("xRow"))
		k.addArgument(k.g, field("gRow"))
		k.addArgument(k.y, field("yRow"))
	})
}

// along emits a pass over the row. body computes vector i of 16 columns, offset bytes after the
// moving pointers. Afterwards these point to the beginning of the row again.
func (k *pixelKernel) along(body func(i, offset int), moving ...ptr) {
	k.move(k.count, k.plane)
	k.shiftRight(k.count, 6)
	k.loop(k.count, func() {
		each(len(k.sums), func(i int) { body(i, i*k.bytes()) })
		for _, p := range moving {
			k.addConst(p, 64)
		}
	})
	for _, p := range moving {
		k.sub(p, k.plane)
	}
}

// average sets all lanes of d to the total of sums, divided by the channels.
func (k *pixelKernel) average(d vec, sums []vec) { k.divv(d, k.total(sums, k.t), k.channels) }

// total adds 16 lanes as tensor.LaneSums.Total does. It returns the first vector, which then has the
// result in all lanes. It overwrites t.
func (a *asm) total(sums []vec, t vec) vec {
	for half := len(sums) / 2; half > 0; half /= 2 {
		each(half, func(i int) { a.addv(sums[i], sums[i], sums[half+i]) })
	}
	for half := a.lanes / 2; half > 0; half /= 2 {
		a.exchange(t, sums[0], half)
		a.addv(sums[0], sums[0], t)
	}
	return sums[0]
}

// exchange sets lane i of d to lane i xor distance of x. distance is a power of two.
func (a *asm) exchange(d, x vec, distance int) {
	order := map[int]int{1: 0xb1, 2: 0x4e, 4: 0xb1, 8: 0x4e}[distance] // of floats, or of quarters
	switch {
	case a.arm() && distance == 1:
		a.line("VREV64 V%d.S4, V%d.S4", x, d)
	case a.arm():
		a.line("VEXT $8, V%d.B16, V%d.B16, V%d.B16", x, x, d)
	case distance < 4:
		a.line("VPERMILPS $0x%02x, %s, %s", order, a.reg(x), a.reg(d))
	case a.lanes == 8:
		a.line("VPERM2F128 $1, %s, %s, %s", a.reg(x), a.reg(x), a.reg(d))
	default:
		a.line("VSHUFF32X4 $0x%02x, %s, %s, %s", order, a.reg(x), a.reg(x), a.reg(d))
	}
}

// measure computes mean and inverse.
func (k *pixelKernel) measure() {
	k.zero(k.sums...)
	k.along(func(i, offset int) {
		if i == 0 {
			k.prefetch(at(k.x, pixelsAhead))
		}
		k.addMem(k.sums[i], k.sums[i], at(k.x, offset), k.t)
	}, k.x)
	k.average(k.mean, k.sums)
	k.zero(k.sums...)
	k.along(func(i, offset int) {
		k.load(k.h, at(k.x, offset))
		k.load(k.t, at(k.present, offset))
		k.fms(k.h, k.mean, k.t)
		k.fma(k.sums[i], k.h, k.h)
	}, k.x, k.present)
	k.average(k.u, k.sums)
	k.broadcast(k.t, at(k.args, offsetOf("pixelRows.epsilon")))
	k.addv(k.u, k.u, k.t)
	k.sqrt(k.u, k.u)
	k.broadcast(k.t, at(k.args, offsetOf("pixelRows.one")))
	k.divv(k.inverse, k.t, k.u)
}

// normalised computes h.
func (k *pixelKernel) normalised(offset int) {
	k.load(k.h, at(k.x, offset))
	k.subv(k.h, k.h, k.mean)
	k.mulv(k.h, k.h, k.inverse)
}

// planeAfter allocates a register for the plane that follows p's.
func (k *pixelKernel) planeAfter(p ptr) ptr {
	next := k.pointer()
	k.move(next, p)
	k.add(next, k.plane)
	return next
}

func (k *pixelKernel) normalise() {
	shift := k.planeAfter(k.scale)
	k.along(func(_, offset int) {
		k.normalised(offset)
		k.load(k.u, at(shift, offset))
		k.fmaMem(k.u, k.h, at(k.scale, offset), k.t)
		k.store(k.u, at(k.y, offset))
	}, k.x, k.y, k.scale, shift)
}

func (k *pixelKernel) differentiate() {
	gscale := k.argument(offsetOf("pixelRows.sums"))
	gshift, lifts, tilts := k.planeAfter(gscale), k.sums, k.take(len(k.sums))
	scaled := func(offset int) {
		k.load(k.t, at(k.scale, offset))
		k.mulv(k.u, k.u, k.t)
	}
	k.zero(lifts...)
	k.zero(tilts...)
	k.along(func(i, offset int) {
		if i == 0 {
			k.prefetch(at(k.g, pixelsAhead))
		}
		k.normalised(offset)
		k.load(k.u, at(k.g, offset))
		k.load(k.t, at(gscale, offset))
		k.fma(k.t, k.u, k.h)
		k.store(k.t, at(gscale, offset))
		k.addMem(k.t, k.u, at(gshift, offset), k.t)
		k.store(k.t, at(gshift, offset))
		scaled(offset)
		k.addv(lifts[i], lifts[i], k.u)
		k.fma(tilts[i], k.u, k.h)
	}, k.x, k.g, k.scale, gscale, gshift)
	lift, tilt := lifts[0], tilts[0]
	k.average(lift, lifts)
	k.average(tilt, tilts)
	k.along(func(_, offset int) {
		k.normalised(offset)
		k.load(k.u, at(k.g, offset))
		scaled(offset)
		k.subv(k.u, k.u, lift)
		k.fms(k.u, k.h, tilt)
		k.mulv(k.u, k.u, k.inverse)
		k.store(k.u, at(k.y, offset))
	}, k.x, k.g, k.y, k.scale)
}
